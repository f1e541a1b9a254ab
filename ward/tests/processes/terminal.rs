//! What a person at a terminal gets and a pipe does not, and the ways to name devices and records.

use std::process::{Command, Stdio};

use rustix::process::{Signal, kill_process};

use crate::harness::{Stack, WARD, refused, skip};
use crate::typing::assert_prints;

/// What a terminal of 60 columns shows; `None` without script(1).
pub(crate) fn screen(stack: &Stack, variables: &str, line: &str) -> Option<String> {
    let line = format!("stty cols 60 rows 24; TERM=xterm {variables} '{WARD}' {line}");
    let mut script = Command::new("script");
    script
        .args(["-qec", &line, "/dev/null"])
        .stdin(Stdio::null());
    script.env("WARD_HOME", stack.dir()).env("SHELL", "/bin/sh");
    let Ok(output) = script.env_remove("NO_COLOR").output() else {
        skip("output at a terminal (install bsdutils, which has `script`)");
        return None;
    };
    Some(String::from_utf8_lossy(&output.stdout).replace('\r', ""))
}

fn run(stack: &Stack, line: &str) -> std::process::Output {
    stack.ward(&line.split(' ').collect::<Vec<_>>())
}

#[test]
#[ignore = "ci: real processes"]
fn a_terminal_gets_fitted_tables_short_answers_and_progress() {
    let stack = Stack::up(&["--nodes", "1"]);
    assert_prints(run(&stack, "device add mon-1"), &["key id"]);
    let Some(edited) = screen(&stack, "", "device edit mon-1 --location ICU-2") else {
        return;
    };
    assert!(edited.contains("location is ICU-2 (was empty)"), "{edited}");

    let key = stack.json(&["key", "show", "device/mon-1"]);
    let keys = screen(&stack, "NO_COLOR=1", "key list").unwrap();
    assert!(keys.contains(key["key_id"].as_str().unwrap()), "{keys}");
    let shown = |line: &str| line.rsplit("\x1b[2K").next().unwrap().chars().count();
    assert!(keys.lines().all(|line| shown(line) <= 60), "{keys}");

    let has_bold = |variables| {
        screen(&stack, variables, "policy list")
            .unwrap()
            .contains("\x1b[1m")
    };
    assert!(has_bold("") && !has_bold("NO_COLOR=1"));
    assert!(!assert_prints(run(&stack, "policy list"), &["POLICY"]).contains('\x1b'));
    let listed = screen(&stack, "", "archive list").unwrap();
    assert!(listed.contains("0 objects"), "{listed}");
    let records = screen(&stack, "", "audit tail --limit 1000").unwrap();
    assert!(
        records.contains("EnrollDevice") && !records.contains("ReadAudit"),
        "{records}"
    );

    let node = stack.pid("node-1").unwrap();
    kill_process(node, Signal::STOP).unwrap();
    let waited = screen(&stack, "", "key list").unwrap();
    kill_process(node, Signal::CONT).unwrap();
    let (progress, failure) = waited.split_once("error[").unwrap();
    assert!(
        progress.contains("working") && !failure.contains("working"),
        "{waited}"
    );
}

