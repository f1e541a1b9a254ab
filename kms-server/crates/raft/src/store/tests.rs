//! A snapshot and the stored changes are the state, wherever a process ended.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, io, thread};

use kms_server_state::{Index, NodeId, Record, RecordId, Write};
use openraft::alias::LeaderIdOf;
use openraft::vote::RaftLeaderId;

use super::Store;
use super::batch::ENTRIES_MAX;
use crate::{AppliedPosition, TypeConfig};

/// Where the entry at `index` leaves the log.
fn at(index: u64) -> AppliedPosition {
    let leader_id = LeaderIdOf::<TypeConfig>::new(1, NodeId(1)).to_committed();
    AppliedPosition {
        log_id: (index > 0).then_some(openraft::alias::LogIdOf::<TypeConfig> { leader_id, index }),
        ..AppliedPosition::default()
    }
}

fn put(id: u8, value: u64) -> Write {
    let id = RecordId::Acknowledgement(id.to_string(), String::new());
    (id, Some(Record::Acknowledgement(value)))
}

fn removed(id: u8) -> Write {
    (put(id, 0).0, None)
}

/// Applies an entry as the state machine does.
fn add(store: &mut Store, index: u64, writes: &[Write]) {
    store.add(at(index).log_id.unwrap(), None, writes);
    store.write_full_batch();
}

/// Applies an entry that ends its batch.
fn apply(store: &mut Store, index: u64, writes: &[Write]) {
    add(store, index, writes);
    store.attempt(Store::write_batch);
}

/// Opens it over a snapshot at `index` whose records do not matter.
fn open(dir: &Path, index: u64) -> io::Result<Store> {
    Store::open(dir, &at(index), &mut Index::default())
}

/// What is there over a snapshot of `snapshot`, taken at `index`.
fn state(dir: &Path, index: u64, snapshot: &[Write]) -> (u64, Vec<Write>) {
    let mut state = Index::default();
    state.put_all(snapshot.to_vec());
    let store = Store::open(dir, &at(index), &mut state).unwrap();
    let records = state.range_after(None);
    let records = records.map(|(id, record)| (id.clone(), Some(record.clone())));
    (store.applied().index(), records.collect())
}

#[test]
fn the_newest_change_counts_and_a_removal_stays() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), 0).unwrap();
    apply(&mut store, 1, &[put(1, 1), put(2, 1), put(1, 2)]);
    apply(&mut store, 2, &[removed(2), put(3, 2)]);
    store.pin();
    apply(&mut store, 3, &[put(3, 3), put(4, 3), removed(4)]);
    drop(store);
    let whole = (3, vec![put(1, 2), put(3, 3)]);
    assert_eq!(state(dir.path(), 0, &[]), whole);
    // Opening begins a generation; as many as there are, the state is the same.
    assert_eq!(state(dir.path(), 0, &[]), whole);
}

// Mutations: a value for each entry; a batch that counts the bytes of replaced values.
#[test]
fn a_record_that_every_entry_rewrites_is_stored_once_a_batch() {
    let id = RecordId::Acknowledgement("x".repeat(6_000), String::new());
    let large = |value| (id.clone(), Some(Record::Acknowledgement(value)));
    let last = 3 * ENTRIES_MAX + 5;

    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), 0).unwrap();
    for index in 1..=last {
        add(&mut store, index, &[large(index)]);
    }
    assert_eq!(store.tree.len(), 3);
    assert_eq!(store.changed_bytes() / 6_000, 3);

    drop(store);
    assert_eq!(state(dir.path(), 0, &[]), (last, vec![large(last)]));

    // What a start loads counts towards the next snapshot, and not towards the one after it.
    let mut store = open(dir.path(), 0).unwrap();
    assert_eq!(store.changed_bytes() / 6_000, 4);
    store.pin();
    assert_eq!(store.changed_bytes(), 0);
}

