//! `ward secret …`, as scripts and people use it.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use crate::harness::{WARD, files_below, succeeded, wait_for};
use crate::nodes::Nodes;
use crate::typing::{PseudoTerminal, assert_prints, assert_refused, with_lines};

const PUMP: &str = "device/pump-7/admin";
const CANARY: &str = "canary-7f3a9c1e5b";

/// A node whose administrators may read the secrets of devices.
fn granted() -> Nodes {
    let nodes = Nodes::of(1);
    let grant = ["role:administrator", "device/*", "--for", "1h"];
    nodes.json(&[&["secret", "grant"], &grant[..]].concat());
    nodes
}

fn get(nodes: &Nodes, more: &[&str]) -> Vec<u8> {
    let arguments = [&["secret", "get", PUMP, "--reason", "ticket 4711"], more].concat();
    succeeded(&arguments, nodes.ward(&arguments))
}

/// How many files of the cluster have this text: as it is, in hex or in base64.
fn files_with(nodes: &Nodes, text: &[u8]) -> usize {
    let base64 = STANDARD.encode(&text[..text.len() / 3 * 3]);
    let forms = [text.to_vec(), hex::encode(text).into(), base64.into()];
    let has = |bytes: &Vec<u8>| {
        forms
            .iter()
            .any(|it| memchr::memmem::find(bytes, it).is_some())
    };
    let files = files_below(Path::new(&nodes.text(""))).into_iter();
    files
        .map(|it| std::fs::read(it).unwrap())
        .filter(has)
        .count()
}

#[test]
#[ignore = "ci: real processes"]
fn a_value_outlives_a_restart_and_a_restore_and_is_in_no_file() {
    let mut nodes = granted();
    let input = nodes.text("input");
    let backup = nodes.text("a.wbk");
    let value = format!("{CANARY}\r\n\0\u{1b}[2J\0\n").into_bytes();
    std::fs::write(&input, &value).unwrap();
    std::fs::set_permissions(&input, std::fs::Permissions::from_mode(0o644)).unwrap();
    let put = nodes.ward(&["secret", "put", PUMP, "--file", &input]);
    let warning = format!("others may read the confidential file {input}");
    assert!(String::from_utf8_lossy(&put.stderr).contains(&warning));
    assert_prints(put, &["has version 1"]);
    assert_eq!(files_with(&nodes, CANARY.as_bytes()), 1, "the search works");
    std::fs::remove_file(&input).unwrap();
    nodes.json(&["secret", "rotate", PUMP]);
    let generated = get(&nodes, &[]);
    nodes.json(&["secret", "remove", PUMP]);
    let hidden_since = |nodes: &Nodes| {
        let shown = nodes.json(&["secret", "show", PUMP, "--deleted"]);
        shown["hidden_versions"][0]["hidden"].to_string()
    };
    let removed = hidden_since(&nodes);
    nodes.json(&["backup", "save", &backup]);
    nodes.json(&["secret", "undelete", PUMP]);
    nodes.kill(1);
    nodes.start(1, Path::new(WARD));
    assert_eq!(get(&nodes, &["--version", "1"]), value);
    let audit = nodes.ward(&["audit", "tail"]);
    assert_prints(audit, &["ReadSecret", "version=1 reason=ticket 4711"]);
    nodes.stop(1);
    assert!(
        files_with(&nodes, PUMP.as_bytes()) >= 2,
        "log and audit log"
    );
    assert_eq!(files_with(&nodes, CANARY.as_bytes()), 0);
    assert_eq!(files_with(&nodes, &generated), 0);

    let mut new = Nodes::unfounded();
    new.plan(101);
    std::fs::copy(nodes.text("seal"), new.text("seal")).unwrap();
    let home = new.text("node-101");
    let operator = new.text("operator");
    let folders = ["--out", &home, "--operator-out", &operator];
    new.json(&[&["init", "--restore", &backup], &folders[..]].concat());
    new.start(101, Path::new(WARD));
    new.until_healthy(1, 0);
    assert_ne!(hidden_since(&new), removed, "the seven days begin again");
    new.json(&["secret", "undelete", PUMP]);
    assert_eq!(get(&new, &["--version", "1"]), value);
    assert_eq!(get(&new, &[]), generated);
    let lost = new.ward(&["secret", "get", PUMP, "--version", "3", "--reason", "test"]);
    assert_refused(&lost, "OBJECT_NOT_FOUND", "lost in a restore");
}

