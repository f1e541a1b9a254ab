//! `--archive-dir`, repeated.

use serde_json::Value;

use crate::archive::{got, listed, send_messages};
use crate::archive_queries::{failure, field, json_lines, text};
use crate::harness::{Stack, free_address, wait_for};
use crate::servers::{Server, mllp};

fn message(number: usize) -> Vec<u8> {
    let header = format!("MSH|^~\\&|MON|ICU|||20261124||ORU^R01|{number}|P|2.5");
    mllp(&format!("{header}\rPID|||patient-{number}\r"))
}

fn ids(objects: &[Value]) -> Vec<&str> {
    objects.iter().map(|it| field(it, "object_id")).collect()
}

#[test]
#[ignore = "ci: real processes"]
fn parts_and_copies_of_an_archive_are_read_as_one() {
    let hl7 = Server::hl7();
    let monitor = free_address();
    let route = format!("mon-1:hl7@{monitor}={}", hl7.address);
    let stack = Stack::up(&["--nodes", "1", "--route", &route]);
    for number in 1..=3 {
        send_messages(monitor, &[message(number)]);
        wait_for("two objects", || {
            (listed(&stack).len() == 2 * number).then_some(())
        });
        let now_ms = sys::clock::wall_ms();
        wait_for("the clock", || {
            (sys::clock::wall_ms() > now_ms).then_some(())
        });
    }
    let all = listed(&stack);
    let path = |name: &str| stack.dir().join(name).display().to_string();
    let early = path("early");
    let late = path("late");
    let whole = path("core/archive");
    let cut = field(&all[2], "time");
    text(&stack, &format!("archive export --to {cut} --out {early}"));
    text(&stack, &format!("archive export --from {cut} --out {late}"));
    let both = format!("--archive-dir {late} --archive-dir {early} archive");

    let merged = json_lines(&stack, &format!("{both} list"));
    assert_eq!(ids(&merged), ids(&all));
    let origins = [&merged[0], &merged[5]].map(|it| field(it, "archive"));
    assert_eq!(origins, [early.as_str(), late.as_str()]);
    let table = text(&stack, &format!("{both} list --output text"));
    assert!(table.ends_with("6 objects in 2 archives\n"), "{table}");
    let with_copies = format!("--archive-dir {whole} {both}");
    assert_eq!(
        ids(&json_lines(&stack, &format!("{with_copies} list"))),
        ids(&all)
    );
    let twice = format!("archive list --archive-dir {whole} --archive-dir {whole}/");
    assert_eq!(json_lines(&stack, &twice), all);

    let first = field(&all[0], "object_id");
    let bytes = text(&stack, &format!("{both} get {first}")).into_bytes();
    assert_eq!(bytes, got(&stack, first));
    let from = field(&all[0], "time");
    // The server names one control id in all its answers.
    let options = "--plaintext --connection-per-message --yes --receiver";
    let replay = format!("replay --device mon-1 --from {from} {options}");
    let sent = text(&stack, &format!("{with_copies} {replay} {}", hl7.address));
    for object in &all {
        let expected = usize::from(object["direction"] == "to-service");
        assert_eq!(
            sent.matches(field(object, "object_id")).count(),
            expected,
            "{sent}"
        );
    }
    check_each_by_itself(&stack, &both);
    check_missing_archive(&stack, &both);
}

fn check_each_by_itself(stack: &Stack, both: &str) {
    let out = stack.dir().join("both");
    for command in [
        "verify",
        "stats",
        &format!("export --out {}", out.display()),
    ] {
        let results = json_lines(stack, &format!("{both} {command} --output json"));
        let counts: Vec<_> = results.iter().map(|it| it["objects"].as_u64()).collect();
        assert_eq!(counts, [Some(4), Some(2)], "{command}");
        assert!(field(&results[1], "archive").ends_with("early"));
    }
    assert!(out.join("2").is_dir());
    for command in ["hold mon-1 --reason case", "verify --gateway core"] {
        let refusal = failure(stack, &format!("{both} {command}"));
        assert!(refusal.contains("once for each --archive-dir"), "{refusal}");
    }
    let apart = failure(
        stack,
        &format!("{both} list --archive-dir {}", out.display()),
    );
    assert!(apart.contains("write every --archive-dir"), "{apart}");
}

fn check_missing_archive(stack: &Stack, both: &str) {
    let three = format!(
        "--archive-dir {} {both}",
        stack.dir().join("none").display()
    );
    assert!(failure(stack, &format!("{three} list")).contains("--partial"));
    let table = text(stack, &format!("{three} list --partial --output text"));
    assert!(table.ends_with("6 objects in 2 of 3 archives\n"), "{table}");
    assert!(failure(stack, &format!("{three} verify")).contains("no archive at"));
    let elsewhere = stack.dir().join("none");
    let unnamed = format!("--data-dir {} archive list", elsewhere.display());
    assert!(failure(stack, &unnamed).contains("with --archive-dir"));
    let count = format!("{three} patients --device mon-1 --reason case --partial");
    let output = stack.ward(&count.split(' ').collect::<Vec<_>>());
    assert!(!output.status.success());
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(printed.starts_with("at least 3 patients"), "{printed}");
    assert!(printed.contains("could not be opened: 1"), "{printed}");
}
