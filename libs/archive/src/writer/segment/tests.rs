//! The writer on a disk that fails: nothing is lost, and nothing unsure is kept.

use std::fs;
use std::path::Path;

use envelope::context::EncryptionContext;
use envelope::id::DataKeyId;
use envelope::segment::{Item, Series, SideCar, segment_name, side_car_name};

use super::*;
use crate::reader::{ItemReader, Step};
use crate::writer::tests::fixture::{FORMAT_2, FORMATS, TestKeys, leased_origin};

fn writer(dir: &Path, format: SegmentFormat) -> SegmentWriter {
    let folder = OutputFolder {
        dir: dir.to_owned(),
        thread: StoreThread::inline(),
        segment_bytes: u64::MAX,
        open: SharedOpenSegments::default(),
        makes_indexes: true,
        direct_io: true,
    };
    SegmentWriter::new(folder, 1, format, Duration::MAX)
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
    let mut reader = ItemReader::open(&dir.join(segment_name(sequence))).unwrap();
    let mut marks = Vec::new();
    while let Step::Entry(_) = reader.step().unwrap() {
        if let Item::Entry(Entry::Mark(mark)) = reader.item() {
            marks.push(mark.at_ms);
        }
    }
    marks
}

#[test]
fn after_a_failed_sync_the_segment_is_cut_and_its_entries_go_into_the_next() {
    for format in FORMATS {
        let dir = tempfile::tempdir().unwrap();
        let mut writer = writer(dir.path(), format);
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
}

// Mutation: maintenance gets the segment before it is truncated, and signs what is not in it.
#[test]
fn a_segment_is_released_once_it_is_truncated() {
    for format in FORMATS {
        let dir = tempfile::tempdir().unwrap();
        let mut writer = writer(dir.path(), format);
        let open = writer.folder.open.clone();
        let first_open = || open.current().unwrap().first_open(Series::DEFAULT);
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
        assert_eq!(first_open(), 1);
        fs::rename(&renamed, &path).unwrap();
        writer.commit(6, 6, OpenFlows::default).unwrap();
        assert_eq!(first_open(), 3, "ended as was asked");
    }
}

#[test]
fn a_segment_created_on_a_second_try_has_the_keys_of_open_objects() {
    for format in FORMATS {
        let dir = tempfile::tempdir().unwrap();
        let later = dir.path().join("later");
        let mut writer = writer(&later, format);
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
}

// Mutation: with `segment_mib = 1`, a large transfer makes eight times as many segments.
#[test]
fn only_a_large_segment_is_begun_before_a_commit_is_full() {
    for format in FORMATS {
        let dir = tempfile::tempdir().unwrap();
        for (segment_bytes, is_early) in [(1 << 20, false), (128 << 20, true)] {
            let mut writer = writer(dir.path(), format);
            writer.folder.segment_bytes = segment_bytes;
            writer.append_sealed(&key(1), |out| {
                out.resize(FIRST_COMMIT_BYTES, 0);
                true
            });
            assert_eq!(writer.is_full(), is_early);
        }
    }
}

/// The runs of a segment by their slots, and its records by slot and number.
fn runs_and_records(dir: &Path, sequence: u64) -> String {
    let mut reader = ItemReader::open(&dir.join(segment_name(sequence))).unwrap();
    let mut found = Vec::new();
    while let Step::Entry(_) = reader.step().unwrap() {
        match reader.item() {
            Item::Run(run) => found.push(format!("run {}", run.slot)),
            Item::Record(record) => found.push(format!("{}.{}", record.slot, record.number)),
            Item::Entry(_) => {}
        }
    }
    found.join(", ")
}

// Mutations: a moved record lacks its run, or a new run takes that run's slot.
#[test]
fn pending_records_take_their_runs_into_the_next_segment() {
    for has_sync_failed in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let mut writer = writer(dir.path(), FORMAT_2);
        let (key, origin) = leased_origin(&TestKeys::new());
        let record = |writer: &mut SegmentWriter| {
            assert!(writer.append_record(&key, &origin, &MessageLabels::default(), b"x", true));
        };
        record(&mut writer);
        writer.commit(1, 1, OpenFlows::default).unwrap();

        record(&mut writer);
        if has_sync_failed {
            writer.segment.as_mut().unwrap().refuse_sync();
            writer.commit(2, 2, OpenFlows::default).unwrap_err();
        } else {
            writer.leave_segment().unwrap();
        }
        for _ in 0..2 {
            record(&mut writer);
            writer.commit(3, 3, OpenFlows::default).unwrap();
            writer.end_segment();
        }

        let found = [1, 2, 3].map(|sequence| runs_and_records(dir.path(), sequence));
        assert_eq!(
            found,
            ["run 0, 0.1", "run 0, 0.2, run 1, 1.1", "run 0, 0.1"]
        );
    }
}