#[test]
#[ignore = "ci: real processes"]
fn a_script_puts_rotates_confirms_lists_and_deletes() {
    let nodes = granted();
    let echoed = with_lines(&nodes, &["secret", "put", PUMP], &["first"]);
    assert!(String::from_utf8_lossy(&echoed.stderr).contains("--strip-newline"));
    assert_eq!(get(&nodes, &[]), b"first\n");
    let put = ["secret", "put", PUMP, "--strip-newline", "--owner", "Lab"];
    assert_prints(with_lines(&nodes, &put, &["zwölf\r"]), &["has version 2"]);
    let read = nodes.json(&["secret", "get", PUMP, "--reason", "test"]);
    assert_eq!(
        (&read["value"], &read["version"]),
        (&json!("zwölf"), &json!(2))
    );

    let rotate = ["secret", "rotate", PUMP];
    let rules = [
        "--alphabet",
        "digits",
        "--symbols",
        "-!",
        "--exclude",
        "0123",
    ];
    nodes.json(&[&rotate[..], &rules[..]].concat());
    let rotated = nodes.ward(&[&rotate[..], &["--length", "40"]].concat());
    assert_prints(rotated, &["--version 4", "Version 2 remains in use"]);
    let value = get(&nodes, &[]);
    assert!(value.len() == 40 && value.iter().all(|it| b"456789-!".contains(it)));

    let listed = |filter: &[&str]| {
        let all = nodes.json(&[&["secret", "list"], filter].concat());
        all.as_array().unwrap().len()
    };
    assert_eq!(listed(&["--unconfirmed", "--owner", "lab"]), 1);
    let confirmed = nodes.ward(&["secret", "confirm", PUMP, "--version", "4"]);
    assert_prints(confirmed, &["owner: Lab", "in use", "40 characters"]);
    assert_eq!(
        listed(&["--unconfirmed"]) + listed(&["--older-than", "1d"]),
        0
    );
    wait_for("an age", || {
        (listed(&["--older-than", "1s"]) == 1).then_some(())
    });

    let out = nodes.text("out");
    get(&nodes, &["--out", &out]);
    assert_eq!(std::fs::read(&out).unwrap(), value);
    let mode = std::fs::metadata(&out).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    nodes.json(&["secret", "delete", PUMP]);
    assert_eq!(listed(&[]), 0);

    assert_eq!(listed(&["--deleted"]), 1);
    let shown = nodes.ward(&["secret", "show", PUMP, "--deleted"]);
    assert_prints(shown, &["removed, erased after"]);
    nodes.json(&["secret", "erase", PUMP, "--version", "1"]);
    let back = nodes.json(&["secret", "undelete", PUMP]);
    assert_eq!(back["versions"][0]["version"], 2);
    assert_eq!(back["owner"], "Lab");
    assert_eq!(get(&nodes, &[]), value);

    let readable = nodes.ward(&["secret", "erase", PUMP]);
    assert_refused(&readable, "OBJECT_NOT_FOUND", "ward secret remove");
    let limited = nodes.ward(&["secret", "edit", PUMP, "--max-versions", "2"]);
    assert_prints(limited, &["max versions: 2"]);
}