#[test]
#[ignore = "ci: real processes"]
fn a_terminal_shows_what_has_changed() {
    let stack = Stack::up(&["--nodes", "1"]);
    for line in ["device add mon-1", "key add k", "secret add s --generate"] {
        assert_prints(run(&stack, line), &[]);
    }
    let export = format!("device export --out {}/devices.csv", stack.dir().display());
    for (line, expected) in [
        (
            "device edit mon-1 --offline-allowance 7200",
            "2h (was none)",
        ),
        ("device edit mon-1 --offline-allowance 7200", "is unchanged"),
        ("device edit mon-1 --location ''", "is unchanged"),
        ("device absence mon-1 --for 4h", "is absent"),
        ("device show mon-1", "\n                  "),
        ("device absence mon-1 --end", "ended the absence"),
        (
            "device contain mon-1 --level observe --yes",
            "operator:operator",
        ),
        ("key edit k --label a=1 --rotate-every 90d", "k is changed"),
        ("key edit k --remove-label zz", "k is unchanged"),
        ("key disable k", "k is disabled"),
        ("key disable k", "k is unchanged"),
        ("secret confirm s --version 1", "version 1 is recorded"),
        ("archive gaps", "No gap"),
        (&export, "wrote "),
        ("device revoke mon-1", "again: \nerror["),
    ] {
        let Some(shown) = screen(&stack, "NO_COLOR=1", line) else {
            return;
        };
        assert!(shown.contains(expected), "{line}: {shown}");
    }
    assert_prints(
        run(&stack, "device contain mon-1 --level isolate --yes"),
        &[],
    );
    let has_date_and_seconds = |text: &str| {
        let (_, time) = text.split_once("since ").unwrap();
        // After midnight a pipe gets the date too, but never seconds.
        let time = time.as_bytes();
        time[4] == b'-' && time[16] == b':' && time[17].is_ascii_digit()
    };
    let shown = screen(&stack, "NO_COLOR=1", "device diagnose mon-1").unwrap();
    assert!(
        has_date_and_seconds(&shown.split_whitespace().collect::<Vec<_>>().join(" ")),
        "{shown}"
    );
    let piped = assert_prints(run(&stack, "device diagnose mon-1"), &[]);
    assert!(!has_date_and_seconds(&piped), "{piped}");
    let unsearched = run(&stack, "audit tail --device mon-9 --limit 0");
    assert!(!String::from_utf8_lossy(&unsearched.stderr).contains("no record"));
}

#[test]
#[ignore = "ci: real processes"]
fn exports_take_a_file_and_a_token_its_id() {
    let stack = Stack::up(&["--nodes", "1"]);
    assert_prints(run(&stack, "device add mon-1"), &[]);
    let dir = tempfile::tempdir().unwrap();
    for (export, expected) in [
        ("device export", "mon-1"),
        ("route export", "listen"),
        ("collector export --stream audit", "mon-1"),
    ] {
        let path = dir.path().join("export");
        let line = format!("{export} --out {}", path.display());
        assert_eq!(assert_prints(run(&stack, &line), &[]), "");
        let written = std::fs::read_to_string(path).unwrap();
        assert!(written.contains(expected), "{export}: {written}");
    }
    let token = stack.json(&["token", "add", "bob", "--role", "operator"]);
    assert_eq!(token["id"], "bob");
    let token = stack.json(&["token", "add", "ada", "--role", "auditor"]);
    assert_eq!(token["role"], "operator");
    assert_eq!(token["roles"], serde_json::json!(["auditor"]));
}

#[test]
#[ignore = "ci: real processes"]
fn devices_and_their_records_are_found_by_what_a_person_knows() {
    let stack = Stack::up(&["--nodes", "1"]);
    assert_prints(
        run(&stack, "device add mon-1 --asset-number A/17 --serial S1"),
        &[],
    );
    assert_prints(run(&stack, "device add mon-2 --serial S1"), &[]);
    assert_eq!(
        stack.json(&["device", "show", "a/17"])["device_id"],
        "mon-1"
    );
    assert_eq!(
        stack.json(&["device", "diagnose", "MON-2"])["device_id"],
        "mon-2"
    );
    assert_eq!(refused(&run(&stack, "device show S1")), "INVALID_ARGUMENT");
    let unknown = run(&stack, "device show mon-3");
    assert_eq!(refused(&unknown), "DEVICE_NOT_FOUND");
    for line in [
        "device describe UPPER",
        "device diagnose UPPER",
        "device show ?192.0.2.1",
    ] {
        assert_eq!(run(&stack, line).status.code(), Some(2), "{line}");
    }

    let tail = "audit tail --device mon-1 --by operator --action enrolldevice --limit 1";
    let found = assert_prints(run(&stack, tail), &["EnrollDevice mon-1"]);
    assert!(!found.contains("mon-2"), "{found}");
    let mistyped = run(&stack, "audit tail --action EnrolDevice");
    let hint = String::from_utf8_lossy(&mistyped.stderr);
    assert!(
        hint.contains("from its beginning") && hint.contains("mean EnrollDevice?"),
        "{hint}"
    );
}
