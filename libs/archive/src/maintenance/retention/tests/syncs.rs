//! Syncs fail, and what was written can still be read: it is written again before anybody relies on
//! it.

use super::*;

fn archive_more(rig: &TestArchive) {
    rig.keys.renew();
    let mut flow = rig.open_of("ct-2", Protocol::Hl7);
    flow.taps.to_service.record(&message(7));
    rig.close(flow);
    rig.flush();
    rig.end_segment();
}

#[test]
fn an_entry_of_the_ledger_whose_sync_failed_is_written_again() {
    let rig = archived(RetentionRules::default(), &["mon-1"]);
    let syncs = testkit::Syncs::of(&rig.path());
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);
    let ledger = rig.path().join("ledger");
    let synced = std::fs::metadata(&ledger).unwrap().len();
    archive_more(&rig);
    syncs.fail("ledger");
    run_until_done(&mut work, 0);
    let end = std::fs::metadata(&ledger).unwrap().len();
    assert!(end > synced, "it can be read");
    syncs.mend();
    run_until_done(&mut work, 0);
    let again = syncs.written_again("ledger").pop().unwrap();
    assert!(again.contains(&synced) && again.end >= end, "{again:?}");
    let found = rig.reader().verify_ledger(None).unwrap().unwrap();
    assert!(found.is_sound(), "{found:?}");
}

// Mutation: a deletion that is recorded in memory alone removes the segment.
#[test]
fn nothing_is_deleted_for_a_record_whose_sync_failed() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "ct-1"]);
    let syncs = testkit::Syncs::of(&rig.path());
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);
    syncs.fail("deletions");
    for _ in 0..3 {
        run_until_done(&mut work, 11);
        assert_eq!(devices(&rig), ["mon-1", "ct-1", "mon-9"]);
    }
    syncs.mend();
    run_until_done(&mut work, 11);
    let again = syncs.written_again("deletions").pop().unwrap();
    assert!(again.end > again.start, "{again:?}");
    assert_eq!(devices(&rig), ["ct-1", "mon-9"]);
    assert!(rig.reader().verify_structure().unwrap().is_sound());
}
