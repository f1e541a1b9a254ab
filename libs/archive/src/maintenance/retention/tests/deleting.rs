//! What has expired goes, whole segments at a time; what is held, open, or of a wrong clock stays.

use std::os::unix::fs::MetadataExt;
use std::sync::atomic::Ordering;

use envelope::segment::segment_name;

use super::*;
use crate::reader::{Deletions, Filter, HoldLock, HoldOrder};

pub(super) fn order(device: &str, held: bool) -> HoldOrder {
    HoldOrder {
        time: "2026-11-24T12:00:00.000Z".into(),
        held,
        device: device.into(),
        by: "alice".into(),
        reason: "case 4711".into(),
    }
}

#[test]
fn expired_segments_are_deleted_and_recorded() {
    let rules = expire_after_days(&[("mon-1", 10), ("ct-1", 100)]);
    let rig = archived(rules, &["mon-1", "ct-1", "mon-1", "x-1"]);
    let mut work = worker(&rig);
    run_until_done(&mut work, 9);
    assert_eq!(devices(&rig), ["mon-1", "ct-1", "mon-1", "x-1", "mon-9"]);
    run_until_done(&mut work, 11);
    assert_eq!(devices(&rig), ["ct-1", "x-1", "mon-9"]);
    let found = rig.reader().verify_structure().unwrap();
    assert_eq!((found.deleted, found.is_sound()), (2, true), "{found:?}");
    run_until_done(&mut work, 101);
    assert_eq!(devices(&rig), ["x-1", "mon-9"], "without a rule for ever");
    let records = Deletions::open(&rig.path()).unwrap().map(Result::unwrap);
    let records: Vec<_> = records
        .map(|deleted| {
            (
                deleted.sequence,
                deleted.summary.devices[0].device.clone(),
                deleted.summary.devices[0].objects,
            )
        })
        .collect();
    let expected = [
        (1, "mon-1".to_owned(), 1),
        (3, "mon-1".to_owned(), 1),
        (2, "ct-1".to_owned(), 1),
    ];
    assert_eq!(records, expected);
    for ending in [".keys", ".idx", ".seg"] {
        assert!(
            !files(&rig, ending)
                .iter()
                .any(|it| it.starts_with(&segment_name(1)[..16]))
        );
    }
}

// Mutation: an order to hold a device makes the job fail, and nothing expires for a while.
#[test]
fn expired_segments_are_deleted_once_the_lock_of_holds_is_free() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "ct-1"]);
    let mut work = RetentionWorker::new(
        rig.running().segments(),
        retention_clock(&rig),
        Box::new(|_| true),
        None,
    );
    let lock = HoldLock::take(&rig.path()).unwrap();
    run_until_done(&mut work, 11);
    assert_eq!(devices(&rig), ["mon-1", "ct-1", "mon-9"]);
    drop(lock);
    run_until_done(&mut work, 11);
    assert_eq!(devices(&rig), ["ct-1", "mon-9"]);
}

// Mutation: a record needs free space when it is written.
#[test]
fn the_next_deletions_can_be_recorded_on_a_full_disk() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "ct-1"]);
    let mut work = worker(&rig);
    for days in [0, 11] {
        run_until_done(&mut work, days);
        let records = std::fs::metadata(rig.path().join("deletions")).unwrap();
        let free = (records.blocks() * 512).saturating_sub(records.len());
        assert!(free >= 1024 * 1024, "{free} bytes on day {days}");
    }
}

// Mutation: the copy has no hole, and its flows seem to lack what was deleted.
#[test]
fn an_export_across_a_deleted_segment_is_as_sound_as_the_archive() {
    let rules = expire_after_days(&[("mon-1", 10), ("ct-1", 100)]);
    let rig = TestArchive::start_with(|settings| settings.rules = rules);
    let mut monitor = rig.open(Protocol::Hl7);
    for number in 0..3 {
        monitor.taps.to_service.record(&message(number));
        if number != 1 {
            let mut scanner = rig.open_of("ct-1", Protocol::Hl7);
            scanner.taps.to_service.record(&message(number));
            rig.close(scanner);
        }
        rig.flush();
        rig.end_segment();
    }
    rig.close(monitor);
    rig.flush();
    run_until_done(&mut worker(&rig), 11);
    assert!(!files(&rig, ".seg").contains(&segment_name(2)));
    assert!(rig.reader().verify_structure().unwrap().is_sound());
    let copy = rig.path().with_extension("copy");
    let filter = Filter {
        device: Some("mon-1".into()),
    };
    let exported = rig.reader().export(&filter, &copy).unwrap();
    assert_eq!((exported.objects, exported.damaged), (2, 0));
    let copy = crate::reader::Archive::open(&copy).unwrap();
    let found = copy.verify_structure().unwrap();
    assert_eq!((found.objects, found.deleted), (2, 1));
    assert!(found.is_sound(), "{found:?}");
}

// Mutation: a hole is mistaken for a deletion wherever anything was deleted.
#[test]
fn a_lost_segment_does_not_count_as_deleted() {
    let rig = archived(
        expire_after_days(&[("mon-1", 10)]),
        &["mon-1", "ct-1", "x-1"],
    );
    run_until_done(&mut worker(&rig), 11);
    assert!(rig.reader().verify_structure().unwrap().is_sound());
    std::fs::remove_file(rig.path().join(segment_name(2))).unwrap();
    let found = rig.reader().verify_structure().unwrap();
    assert_eq!((found.deleted, found.damaged), (1, 1));
}

