//! Unwritable output: a closed terminal and a full disk end no process of the stack.

use std::fs::OpenOptions;
use std::io::Write;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::harness::{Stack, WARD, is_alive, skip, succeeded, wait_for};

/// The stack's standard error is closed or full; all its processes must continue.
fn supervises_and_stops_in_order(stderr: Stdio) {
    let mut stack = Stack::new(&["--nodes", "1"]);
    stack.start_saying_to(stderr);
    let old = stack.pid("node-1").unwrap();
    kill_process(old, Signal::KILL).unwrap();
    wait_for("the node to be started again", || {
        stack.pid("node-1").filter(|pid| *pid != old)
    });
    wait_for("the node to serve", || {
        let made = stack.ward(&["key", "create", "lab"]);
        made.status.success().then_some(())
    });
    let children: Vec<_> = ["edge", "core", "node-1"]
        .iter()
        .map(|name| stack.pid(name).unwrap())
        .collect();
    stack.stop();
    assert!(!children.into_iter().any(is_alive));
}

#[test]
#[ignore = "ci: real processes"]
fn a_listener_that_went_away_is_no_end() {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    supervises_and_stops_in_order(writer.into());
}

#[test]
#[ignore = "ci: real processes"]
fn a_full_disk_under_the_talk_is_no_end() {
    supervises_and_stops_in_order(full().into());
}

#[test]
#[ignore = "ci: real processes"]
fn a_full_disk_under_its_log_does_not_end_a_node() {
    let mut stack = Stack::up(&["--nodes", "1"]);
    stack.stop();
    let mut node = Command::new(WARD)
        .args(["node", "--log", "trace", "--config"])
        .arg(stack.dir().join("node-1/node.toml"))
        .stderr(full())
        .spawn()
        .unwrap();
    wait_for("the node to serve", || {
        let listed = stack.ward(&["key", "list"]);
        listed.status.success().then_some(())
    });
    kill_process(Pid::from_child(&node), Signal::TERM).unwrap();
    let status = wait_for("the node to end", || node.try_wait().unwrap());
    assert!(status.success(), "{status}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_failure_has_its_exit_code_even_if_standard_error_is_closed() {
    let status = Command::new(WARD)
        .args(["node", "--config", "/nowhere"])
        .stderr(full())
        .status()
        .unwrap();
    assert_eq!(status.code(), Some(1));
}

#[test]
#[ignore = "ci: real processes"]
fn a_full_disk_is_a_failure_and_a_closed_pipe_is_none() {
    let stack = Stack::up(&["--nodes", "1"]);
    let run = |line: &str, stdout: Stdio| {
        let mut command = Command::new(WARD);
        command.args(line.split(' ')).env("WARD_HOME", stack.dir());
        command
            .stdin(Stdio::null())
            .stdout(stdout)
            .output()
            .unwrap()
    };
    for line in [
        "--help",
        "--version",
        "key list --output json",
        "key list",
        "policy schema",
        "policy list",
        "device list",
        "cluster status",
        "archive list --output text",
        "archive stats",
        "audit tail",
        "audit tail --output json",
        "audit export --out -",
        "random 8",
        "encrypt --key device/none",
        "completions bash",
    ] {
        let output = run(line, full().into());
        let talk = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{line}: {talk}");
        assert!(talk.contains("error["), "{line}: {talk}");
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = run(line, writer.into());
        let streams = line.starts_with("audit export") || line.starts_with("encrypt");
        let talk = String::from_utf8_lossy(&output.stderr);
        assert!(streams || output.status.success(), "{line}: {talk}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_revocation_at_a_terminal_must_be_confirmed() {
    let stack = Stack::up(&["--nodes", "1"]);
    stack.json(&["device", "enroll", "mon-1"]);
    let state = || stack.json(&["device", "describe", "mon-1"])["state"].clone();
    let typed = |line: &str, text: &str| {
        let mut script = Command::new("script");
        script.args(["-qec", &format!("{WARD} {line}"), "/dev/null"]);
        let mut script = script
            .env("WARD_HOME", stack.dir())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .ok()?;
        script.stdin.take()?.write_all(text.as_bytes()).ok()?;
        let output = script.wait_with_output().ok()?;
        Some(String::from_utf8_lossy(&output.stdout).into_owned())
    };
    for line in ["device revoke mon-1", "device contain mon-1 --level revoke"] {
        let Some(printed) = typed(line, "mon1\n") else {
            return skip("the question at a terminal (install bsdutils, which has `script`)");
        };
        assert!(printed.contains("type mon-1 again"), "{printed}");
        assert_eq!(state(), "active", "{printed}");
    }
    let printed = typed("seal", "y\n").unwrap();
    assert!(printed.contains("the cluster was not sealed"), "{printed}");
    stack.json(&["key", "create", "while-unsealed"]);
    let printed = typed("cluster revoke-gateway edge", "\n").unwrap();
    assert!(printed.contains("nothing was revoked"), "{printed}");
    let printed = typed("device revoke mon-1", "mon-1\n").unwrap();
    assert_eq!(state(), "revoked", "{printed}");
    let key = stack.dir().join("operator/key.pem");
    let from_windows = [b"\xef\xbb\xbf".to_vec(), std::fs::read(&key).unwrap()].concat();
    sys::file::write_atomic(&key, &from_windows, 0o644).unwrap();
    let printed = typed("key list", "").unwrap();
    assert!(printed.contains("while-unsealed"), "{printed}");
    assert_eq!(
        printed.matches("key.pem: chmod 600").count(),
        1,
        "{printed}"
    );
    // A script has no terminal, and is not asked.
    let revoke = ["cluster", "revoke-gateway", "edge"];
    succeeded(&revoke, stack.ward(&revoke));
}

fn full() -> std::fs::File {
    OpenOptions::new().write(true).open("/dev/full").unwrap()
}
