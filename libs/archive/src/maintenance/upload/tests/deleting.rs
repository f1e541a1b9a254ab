//! What expires here goes there too.

use super::*;
use crate::reader::HoldOrder;

fn hold(rig: &TestArchive, device: &str, held: bool) {
    let order = HoldOrder {
        time: "2026-11-24T12:00:00.000Z".into(),
        held,
        device: device.into(),
        by: "alice".into(),
        reason: "case 4711".into(),
    };
    rig.reader().order_hold(&order).unwrap();
}

// Mutation: what is removed here stays in the store for ever.
#[test]
fn expired_segments_are_removed_from_the_store_and_recorded() {
    let rules = expire_after_days(&[("mon-1", 40)]);
    let rig = archived(rules, &["mon-1", "ct-1", "mon-1", "ct-1"]);
    let store = Memory::new();
    let mut work = worker(&rig, &store, Some(30));
    run_retention(&rig, 0);
    run_pass(&mut work, 31);
    assert_eq!((store.segments(), files(&rig, ".seg").len()), (4, 2));
    run_retention(&rig, 41);
    run_pass(&mut work, 41);
    assert_eq!(files(&rig, ".stored").len(), 2);
    assert_eq!(store.names("").unwrap().len(), 2 * 3 + 2);
    for archive in [stored(&store), both(&rig, &store)] {
        let found = verified_structure(&archive);
        assert_eq!(found.deleted, 2);
        let ledger = archive.verify_ledger(None).unwrap().unwrap();
        assert!(ledger.is_sound() && ledger.good == 2, "{ledger:?}");
        let devices = devices(&rig, &archive);
        assert_eq!(devices[..2], ["ct-1", "ct-1"]);
    }
}

// Mutation: a hold counts for what is on the disk alone.
#[test]
fn segments_of_a_held_device_stay_in_the_store() {
    let rig = archived(
        expire_after_days(&[("mon-1", 40)]),
        &["mon-1", "ct-1", "ct-1"],
    );
    let store = Memory::new();
    let mut work = worker(&rig, &store, Some(30));
    run_retention(&rig, 0);
    run_pass(&mut work, 31);
    hold(&rig, "mon-1", true);
    run_retention(&rig, 41);
    run_pass(&mut work, 41);
    assert_eq!(devices(&rig, &stored(&store)), ["mon-1", "ct-1", "ct-1"]);
    // Deleted here while the store is unreachable, then held: what is left stays.
    hold(&rig, "mon-1", false);
    run_retention(&rig, 41);
    hold(&rig, "mon-1", true);
    run_pass(&mut work, 41);
    assert_eq!(store.segments(), 3);
    assert_eq!(devices(&rig, &stored(&store)), ["mon-1", "ct-1", "ct-1"]);
    hold(&rig, "mon-1", false);
    run_pass(&mut work, 41);
    assert_eq!(devices(&rig, &stored(&store)), ["ct-1", "ct-1"]);
}

#[test]
fn segments_deleted_during_an_outage_of_the_store_are_removed_after_it() {
    let mut rig = archived(
        expire_after_days(&[("mon-1", 40)]),
        &["mon-1", "ct-1", "ct-1"],
    );
    let store = Memory::new();
    let mut work = worker(&rig, &store, None);
    run_retention(&rig, 0);
    run_pass(&mut work, 0);
    store.answers(|_| Answer::Refused);
    run_retention(&rig, 41);
    run_pass(&mut work, 41);
    assert_eq!(store.segments(), 3);
    store.answers(|_| Answer::Done);
    rig.restart();
    rig.flush();
    run_pass(&mut worker(&rig, &store, None), 41);
    assert_eq!(store.names("0001.seg").unwrap().len(), 0);
    verified_structure(&stored(&store));
}

// Mutations: the record is removed with the first try, and the file stays in the store for ever; a
// retained side-car, index or signature is an error, or is forgotten when it is hidden.
#[test]
fn files_under_object_lock_are_removed_once_the_lock_ends() {
    for kind in FileKind::ALL {
        let rig = archived(
            expire_after_days(&[("mon-1", 40)]),
            &["mon-1", "ct-1", "ct-1"],
        );
        let store = Memory::new();
        let mut work = worker(&rig, &store, None);
        run_retention(&rig, 0);
        run_pass(&mut work, 0);
        let locked = kind.name(1);
        store.answers(move |name| {
            if name == locked {
                Answer::Hidden
            } else {
                Answer::Done
            }
        });
        run_retention(&rig, 41);
        // Once more, as an hour later.
        for _ in 0..2 {
            run_pass(&mut work, 41);
            assert_eq!(work.hidden.len(), 1, "{kind:?}");
            assert_eq!(files(&rig, ".stored").len(), 3, "{kind:?}");
            // Readers find everything that was not deleted.
            assert_eq!(verified_structure(&stored(&store)).deleted, 1, "{kind:?}");
        }
        store.answers(|_| Answer::Done);
        run_pass(&mut work, 41);
        assert!(work.hidden.is_empty(), "{kind:?}");
        assert_eq!(files(&rig, ".stored").len(), 2, "{kind:?}");
        assert_eq!(store.names("0001.keys").unwrap().len(), 0, "{kind:?}");
    }
}
