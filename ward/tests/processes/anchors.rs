//! What an auditor sees of an archive whose gateway is compromised: the cluster records its length
//! and content.

use std::path::{Path, PathBuf};

use archive::reader::{DELETIONS, Index, ItemReader, LEDGER, Step};
use envelope::segment::{Deletion, Entry, Item, index_name, segment_name};
use serde_json::{Value, json};

use crate::archive::{listed, message, send_messages};
use crate::harness::{Stack, free_address, refused, wait_for};
use crate::policies::entered_with;
use crate::servers::Server;

/// A stack that was started so often that its archive has closed segments, each with a message.
fn archived(segments: usize) -> (Stack, Server) {
    let hl7 = Server::hl7();
    let monitor = free_address();
    let route = format!("mon-1:hl7@{monitor}={}", hl7.address);
    let mut stack = Stack::new(&["--nodes", "1", "--route", &route]);
    for number in 0..=segments {
        stack.start();
        send_messages(monitor, &[message(number)]);
        wait_for("the message", || {
            (listed(&stack).len() == 2 * (number + 1)).then_some(())
        });
        if number < segments {
            stack.stop();
        }
    }
    anchored(&stack, segments as u64);
    (stack, hl7)
}

/// Waits until the cluster has anchored this many entries, and none is unanchored.
fn anchored(stack: &Stack, entries: u64) {
    wait_for("the anchor", || {
        let verified = stack.json(&["archive", "verify"]);
        let anchor = &verified["ledger"]["anchor"];
        let reported = (&anchor["entries"], &anchor["unanchored"]);
        (reported == (&json!(entries), &json!(0))).then_some(())
    });
}

/// The report on the ledger of the archive in `dir`, and the error if verification fails.
fn verified(stack: &Stack, dir: &Path, more: &[&str]) -> (Value, Option<String>) {
    let dir = ["--archive-dir", dir.to_str().unwrap()];
    let verify = ["--output", "json", "archive", "verify"];
    let output = stack.ward(&[&dir[..], &verify, more].concat());
    let reported: Value = serde_json::from_slice(&output.stdout).unwrap();
    let talk = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() {
        return (reported["ledger"].clone(), None);
    }
    assert_eq!(refused(&output), "CHECK_FAILED", "{talk}");
    (reported["ledger"].clone(), Some(talk))
}

/// A copy of the archive to tamper with.
fn copy(stack: &Stack, name: &str) -> PathBuf {
    let from = stack.dir().join("core/archive");
    let to = stack.dir().join(name);
    std::fs::create_dir(&to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
    }
    to
}

/// Removes the messages from a segment, leaving every checksum valid.
fn shorten(dir: &Path, sequence: u64) {
    let path = dir.join(segment_name(sequence));
    let mut reader = ItemReader::open(&path).unwrap();
    let mut bytes = reader.header().encode_as(reader.format()).to_vec();
    while let Step::Entry(_) = reader.step().unwrap() {
        if matches!(reader.item(), Item::Entry(Entry::Mark(_))) {
            bytes.extend_from_slice(reader.entry_bytes());
        }
    }
    std::fs::write(path, bytes).unwrap();
}

/// Rebuilds a ledger from the existing files, as the gateway does where there is none, but under
/// its former id.
fn forge_ledger(dir: &Path, sequences: &[u64]) {
    use envelope::segment::{LedgerChain, LedgerEntry, LedgerEvent, ledger_header};
    let archive = archive::reader::Ledger::open(dir).unwrap().unwrap();
    let archive = archive.archive_id();
    let mut chain = LedgerChain::begin(archive);
    let mut bytes = ledger_header(archive).to_vec();
    for sequence in sequences {
        let found = archive::reader::scan(dir, *sequence, None).unwrap();
        let entry = LedgerEntry::of(LedgerEvent::Closed, *sequence, &found.summary).encode();
        chain.push(&entry);
        bytes.extend_from_slice(&entry);
        bytes.extend_from_slice(&chain.head);
    }
    std::fs::write(dir.join(LEDGER), bytes).unwrap();
}

/// Enters the deletion of a segment into the ledger, as the gateway does: the chain has no secret.
fn enter_deletion(dir: &Path, sequence: u64) {
    use envelope::segment::LedgerEvent;
    let mut ledger = archive::reader::Ledger::open(dir).unwrap().unwrap();
    let entries: Vec<_> = ledger.by_ref().map(Result::unwrap).collect();
    let mut entry = *entries.iter().find(|it| it.sequence == sequence).unwrap();
    entry.event = LedgerEvent::Deleted;
    let entry = entry.encode();
    let mut chain = ledger.reached();
    chain.push(&entry);
    let mut bytes = std::fs::read(dir.join(LEDGER)).unwrap();
    bytes.extend_from_slice(&entry);
    bytes.extend_from_slice(&chain.head);
    std::fs::write(dir.join(LEDGER), bytes).unwrap();
}

/// The role `auditor` finds the same, and attempts no reading.
fn check_as_auditor(stack: &Stack, whole: &Path, tampered: &[&Path]) {
    let auditor = entered_with(stack, &["--role", "operator", "--as", "auditor"], "ada");
    let options = ["--gateway", "core", "--data-dir", auditor.to_str().unwrap()];
    let (ledger, why) = verified(stack, whole, &options);
    assert_eq!((&ledger["good"], why), (&json!(3), None));
    for dir in tampered {
        assert!(verified(stack, dir, &options).1.is_some());
    }
    let readers = stack
        .json(&["audit", "readers", "device/mon-1"])
        .to_string();
    assert!(!readers.contains("operator:ada"), "{readers}");
}

