//! A process that continues from the memory of a snapshot.

use std::sync::Mutex;

use common::register::retention::StoredSchedule;
use common::signature::Signature;
use envelope::id::{KeyId, KeyVersion};
use envelope::segment::LedgerChain;
use protocols::protocol::Protocol;

use super::*;
use crate::kms::{ArchiveReport, LedgerBatch, RewrapItem, RunningRewrap};
use crate::maintenance::kms::{Kms, RewrapResults};
use crate::writer::tests::fixture::{TestArchive, message};

#[test]
fn a_process_that_has_forgotten_its_reports_records_one_gap_up_to_the_last() {
    let rig = TestArchive::start();
    let mut reporter = EndReporter::new(rig.running().segments(), Cluster::default());
    send_and_report(&rig, &mut reporter);
    send_and_report(&rig, &mut reporter);
    let snapshot = reporter.reported.clone().unwrap();

    send_and_report(&rig, &mut reporter);
    report_later(&mut reporter);
    assert!(rig.gaps().is_empty());

    // The host's clock is reverted too, so the cluster's is ahead.
    let reported_ms = sys::clock::wall_ms() + 3_600_000;
    reporter.kms.end.lock().unwrap().reported_ms = reported_ms;
    reporter.reported = Some(snapshot.clone());
    report_later(&mut reporter);
    send_and_report(&rig, &mut reporter);
    report_later(&mut reporter);

    let [GapInfo { gap, .. }] = &rig.gaps()[..] else {
        panic!("{:?}", rig.gaps());
    };
    assert_eq!((gap.cause, &*gap.device), (GapCause::UncleanStop, ""));
    assert!(gap.from_ms <= snapshot.checked.wall_ms && gap.to_ms >= reported_ms);
}

#[test]
fn a_reverted_process_that_ends_without_the_kms_leaves_its_gap_to_the_next() {
    let mut rig = TestArchive::start();
    let mut reporter = EndReporter::new(rig.running().segments(), Cluster::default());
    send_and_report(&rig, &mut reporter);

    let restart = |rig: &mut TestArchive, reporter: EndReporter<Cluster>| {
        let EndReporter { kms, segments, .. } = reporter;
        drop(segments);
        rig.restart();

        let mut reporter = EndReporter::new(rig.running().segments(), kms);
        send_and_report(rig, &mut reporter);
        reporter
    };
    let reporter = restart(&mut rig, reporter);
    assert!(rig.gaps().is_empty());

    // The cluster has a report from the lost time.
    let reported_ms = sys::clock::wall_ms();
    let mut end = reporter.kms.end.lock().unwrap();
    (end.number, end.reported_ms) = (end.number + 1, reported_ms);
    drop(end);

    let reporter = restart(&mut rig, reporter);
    restart(&mut rig, reporter);
    let [GapInfo { gap, .. }] = &rig.gaps()[..] else {
        panic!("{:?}", rig.gaps());
    };
    assert!((gap.from_ms..=gap.to_ms).contains(&reported_ms));
}

#[test]
fn a_report_whose_answer_is_lost_is_no_gap() {
    let rig = TestArchive::start();
    let mut reporter = EndReporter::new(rig.running().segments(), Cluster::default());
    send_and_report(&rig, &mut reporter);

    reporter.kms.loses_answers = true;
    send_and_report(&rig, &mut reporter);
    send_and_report(&rig, &mut reporter);
    reporter.kms.loses_answers = false;
    send_and_report(&rig, &mut reporter);

    assert_eq!(reporter.kms.end.lock().unwrap().number, 4);
    assert!(rig.gaps().is_empty());
}

#[test]
fn another_host_with_this_identity_causes_no_flood_of_gaps() {
    let rig = TestArchive::start();
    let mut reporter = EndReporter::new(rig.running().segments(), Cluster::default());

    for _ in 0..4 {
        send_and_report(&rig, &mut reporter);
        reporter.kms.end.lock().unwrap().number += 1;
    }
    assert_eq!(rig.gaps().len(), 1);
}

