//! Rewrapping with a scripted KMS, in the folder of a real archive. This file has both.

mod crashes;
mod lost_files;
mod moving;
mod refusals;
mod reporting;
mod restored_files;
mod series;
mod store;

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use common::error::Error;
use common::generation::Generation;
use common::reason::Reason;
use common::signature::Signature;
use envelope::blob::BlobHeader;
use envelope::id::{ArchiveId, DataKeyId, KeyId, KeyVersion};
use envelope::segment::{LedgerChain, Series, side_car_name};
use protocols::protocol::Protocol;

use super::counts::{self, Counts};
use super::limits::RetryDelays;
use super::work::RewrapWorker;
use crate::kms::{
    ArchiveReport, LedgerBatch, RewrapItem, RewrapProgress, Rewrapped, RunningRewrap,
};
use crate::maintenance::job::Worker;
use crate::maintenance::kms::{Kms, RewrapResults};
use crate::reader::read_side_car;
use crate::writer::SegmentFolder;
use crate::writer::tests::fixture::{KEY, TestArchive, TestFlow, TestKeys, message};

/// What the KMS does, and what was reported to it.
#[derive(Default)]
struct Script {
    jobs: Vec<RunningRewrap>,
    reports: Vec<ArchiveReport>,
    /// How it answers to everything but reports.
    refusal: Option<Reason>,
    /// Data keys that it does not move.
    unwilling: Vec<DataKeyId>,
    /// A version that it has lost in a restore.
    lost: Option<KeyVersion>,
    /// It confirms nothing that was moved.
    denies_moved: bool,
    holds_older: bool,
    /// How long it was waited for, all in all.
    paused: Duration,
    moved: usize,
    /// The gateway stops once so many were moved.
    stop_after: Option<usize>,
    unavailable: bool,
    cluster_generation: Generation,
    /// That of its last answer to a report.
    seen_generation: Generation,
}

/// A KMS whose key has the versions of the job.
#[derive(Clone)]
struct TestKms {
    keys: Arc<TestKeys>,
    script: Arc<Mutex<Script>>,
}

impl TestKms {
    fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock().unwrap()
    }

    fn rewrap_one(&self, script: &mut Script, item: &RewrapItem) -> Result<Rewrapped, Error> {
        let refused = |reason| Error::new(reason, "as the script says");
        if script.lost == Some(BlobHeader::parse(&item.wrapped).unwrap().key_version) {
            return Err(refused(Reason::KeyNotFound));
        }
        let secret = self.keys.opened(&item.wrapped, &item.context)?;
        let key_version = script.jobs[0].target;
        if let Some(rewrapped) = &item.rewrapped {
            let moved = self.keys.opened(rewrapped, &item.context)?;
            if script.denies_moved || moved.expose() != secret.expose() {
                return Err(refused(Reason::OpenFailed));
            }
            let wrapped = Vec::new();
            return Ok(Rewrapped {
                wrapped,
                key_version,
            });
        }
        let id: DataKeyId = item.context.get("ward:dk").unwrap().parse().unwrap();
        if script.unwilling.contains(&id) {
            return Err(refused(Reason::OpenFailed));
        }
        script.moved += 1;
        Ok(Rewrapped {
            wrapped: self
                .keys
                .wrapped(secret.expose(), &item.context, key_version),
            key_version,
        })
    }
}

impl Kms for TestKms {
    fn generation(&self) -> Generation {
        self.script().seen_generation
    }

    fn report(&self, report: Option<&ArchiveReport>) -> Result<Vec<RunningRewrap>, Error> {
        let mut script = self.script();
        if script.unavailable {
            return Err(Error::new(Reason::Unavailable, "as the script says"));
        }
        script.seen_generation = script.cluster_generation;
        script.reports.extend(report.cloned());
        Ok(script.jobs.clone())
    }

    fn rewrap(&self, _key_id: KeyId, items: &[RewrapItem]) -> Result<RewrapResults, Error> {
        let mut script = self.script();
        if let Some(reason) = script.refusal {
            return Err(Error::new(reason, "as the script says"));
        }
        let items = items.iter();
        Ok(items
            .map(|item| self.rewrap_one(&mut script, item))
            .collect())
    }

    fn holds_older(&self, _key_id: KeyId, _version: KeyVersion) -> bool {
        self.script().holds_older
    }

    fn anchor(&self, _: ArchiveId, _: Option<&LedgerBatch>) -> Result<LedgerChain, Error> {
        unreachable!("it only rewraps")
    }

    fn sign(&self, _: &str, _: &[u8]) -> Result<Signature, Error> {
        unreachable!("it only rewraps")
    }

    fn pause(&self, pause: Duration) -> bool {
        let mut script = self.script();
        script.paused += pause;
        script.stop_after.is_some_and(|after| script.moved >= after)
    }
}

/// Never waits, and reports everything at once.
fn without_delays() -> RetryDelays {
    RetryDelays {
        busy: Duration::ZERO,
        quiet: Duration::ZERO,
        stretch: Duration::from_secs(60),
        confirm: Duration::from_secs(3_600),
        settle: Duration::ZERO,
        blocked: Duration::ZERO,
        again: Duration::ZERO,
    }
}

/// A job that moves everything to this version.
fn job(target: u32, rate: u32) -> RunningRewrap {
    RunningRewrap {
        key_id: KEY,
        number: 1,
        target: KeyVersion(target),
        rate,
    }
}

fn kms(rig: &TestArchive) -> TestKms {
    TestKms {
        keys: rig.keys.clone(),
        script: Arc::default(),
    }
}

fn work(segments: SegmentFolder, kms: &TestKms) -> RewrapWorker<TestKms> {
    let mut work = RewrapWorker::new(Some(segments), kms.clone());
    work.delays = without_delays();
    work
}

/// An archive with three segments that are closed, each with one data key under version 1, and one
/// that is open, under version 2.
fn archived() -> (TestArchive, TestFlow, Vec<u8>) {
    let rig = TestArchive::start();
    let mut flow = rig.open(Protocol::Hl7);
    let mut sent = Vec::new();
    for number in 0..4 {
        if number == 3 {
            rig.keys.rotate();
        } else {
            rig.keys.renew();
        }
        flow.taps.to_service.record(&message(number));
        sent.extend(message(number));
        rig.flush();
        if number < 3 {
            let segments = rig.running().segments();
            segments.end_open();
            rig.flush();
            let open = segments.open_segments().unwrap();
            assert_eq!(open.first_open(Series::DEFAULT), number as u64 + 2);
        }
    }
    (rig, flow, sent)
}

/// Counts the data keys in one side-car.
fn counted(rig: &TestArchive, sequence: u64) -> Counts {
    let mut counts = Counts::new();
    let path = rig.path().join(side_car_name(sequence));
    let Some(side_car) = read_side_car(&path).unwrap() else {
        panic!("side-car {sequence} is damaged");
    };
    assert!(counts::add(&side_car, &mut counts));
    counts
}

/// The last report of the job.
fn last_progress(kms: &TestKms) -> RewrapProgress {
    let script = kms.script();
    let reported = script.reports.iter().flat_map(|report| &report.rewraps);
    reported.last().unwrap().clone()
}

/// The last report of the key: version and number.
fn census(kms: &TestKms) -> Vec<(u32, u64)> {
    let script = kms.script();
    let reported = script.reports.iter().flat_map(|report| &report.keys);
    let ranges = &reported.last().unwrap().1;
    ranges.iter().map(|it| (it.first.0, it.count)).collect()
}
