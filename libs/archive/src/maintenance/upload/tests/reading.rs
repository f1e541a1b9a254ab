//! A store that fails during a read: that is no damage.

use std::sync::atomic::{AtomicUsize, Ordering};

use protocols::protocol::Protocol;

use super::*;
use crate::reader::Filter;

/// An archive whose first object is larger than what is read of a store at once, before others.
fn large() -> (TestArchive, Arc<Memory>) {
    let rig = archived(RetentionRules::default(), &[]);
    let mut flow = rig.open_of("ct-1", Protocol::Tcp);
    flow.taps.to_service.record(&vec![7; 200_000]);
    rig.close(flow);
    for _ in 0..3 {
        rig.flush();
        rig.end_segment();
        let mut flow = rig.open_of("ct-1", Protocol::Tcp);
        flow.taps.to_service.record(b"more");
        rig.close(flow);
    }
    rig.flush();
    let store = Memory::new();
    run_retention(&rig, 0);
    run_pass(&mut worker(&rig, &store, None), 0);
    (rig, store)
}

/// Makes one read fail, and counts all.
fn fails_at(store: &Memory, failing: usize) -> Arc<AtomicUsize> {
    let count = Arc::new(AtomicUsize::new(0));
    let counted = count.clone();
    store.answers_reads(move || counted.fetch_add(1, Ordering::SeqCst) != failing);
    count
}

// Mutation: the search for an object skips every error.
#[test]
fn an_object_is_not_damaged_because_the_store_did_not_answer() {
    let (rig, store) = large();
    let archive = stored(&store);
    let objects = archive.list(Filter::default()).unwrap().map(Result::unwrap);
    let large = objects.max_by_key(|object| object.bytes).unwrap();
    for failing in 0.. {
        let reads = fails_at(&store, failing);
        let mut bytes = Vec::new();
        let got = block_on(archive.get(large.object_id, &*rig.keys, &mut bytes));
        let reads = reads.load(Ordering::SeqCst);
        if reads <= failing {
            assert!(failing > 4, "it was read in pieces");
            assert_eq!((got.unwrap().bytes, bytes.len()), (200_000, 200_000));
            break;
        }
        let reason = got.map_err(|error| error.reason()).err();
        assert_eq!(reason, Some(Reason::Unavailable), "read {failing}");
        assert_eq!(reads, failing + 1, "nothing is asked for after that");
    }
}

// Mutation: a side-car that the store does not give is one without the data key.
#[test]
fn a_check_stops_without_damage_when_the_store_does_not_answer() {
    let (rig, store) = large();
    let archive = stored(&store);
    for failing in 0.. {
        let reads = fails_at(&store, failing);
        match archive.verify_structure() {
            Ok(found) => assert!(found.is_sound(), "read {failing}: {found:?}"),
            Err(error) => assert_eq!(error.reason(), Reason::Unavailable, "read {failing}"),
        }
        if reads.load(Ordering::SeqCst) <= failing {
            break;
        }
    }
    for failing in 0.. {
        let reads = fails_at(&store, failing);
        let checked = block_on(archive.verify(Filter::default(), &*rig.keys));
        let is_over = reads.load(Ordering::SeqCst) <= failing;
        match checked {
            Ok(report) => {
                assert_eq!(report.failed, 0, "read {failing}: {:?}", report.failures);
                assert!(report.is_sound() || report.stopped.is_some());
            }
            Err(error) => assert_eq!(error.reason(), Reason::Unavailable, "read {failing}"),
        }
        if is_over {
            break;
        }
    }
}

// Mutation: the segment is opened again for each chunk.
#[test]
fn reading_a_part_of_an_object_takes_few_requests() {
    let (rig, store) = large();
    let archive = stored(&store);
    let objects = archive.list(Filter::default()).unwrap().map(Result::unwrap);
    let large = objects.max_by_key(|object| object.bytes).unwrap();
    let reads = fails_at(&store, usize::MAX);
    let mut bytes = Vec::new();
    let range = 1..large.bytes;
    let got = block_on(archive.get_range(large.object_id, range, &*rig.keys, &mut bytes));
    assert_eq!((got.unwrap(), bytes.len()), (199_999, 199_999));
    let reads = reads.load(Ordering::SeqCst);
    // It is found, measured, and read in pieces that grow; it has thirteen chunks.
    assert!(reads <= 20, "{reads} requests");
}
