//! In format 2, each series is indexed and expires by itself, also after its devices fall silent.

use std::sync::atomic::Ordering;

use envelope::segment::{RootHash, SegmentFormat, Series, segment_name, signature_name};

use super::deleting::order;
use super::entering::entered;
use super::signing::{TestKey, signing, verified};
use super::*;
use crate::reader::Index;
use crate::writer::tests::fixture::until;

pub(super) const FORMAT_2: SegmentFormat = SegmentFormat::V2(RootHash::Blake3);

/// What `ct-1` sends stays for 7 days, and all else for ten years.
fn rules() -> RetentionRules {
    let mut rules = expire_after_days(&[("ct-1", 7)]);
    rules.others.period = Some(Duration::from_millis(3_650 * DAY_MS));
    rules
}

/// The number of a segment in the series of `ct-1`, by its position from 1.
pub(crate) fn scanner_segment(position: u64) -> u64 {
    Series::new(Some(7), false).first() + position - 1
}

/// An archive of format 2, with so many closed segments of `mon-1` and as many of `ct-1`.
pub(crate) fn two_series(segments: usize) -> TestArchive {
    let rig = start(FORMAT_2);
    for _ in 0..segments {
        send_and_close(&rig, &["mon-1", "ct-1"]);
    }
    rig
}

/// An archive with segment 1 in format 1, which both devices share, and a closed one of format 2
/// for each of them.
pub(crate) fn both_formats() -> TestArchive {
    let mut rig = start(SegmentFormat::V1);
    send_and_close(&rig, &["mon-1", "ct-1"]);

    rig.settings.format = FORMAT_2;
    rig.restart();
    send_and_close(&rig, &["mon-1", "ct-1"]);
    rig
}

fn start(format: SegmentFormat) -> TestArchive {
    let rig = TestArchive::start_with(|settings| {
        settings.format = format;
        settings.rules = rules();
    });
    rig.flush();
    rig
}

/// Archives one message of each device.
pub(crate) fn send(rig: &TestArchive, devices: &[&str]) {
    for device in devices {
        let mut flow = rig.open_of(device, Protocol::Hl7);
        flow.taps.to_service.record(&message(1));
        rig.close(flow);
    }
    rig.flush();
}

/// As [`send`], and closes the segments.
pub(crate) fn send_and_close(rig: &TestArchive, devices: &[&str]) {
    send(rig, devices);
    rig.end_segment();
}

/// The numbers of the segments, once the writer has done what the job has requested.
fn segments(rig: &TestArchive) -> Vec<u64> {
    rig.flush();
    rig.running().segments().all().unwrap()
}

fn wait_for_segment(rig: &TestArchive, sequence: u64) {
    until("the successor exists", || {
        segments(rig).contains(&sequence).then_some(())
    });
}

fn assert_verifies(rig: &TestArchive) {
    let structure = rig.reader().verify_structure().unwrap();
    assert!(structure.is_sound(), "{structure:?}");
    let ledger = rig.reader().verify_ledger(None).unwrap().unwrap();
    assert!(ledger.is_sound(), "{ledger:?}");
}

#[test]
fn images_expire_although_a_monitor_sent_at_the_same_time() {
    let rig = two_series(2);
    send(&rig, &["mon-1", "ct-1"]);
    let mut work = worker(&rig);

    run_until_done(&mut work, 6);
    assert_eq!(devices(&rig).len(), 6);

    run_until_done(&mut work, 8);
    assert_eq!(segments(&rig), [1, 2, 3, scanner_segment(3)]);
    assert_eq!(devices(&rig).len(), 4);
    assert_verifies(&rig);
}

// Mutations: the deletion waits for the next regular search; the empty successor is replaced too.
#[test]
fn an_abandoned_series_leaves_one_empty_segment() {
    let rig = two_series(1);
    let mut work = worker(&rig);
    work.expiry_pause = Duration::from_millis(DAY_MS);

    run_until_done(&mut work, 8);
    wait_for_segment(&rig, scanner_segment(2));
    run_until_done(&mut work, 8);
    assert_eq!(segments(&rig), [1, scanner_segment(2)]);
    assert_eq!(devices(&rig), ["mon-1"]);

    rig.end_segment();
    let mut work = worker(&rig);
    work.search.idle_after = Duration::ZERO;
    run_until_done(&mut work, 4_000);
    wait_for_segment(&rig, 2);
    run_until_done(&mut work, 4_000);
    assert_eq!(segments(&rig), [2, scanner_segment(2)]);
    assert_verifies(&rig);
}

#[test]
fn an_empty_newest_segment_does_not_count_as_postponed() {
    let rig = two_series(1);
    rig.running().segments().begin_next(scanner_segment(1));
    wait_for_segment(&rig, scanner_segment(2));
    rig.end_segment();

    let mut work = worker(&rig);
    work.reading = ClockReading::at(sys::clock::wall_ms());
    work.reading.jump(work.reading.now_ms + 4_000 * DAY_MS);
    run_until_done(&mut work, 4_000);

    assert_eq!(work.clock.postponed.load(Ordering::Relaxed), 2);
    assert_eq!(segments(&rig), [1, scanner_segment(1), scanner_segment(2)]);
}

