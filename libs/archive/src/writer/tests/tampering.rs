//! Each changed, moved, repeated or removed record of a closed segment is found (ADR 0098).
//!
//! Whoever makes the change here repairs the checksum, and has removed the index.

use std::fs;

use envelope::segment::{
    CHECKSUM_BYTES, Item, RootHash, SEGMENT_HEADER_BYTES, SegmentFormat, checksum, index_name,
    segment_name,
};
use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{block_on, positions};
use crate::maintenance::retention::tests::run_retention;

/// Two devices' exchanges in a segment that the ledger has.
struct ClosedSegment {
    rig: TestArchive,
    /// The header, and then each entry.
    parts: Vec<Vec<u8>>,
    /// Which parts are records. They belong to the runs in turn.
    records: Vec<usize>,
}

/// What was noticed without the ledger, which finds every change.
struct Noticed {
    without_keys: bool,
    with_keys: bool,
}

const RUNS: usize = 4;

impl ClosedSegment {
    fn of_each_hash() -> [Self; 2] {
        [RootHash::Sha256, RootHash::Blake3].map(Self::new)
    }

    fn new(hash: RootHash) -> Self {
        let mut rig = TestArchive::start_in(SegmentFormat::V2(hash));
        let mut flows = ["mon-1", "mon-2"].map(|it| rig.open_of(it, Protocol::Udp));
        for _ in 0..2 {
            for flow in &mut flows {
                flow.taps.to_service.record(b"data");
                flow.taps.to_device.record(b"okay");
            }
        }
        flows.into_iter().for_each(|flow| rig.close(flow));
        rig.end_segment();
        run_retention(&rig, 0);
        // Readers compare the newest segment with the ledger, which would hide what else they find.
        rig.send("mon-3", Protocol::Udp, b"later");
        rig.stop();
        fs::remove_file(rig.path().join(index_name(1))).unwrap();

        rig.assert_intact();
        let ledger = rig.reader().verify_ledger(None).unwrap().unwrap();
        assert_eq!((ledger.good, ledger.is_sound()), (1, true));

        let path = rig.path().join(segment_name(1));
        let bytes = fs::read(&path).unwrap();
        let of_records = positions(&path, |item| matches!(item, Item::Record(_)));
        let mut parts = vec![bytes[..SEGMENT_HEADER_BYTES].to_vec()];
        let mut records = Vec::new();
        for position in positions(&path, |_| true) {
            if of_records.contains(&position) {
                records.push(parts.len());
            }
            parts.push(bytes[position].to_vec());
        }
        assert_eq!(records.len(), 2 * RUNS);
        Self {
            rig,
            parts,
            records,
        }
    }

    /// Makes one change to the original. The ledger must show it, alone and after the full check.
    fn check(&self, what: &str, change: impl FnOnce(&mut Vec<Vec<u8>>)) -> Noticed {
        let mut parts = self.parts.clone();
        change(&mut parts);
        // A file system may flush a file that is overwritten, which would take long here.
        let path = self.rig.path().join(segment_name(1));
        fs::remove_file(&path).unwrap();
        fs::write(&path, parts.concat()).unwrap();

        let archive = self.rig.reader();
        let snapshot = self.rig.reader().snapshot().unwrap();
        let verified = block_on(snapshot.verify_all(&*self.rig.keys, |_, _| false));
        let (structure, objects) = verified.unwrap();

        for reader in [&archive, &snapshot] {
            let ledger = reader.verify_ledger(None).unwrap().unwrap();
            assert_eq!(ledger.changed, [1], "{what}");
        }
        Noticed {
            without_keys: !archive.verify_structure().unwrap().is_sound(),
            with_keys: !structure.is_sound() || !objects.is_sound(),
        }
    }
}

#[test]
fn each_changed_byte_of_each_record_is_found() {
    for segment in ClosedSegment::of_each_hash() {
        for &record in &segment.records {
            let covered_bytes = segment.parts[record].len() - CHECKSUM_BYTES;
            for at in 0..covered_bytes {
                let what = format!("byte {at} of entry {record}");
                let noticed = segment.check(&what, |parts| {
                    let (covered, sum) = parts[record].split_at_mut(covered_bytes);
                    covered[at] ^= 1;
                    sum.copy_from_slice(&checksum(covered).to_be_bytes());
                });
                assert!(noticed.with_keys, "{what}");
            }
        }
    }
}

#[test]
fn each_moved_record_is_found() {
    for segment in ClosedSegment::of_each_hash() {
        for (number, &from) in segment.records.iter().enumerate() {
            let same_run = segment.records[(number + RUNS) % (2 * RUNS)];
            for to in (1..segment.parts.len()).filter(|to| *to != from) {
                let what = format!("entry {from} moved to {to}");
                let noticed = segment.check(&what, |parts| {
                    let record = parts.remove(from);
                    parts.insert(to, record);
                });

                // Among other runs, only the root shows its position.
                if (from.min(to)..=from.max(to)).contains(&same_run) {
                    assert!(noticed.without_keys && noticed.with_keys, "{what}");
                }
            }
        }
    }
}

#[test]
fn each_repeated_record_is_found() {
    for segment in ClosedSegment::of_each_hash() {
        for &record in &segment.records {
            for at in 1..=segment.parts.len() {
                let what = format!("entry {record} repeated at {at}");
                let copy = segment.parts[record].clone();
                let noticed = segment.check(&what, |parts| parts.insert(at, copy));
                assert!(noticed.without_keys && noticed.with_keys, "{what}");
            }
        }
    }
}

#[test]
fn each_removed_record_is_found() {
    for segment in ClosedSegment::of_each_hash() {
        for &record in &segment.records {
            let what = format!("entry {record} removed");
            let noticed = segment.check(&what, |parts| parts[record].clear());
            assert!(noticed.without_keys && noticed.with_keys, "{what}");

            // Without the ends of the flows, only the root shows what is missing.
            let what = format!("all from entry {record} on removed");
            segment.check(&what, |parts| parts.truncate(record));
        }
    }
}