fn remove(dir: &Path, sequence: u64) {
    for name in [segment_name(sequence), index_name(sequence)] {
        std::fs::remove_file(dir.join(name)).unwrap();
    }
}

// Mutation: the anchor is compared with what the ledger says of its own length.
#[test]
#[ignore = "ci: real processes"]
fn removed_segments_are_found_even_if_the_gateway_is_compromised() {
    let (stack, _server) = archived(3);
    let whole = copy(&stack, "whole");
    let (ledger, why) = verified(&stack, &whole, &["--gateway", "core"]);
    assert_eq!((&ledger["good"], why), (&json!(3), None), "{ledger}");
    assert_eq!(ledger["anchor"]["ledger"], "holds");

    let shorter = copy(&stack, "shorter");
    (3..=4).for_each(|sequence| drop(std::fs::remove_file(shorter.join(segment_name(sequence)))));
    forge_ledger(&shorter, &[1, 2]);
    let (ledger, why) = verified(&stack, &shorter, &[]);
    assert_eq!(ledger["anchor"]["ledger"], "shorter");
    assert!(why.unwrap().contains("shorter than its anchor"));

    let rewritten = copy(&stack, "rewritten");
    shorten(&rewritten, 2);
    let (ledger, why) = verified(&stack, &rewritten, &[]);
    assert_eq!(ledger["changed"], json!([segment_name(2)]));
    assert!(why.unwrap().contains("are not what they were"));
    forge_ledger(&rewritten, &[1, 2, 3]);
    let (ledger, why) = verified(&stack, &rewritten, &[]);
    assert_eq!(
        (&ledger["changed"], &ledger["anchor"]["ledger"]),
        (&json!([]), &json!("rewritten"))
    );
    assert!(why.unwrap().contains("the archive was rewritten"));
    check_as_auditor(&stack, &whole, &[&shorter, &rewritten]);

    let forged = copy(&stack, "forged");
    let summary = Index::open(&forged, 2).unwrap().unwrap().summary().clone();
    let sequence = 2;
    let deleted_ms = 7;
    let mut record = Vec::new();
    Deletion {
        sequence,
        deleted_ms,
        summary,
    }
    .append(&mut record);
    std::fs::write(forged.join(DELETIONS), record).unwrap();
    remove(&forged, 2);
    let (ledger, why) = verified(&stack, &forged, &["--no-kms"]);
    assert_eq!(
        (&ledger["forged"], &ledger["anchor"]),
        (&json!([segment_name(2)]), &Value::Null)
    );
    assert!(why.is_some());

    // Mutation: whatever the ledger says was deleted may be gone.
    enter_deletion(&forged, 2);
    let (ledger, why) = verified(&stack, &forged, &["--gateway", "core"]);
    assert_eq!(
        (&ledger["forged"], &ledger["untold"]),
        (&json!([]), &json!([segment_name(2)]))
    );
    assert!(why.unwrap().contains("never reported to the cluster"));

    // Mutation: it may be there and changed.
    let changed = copy(&stack, "changed");
    shorten(&changed, 2);
    enter_deletion(&changed, 2);
    let (ledger, why) = verified(&stack, &changed, &["--gateway", "core"]);
    assert_eq!(ledger["changed"], json!([segment_name(2)]));
    assert!(why.is_some());
}

// Mutation: a recreated archive replaces the former one in the cluster.
#[test]
#[ignore = "ci: real processes"]
fn an_archive_that_was_removed_as_a_whole_is_missed() {
    let (mut stack, _server) = archived(1);
    let former = stack.json(&["archive", "verify"])["ledger"]["archive_id"].clone();
    let former = former.as_str().unwrap().to_owned();
    stack.stop();
    let saved = copy(&stack, "saved");
    let dir = stack.dir().join("core/archive");
    std::fs::remove_dir_all(&dir).unwrap();

    let config = stack.dir().join("core/gateway.toml");
    let config = config.to_str().unwrap();
    stack.start();
    wait_for("the gateway's fault", || {
        let status = stack.json(&["gateway", "status", "--config", config]);
        status.to_string().contains("ARCHIVE_MISSING").then_some(())
    });
    wait_for("the warning of a verification", || {
        let folder = ["--archive-dir", saved.to_str().unwrap()];
        let verify = ["archive", "verify", "--gateway", "core"];
        let output = stack.ward(&[&folder[..], &verify].concat());
        let messages = String::from_utf8_lossy(&output.stderr);
        messages.contains("ARCHIVE_MISSING").then_some(())
    });
    assert!(!stack.ward(&["archive", "list"]).status.success());
    assert!(
        !stack
            .ward(&["store", "list", "--config", config])
            .status
            .success()
    );
    stack.stop();
    assert!(!dir.exists());

    let checked = stack.ward(&["gateway", "--config", config, "--check"]);
    assert!(String::from_utf8_lossy(&checked.stdout).contains("ward store accept archive"));

    let accepted = stack.json(&["store", "accept", "archive", "--config", config]);
    assert_eq!(accepted["store"]["empty"], true);
    for _ in 0..2 {
        stack.start();
        wait_for("a new ledger", || dir.join(LEDGER).exists().then_some(()));
        let (ledger, why) = verified(&stack, &dir, &["--gateway", "core"]);
        assert_eq!(ledger["anchor"]["others"][0]["archive_id"], former.as_str());
        assert!(why.unwrap().contains("other archives"));
        let known = ["--gateway", "core", "--former", &former];
        // Until what was closed by the start is anchored too.
        wait_for("the anchor", || {
            let (_, why) = verified(&stack, &dir, &known);
            why.is_none().then_some(())
        });
        stack.stop();
    }
}
