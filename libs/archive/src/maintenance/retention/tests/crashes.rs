//! The work ends at any point: what has not expired is there, and the next start ends what was
//! begun.

use std::io;

use super::*;
use crate::maintenance::retention::delete::CrashPoint;

const POINTS: [CrashPoint; 6] = [
    CrashPoint::Entered,
    CrashPoint::Written,
    CrashPoint::Recorded,
    CrashPoint::SegmentRemoved,
    CrashPoint::IndexRemoved,
    CrashPoint::SideCarRemoved,
];

/// What has expired is gone and accounted for, and nothing else.
fn check_done(rig: &TestArchive, point: CrashPoint) {
    assert_eq!(devices(rig), ["ct-1", "mon-9"], "{point:?}");
    let found = rig.reader().verify_structure().unwrap();
    assert_eq!(
        (found.deleted, found.is_sound()),
        (2, true),
        "{point:?}: {found:?}"
    );
    let ledger = rig.reader().verify_ledger(None).unwrap().unwrap();
    assert!(ledger.is_sound(), "{point:?}: {ledger:?}");
}

// Mutation: the segment is removed before its deletion is recorded.
#[test]
fn a_power_cut_at_any_point_of_a_deletion_leaves_no_loss_and_no_leftovers() {
    for point in POINTS {
        let mut rig = archived(
            expire_after_days(&[("mon-1", 10)]),
            &["mon-1", "ct-1", "mon-1"],
        );
        let mut first = worker(&rig);
        let (to, copy) = rig.copy_at(point);
        first.reached = copy;
        run_until_done(&mut first, 11);
        rig.stop();
        rig.settings.dir = to;
        // Before anything is recovered, as a reader finds it.
        let found = rig.reader().verify_structure().unwrap();
        assert!(found.is_sound(), "{point:?}: {found:?}");
        rig.restart();
        rig.flush();
        run_until_done(&mut worker(&rig), 11);
        check_done(&rig, point);
        assert_eq!(
            files(&rig, ".keys").len(),
            files(&rig, ".seg").len(),
            "{point:?}"
        );
        let records = crate::reader::Deletions::open(&rig.path()).unwrap();
        assert_eq!(records.count(), 2, "{point:?}: recorded once each");
    }
}

#[test]
fn a_deletion_is_tried_again_after_a_disk_error_at_any_point() {
    for point in POINTS {
        let rig = archived(
            expire_after_days(&[("mon-1", 10)]),
            &["mon-1", "ct-1", "mon-1"],
        );
        let mut work = worker(&rig);
        work.reached = Box::new(move |reached| {
            if reached == point {
                Err(io::ErrorKind::StorageFull.into())
            } else {
                Ok(())
            }
        });
        run_until_done(&mut work, 11);
        let found = rig.reader().verify_structure().unwrap();
        assert!(found.is_sound(), "{point:?}: {found:?}");
        work.reached = Box::new(|_| Ok(()));
        run_until_done(&mut work, 11);
        check_done(&rig, point);
    }
}

// Mutation: a record that never came to the disk ends all deletion.
#[test]
fn deletions_continue_after_a_power_cut_that_left_a_record_of_zeros() {
    let rig = archived(
        expire_after_days(&[("mon-1", 10), ("ct-1", 20)]),
        &["mon-1", "ct-1"],
    );
    run_until_done(&mut worker(&rig), 11);
    let path = rig.path().join("deletions");
    let mut records = std::fs::read(&path).unwrap();
    let length = records.len();
    records.extend_from_slice(&[0; 5_000]);
    std::fs::write(&path, records).unwrap();
    assert!(rig.reader().verify_structure().unwrap().is_sound());
    run_until_done(&mut worker(&rig), 11);
    assert_eq!(std::fs::metadata(&path).unwrap().len(), length as u64);
    run_until_done(&mut worker(&rig), 21);
    assert_eq!(devices(&rig), ["mon-9"]);
    assert!(rig.reader().verify_structure().unwrap().is_sound());
}

#[test]
fn an_index_that_was_not_finished_is_removed_and_made() {
    let mut rig = archived(RetentionRules::default(), &["mon-1"]);
    let unfinished = rig.path().join(".0000000000000001.idx.7-1.tmp");
    std::fs::write(&unfinished, b"WIDX").unwrap();
    rig.restart();
    rig.flush();
    run_until_done(&mut worker(&rig), 0);
    assert!(!unfinished.exists());
    assert_eq!(files(&rig, ".idx").len(), 2);
}
