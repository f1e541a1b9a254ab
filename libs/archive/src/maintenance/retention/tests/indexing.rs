//! Closed segments get an index, which repeats their content and is never trusted more.

use std::os::unix::fs::FileExt;
use std::sync::Arc;

use envelope::segment::{ENTRY_HEADER_BYTES, SegmentFormat, index_name, segment_name};

use super::series::{FORMAT_2, scanner_segment, two_series};
use super::*;
use crate::maintenance::retention::follow::{FORMAT_1_ENTRIES_MAX, Follower};
use crate::reader::{Direction, Index, ItemReader, Step, scan};

/// Writes zeros over the payloads of a segment, so that reading them is noticed.
fn blank(rig: &TestArchive, sequence: u64) {
    let path = rig.path().join(segment_name(sequence));
    let mut bytes = std::fs::read(&path).unwrap();
    let mut reader = ItemReader::open(&path).unwrap();
    while let Step::Entry(at) = reader.step().unwrap() {
        let length = reader.entry_bytes().len();
        bytes[at as usize + ENTRY_HEADER_BYTES..at as usize + length].fill(0);
    }
    std::fs::write(path, bytes).unwrap();
}

#[test]
fn lists_and_gaps_need_no_payload_once_there_is_an_index() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let objects = rig.objects();
    let gaps = rig.gaps();
    run_until_done(&mut worker(&rig), 0);
    assert_eq!(files(&rig, ".idx"), [index_name(1), index_name(2)]);
    assert_eq!((rig.objects(), rig.gaps()), (objects.clone(), gaps.clone()));
    assert_eq!(devices(&rig), ["mon-1", "ct-1", "mon-9"]);
    blank(&rig, 1);
    assert_eq!((rig.objects(), rig.gaps()), (objects, gaps));
    assert!(
        !rig.reader().verify_structure().unwrap().is_sound(),
        "verify reads everything"
    );
}

#[test]
fn an_object_over_two_segments_is_found_by_indexes_too() {
    let rig = TestArchive::start();
    let mut flow = rig.open(Protocol::Tcp);
    let sent: Vec<u8> = (0..90_000_u32).flat_map(u32::to_be_bytes).collect();
    for part in sent.chunks(120_000) {
        flow.taps.to_service.record(part);
        rig.end_segment();
    }
    rig.close(flow);
    rig.flush();
    rig.end_segment();
    let objects = rig.objects();
    run_until_done(&mut worker(&rig), 0);
    assert!(files(&rig, ".idx").len() >= 3);
    assert_eq!(rig.objects(), objects);
    assert_eq!(rig.joined(&objects, Direction::ToService), sent);
}

// Mutation: the index is taken although its segment is another.
#[test]
fn an_index_of_another_segment_is_ignored_and_rebuilt() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let objects = rig.objects();
    run_until_done(&mut worker(&rig), 0);
    let path = |sequence| rig.path().join(index_name(sequence));
    let first = std::fs::read(path(1)).unwrap();
    let second = std::fs::read(path(2)).unwrap();
    let mut changed = first.clone();
    *changed.last_mut().unwrap() ^= 1;
    for wrong in [
        second,
        changed,
        first[..40].to_vec(),
        b"no index".to_vec(),
        Vec::new(),
    ] {
        std::fs::write(path(1), &wrong).unwrap();
        assert_eq!(rig.objects(), objects);
        assert_eq!(rig.get(&objects[0]).unwrap(), message(0));
    }
    run_until_done(&mut worker(&rig), 0);
    assert_eq!(std::fs::read(path(1)).unwrap(), first);
}

#[test]
fn a_damaged_segment_has_no_index_so_that_its_damage_is_seen() {
    let rig = archived(RetentionRules::default(), &["mon-1"]);
    let path = rig.path().join(segment_name(1));
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[100] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    run_until_done(&mut worker(&rig), 0);
    assert!(files(&rig, ".idx").is_empty());
    let listed = rig.reader().list(crate::reader::Filter::default()).unwrap();
    assert_eq!(listed.filter(Result::is_err).count(), 1);
}

/// An archive whose open segment 2 continues an object of segment 1, and a job that has read it.
fn followed() -> (TestArchive, RetentionWorker) {
    let rig = TestArchive::start();
    let mut flow = rig.open(Protocol::Tcp);
    flow.taps.to_service.record(&vec![1; 100_000]);
    rig.end_segment();
    flow.taps.to_service.record(&vec![2; 3 << 20]);
    rig.close(flow);
    rig.flush();
    let mut job = worker(&rig);
    run_until_done(&mut job, 0);
    assert_eq!(files(&rig, ".idx"), [index_name(1)]);
    (rig, job)
}

#[test]
fn what_was_read_of_a_segment_that_is_replaced_does_not_count() {
    let (rig, _) = followed();
    let mut follower = Follower::default();
    follower.follow(&rig.path(), 2, None);

    let copy = rig.path().join("copy");
    std::fs::copy(rig.path().join(segment_name(1)), &copy).unwrap();
    std::fs::rename(copy, rig.path().join(segment_name(2))).unwrap();
    assert!(follower.finish(&rig.path(), 2).is_none());
}

