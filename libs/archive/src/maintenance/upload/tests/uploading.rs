//! What is in the store, and when.

use std::path::Path;

use envelope::id::{KeyVersion, ObjectId};
use envelope::segment::{SideCar, segment_name, side_car_name, signature_name};

use super::*;
use crate::maintenance::retention::tests::signing::{TestKey, sign_all};

// Mutation: a segment is uploaded before its side-car.
#[test]
fn closed_segments_are_read_from_the_store_alone() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    let mut work = worker(&rig, &store, None);
    // Before there are indexes, which then follow.
    run_pass(&mut work, 0);
    assert_eq!((store.segments(), files(&rig, ".idx").len()), (2, 0));
    let readable = stored(&store);
    assert_eq!(devices(&rig, &readable), ["mon-1", "ct-1"]);
    run_retention(&rig, 0);
    run_pass(&mut work, 0);
    for name in [".keys", ".seg", ".idx"] {
        let here = files(&rig, name);
        for name in here.iter().take(2) {
            let written = std::fs::read(rig.path().join(name)).unwrap();
            assert_eq!(store.get(name), Some(written), "{name}");
        }
    }
    let changed = store.changed.lock().unwrap().clone();
    for number in [1, 2] {
        let at = |name: &String| changed.iter().position(|it| it == name).unwrap();
        assert!(at(&side_car_name(number)) < at(&segment_name(number)));
    }
    assert_eq!(devices(&rig, &readable), ["mon-1", "ct-1"]);
    assert_eq!(verified_structure(&readable).objects, 2);
    let stats = readable.stats().unwrap();
    assert_eq!((stats.held.segments, stats.held.objects), (2, 2));
    let unknown = ObjectId::random();
    let missing = block_on(readable.get(unknown, &*rig.keys, &mut Vec::new()));
    assert_eq!(missing.unwrap_err().reason(), Reason::ObjectNotFound);
    let count = changed.len();
    run_pass(&mut work, 0);
    run_pass(&mut worker(&rig, &store, None), 0);
    assert_eq!(
        store.changed.lock().unwrap().len(),
        count,
        "nothing is uploaded twice"
    );
}

/// Moves the data keys of a segment to version 2, as the thread that rewraps does.
pub(super) fn rewrap(rig: &TestArchive, dir: &Path, sequence: u64) {
    let path = dir.join(side_car_name(sequence));
    let mut side_car = SideCar::decode(&std::fs::read(&path).unwrap()).unwrap();
    for key in &mut side_car.keys {
        let secret = rig.keys.opened(&key.wrapped, &key.context).unwrap();
        key.wrapped = rig
            .keys
            .wrapped(secret.expose(), &key.context, KeyVersion(2));
    }
    sys::file::write_atomic(&path, &side_car.encode(), 0o600).unwrap();
}

// Mutation: a side-car is uploaded once.
#[test]
fn a_side_car_that_was_rewrapped_replaces_the_one_in_the_store() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    let mut work = worker(&rig, &store, Some(30));
    run_retention(&rig, 0);
    run_pass(&mut work, 0);
    rewrap(&rig, &rig.path(), 2);
    run_pass(&mut work, 31);
    // Of the first one the payloads are in the store alone.
    assert!(!rig.path().join(segment_name(1)).exists());
    assert_eq!(rig.reader().moved_segments().unwrap(), [1]);
    rewrap(&rig, &rig.path(), 1);
    run_pass(&mut work, 31);
    rig.keys.disable_below(2);
    assert_eq!(devices(&rig, &stored(&store)), ["mon-1", "ct-1"]);

    // The open segment was not rewrapped.
    let report = block_on(both(&rig, &store).verify(Filter::default(), &*rig.keys)).unwrap();
    let refusal = report.withheld_why.unwrap();
    assert!(refusal.message().starts_with("device/mon-9: "), "{refusal}");
}

// Mutation: whatever is in the store under a name is replaced.
#[test]
fn files_of_another_archive_in_the_store_are_left_alone() {
    let first = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "ct-1"]);
    let store = Memory::new();
    run_pass(&mut worker(&first, &store, None), 0);
    // A gateway that has lost its disk.
    let second = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "mon-1"]);
    let mut work = worker(&second, &store, Some(1));
    for _ in 0..3 {
        run_pass(&mut work, 2);
    }
    assert_eq!(devices(&first, &stored(&store)), ["mon-1", "ct-1"]);
    assert_eq!(files(&second, ".seg").len(), 3);
    // Nor does it go when the second one's expires.
    run_retention(&second, 11);
    assert_eq!(files(&second, ".seg").len(), 1);
    for _ in 0..3 {
        run_pass(&mut work, 11);
    }
    assert_eq!(devices(&first, &stored(&store)), ["mon-1", "ct-1"]);
}

// Mutation: the newest segment of a store is passed by, as one that is written.
#[test]
fn signatures_are_verified_up_to_the_newest_segment_of_a_store() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    let key = TestKey::new();
    sign_all(&rig, &key);
    run_pass(&mut worker(&rig, &store, None), 0);
    let verified = || block_on(stored(&store).verify_signatures(&key)).unwrap();
    assert!(verified().are_sound() && verified().good == 2);
    let name = segment_name(2);
    let whole = store.get(&name);
    let mut altered = whole.clone().unwrap();
    altered[100] ^= 1;
    for damaged in [Some(altered), None] {
        store.set(&name, damaged);
        assert_eq!((verified().good, verified().wrong), (1, vec![2]));
    }
    store.set(&name, whole);
    store.set(&signature_name(2), None);
    assert_eq!((verified().good, verified().missing), (1, vec![2]));
}

// Mutation: a part of an entry at the end of the last segment is one that is being written.
#[test]
fn a_truncated_or_altered_segment_in_the_store_is_reported() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    run_retention(&rig, 0);
    run_pass(&mut worker(&rig, &store, None), 0);
    let name = segment_name(2);
    let whole = store.get(&name).unwrap();
    let mut altered = whole.clone();
    altered[whole.len() / 2] ^= 1;
    // The last but one ends between two entries: a mark is 36 bytes long.
    for damaged in [
        Some(altered),
        Some(whole[..whole.len() - 5].to_vec()),
        Some(whole[..whole.len() - 36].to_vec()),
        None,
    ] {
        let length = damaged.as_ref().map(Vec::len);
        store.set(&name, damaged);
        let found = stored(&store).verify_structure().unwrap();
        assert!(!found.is_sound(), "{length:?} bytes: {found:?}");
    }
}
