//! The writer on a disk that fails: nothing is lost, and nothing unsure is kept.

use std::fs;

use envelope::context::EncryptionContext;
use envelope::segment::{SideCar, segment_name, side_car_name};

use super::*;
use crate::reader::{SegmentReader, Step};

fn writer(dir: &Path) -> SegmentWriter {
    SegmentWriter::new(dir, 1, u64::MAX, Duration::MAX)
}

fn mark(at_ms: u64) -> Entry<'static> {
    Entry::Mark(CommitMark { at_ms })
}

fn key(number: u8) -> Arc<SideCarKey> {
    Arc::new(SideCarKey {
        data_key_id: DataKeyId::from_bytes([number; 16]),
        wrapped: vec![number; 136],
        context: EncryptionContext::new(),
    })
}

/// The times of a segment's marks.
fn marks(dir: &Path, sequence: u64) -> Vec<u64> {
    let mut reader = SegmentReader::open(&dir.join(segment_name(sequence))).unwrap();
    let mut marks = Vec::new();
    while let Step::Entry(_) = reader.step().unwrap() {
        if let Entry::Mark(mark) = reader.entry() {
            marks.push(mark.at_ms);
        }
    }
    marks
}

#[test]
fn after_a_failed_sync_the_segment_is_cut_and_its_entries_go_into_the_next() {
    let dir = tempfile::tempdir().unwrap();
    let mut writer = writer(dir.path());
    writer.append(&mark(1));
    writer.commit(2, 2, OpenFlows::default).unwrap();
    let first = dir.path().join(segment_name(1));
    let committed = fs::read(&first).unwrap();
    // What a failed commit may have left behind the last one that is sure.
    fs::write(&first, [&committed[..], b"unsure"].concat()).unwrap();
    writer.segment.as_mut().unwrap().refuse_sync();
    writer.append(&mark(3));
    writer.commit(4, 4, OpenFlows::default).unwrap_err();
    assert!(writer.truncation.is_some() && !writer.is_clean());
    writer.commit(5, 5, OpenFlows::default).unwrap();
    assert_eq!(
        fs::read(&first).unwrap(),
        committed,
        "cut at its last commit"
    );
    assert_eq!(marks(dir.path(), 1), [1, 2]);
    assert_eq!(
        marks(dir.path(), 2),
        [3, 4],
        "nothing that was let in is lost"
    );
    assert!(writer.is_clean());
}

// Mutation: maintenance gets the segment before it is truncated, and signs what is not in it.
#[test]
fn a_segment_is_released_once_it_is_truncated() {
    let dir = tempfile::tempdir().unwrap();
    let mut writer = writer(dir.path());
    let open_from = FirstOpenSegment::default();
    writer.publish_open_from(open_from.clone());
    writer.append(&mark(1));
    writer.commit(2, 2, OpenFlows::default).unwrap();
    writer.segment.as_mut().unwrap().refuse_sync();
    writer.append(&mark(3));
    writer.commit(4, 4, OpenFlows::default).unwrap_err();
    let path = dir.path().join(segment_name(1));
    let renamed = path.with_extension("aside");
    fs::rename(&path, &renamed).unwrap();
    // Also where somebody wants it to end.
    writer.end_segment();
    writer.commit(5, 5, OpenFlows::default).unwrap_err();
    assert_eq!(open_from.first(), 1);
    fs::rename(&renamed, &path).unwrap();
    writer.commit(6, 6, OpenFlows::default).unwrap();
    assert_eq!(open_from.first(), 3, "ended as was asked");
}

#[test]
fn a_segment_created_on_a_second_try_has_the_keys_of_open_objects() {
    let dir = tempfile::tempdir().unwrap();
    let later = dir.path().join("later");
    let mut writer = writer(&later);
    let open_flows = || OpenFlows {
        flows: Vec::new(),
        keys: vec![key(1), key(1)],
    };
    writer.append(&mark(1));
    writer.commit(2, 2, open_flows).unwrap_err();
    fs::create_dir(&later).unwrap();
    writer.commit(3, 3, open_flows).unwrap();
    let side_car = fs::read(later.join(side_car_name(1))).unwrap();
    let side_car = SideCar::decode(&side_car).unwrap();
    assert_eq!(side_car.keys, [(*key(1)).clone()]);
}

// Mutation: with `segment_mib = 1`, a large transfer makes eight times as many segments.
#[test]
fn only_a_large_segment_is_begun_before_a_commit_is_full() {
    let dir = tempfile::tempdir().unwrap();
    for (segment_bytes, is_early) in [(1 << 20, false), (128 << 20, true)] {
        let mut writer = SegmentWriter::new(dir.path(), 1, segment_bytes, Duration::MAX);
        writer.pending.resize(WRITE_BYTES, 0);
        assert_eq!(writer.is_full(), is_early);
    }
}