// Mutation: the closed segment is read again from its beginning.
#[test]
fn a_large_transfer_is_read_once_and_gets_the_index_that_a_later_scan_makes() {
    let (rig, mut job) = followed();
    let mut flow = rig.open(Protocol::Hl7);
    flow.taps.to_service.record(&message(1));
    rig.close(flow);
    rig.flush();
    rig.end_segment();
    let first = Index::open(&rig.path(), 1).unwrap().unwrap();
    let later = scan(&rig.path(), 2, Some(first.summary())).unwrap();

    // Only a second reading would meet this change. The check of the archive still finds it.
    let path = rig.path().join(segment_name(2));
    let file = std::fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(&[0; 16], 1 << 20).unwrap();
    run_until_done(&mut job, 0);
    assert!(std::fs::read(rig.path().join(index_name(2))).ok() == later.index);
    assert!(!rig.reader().verify_structure().unwrap().is_sound());
}

/// Damages a segment near its end, so that it gets an index only if this part was read before.
fn overwrite(rig: &TestArchive, sequence: u64) {
    let path = rig.path().join(segment_name(sequence));
    let file = std::fs::File::options().write(true).open(path).unwrap();
    let at = file.metadata().unwrap().len() - (1 << 20);
    file.write_all_at(&[0; 16], at).unwrap();
}

fn transfer(rig: &TestArchive, device: &str) {
    let mut flow = rig.open_of(device, Protocol::Tcp);
    flow.taps.to_service.record(&vec![2; 3 << 20]);
    rig.close(flow);
    rig.flush();
}

#[test]
fn transfers_in_two_series_are_both_read_only_once() {
    let rig = two_series(0);
    transfer(&rig, "mon-1");
    transfer(&rig, "ct-1");
    let mut job = worker(&rig);
    run_until_done(&mut job, 0);
    rig.end_segment();

    let sequences = [1, scanner_segment(1)];
    for sequence in sequences {
        overwrite(&rig, sequence);
    }
    run_until_done(&mut job, 0);
    assert_eq!(files(&rig, ".idx"), sequences.map(index_name));
}

#[test]
fn a_transfer_after_many_messages_is_followed_only_in_format_2() {
    for (format, indexes) in [(SegmentFormat::V1, 0), (FORMAT_2, 1)] {
        let rig = TestArchive::start_with(|settings| settings.format = format);
        let mut flow = rig.open(Protocol::Hl7);
        let messages = message(1).repeat(FORMAT_1_ENTRIES_MAX);
        flow.taps.to_service.record(&messages);
        rig.close(flow);
        rig.flush();
        transfer(&rig, "ct-1");

        let mut job = worker(&rig);
        run_until_done(&mut job, 0);
        rig.end_segment();

        overwrite(&rig, 1);
        run_until_done(&mut job, 0);
        assert_eq!(files(&rig, ".idx").len(), indexes, "{format:?}");
    }
}

// Mutation: every open segment is followed, so that its index grows in memory for an hour.
#[test]
fn a_segment_that_fills_slowly_is_not_read_while_it_is_open() {
    let rig = TestArchive::start();
    let mut follower = Follower::default();
    for _ in 0..12 {
        let mut flow = rig.open(Protocol::Tcp);
        flow.taps.to_service.record(&vec![1; 256 << 10]);
        rig.close(flow);
        rig.flush();
        follower.follow(&rig.path(), 1, None);
    }

    let mut sees_all_at_once = Follower::default();
    sees_all_at_once.follow(&rig.path(), 1, None);
    rig.end_segment();

    assert!(follower.finish(&rig.path(), 1).is_none());
    assert!(sees_all_at_once.finish(&rig.path(), 1).is_some());
}

// Mutation: the index has entries that a failed sync has cut off.
#[test]
fn a_segment_that_was_truncated_after_it_was_read_gets_the_index_of_what_is_left() {
    let (rig, mut job) = followed();
    rig.end_segment();
    let path = rig.path().join(segment_name(2));
    let mut reader = ItemReader::open(&path).unwrap();
    let left = loop {
        match reader.step().unwrap() {
            Step::Entry(at) if at > 1 << 20 => break at,
            Step::Entry(_) => {}
            Step::Damaged(at) | Step::End(at) => panic!("no entry at {at}"),
        }
    };
    let file = std::fs::File::options().write(true).open(path).unwrap();
    file.set_len(left).unwrap();
    let first = Index::open(&rig.path(), 1).unwrap().unwrap();
    let later = scan(&rig.path(), 2, Some(first.summary())).unwrap();
    run_until_done(&mut job, 0);
    assert!(std::fs::read(rig.path().join(index_name(2))).unwrap() == later.index.unwrap());
}

// Mutation: the job learns of a transfer only after its pause.
#[test]
fn only_a_large_commit_wakes_the_job() {
    let rig = TestArchive::start();
    let (job, wakes) = std::sync::mpsc::sync_channel(1);
    let job = Arc::new(job);
    let segments = rig.running().segments();
    segments.wake_after_large_commits(Arc::downgrade(&job));
    let mut flow = rig.open(Protocol::Tcp);
    flow.taps.to_service.record(&message(1));
    rig.flush();
    assert!(wakes.try_recv().is_err());
    flow.taps.to_service.record(&vec![2; 8 << 20]);
    rig.flush();
    wakes.try_recv().unwrap();
}
