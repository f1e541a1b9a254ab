//! Whether the files in the store are of this archive.

use std::fs;

use envelope::segment::{index_name, segment_name};

use super::uploading::rewrap;
use super::*;
use crate::reader::stored_name;

/// Everything that a store has.
fn all(store: &Memory) -> BTreeMap<String, Vec<u8>> {
    store.files.lock().unwrap().clone()
}

#[test]
fn an_empty_store_under_the_same_url_gets_the_segments_again() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    run_retention(&rig, 0);
    run_pass(&mut worker(&rig, &store, None), 0);

    let before = std::mem::take(&mut *store.files.lock().unwrap());
    run_pass(&mut worker(&rig, &store, None), 0);
    assert!(before.contains_key(&segment_name(1)) && all(&store) == before);
}

// Mutation: the longer segment of the same id is replaced by what an older copy has of it.
#[test]
fn a_folder_that_was_restored_from_an_older_copy_replaces_nothing() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    run_retention(&rig, 0);
    run_pass(&mut worker(&rig, &store, Some(30)), 0);
    let before = all(&store);
    // The copy was made while the second segment was written: its last mark was not there yet.
    let path = rig.path().join(segment_name(2));
    let whole = fs::read(&path).unwrap();
    fs::write(&path, &whole[..whole.len() - 36]).unwrap();
    for name in [index_name(2), stored_name(2)] {
        fs::remove_file(rig.path().join(name)).unwrap();
    }
    run_retention(&rig, 0);
    let mut work = worker(&rig, &store, Some(30));
    for _ in 0..3 {
        run_pass(&mut work, 31);
    }
    assert!(all(&store) == before, "the store is as it was");
    assert_eq!(files(&rig, ".seg").len(), 3);
}

// Mutation: only the numbers that another archive has are refused, or not its deletions.
#[test]
fn an_archive_is_not_uploaded_to_the_url_of_another_one() {
    let rules = || expire_after_days(&[("mon-1", 10)]);
    let first = archived(rules(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    let mut work = worker(&first, &store, None);
    run_pass(&mut work, 0);
    run_retention(&first, 11);
    run_pass(&mut work, 11);
    let before = all(&store);
    // A gateway that has lost its disk, and one that began while nothing was there.
    for has_begun in [false, true] {
        let second = archived(rules(), &["mon-1", "ct-1", "ct-1", "ct-1"]);
        run_retention(&second, 11);
        let mut work = worker(&second, &store, Some(1));
        work.begun = has_begun;
        for _ in 0..3 {
            run_pass(&mut work, 11);
        }
        assert!(all(&store) == before, "the store is as it was: {has_begun}");
        assert_eq!(files(&second, ".seg").len(), 4);
    }
    verified_structure(&stored(&store));
}

// Mutation: waiting segments are not counted until the store has answered once.
#[test]
fn waiting_segments_are_counted_also_when_the_store_never_answered() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    store.answers_reads(|| false);
    let mut work = worker(&rig, &store, None);
    run_pass(&mut work, 0);
    assert_eq!(work.waiting, [1, 2].into());
    store.answers_reads(|| true);
    run_pass(&mut work, 0);
    assert!(work.waiting.is_empty());
}

// Mutation: what was moved to the former store is never checked again.
#[test]
fn uploads_continue_in_a_store_that_the_archive_was_copied_to() {
    let rig = archived(
        expire_after_days(&[("mon-1", 40)]),
        &["mon-1", "ct-1", "ct-1", "ct-1"],
    );
    let former = Memory::new();
    run_retention(&rig, 0);
    run_pass(&mut worker(&rig, &former, Some(30)), 31);
    assert_eq!(files(&rig, ".seg").len(), 2);
    let store = Memory::at("s3://ward/moved");
    // Nothing is taken over that is not there.
    run_pass(&mut worker(&rig, &store, Some(30)), 31);
    assert_eq!(store.segments(), 1);
    *store.files.lock().unwrap() = all(&former);
    let copied = store.changed.lock().unwrap().len();
    let mut work = worker(&rig, &store, Some(30));
    run_pass(&mut work, 31);
    let changed = store.changed.lock().unwrap().split_off(copied);
    assert!(changed.is_empty(), "{changed:?} was there");
    rewrap(&rig, &rig.path(), 2);
    run_pass(&mut work, 31);
    run_retention(&rig, 41);
    run_pass(&mut work, 41);
    assert_eq!(store.segments(), 3);
    let archive = stored(&store);
    assert_eq!(devices(&rig, &archive), ["ct-1", "ct-1", "ct-1"]);
    let name = envelope::segment::side_car_name(2);
    assert_eq!(store.get(&name), fs::read(rig.path().join(name)).ok());
    verified_structure(&archive);
}