#[test]
fn a_batch_ends_at_a_snapshot_and_has_the_last_change_of_each_record() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), 0).unwrap();
    let snapshot = [put(1, 1), put(2, 1)];

    add(&mut store, 1, &snapshot);
    store.pin();
    add(&mut store, 2, &[put(1, 2), removed(2)]);
    add(&mut store, 3, &[removed(1), put(2, 3)]);
    drop(store);

    // The process ended before the snapshot was stored, or afterwards.
    assert_eq!(state(dir.path(), 0, &[]), (3, vec![put(2, 3)]));
    assert_eq!(state(dir.path(), 1, &snapshot), (3, vec![put(2, 3)]));
}

/// The snapshot at 2 is stored, and the process ends before, between and after the steps.
#[test]
fn a_snapshot_and_the_changes_since_are_the_state_at_each_step() {
    let snapshot = [put(1, 1), put(2, 1)];
    for steps in 0..4 {
        let dir = tempfile::tempdir().unwrap();
        let mut store = open(dir.path(), 0).unwrap();
        apply(&mut store, 1, &[put(1, 1), put(5, 1)]);
        apply(&mut store, 2, &[put(2, 1), removed(5)]);
        if steps > 0 {
            store.pin();
        }
        apply(&mut store, 3, &[removed(2), put(3, 3)]);
        // The next snapshot begins before this one is stored.
        store.pin();
        apply(&mut store, 4, &[put(1, 4)]);
        if steps > 1 {
            let shed = store.shed(at(2).log_id);
            if steps > 2 {
                shed.drop_trees();
            }
        }
        apply(&mut store, 5, &[put(6, 5)]);
        drop(store);
        let whole = (5, vec![put(1, 4), put(3, 3), put(6, 5)]);
        assert_eq!(state(dir.path(), 2, &snapshot), whole, "{steps} steps");
    }
}

#[test]
fn a_snapshot_of_all_leaves_nothing_to_be_added() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), 0).unwrap();
    apply(&mut store, 1, &[put(1, 1)]);
    let shed = store.shed(at(1).log_id);
    shed.drop_trees();
    apply(&mut store, 2, &[put(2, 2)]);
    assert_eq!(store.db.tree_names().len(), 2, "sled's own, and one");
    drop(store);
    assert_eq!(
        state(dir.path(), 1, &[put(1, 1)]),
        (2, vec![put(1, 1), put(2, 2)])
    );
}

/// An installed snapshot is ahead of the store; the process ends before or after the store is
/// emptied.
#[test]
fn an_installed_snapshot_replaces_everything() {
    for restarted in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let mut store = open(dir.path(), 0).unwrap();
        apply(&mut store, 1, &[put(1, 1)]);
        store.pin();
        apply(&mut store, 2, &[put(2, 2)]);
        if restarted {
            store.restart(at(9)).drop_trees();
            assert_eq!(store.applied().index(), 9);
        }
        drop(store);
        assert_eq!(state(dir.path(), 9, &[put(7, 7)]), (9, vec![put(7, 7)]));
        let mut store = open(dir.path(), 9).unwrap();
        apply(&mut store, 10, &[put(8, 8)]);
        drop(store);
        let whole = (10, vec![put(7, 7), put(8, 8)]);
        assert_eq!(state(dir.path(), 9, &[put(7, 7)]), whole);
    }
}

#[test]
fn a_store_with_a_missing_change_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), 0).unwrap();
    for index in 1..4 {
        apply(&mut store, index, &[put(1, index)]);
        store.pin();
    }
    store.db.drop_tree(super::name(2)).unwrap();
    drop(store);
    open(dir.path(), 0).unwrap_err();
    // Where a snapshot has what is missing, nothing is.
    assert_eq!(state(dir.path(), 2, &[put(1, 2)]), (3, vec![put(1, 3)]));

    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), 5).unwrap();
    apply(&mut store, 6, &[put(1, 6)]);
    drop(store);
    // The snapshot that it began with is gone.
    open(dir.path(), 4).unwrap_err();
}