#[test]
fn a_segment_of_a_wrong_date_gets_a_successor_once_it_is_idle_and_the_clock_is_right() {
    let rig = two_series(0);
    send_and_close(&rig, &["ct-1"]);
    let yesterday_ms = sys::clock::wall_ms() - DAY_MS;
    let run = |clock_is_right, idle_after| {
        let mut work = worker_with_clock(&rig, clock_is_right);
        work.search.idle_after = idle_after;
        while work.step(yesterday_ms) {}
    };

    run(true, Duration::from_millis(DAY_MS));
    run(false, Duration::ZERO);
    assert_eq!(segments(&rig), [scanner_segment(1)]);

    run(true, Duration::ZERO);
    wait_for_segment(&rig, scanner_segment(2));
}

#[test]
fn half_a_message_of_an_idle_series_expires() {
    let rig = two_series(0);
    let mut flow = rig.open_of("ct-1", Protocol::Hl7);
    let unfinished = [b"\x0bMSH|", [b'x'; 100_000].as_slice()].concat();
    flow.taps.to_service.record(&unfinished);
    rig.flush();
    rig.end_segment();

    let mut work = worker(&rig);
    run_until_done(&mut work, 8);
    assert_eq!(segments(&rig), [scanner_segment(1)], "it may still grow");

    work.search.idle_after = Duration::ZERO;
    run_until_done(&mut work, 0);
    wait_for_segment(&rig, scanner_segment(2));
    rig.end_segment();
    run_until_done(&mut work, 8);
    assert!(!segments(&rig).contains(&scanner_segment(1)));
}

// Mutation: the retention is taken from the number of the series.
#[test]
fn a_changed_retention_applies_to_the_former_series() {
    let mut rig = two_series(2);
    rig.settings.rules = expire_after_days(&[("ct-1", 100), ("mon-1", 1)]);
    rig.restart();
    rig.flush();
    let mut work = worker(&rig);

    run_until_done(&mut work, 99);
    wait_for_segment(&rig, 3);
    run_until_done(&mut work, 99);
    assert_eq!(devices(&rig), ["ct-1", "ct-1"]);

    run_until_done(&mut work, 101);
    wait_for_segment(&rig, scanner_segment(3));
    run_until_done(&mut work, 101);
    assert_eq!(segments(&rig), [3, scanner_segment(3)]);
}

#[test]
fn a_hold_retains_only_the_segments_of_its_device() {
    let rig = two_series(1);
    send(&rig, &["ct-1"]);
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);

    for device in ["mon-1", "ct-1"] {
        rig.reader().order_hold(&order(device, true)).unwrap();
    }
    run_until_done(&mut work, 8);
    assert_eq!(segments(&rig), [1, scanner_segment(1), scanner_segment(2)]);

    rig.reader().order_hold(&order("ct-1", false)).unwrap();
    run_until_done(&mut work, 8);
    assert_eq!(segments(&rig), [1, scanner_segment(2)]);
}

#[test]
fn segments_of_both_formats_are_signed_and_expire_by_their_devices() {
    let rig = both_formats();
    send(&rig, &["mon-1", "ct-1"]);
    let key = TestKey::new();

    run_until_done(&mut signing(&rig, &key), 0);
    let found = verified(&rig, &key);
    assert!(found.are_sound() && found.good == 3, "{found:?}");

    run_retention(&rig, 8);
    assert_eq!(segments(&rig), [1, 2, 3, scanner_segment(2)]);
    assert_verifies(&rig);
}

#[test]
fn messages_are_entered_and_signed_during_a_backlog_of_images() {
    let rig = two_series(0);
    let mut work = signing(&rig, &TestKey::new());
    run_until_done(&mut work, 0);
    for _ in 0..4 {
        send_and_close(&rig, &["ct-1"]);
    }
    assert!(work.step(sys::clock::wall_ms()));

    send_and_close(&rig, &["mon-1"]);
    for _ in 0..2 {
        assert!(work.step(sys::clock::wall_ms()));
    }

    assert_eq!(entered(&rig), [scanner_segment(1), scanner_segment(2), 1]);
    assert!(files(&rig, ".sig").contains(&signature_name(1)));
}

// Mutation: a segment is indexed with the summary that was made last, of whatever series.
#[test]
fn an_object_that_continues_is_counted_for_its_device() {
    let rig = two_series(0);
    let mut flow = rig.open_of("ct-1", Protocol::Hl7);
    let filling = [b'x'; 100_000].as_slice();
    for half in [[b"\x0bMSH|".as_slice(), filling], [filling, b"\x1c\r"]] {
        flow.taps.to_service.record(&half.concat());
        send_and_close(&rig, &["mon-1"]);
    }

    run_retention(&rig, 0);

    let index = Index::open(&rig.path(), scanner_segment(2))
        .unwrap()
        .unwrap();
    let shares = index.summary().devices.iter();
    let devices: Vec<_> = shares.map(|share| share.device.as_str()).collect();
    assert_eq!(devices, ["ct-1"]);
}

#[test]
fn the_open_segments_of_all_series_count_towards_the_capacity() {
    let rig = TestArchive::start_with(|settings| {
        settings.format = FORMAT_2;
        settings.rules = rules();
        settings.rules.capacity_bytes = Some(150_000);
    });
    let mut work = worker(&rig);

    for (device, is_full) in [("mon-1", false), ("ct-1", true)] {
        let mut flow = rig.open_of(device, Protocol::Tcp);
        flow.taps.to_service.record(&vec![1; 100_000]);
        rig.close(flow);
        rig.flush();

        run_until_done(&mut work, 0);
        let folder = rig.running().segments();
        assert_eq!(folder.backpressure().is_full(device), is_full);
    }
    assert_eq!(
        files(&rig, ".seg"),
        [1, scanner_segment(1)].map(segment_name)
    );
}