#[test]
fn an_adopted_copy_without_the_last_segment_gets_one_gap_once_the_cluster_agrees() {
    let mut rig = TestArchive::start();
    rig.send("mon-1", Protocol::Hl7, &message(1));
    rig.restart();

    let lost = NewestSegment {
        sequence: 99,
        segment_id: [7; 16],
        created_ms: rig.running().segments().started_ms(),
    };
    let registration = Registration {
        role: ArchiveRole::Adopted {
            ledger_entries: 1,
            accepts_loss: true,
        },
        ..Registration::default()
    };

    let mut gaps = Vec::new();
    for has_adopted in [false, true, true] {
        let cluster = Cluster {
            has_adopted,
            ..Cluster::default()
        };
        cluster.end.lock().unwrap().segments = vec![lost];

        let mut reporter = EndReporter::new(rig.running().segments(), cluster);
        assert_eq!(reporter.step(&registration).is_ok(), has_adopted);
        gaps.push(rig.gaps().len());
    }
    assert_eq!(gaps, [0, 1, 1]);
}

fn send_and_report(rig: &TestArchive, reporter: &mut EndReporter<Cluster>) {
    rig.send("mon-1", Protocol::Hl7, &message(1));
    rig.flush();
    report_later(reporter);
}

/// Makes a step as if the pauses between reports had passed.
fn report_later(reporter: &mut EndReporter<Cluster>) {
    if let Some(reported) = &mut reporter.reported {
        reported.next_write = sys::clock::monotonic();
        reported.checked.monotonic -= CHECK_INTERVAL;
    }
    drop(reporter.step(&Registration::default()));
}

#[derive(Default)]
struct Cluster {
    end: Mutex<ArchiveEnd>,
    /// To reports that it has stored.
    loses_answers: bool,
    has_adopted: bool,
}

impl Register for Cluster {
    fn exchange_end(
        &self,
        _: &Registration,
        report: &EndReport,
    ) -> Result<Option<StoredEnds>, Error> {
        let mut end = self.end.lock().unwrap();
        if !report.segments.is_empty() {
            end.segments.clone_from(&report.segments);
            end.number = end.number.max(report.number);
            if self.loses_answers {
                return Err(Error::new(Reason::Deadline, "as the test has it"));
            }
        }

        Ok(Some(StoredEnds {
            own: end.clone(),
            ..StoredEnds::default()
        }))
    }

    fn exchange(
        &self,
        _: &Registration,
        _: Option<&StoredSchedule>,
    ) -> Result<Option<StoredSchedule>, Error> {
        Ok(self.has_adopted.then(StoredSchedule::default))
    }

    fn ends_of(&self, _: ArchiveId) -> Result<StoredEnds, Error> {
        Ok(StoredEnds {
            own: self.end.lock().unwrap().clone(),
            ..StoredEnds::default()
        })
    }
}

impl Kms for Cluster {
    fn generation(&self) -> Generation {
        Generation::default()
    }

    fn pause(&self, pause: Duration) -> bool {
        std::thread::sleep(pause);
        false
    }

    fn anchor(&self, _: ArchiveId, _: Option<&LedgerBatch>) -> Result<LedgerChain, Error> {
        unreachable!()
    }

    fn sign(&self, _: &str, _: &[u8]) -> Result<Signature, Error> {
        unreachable!()
    }

    fn report(&self, _: Option<&ArchiveReport>) -> Result<Vec<RunningRewrap>, Error> {
        unreachable!()
    }

    fn rewrap(&self, _: KeyId, _: &[RewrapItem]) -> Result<RewrapResults, Error> {
        unreachable!()
    }

    fn holds_older(&self, _: KeyId, _: KeyVersion) -> bool {
        unreachable!()
    }
}
