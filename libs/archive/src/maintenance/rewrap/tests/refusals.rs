//! Data keys that cannot be moved stay as they were, are reported, and do not stop others.

use std::fs;

use super::*;
use crate::reader::Direction;

#[test]
fn a_job_pauses_while_its_key_is_disabled() {
    let (rig, _flow, sent) = archived();
    let kms = kms(&rig);
    {
        let mut script = kms.script();
        (script.jobs, script.refusal) = (vec![job(2, 1_000)], Some(Reason::KeyDisabled));
    }
    let mut work = work(rig.running().segments(), &kms);
    for _ in 0..3 {
        work.delays.blocked = Duration::from_secs(3_600);
        work.run_once();
    }
    let blocked = last_progress(&kms);
    assert_eq!(
        (blocked.left, blocked.reason),
        (3, Some(Reason::KeyDisabled))
    );
    kms.script().refusal = None;
    for job in work.jobs.values_mut() {
        job.resume();
    }
    for _ in 0..4 {
        work.run_once();
    }
    assert_eq!(
        (last_progress(&kms).left, last_progress(&kms).reason),
        (0, None)
    );
    assert_eq!(rig.joined(&rig.objects(), Direction::ToService), sent);
}

// Mutation: a refused data key ends the whole side-car, or is tried again and again.
#[test]
fn a_data_key_that_cannot_be_moved_does_not_stop_the_others() {
    let (rig, mut flow, _sent) = archived();
    // Two more data keys in the segment that is written.
    rig.keys.renew();
    flow.taps.to_service.record(&message(5));
    rig.flush();
    rig.running().segments().end_open();
    rig.flush();
    rig.keys.rotate();
    let kms = kms(&rig);
    let path = rig.path().join(side_car_name(4));
    let Some(side_car) = read_side_car(&path).unwrap() else {
        panic!("it was just written");
    };
    assert_eq!(side_car.keys.len(), 2);
    {
        let mut script = kms.script();
        script.jobs = vec![job(3, 1_000)];
        script.unwilling = vec![side_car.keys[0].data_key_id];
    }
    let mut work = work(rig.running().segments(), &kms);
    work.delays.again = Duration::from_secs(3_600);
    for _ in 0..4 {
        work.run_once();
    }
    let blocked = last_progress(&kms);
    assert_eq!((blocked.left, blocked.failed), (1, 1));
    assert_eq!(blocked.reason, Some(Reason::OpenFailed));
    let Some(after) = read_side_car(&path).unwrap() else {
        panic!("it was replaced as a whole");
    };
    assert_eq!(after.keys[0], side_car.keys[0], "nothing is lost");
    assert_ne!(after.keys[1], side_car.keys[1]);
    assert_eq!(after.keys[1].data_key_id, side_car.keys[1].data_key_id);
    assert_eq!(kms.script().moved, 4);
}

// Mutation: the new side-car replaces the former one without being checked.
#[test]
fn a_side_car_that_the_kms_does_not_confirm_replaces_nothing() {
    let (rig, _flow, sent) = archived();
    let kms = kms(&rig);
    {
        let mut script = kms.script();
        (script.jobs, script.denies_moved) = (vec![job(2, 1_000)], true);
    }
    let before: Vec<_> = (1..=3).map(|sequence| counted(&rig, sequence)).collect();
    let mut work = work(rig.running().segments(), &kms);
    work.delays.blocked = Duration::from_secs(3_600);
    for _ in 0..3 {
        work.run_once();
    }
    let after: Vec<_> = (1..=3).map(|sequence| counted(&rig, sequence)).collect();
    assert_eq!(before, after);
    assert_eq!(last_progress(&kms).reason, Some(Reason::OpenFailed));
    assert_eq!(rig.joined(&rig.objects(), Direction::ToService), sent);
}

#[test]
fn a_damaged_side_car_is_reported_and_counted_again_once_restored() {
    let (rig, _flow, _sent) = archived();
    let path = rig.path().join(side_car_name(2));
    let whole = fs::read(&path).unwrap();
    let mut damaged = whole.clone();
    damaged[40] ^= 1;
    let kms = kms(&rig);
    kms.script().jobs = vec![job(2, 1_000)];
    let mut work = work(rig.running().segments(), &kms);
    for (bytes, found) in [(Some(&damaged), 1), (None, 1), (Some(&whole), 0)] {
        match bytes {
            Some(bytes) => fs::write(&path, bytes).unwrap(),
            None => fs::remove_file(&path).unwrap(),
        }
        for _ in 0..3 {
            work.run_once();
        }
        assert_eq!(kms.script().reports.last().unwrap().damaged, found);
        let versions = if found == 0 { 4 } else { 3 };
        assert_eq!(census(&kms), [(2, versions)]);
    }
}
