//! Each series is uploaded, evicted and removed by itself, and none waits for another's backlog.

use std::time::UNIX_EPOCH;

use envelope::segment::{index_name, segment_name};

use super::uploading::rewrap;
use super::*;
use crate::maintenance::retention::tests::series::{
    both_formats, scanner_segment, send, send_and_close, two_series,
};

fn run_steps(work: &mut UploadWorker, steps: usize) {
    for _ in 0..steps {
        assert!(work.run_at(sys::clock::wall_ms()).is_zero());
    }
}

#[test]
fn the_newest_segment_of_each_series_stays_on_the_disk() {
    let rig = two_series(2);
    let store = Memory::new();
    run_retention(&rig, 0);

    run_pass(&mut worker(&rig, &store, Some(1)), 2);

    assert_eq!(
        files(&rig, ".seg"),
        [2, scanner_segment(2)].map(segment_name)
    );
    for archive in [both(&rig, &store), stored(&store)] {
        assert_eq!(devices(&rig, &archive).len(), 4);
        verified_structure(&archive);
    }
}

#[test]
fn expired_images_are_removed_from_the_store() {
    let rig = two_series(2);
    let store = Memory::new();
    let mut work = worker(&rig, &store, Some(1));
    run_retention(&rig, 0);
    run_pass(&mut work, 2);

    send(&rig, &["ct-1"]);
    run_retention(&rig, 8);
    run_pass(&mut work, 8);

    assert_eq!(store.names(".seg").unwrap(), [1, 2].map(segment_name));
    assert_eq!(devices(&rig, &stored(&store)), ["mon-1", "mon-1"]);
    verified_structure(&stored(&store));
}

// Mutation: a rewrap writes version 2, whose length and last bytes do not change.
#[test]
fn rewrapped_side_cars_of_both_formats_reach_the_store() {
    let rig = both_formats();
    let store = Memory::new();
    let mut work = worker(&rig, &store, None);
    run_retention(&rig, 0);
    run_pass(&mut work, 0);

    for sequence in [1, 2, scanner_segment(1)] {
        rewrap(&rig, &rig.path(), sequence);
    }
    run_pass(&mut work, 0);

    rig.keys.disable_below(2);
    assert_eq!(devices(&rig, &stored(&store)).len(), 4);
}

#[test]
fn messages_and_their_late_files_do_not_wait_for_a_backlog_of_images() {
    let rig = two_series(0);
    for _ in 0..5 {
        send_and_close(&rig, &["ct-1"]);
    }
    let store = Memory::new();
    let mut work = worker(&rig, &store, None);
    run_steps(&mut work, 1);

    send_and_close(&rig, &["mon-1"]);
    run_steps(&mut work, 2);
    let uploaded = [1, scanner_segment(1), scanner_segment(2)];
    assert_eq!(store.names(".seg").unwrap(), uploaded.map(segment_name));

    run_retention(&rig, 0);
    work.next_repetition = None;
    run_steps(&mut work, 2);
    assert!(store.get(&index_name(1)).is_some());
    assert_eq!(work.waiting, [4, 5].map(scanner_segment).into());
}

#[test]
fn the_longest_wait_may_be_in_any_series() {
    let rig = two_series(1);
    let store = Memory::new();
    store.answers_reads(|| false);
    let mut work = worker(&rig, &store, None);
    run_pass(&mut work, 0);

    for (sequence, seconds) in [(1, 900), (scanner_segment(1), 400)] {
        let file = File::open(rig.path().join(segment_name(sequence))).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_secs(seconds))
            .unwrap();
    }

    let open = rig.running().segments().open_segments().unwrap();
    assert_eq!(work.oldest_waits_seconds(&open, 1_000_000), 600.0);
}

// Mutation: only a side-car of the same number shows another archive, whose ledger is replaced.
#[test]
fn two_archives_with_different_series_do_not_share_a_prefix() {
    let store = Memory::new();
    let first = two_series(0);
    let second = two_series(0);
    let mut second_job = worker(&second, &store, None);
    run_pass(&mut second_job, 0);

    send_and_close(&first, &["mon-1"]);
    run_retention(&first, 0);
    run_pass(&mut worker(&first, &store, None), 0);
    let before = store.files.lock().unwrap().clone();

    send_and_close(&second, &["ct-1"]);
    run_retention(&second, 0);
    for _ in 0..2 {
        run_pass(&mut second_job, 0);
    }

    assert!(
        *store.files.lock().unwrap() == before,
        "the store is as it was"
    );
    assert_eq!(second_job.waiting, [scanner_segment(1)].into());
}
