//! `ward demo` runs to its end, and changes no existing data.

use std::io::{BufRead, BufReader, Lines};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use crate::harness::{WARD, is_alive, succeeded, wait_for};

#[test]
fn the_demo_runs_to_its_end_and_leaves_its_data_in_the_folder() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().join("new");
    let output = Command::new(WARD)
        .args(["demo", "--data-dir"])
        .arg(&home)
        // The demo must not use a real cluster.
        .env("WARD_HOME", dir.path().join("real"))
        .output()
        .unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{stdout}\n{stderr}");
    for line in [
        "answered   20 of 20",
        "between the gateways; 0 times the name",
        "under version 1, 10 under version 2",
        "the same bytes; the answer is the archive system's own",
        "0 times the name, 0 rows of the image",
        "6 objects: one a message",
        "all answered",
        "a new connection of the monitor carries nothing",
        "the bytes that were sent",
        "0 gaps, nothing is missing",
        "found      0 lines",
        "one letter of an exported copy: found, in line",
        "Next: `ward demo --stay`",
    ] {
        assert!(stdout.contains(line), "no line `{line}` in:\n{stdout}");
    }
    assert!(!stdout.contains('\u{1b}'), "no colours where nobody looks");
    assert!(home.join("cluster.toml").exists(), "the data stays");
    assert!(!dir.path().join("real").exists());
}

#[test]
#[ignore = "ci: real processes"]
fn a_folder_with_anything_in_it_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("mine"), "precious").unwrap();
    let output = Command::new(WARD)
        .args(["demo", "--data-dir"])
        .arg(dir.path())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(stderr.starts_with("error[INVALID_ARGUMENT]: "), "{stderr}");
    assert!(output.stdout.is_empty(), "nothing is told");
    let left = std::fs::read_dir(dir.path()).unwrap().count();
    assert_eq!(left, 1, "nothing was made");
}

/// Stops the demo also when a test fails.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        if self.0.try_wait().unwrap().is_none() {
            kill_process(Pid::from_child(&self.0), Signal::TERM).unwrap();
            self.0.wait().unwrap();
        }
    }
}

/// Starts the demo; returns it with what it has printed up to the console's address, and the rest.
fn stay(temporary: &Path) -> (Running, String, Lines<BufReader<ChildStdout>>) {
    // Also where the tests run below `nohup`.
    let mut demo = Command::new("env");
    demo.args([
        "--default-signal=HUP",
        WARD,
        "demo",
        "--stay",
        "--no-browser",
    ]);
    demo.env("TMPDIR", temporary).process_group(0);
    let demo = demo.stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
    let mut demo = Running(demo.unwrap());
    let mut lines = BufReader::new(demo.0.stdout.take().unwrap()).lines();
    let before_address = lines.by_ref().map(Result::unwrap);
    let before_address = before_address.take_while(|line| !line.starts_with("http://127.0.0.1:"));
    let printed = before_address.collect::<Vec<_>>().join("\n");
    (demo, printed, lines)
}

#[test]
#[ignore = "ci: real processes"]
fn ctrl_c_while_the_stack_starts_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut demo = Command::new(WARD);
    demo.arg("demo").env("TMPDIR", dir.path()).process_group(0);
    let mut demo = Running(demo.stdout(Stdio::null()).spawn().unwrap());
    let node = wait_for("the first node", || {
        let home = std::fs::read_dir(dir.path()).unwrap().next()?.unwrap();
        let pid = std::fs::read_to_string(home.path().join("run/node-1.pid")).ok()?;
        Pid::from_raw(pid.trim().parse().ok()?)
    });
    kill_process_group(Pid::from_child(&demo.0), Signal::INT).unwrap();
    assert!(!demo.0.wait().unwrap().success());
    assert!(!is_alive(node));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
#[ignore = "ci: real processes"]
fn the_demo_ends_with_a_failure_and_leaves_nothing_when_its_stack_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut demo, printed, _lines) = stay(dir.path());
    assert!(printed.contains("The console:"), "{printed}");
    let home = std::fs::read_dir(dir.path())
        .unwrap()
        .next()
        .unwrap()
        .unwrap();
    let edge = std::fs::read_to_string(home.path().join("run/edge.pid")).unwrap();
    let status = std::fs::read_to_string(format!("/proc/{}/status", edge.trim())).unwrap();
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"));
    let up = parent.unwrap().trim().parse().unwrap();
    kill_process(Pid::from_raw(up).unwrap(), Signal::KILL).unwrap();
    let ended = wait_for("the demo to end", || demo.0.try_wait().unwrap());
    assert_eq!(ended.code(), Some(1));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
#[ignore = "ci: real processes"]
fn the_demo_stays_as_a_hospital_whose_printed_commands_work() {
    let dir = tempfile::tempdir().unwrap();
    // The printed commands must also work with such a name.
    let temporary = dir.path().join("it's mine");
    std::fs::create_dir(&temporary).unwrap();
    let (mut demo, printed, mut lines) = stay(&temporary);
    assert!(
        printed.contains("19 of 20 devices were answered"),
        "{printed}"
    );

    let (_, advice) = printed.split_once("in another terminal:\n").unwrap();
    let advice: Vec<_> = advice.lines().take_while(|line| !line.is_empty()).collect();
    let (setup, commands) = advice.split_at(2);
    let expected: [&[&str]; 10] = [
        &["Dosimax", "ecg-cart-1", "Radiology"],
        &["ORU^R01", "ward route edit dialysis-2 --allow "],
        &[
            "INVENTED-1",
            "password",
            "scanner-er asked pacs for patients (C-FIND)",
        ],
        &[
            "Enforcing would block",
            "10.9.0.5:443",
            "pump-1",
            "monitor-icu-3",
        ],
        &["would have refused", "C-FIND"],
        &["a scanner asks for patients"],
        &["11.3 is not approved", "12.0"],
        &[
            "firmware is not approved",
            "stored data cannot be encrypted",
        ],
        &["pump-1"],
        &["blood-gas-1"],
    ];
    assert_eq!(commands.len(), expected.len());
    for (command, expected) in commands.iter().zip(expected) {
        let script = [setup, &[command]].concat().join("\n");
        wait_for(command, || {
            let output = Command::new("sh").args(["-c", &script]).output().unwrap();
            let text = String::from_utf8(succeeded(&[command], output)).unwrap();
            println!("{text}");
            assert!(!text.contains("@127.0.0.1"), "a server has no name");
            expected
                .iter()
                .all(|part| text.contains(part))
                .then_some(())
        });
    }

    // What a terminal sends when it is closed.
    kill_process_group(Pid::from_child(&demo.0), Signal::HUP).unwrap();
    assert!(lines.any(|line| line.unwrap().starts_with("Nothing is left")));
    assert!(demo.0.wait().unwrap().success());
    assert_eq!(std::fs::read_dir(temporary).unwrap().count(), 0);
}
