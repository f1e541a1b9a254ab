//! Which records count as undone, and what is said of logs that are not whole.

use serde_json::{Value, json};

use super::*;

fn call(seq: u64, action: &str, outcome: &str, applied_index: u64) -> Value {
    json!({"seq": seq, "time": format!("t{seq}"), "kind": "call", "action": action,
        "outcome": outcome, "applied_index": applied_index})
}

/// Reads a log twice, as from a disk and its copy, for a backup at index 10.
fn read(files: &[&[Value]]) -> Undone {
    let dir = tempfile::tempdir().unwrap();
    for lines in files {
        let name = format!("audit-{:016x}.jsonl", lines[0]["seq"].as_u64().unwrap());
        let lines: Vec<_> = lines.iter().map(Value::to_string).collect();
        fs::write(dir.path().join(name), lines.join("\n") + "\n{\"torn").unwrap();
    }
    let lost = LostIndexes {
        after_backup: 10,
        after_forks: &[],
        after_ms: parse_rfc3339("2020-01-01T12:00:00Z").unwrap(),
    };
    Undone::read(std::iter::repeat_n(dir.path().to_owned(), 2), "own", lost)
}

#[test]
fn only_changes_that_succeeded_after_the_backup_are_listed_once() {
    let first = [
        call(1, "RotateKey", "allowed", 9),
        call(2, "ReleaseDevice", "allowed", 10),
    ];
    let second = [
        call(3, "Decrypt", "allowed", 11),
        call(4, "PutPolicy", "denied", 11),
        json!({"seq": 5, "time": "t6", "kind": "text", "text": "+ route"}),
        call(6, "ChangeRoutes", "allowed", 11),
        // The repetition of a write that the backup has.
        call(7, "RotateKey", "allowed", 9),
        call(8, "RevokeIdentity", "allowed", 12),
    ];
    let undone = read(&[&first, &second]);
    let listed: Vec<_> = undone
        .changes
        .iter()
        .map(|it| (&*it.action, &*it.text))
        .collect();
    assert_eq!(
        listed,
        [
            ("ReleaseDevice", ""),
            ("ChangeRoutes", "+ route"),
            ("RevokeIdentity", "")
        ]
    );
    let log = &undone.logs[0];
    assert_eq!((log.through.as_deref(), &log.problem), (Some("t8"), &None));
}

#[test]
fn a_change_after_a_rollback_is_listed_although_its_index_is_lower() {
    let mut lines = [
        call(1, "ReleaseDevice", "allowed", 4),
        call(2, "RotateKey", "allowed", 5),
        call(3, "RevokeIdentity", "allowed", 6),
    ];
    // The first has a wrong clock.
    for (line, hour) in lines.iter_mut().zip([23, 11, 13]) {
        line["time"] = json!(format!("2020-01-01T{hour}:00:00.000Z"));
    }

    let undone = read(&[&lines]);
    let listed: Vec<_> = undone.changes.iter().map(|it| &it.action).collect();
    assert_eq!(listed, ["RevokeIdentity"]);
}

#[test]
fn a_log_that_may_lack_changes_says_why() {
    let open = |cluster| json!({"seq": 1, "time": "t1", "kind": "open", "cluster": cluster});
    let change = |seq| call(seq, "DisableKey", "allowed", 10);
    for (lines, changes, problem) in [
        (vec![open("own"), change(2)], 1, None),
        (
            vec![open("own"), change(3)],
            1,
            Some("records after t1 are missing"),
        ),
        (vec![change(3)], 1, Some("it begins after the backup")),
        (
            vec![open("other"), change(2)],
            0,
            Some("it belongs to another cluster"),
        ),
    ] {
        let undone = read(&[&lines]);
        assert_eq!(
            (undone.changes.len(), undone.logs[0].problem.as_deref()),
            (changes, problem)
        );
    }
}
