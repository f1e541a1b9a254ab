//! The retention job in the folder of a real archive, at a time that the test sets.

mod capacity;
mod crashes;
mod dates;
mod deleting;
mod entering;
mod indexing;
mod restoring;
pub(crate) mod series;
pub(crate) mod signing;
mod syncs;
mod vanishing;

use std::time::Duration;

use common::confirmed_time::ClockReading;
use common::time::DAY_MS;
use protocols::protocol::Protocol;

use super::RetentionClock;
use super::work::RetentionWorker;
use crate::reader::Direction;
use crate::writer::tests::fixture::{TestArchive, message};
use crate::writer::{RetentionRule, RetentionRules};

/// Expires what these devices sent after so many days, and nothing else.
pub(crate) fn expire_after_days(devices: &[(&str, u64)]) -> RetentionRules {
    let rule = |(device, days): &(&str, u64)| {
        let period = Some(Duration::from_millis(days * DAY_MS));
        let rule = RetentionRule {
            period,
            ..RetentionRule::default()
        };
        ((*device).to_owned(), rule)
    };
    RetentionRules {
        devices: devices.iter().map(rule).collect(),
        ..RetentionRules::default()
    }
}

/// An archive with a closed segment for each of these devices, each with one message of its own,
/// and a segment that is written, with one of `mon-9`.
pub(crate) fn archived(rules: RetentionRules, devices: &[&str]) -> TestArchive {
    let rig = TestArchive::start_with(|settings| settings.rules = rules);
    for (number, device) in devices.iter().chain(&["mon-9"]).enumerate() {
        rig.keys.renew();
        let mut flow = rig.open_of(device, Protocol::Hl7);
        flow.taps.to_service.record(&message(number));
        rig.close(flow);
        rig.flush();
        if number < devices.len() {
            rig.end_segment();
        }
    }
    rig
}

/// Runs the job so many days from now, until there is nothing more to do.
pub(crate) fn run_retention(rig: &TestArchive, days: u64) {
    run_until_done(&mut worker(rig), days);
}

/// A clock that has not jumped.
pub(crate) fn retention_clock(rig: &TestArchive) -> RetentionClock {
    let nowhere = rig.path().join("state");
    RetentionClock::open(&nowhere, &nowhere)
}

fn worker(rig: &TestArchive) -> RetentionWorker {
    worker_with_clock(rig, true)
}

fn worker_with_clock(rig: &TestArchive, clock_is_right: bool) -> RetentionWorker {
    let mut work = RetentionWorker::new(
        rig.running().segments(),
        retention_clock(rig),
        Box::new(move |_| clock_is_right),
        None,
    );
    work.expiry_pause = Duration::ZERO;
    work
}

/// The same with this worker.
fn run_until_done(work: &mut RetentionWorker, days: u64) {
    let now_ms = sys::clock::wall_ms() + days * DAY_MS;
    while work.step(now_ms) {}
}

/// The devices of the objects that can be opened, oldest first.
fn devices(rig: &TestArchive) -> Vec<String> {
    let objects = rig.objects();
    for object in &objects {
        assert_eq!(object.direction, Direction::ToService);
        assert!(!rig.get(object).unwrap().is_empty());
    }
    objects.into_iter().map(|object| object.device).collect()
}

/// The names in the archive's folder that end so.
pub(crate) fn files(rig: &TestArchive, ending: &str) -> Vec<String> {
    let names = std::fs::read_dir(rig.path()).unwrap();
    let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = names.filter(|name| name.ends_with(ending)).collect();
    names.sort();
    names
}
