//! The data keys of every series and of both formats are counted and moved.

use envelope::segment::{index_name, segment_name};

use super::lost_files::{move_away, reported};
use super::*;
use crate::maintenance::retention::tests::run_retention;
use crate::maintenance::retention::tests::series::{
    both_formats, scanner_segment, send, two_series,
};
use crate::maintenance::rewrap::accept_losses;
use crate::writer::tests::fixture::until;

// Mutation: a side-car counts as closed because another series has higher numbers.
#[test]
fn the_open_side_cars_of_all_series_are_counted_as_they_grow() {
    let rig = two_series(0);
    let kms = kms(&rig);
    let mut work = work(rig.running().segments(), &kms);

    for data_keys in [2, 4] {
        rig.keys.renew();
        send(&rig, &["mon-1", "ct-1"]);
        work.run_once();
        assert_eq!(census(&kms), [(1, data_keys)]);
    }
}

#[test]
fn data_keys_are_moved_in_all_series_and_both_formats() {
    let rig = both_formats();
    send(&rig, &["mon-1", "ct-1"]);
    rig.keys.rotate();
    let kms = kms(&rig);
    kms.script().jobs = vec![job(2, 1_000)];
    let mut work = work(rig.running().segments(), &kms);

    until("nothing is left", || {
        rig.flush();
        work.run_once();
        (last_progress(&kms).left == 0).then_some(())
    });
    assert_eq!(census(&kms), [(2, 6)]);

    rig.keys.disable_below(2);
    send(&rig, &["mon-1", "ct-1"]);
    let objects = rig.objects();
    assert_eq!(objects.len(), 8);
    for object in &objects {
        assert_eq!(rig.get(object).unwrap(), message(1));
    }
}

// Mutation: only segments that the writer knows as closed can be missing.
#[test]
fn a_series_that_was_removed_entirely_is_reported_until_that_is_accepted() {
    let mut rig = two_series(2);
    run_retention(&rig, 0);
    rig.stop();
    for sequence in [1, 2].map(scanner_segment) {
        let names = [
            segment_name(sequence),
            side_car_name(sequence),
            index_name(sequence),
        ];
        move_away(&rig, &names);
    }
    rig.restart();
    rig.flush();

    let mut work = work(rig.running().segments(), &kms(&rig));
    assert_eq!(reported(&rig, &mut work), 2);

    accept_losses(&rig.path()).unwrap();
    assert_eq!(reported(&rig, &mut work), 0);
}