#[test]
#[ignore = "ci: real processes"]
fn mistakes_are_refused_with_a_remedy_and_without_the_value() {
    let nodes = granted();
    let large = nodes.text("large");
    std::fs::write(&large, vec![b'a'; (48 << 10) + 1]).unwrap();
    let invalid = "INVALID_ARGUMENT";
    for (line, reason, remedy) in [
        (format!("put a={CANARY}"), invalid, "a secret's name"),
        (format!("put a/b={CANARY}"), invalid, "NAME=VALUE"),
        (format!("put a --file {large}"), invalid, "48 KiB"),
        ("put a".into(), invalid, "empty"),
        ("put a --pin".into(), invalid, "add --generate"),
        ("put a --generate --length 3".into(), invalid, "4 to 128"),
        ("rotate a".into(), "OBJECT_NOT_FOUND", "ward secret list"),
        ("get a --reason test".into(), "DENIED", "ward secret grant"),
        ("grant gateway:edge a --for 1h".into(), invalid, "never"),
    ] {
        let arguments: Vec<_> = ["secret"].into_iter().chain(line.split(' ')).collect();
        let output = nodes.ward(&arguments);
        assert_refused(&output, reason, remedy);
        assert!(!String::from_utf8_lossy(&output.stderr).contains(CANARY));
    }
    let usage = nodes.ward(&["secret", "put", PUMP, CANARY]);
    let message = String::from_utf8_lossy(&usage.stderr);
    assert!(message.contains("never an argument") && !message.contains(CANARY));
    let without_reason = nodes.ward(&["secret", "get", PUMP]);
    assert_eq!(without_reason.status.code(), Some(2));
    assert_eq!(nodes.json(&["secret", "list"]), json!([]));
}

#[test]
#[ignore = "ci: real processes"]
fn a_person_types_twice_without_echo_and_a_terminal_gets_no_control_characters() {
    let nodes = granted();
    for (second, code) in [("other", 1), ("Größe 7", 0)] {
        let Some(mut terminal) = PseudoTerminal::run(&nodes, &format!("secret put {PUMP}")) else {
            return;
        };
        terminal.until("admin: ");
        terminal.send("Größe 7\n");
        let echo = terminal.until("again: ");
        terminal.send(&format!("{second}\n"));
        assert!(!(echo + &terminal.finish(code)).contains("Größe"));
    }
    assert_eq!(get(&nodes, &["--version", "1"]), "Größe 7".as_bytes());

    with_lines(&nodes, &["secret", "put", PUMP], &["\u{1b}[2J"]);
    for (version, expected) in [(1, "Größe 7\r\n"), (2, "G1sySgo=\r\n")] {
        let arguments = format!("secret get {PUMP} --reason test --version {version}");
        let shown = PseudoTerminal::run(&nodes, &arguments).unwrap().finish(0);
        assert!(
            shown.contains(expected) && !shown.contains('\u{1b}'),
            "{shown}"
        );
    }
}

#[test]
#[ignore = "ci: real processes"]
fn an_application_changes_its_keys_and_secrets_once_it_is_granted_that() {
    let nodes = Nodes::of(1);
    let home = nodes.enroll_app("db", 1, Path::new(WARD));
    let as_application = |line: &str| {
        let mut arguments = vec!["--data-dir", home.to_str().unwrap()];
        arguments.extend(line.split(' '));
        nodes.ward(&arguments)
    };
    let add_key = "key add app/db/1";
    let add_secret = "secret add app/db/1 --generate";
    assert_refused(&as_application(add_key), "DENIED", "ward key grant app:db");
    nodes.json(&["key", "grant", "app:db", "--for", "1h"]);
    assert_prints(as_application(add_key), &["app/db/1"]);

    let grant = ["secret", "grant", "app:db", "app/db/*", "--permanent"];
    // The id that releases give this grant.
    assert_prints(nodes.ward(&grant), &["secrets-db-405b3466"]);
    assert_refused(&as_application(add_secret), "DENIED", "--write");
    nodes.json(&[&grant[..], &["--write"]].concat());
    assert_prints(as_application(add_secret), &["has version 1"]);
    let person = [
        "secret",
        "grant",
        "operator:a",
        "a",
        "--write",
        "--permanent",
    ];
    assert_refused(&nodes.ward(&person), "INVALID_ARGUMENT", "is for app:ID");
}
