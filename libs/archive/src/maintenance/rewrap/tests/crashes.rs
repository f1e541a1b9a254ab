//! The work ends at any point: no wrapped data key is lost, and the next start resumes it.

use std::io;

use super::*;
use crate::maintenance::rewrap::replace::CrashPoint;
use crate::reader::Direction;

const POINTS: [CrashPoint; 4] = [
    CrashPoint::Written,
    CrashPoint::Synced,
    CrashPoint::Opened,
    CrashPoint::Renamed,
];

// Mutation: the former side-car is removed before the new one has its name.
#[test]
fn a_power_cut_at_any_point_loses_no_data_key() {
    for point in POINTS {
        let (mut rig, flow, sent) = archived();
        rig.close(flow);
        rig.flush();
        let kms = kms(&rig);
        kms.script().jobs = vec![job(2, 1_000)];
        let mut first = work(rig.running().segments(), &kms);
        let (to, copy) = rig.copy_at(point);
        first.reached = copy;
        for _ in 0..3 {
            first.run_once();
        }
        rig.stop();
        rig.settings.dir = to;
        rig.restart();
        rig.flush();
        let left = std::fs::read_dir(rig.path()).unwrap();
        let unfinished = left.filter(|entry| {
            let name = entry.as_ref().unwrap().file_name();
            name.to_str().unwrap().starts_with('.')
        });
        assert_eq!(unfinished.count(), 0, "{point:?}: the start has removed it");
        assert_eq!(
            rig.joined(&rig.objects(), Direction::ToService),
            sent,
            "{point:?}"
        );

        let mut second = work(rig.running().segments(), &kms);
        for _ in 0..4 {
            second.run_once();
        }
        assert_eq!(last_progress(&kms).left, 0, "{point:?}");
        rig.keys.disable_below(2);
        assert_eq!(
            rig.joined(&rig.objects(), Direction::ToService),
            sent,
            "{point:?}"
        );
    }
}

#[test]
fn a_disk_error_at_any_point_loses_no_data_key_and_the_move_is_tried_again() {
    for (point, error, reason) in [
        (
            CrashPoint::Written,
            io::ErrorKind::StorageFull,
            Reason::StorageFull,
        ),
        (CrashPoint::Synced, io::ErrorKind::Other, Reason::Storage),
        (CrashPoint::Opened, io::ErrorKind::Other, Reason::Storage),
        (CrashPoint::Renamed, io::ErrorKind::Other, Reason::Storage),
    ] {
        let (rig, _flow, sent) = archived();
        let kms = kms(&rig);
        kms.script().jobs = vec![job(2, 1_000)];
        let mut work = work(rig.running().segments(), &kms);
        work.delays.blocked = Duration::from_secs(3_600);
        work.reached = Box::new(move |reached| {
            if reached == point {
                Err(error.into())
            } else {
                Ok(())
            }
        });
        for _ in 0..3 {
            work.run_once();
        }
        assert_eq!(last_progress(&kms).reason, Some(reason), "{point:?}");
        assert_eq!(
            rig.joined(&rig.objects(), Direction::ToService),
            sent,
            "{point:?}"
        );
        for job in work.jobs.values_mut() {
            job.resume();
        }
        work.reached = Box::new(|_| Ok(()));
        for _ in 0..4 {
            work.run_once();
        }
        assert_eq!(
            (last_progress(&kms).left, last_progress(&kms).reason),
            (0, None),
            "{point:?}"
        );
        rig.keys.disable_below(2);
        assert_eq!(
            rig.joined(&rig.objects(), Direction::ToService),
            sent,
            "{point:?}"
        );
    }
}

// Mutation: the older version is destroyed, and after a power cut the former side-car is back.
#[test]
fn a_move_is_reported_only_once_the_side_cars_name_is_durable() {
    let (rig, _flow, _sent) = archived();
    let kms = kms(&rig);
    kms.script().jobs = vec![job(2, 1_000)];
    let syncs = testkit::Syncs::of(&rig.path());
    let syncs = std::sync::Arc::new(syncs);
    let mut work = work(rig.running().segments(), &kms);
    let failing = syncs.clone();
    work.reached = Box::new(move |reached| {
        if reached == CrashPoint::Renamed {
            failing.fail("");
        }
        Ok(())
    });
    for _ in 0..4 {
        work.run_once();
    }
    assert_eq!(last_progress(&kms).left, 3, "no move is reported");
    assert_eq!(census(&kms), [(1, 3), (2, 1)]);
    syncs.mend();
    work.reached = Box::new(|_| Ok(()));
    for job in work.jobs.values_mut() {
        job.resume();
    }
    for _ in 0..4 {
        work.run_once();
    }
    assert_eq!(last_progress(&kms).left, 0);
}