/// sled fails before any of the steps, with a snapshot at 2; what is there then is a beginning of
/// the state, and the log adds the rest.
#[test]
fn a_failed_store_leaves_a_state_from_which_a_start_can_continue() {
    let entries = [
        vec![put(1, 1), put(5, 1)],
        vec![put(2, 1), removed(5)],
        vec![removed(2), put(3, 3)],
        vec![put(1, 4)],
        vec![put(6, 5)],
    ];
    let whole = (5, vec![put(1, 4), put(3, 3), put(6, 5)]);
    let snapshot = [put(1, 1), put(2, 1)];
    for fails_at in 1..=6 {
        let dir = tempfile::tempdir().unwrap();
        let mut store = open(dir.path(), 0).unwrap();
        for (index, writes) in (1..).zip(&entries) {
            store.is_given_up |= index == fails_at;
            apply(&mut store, index, writes);
            match index {
                2 | 3 => drop(store.pin()),
                4 => store.shed(at(2).log_id).drop_trees(),
                _ => {}
            }
        }
        assert_eq!(store.applied().index(), 5, "it is applied all the same");
        drop(store);
        let mut store = open(dir.path(), 2).unwrap();
        let applied = store.applied().index();
        assert_eq!(
            applied,
            (fails_at - 1).clamp(2, 5),
            "given up at {fails_at}"
        );
        for (index, writes) in (1..).zip(&entries).skip(usize::try_from(applied).unwrap()) {
            apply(&mut store, index, writes);
        }
        drop(store);
        assert_eq!(
            state(dir.path(), 2, &snapshot),
            whole,
            "given up at {fails_at}"
        );
    }
}

#[test]
fn a_failed_store_is_replaced_when_a_snapshot_is_installed() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), 0).unwrap();
    apply(&mut store, 1, &[put(1, 1)]);
    store.is_given_up = true;
    store.restart(at(9)).drop_trees();
    apply(&mut store, 10, &[put(8, 8)]);
    assert_eq!(store.applied().index(), 10);
    drop(store);
    assert_eq!(state(dir.path(), 9, &[put(7, 7)]), (9, vec![put(7, 7)]));
}

/// So large that sled writes it to a file of its own, in `blobs`.
fn blob() -> Write {
    let id = RecordId::Acknowledgement("x".repeat(200_000), String::new());
    (id, Some(Record::Acknowledgement(1)))
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let copy = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_folder(&entry.path(), &copy);
        } else {
            fs::copy(entry.path(), copy).unwrap();
        }
    }
}

// Mutation: a new store is not flushed.
#[test]
fn a_new_store_that_was_killed_stores_the_same_large_batch_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut running = open(dir.path(), 0).unwrap();
    apply(&mut running, 1, &[blob()]);

    // A kill leaves the files without what sled buffers.
    let killed = tempfile::tempdir().unwrap();
    copy_folder(dir.path(), killed.path());

    let mut store = open(killed.path(), 0).unwrap();
    assert_eq!(store.applied().index(), 0);
    apply(&mut store, 1, &[blob()]);
    assert!(!store.is_given_up);

    drop(store);
    assert_eq!(state(killed.path(), 0, &[]), (1, vec![blob()]));
}

// Mutation: a failed store is closed by the thread that drops it.
#[test]
fn dropping_a_store_ends_after_a_large_batch_has_failed() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path(), 0).unwrap();
    apply(&mut store, 1, &[put(1, 1)]);
    store.shed(at(1).log_id).drop_trees();

    fs::remove_dir(dir.path().join("blobs")).unwrap();
    apply(&mut store, 2, &[blob()]);
    assert!(store.is_given_up);

    let (report, dropped) = mpsc::channel();
    thread::spawn(move || {
        drop(store);
        report.send(()).unwrap();
    });
    dropped.recv_timeout(Duration::from_secs(60)).unwrap();
}
