//! What is damaged or older here, while the store has the good copy.

use std::fs;

use envelope::segment::{SideCar, index_name, segment_name, side_car_name};

use super::uploading::rewrap;
use super::*;

/// Damages a file of an archive's first segment in the time between upload and removal; whatever
/// the store has of it must stay, and the segment here too, until the file is restored.
fn check(name: &str, what: &str, damage: impl Fn(&TestArchive, Vec<u8>) -> Option<Vec<u8>>) {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    let mut work = worker(&rig, &store, Some(30));
    run_retention(&rig, 0);
    rewrap(&rig, &rig.path(), 1);
    run_pass(&mut work, 0);
    let path = rig.path().join(name);
    let whole = fs::read(&path).unwrap();
    match damage(&rig, whole.clone()) {
        Some(damaged) => fs::write(&path, damaged).unwrap(),
        None => fs::remove_file(&path).unwrap(),
    }
    for _ in 0..3 {
        run_pass(&mut work, 31);
    }
    run_pass(&mut worker(&rig, &store, Some(30)), 31);
    assert!(
        store.get(name).unwrap() == whole,
        "{what}: the good copy is gone"
    );
    assert!(
        rig.path().join(segment_name(1)).exists(),
        "{what}: it is gone here"
    );
    fs::write(&path, whole).unwrap();
    for _ in 0..3 {
        run_pass(&mut work, 31);
    }
    assert!(!rig.path().join(segment_name(1)).exists(), "{what}: mended");
    assert_eq!(devices(&rig, &stored(&store)), ["mon-1", "ct-1"], "{what}");
}

fn altered(mut bytes: Vec<u8>, at: usize) -> Option<Vec<u8>> {
    bytes[at] ^= 1;
    Some(bytes)
}

// Mutation: a difference is mistaken for an error of the store.
#[test]
fn a_damaged_segment_or_index_replaces_no_intact_copy() {
    check(&segment_name(1), "a byte of the segment", |_, bytes| {
        let middle = bytes.len() / 2;
        altered(bytes, middle)
    });
    check(&segment_name(1), "its last mark", |_, mut bytes| {
        bytes.truncate(bytes.len() - 36);
        Some(bytes)
    });
    check(&index_name(1), "a byte of the index", |_, bytes| {
        let last = bytes.len() - 10;
        altered(bytes, last)
    });
}

// Mutation: a side-car is uploaded whenever it is another than before.
#[test]
fn a_damaged_or_older_side_car_replaces_no_intact_copy() {
    let name = side_car_name(1);
    check(&name, "cut", |_, bytes| {
        Some(bytes[..bytes.len() - 5].to_vec())
    });
    check(&name, "emptied", |_, _| Some(Vec::new()));
    check(&name, "missing", |_, _| None);
    check(&name, "of another segment", |rig, _| {
        Some(fs::read(rig.path().join(side_car_name(2))).unwrap())
    });
    check(&name, "without a key", |_, bytes| {
        let mut side_car = SideCar::decode(&bytes).unwrap();
        side_car.keys.pop().unwrap();
        Some(side_car.encode())
    });
    check(&name, "under an older version", |rig, bytes| {
        let mut side_car = SideCar::decode(&bytes).unwrap();
        for key in &mut side_car.keys {
            let secret = rig.keys.opened(&key.wrapped, &key.context).unwrap();
            let version = envelope::id::KeyVersion(1);
            key.wrapped = rig.keys.wrapped(secret.expose(), &key.context, version);
        }
        Some(side_car.encode())
    });
}
