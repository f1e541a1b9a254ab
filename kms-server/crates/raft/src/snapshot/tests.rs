//! Snapshots are complete or refused, the newest survives, and leftovers are removed.

use std::io::Write;

use kms_server_state::{Counters, FORMAT_VERSION, NodeId, PolicyRecord, Record, RecordId, Sealed};
use openraft::alias::{LeaderIdOf, LogIdOf, SnapshotMetaOf};
use openraft::vote::RaftLeaderId;

use super::{SnapshotFolder, SnapshotWriter, read_snapshot};
use crate::TypeConfig;
use crate::limits::SNAPSHOT_RECORD_BYTES_MAX;

fn sample() -> Vec<u8> {
    let meta = SnapshotMetaOf::<TypeConfig>::default();
    let mut writer = SnapshotWriter::begin(Vec::new(), FORMAT_VERSION, &meta).unwrap();
    let counters = Record::Counters(Counters::default());
    writer.record(&RecordId::Counters, &counters).unwrap();
    writer
        .record(
            &RecordId::IdempotencyExpiry(5, [7; 32]),
            &Record::IdempotencyExpiry,
        )
        .unwrap();
    writer.finish().unwrap()
}

#[test]
fn what_was_written_is_read() {
    let (meta, index) = read_snapshot(sample().as_slice()).unwrap();
    assert_eq!(meta, SnapshotMetaOf::<TypeConfig>::default());
    assert_eq!(index.range_after(None).count(), 2);
}

#[test]
fn every_flipped_bit_and_every_cut_is_refused() {
    let whole = sample();
    for byte in 0..whole.len() {
        for bit in 0..8 {
            let mut changed = whole.clone();
            changed[byte] ^= 1 << bit;
            assert!(read_snapshot(changed.as_slice()).is_err(), "{byte}.{bit}");
        }
        assert!(read_snapshot(&whole[..byte]).is_err(), "cut at {byte}");
    }
    let longer = [whole.as_slice(), b"x"].concat();
    assert!(read_snapshot(longer.as_slice()).is_err());
}

#[test]
fn records_out_of_order_or_twice_are_refused() {
    let written = |expiries: [u64; 2]| {
        let meta = SnapshotMetaOf::<TypeConfig>::default();
        let mut writer = SnapshotWriter::begin(Vec::new(), FORMAT_VERSION, &meta).unwrap();
        for at in expiries {
            let id = RecordId::IdempotencyExpiry(at, [7; 32]);
            writer.record(&id, &Record::IdempotencyExpiry).unwrap();
        }
        writer.finish().unwrap()
    };
    assert!(read_snapshot(written([1, 2]).as_slice()).is_ok());
    for refused in [[2, 1], [2, 2]] {
        let error = read_snapshot(written(refused).as_slice()).unwrap_err();
        assert!(error.to_string().contains("out of order"), "{error}");
    }
}

#[test]
fn a_folder_stores_the_newest_snapshot_and_removes_leftovers() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, _) = SnapshotFolder::open(dir.path()).unwrap();
    assert!(folder.current().is_none());
    let mut incoming = folder.begin().unwrap();
    incoming.write_all(&sample()).unwrap();
    let file = incoming.finish().unwrap();
    folder
        .store(&SnapshotMetaOf::<TypeConfig>::default(), &file)
        .unwrap();
    std::fs::write(dir.path().join("9.tmp"), b"half").unwrap();

    let (again, state) = SnapshotFolder::open(dir.path()).unwrap();
    assert!(again.current().is_some());
    assert_eq!(state.unwrap().1.range_after(None).count(), 2);
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
}

// Mutations: the former file is shortened while it is sent to a peer; it is closed at full size.
#[test]
fn a_former_snapshot_is_freed_in_steps_after_its_last_reader() {
    const BYTES: usize = 3 << 20;
    let dir = tempfile::tempdir().unwrap();
    let (folder, _) = SnapshotFolder::open(dir.path()).unwrap();
    let store = |index| {
        let leader_id = LeaderIdOf::<TypeConfig>::new(1, NodeId(1)).to_committed();
        let meta = SnapshotMetaOf::<TypeConfig> {
            last_log_id: Some(LogIdOf::<TypeConfig> { leader_id, index }),
            ..SnapshotMetaOf::<TypeConfig>::default()
        };
        let mut incoming = folder.begin().unwrap();
        incoming.write_all(&vec![7; BYTES]).unwrap();
        folder.store(&meta, &incoming.finish().unwrap()).unwrap()
    };
    let reader = store(1);
    let path = dir.path().join("0000000000000001-0000000000000001.wsnp");
    let former = std::fs::File::open(&path).unwrap();
    let newest = store(2);
    assert!(!path.exists());
    assert_eq!(reader.read_at(0, BYTES).unwrap().len(), BYTES);
    drop(reader);
    testkit::wait::until("a shorter file", || {
        (former.metadata().unwrap().len() < BYTES as u64).then_some(())
    });
    assert_eq!(newest.read_at(0, BYTES).unwrap().len(), BYTES);
}

#[test]
fn a_snapshot_that_cannot_be_synced_replaces_none() {
    let dir = tempfile::tempdir().unwrap();
    let syncs = testkit::Syncs::of(dir.path());
    let (folder, _) = SnapshotFolder::open(dir.path()).unwrap();
    let written = || {
        let mut incoming = folder.begin().unwrap();
        incoming.write_all(&sample()).unwrap();
        incoming.finish()
    };
    syncs.fail("tmp");
    written().unwrap_err();
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    syncs.mend();
    let file = written().unwrap();
    // Its name alone may be lost: it is the newest only at a start that can make that durable.
    syncs.fail("");
    let meta = SnapshotMetaOf::<TypeConfig>::default();
    folder.store(&meta, &file).unwrap_err();
    assert!(folder.current().is_none());
    assert!(SnapshotFolder::open(dir.path()).is_err());
    syncs.mend();
    assert!(
        SnapshotFolder::open(dir.path())
            .unwrap()
            .0
            .current()
            .is_some()
    );
}

#[test]
fn an_unfinished_file_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, _) = SnapshotFolder::open(dir.path()).unwrap();
    let mut incoming = folder.begin().unwrap();
    incoming.write_all(b"half").unwrap();
    drop(incoming);
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

// A peer may send any number of them.
#[test]
fn a_finished_file_that_is_not_stored_is_removed_with_its_last_handle() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, _) = SnapshotFolder::open(dir.path()).unwrap();
    let mut incoming = folder.begin().unwrap();
    incoming.write_all(&sample()).unwrap();
    let file = incoming.finish().unwrap();
    let other = file.clone();
    drop(file);
    other.load().unwrap();
    drop(other);
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn what_a_reader_would_refuse_is_not_written() {
    let meta = SnapshotMetaOf::<TypeConfig>::default();
    let mut writer = SnapshotWriter::begin(Vec::new(), FORMAT_VERSION, &meta).unwrap();
    let record = Record::Policy(PolicyRecord {
        policy_id: "p".to_owned(),
        revision: 1,
        sealed: Sealed {
            revision: 1,
            record: vec![0; SNAPSHOT_RECORD_BYTES_MAX as usize],
        },
    });
    let id = RecordId::Policy("p".to_owned());
    assert!(writer.record(&id, &record).is_err());
}

#[test]
fn a_damaged_newest_snapshot_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("0000000000000001-0000000000000001.wsnp");
    std::fs::write(&path, &sample()[..20]).unwrap();
    let error = SnapshotFolder::open(dir.path()).unwrap_err().to_string();
    assert!(error.contains("0000000000000001"), "{error}");
}
