//! Closed segments get an index, which repeats their content and is never trusted more.

use envelope::segment::{ENTRY_HEADER_BYTES, index_name, segment_name};

use super::series::{FORMAT_2, scanner_segment, two_series};
use super::*;
use crate::reader::{Direction, ItemReader, Step, scan, segments_in};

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

/// Compares each index with the one that a scan makes. Returns the segments that have none.
fn compare_with_scans(rig: &TestArchive) -> Vec<u64> {
    let mut without_index = Vec::new();
    let mut last = None;

    for sequence in segments_in(&rig.path()).unwrap() {
        let before = last.take().filter(|(last, _)| last + 1 == sequence);
        let scanned = scan(&rig.path(), sequence, before.as_ref().map(|it| &it.1)).unwrap();
        assert!(scanned.index.is_some(), "{sequence} is damaged");

        match std::fs::read(rig.path().join(index_name(sequence))) {
            Ok(stored) => assert!(Some(stored) == scanned.index, "{sequence} differs"),
            Err(_) => without_index.push(sequence),
        }
        last = Some((sequence, scanned.summary));
    }
    without_index
}

// Mutations: the writer leaves a block out, or forgets the segment before; a stop stores no index.
#[test]
fn the_writer_stores_the_index_that_a_scan_would_make() {
    let mut rig = two_series(0);
    rig.settings.segment_bytes = 9 << 20;

    for _ in 0..2 {
        rig.restart();
        rig.send("ct-1", Protocol::Tcp, &vec![2; 20 << 20]);
        rig.send("mon-1", Protocol::Hl7, &message(1).repeat(10_000));
        rig.end_segment();
        rig.send("mon-1", Protocol::Hl7, &message(2));
        rig.send("mon-1", Protocol::Tcp, &vec![3; 3 << 20]);
    }
    rig.stop();

    assert!(rig.path().join(segment_name(scanner_segment(4))).exists());
    assert_eq!(compare_with_scans(&rig), [0_u64; 0]);
}

// Mutation: the outline of small messages grows in memory for an hour.
#[test]
fn a_transfer_after_many_messages_is_left_to_a_scan() {
    let rig = TestArchive::start_in(FORMAT_2);
    rig.send("mon-1", Protocol::Hl7, &message(1).repeat(10_000));
    rig.send("ct-1", Protocol::Tcp, &vec![2; 8 << 20]);
    rig.end_segment();
    assert_eq!(compare_with_scans(&rig), [1]);

    run_until_done(&mut worker(&rig), 0);
    assert_eq!(compare_with_scans(&rig), [0_u64; 0]);
}
