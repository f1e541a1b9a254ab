//! What becomes of segments is entered into the ledger, in an order that the cluster can follow.

use envelope::segment::{index_name, segment_name};

use super::*;
use crate::reader::Ledger;

/// The segments of the ledger's entries, in their order.
pub(super) fn entered(rig: &TestArchive) -> Vec<u64> {
    let ledger = Ledger::open(&rig.path()).unwrap().unwrap();
    ledger.map(|entry| entry.unwrap().sequence).collect()
}

// Mutation: the others wait for the one that cannot be read.
#[test]
fn an_unreadable_segment_does_not_keep_others_out_of_the_ledger() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1", "mon-1"]);
    let taken = [segment_name(1), index_name(1)].map(|name| rig.path().join(name));
    let renamed = rig.path().with_extension("aside");
    std::fs::rename(&taken[0], &renamed).unwrap();
    for path in &taken {
        // To read a folder is an error, as it is to read a broken block.
        std::fs::create_dir(path).unwrap();
    }
    let mut work = worker(&rig);
    for _ in 0..2 {
        work.next_ledger_entry = None;
        run_until_done(&mut work, 0);
    }
    assert_eq!(entered(&rig), [2, 3]);
    for path in &taken {
        std::fs::remove_dir(path).unwrap();
    }
    std::fs::rename(&renamed, &taken[0]).unwrap();
    work.next_ledger_entry = None;
    run_until_done(&mut work, 0);
    assert_eq!(entered(&rig), [2, 3, 1]);
}

// Mutation: what has expired is deleted first.
#[test]
fn closed_segments_are_entered_into_the_ledger_before_anything_is_deleted() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "ct-1"]);
    run_retention(&rig, 11);
    assert_eq!(entered(&rig), [1, 2, 1]);
}