#[test]
fn segments_of_a_held_device_stay_until_it_is_released() {
    let rules = expire_after_days(&[("mon-1", 10), ("ct-1", 10)]);
    let rig = archived(rules, &["mon-1", "ct-1"]);
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);
    rig.reader().order_hold(&order("ct-1", true)).unwrap();
    run_until_done(&mut work, 11);
    assert_eq!(devices(&rig), ["ct-1", "mon-9"]);
    run_until_done(&mut worker(&rig), 1_000);
    assert_eq!(devices(&rig), ["ct-1", "mon-9"], "also after a start");
    rig.reader().order_hold(&order("ct-1", false)).unwrap();
    run_until_done(&mut work, 11);
    assert_eq!(devices(&rig), ["mon-9"]);
}

// Mutation: a hold does not apply to unknown devices.
#[test]
fn any_hold_keeps_a_damaged_segment() {
    let period = Some(Duration::from_millis(DAY_MS));
    let others = RetentionRule {
        period,
        ..RetentionRule::default()
    };
    let rules = RetentionRules {
        others,
        ..RetentionRules::default()
    };
    let rig = archived(rules, &["mon-1"]);
    let path = rig.path().join(segment_name(1));
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[100] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);
    rig.reader().order_hold(&order("ct-1", true)).unwrap();
    run_until_done(&mut work, 2);
    assert!(path.exists());
    assert!(work.is_failing());
    rig.reader().order_hold(&order("ct-1", false)).unwrap();
    run_until_done(&mut work, 2);
    assert!(!path.exists());
    assert!(!work.is_failing());
}

// Mutation: one step deletes everything that has expired, and the gateway's end waits for it.
#[test]
fn each_step_deletes_at_most_one_segment() {
    let rig = archived(
        expire_after_days(&[("mon-1", 10)]),
        &["mon-1", "ct-1", "mon-1", "mon-1"],
    );
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);
    let later_ms = sys::clock::wall_ms() + 11 * DAY_MS;
    for left in [4, 3, 2] {
        let more = work.step(later_ms);
        assert_eq!((files(&rig, ".seg").len(), more), (left, left > 2));
    }
    assert_eq!(devices(&rig), ["ct-1", "mon-9"]);
}

#[test]
fn unreadable_holds_keep_every_segment() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1"]);
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);
    std::fs::write(rig.path().join("holds"), "mon-1, please\n").unwrap();
    run_until_done(&mut work, 11);
    assert_eq!(devices(&rig), ["mon-1", "mon-9"]);
}

#[test]
fn a_segment_of_many_devices_has_the_longest_retention_of_them() {
    let rig = TestArchive::start_with(|settings| {
        settings.rules = expire_after_days(&[("mon-1", 10), ("ct-1", 100), ("mon-9", 1)]);
    });
    for device in ["mon-1", "ct-1"] {
        let mut flow = rig.open_of(device, Protocol::Hl7);
        flow.taps.to_service.record(&message(1));
        rig.close(flow);
    }
    rig.flush();
    rig.end_segment();
    let flow = rig.open_of("mon-9", Protocol::Hl7);
    rig.close(flow);
    rig.flush();
    let mut work = worker(&rig);
    run_until_done(&mut work, 99);
    assert_eq!(rig.objects().len(), 2);
    run_until_done(&mut work, 101);
    assert_eq!(rig.objects().len(), 0);
}

#[test]
fn the_newest_segment_stays_so_that_its_number_is_never_used_again() {
    let mut rig = archived(
        expire_after_days(&[("mon-1", 10), ("mon-9", 10)]),
        &["mon-1"],
    );
    rig.end_segment();
    let mut work = worker(&rig);
    run_until_done(&mut work, 11);
    assert_eq!(files(&rig, ".seg"), [segment_name(2)]);
    rig.restart();
    let flow = rig.open(Protocol::Hl7);
    rig.close(flow);
    rig.flush();
    assert_eq!(files(&rig, ".seg"), [segment_name(2), segment_name(3)]);
}

#[test]
fn after_a_jump_of_the_clock_a_segment_stays_for_its_whole_retention() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1"]);
    let mut work = worker(&rig);
    work.reading = ClockReading::at(sys::clock::wall_ms());
    work.reading.jump(work.reading.now_ms + 400 * DAY_MS);
    for (days, postponed, left) in [(400, 1, 2), (409, 1, 2), (411, 0, 1)] {
        run_until_done(&mut work, days);
        assert_eq!(work.clock.postponed.load(Ordering::Relaxed), postponed);
        assert_eq!(devices(&rig).len(), left);
    }
}

#[test]
fn nothing_is_deleted_while_clock_and_certificate_disagree() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1"]);
    let mut work = worker_with_clock(&rig, false);
    run_until_done(&mut work, 20_000);
    assert_eq!(devices(&rig), ["mon-1", "mon-9"]);
}

#[test]
fn an_object_over_two_segments_expires_with_its_end() {
    let rig =
        TestArchive::start_with(|settings| settings.rules = expire_after_days(&[("mon-1", 10)]));
    // A message that no timeout ends.
    let mut flow = rig.open(Protocol::Hl7);
    flow.taps
        .to_service
        .record(&[b"\x0bMSH|", [b'x'; 100_000].as_slice()].concat());
    rig.flush();
    rig.end_segment();
    flow.taps
        .to_service
        .record(&[[b'y'; 100_000].as_slice(), b"\x1c\r"].concat());
    rig.flush();
    let mut work = worker(&rig);
    run_until_done(&mut work, 11);
    assert_eq!(files(&rig, ".seg").len(), 2, "its end is still to come");
    rig.close(flow);
    rig.flush();
    rig.end_segment();
    let flow = rig.open_of("x-1", Protocol::Hl7);
    rig.close(flow);
    rig.flush();
    run_until_done(&mut work, 11);
    assert_eq!(files(&rig, ".seg"), [segment_name(3)]);
    let found = rig.reader().verify_structure().unwrap();
    assert!(found.is_sound(), "{found:?}");
}
