//! Commits for which the archive's thread does not wait, on a disk that fails, hangs or goes.

use std::fs;
use std::time::Duration;

use envelope::segment::{CommitMark, Entry, Item, Series, segment_name};
use protocols::protocol::Protocol;
use testkit::Syncs;

use super::TestArchive;
use super::fixture::{FORMAT_2, TestFlow, images, message, positions, until};
use super::missing::{mount, unmount, used, wait_for_fault, wait_until_available};
use crate::reader::Direction;
use crate::writer::destination::Destination;
use crate::writer::segment::OpenFlows;
use crate::writer::writers::{NewestSegments, SeriesWriters};
use crate::writer::{Lack, WriterConfig};

/// A scanner and a monitor, whose two series each have an open segment.
struct Senders {
    scanner: TestFlow,
    monitor: TestFlow,
    sent: [Vec<u8>; 2],
}

impl Senders {
    fn start(rig: &TestArchive) -> Self {
        let mut senders = Self {
            scanner: rig.open_of("ct-1", Protocol::Dicom),
            monitor: rig.open_of("mon-2", Protocol::Hl7),
            sent: Default::default(),
        };
        senders.send(1);
        rig.flush();
        senders
    }

    /// So many MiB of bytes that differ at each position, each with a message.
    fn send(&mut self, mebibytes: usize) {
        for _ in 0..mebibytes {
            let first = self.sent[0].len() as u32;
            let numbers = (first..).step_by(4).take(1 << 18);
            let parts = [
                numbers.flat_map(u32::to_be_bytes).collect(),
                message(first as usize),
            ];

            self.scanner.taps.to_service.record(&parts[0]);
            self.monitor.taps.to_service.record(&parts[1]);
            for (sent, part) in self.sent.iter_mut().zip(parts) {
                sent.extend(part);
            }
        }
    }

    fn assert_archived_once(self, rig: &TestArchive) {
        rig.close(self.scanner);
        rig.close(self.monitor);
        wait_until_available(rig);
        rig.flush();

        for (device, sent) in ["ct-1", "mon-2"].into_iter().zip(self.sent) {
            let mut objects = rig.objects();
            objects.retain(|object| object.device == device);
            assert!(
                rig.joined(&objects, Direction::ToService) == sent,
                "{device}"
            );
        }
        assert!(rig.gaps().is_empty());
        rig.assert_intact();
    }
}

fn wait_until_late(rig: &TestArchive) {
    let segments = rig.running().segments();
    let device = "mon-2".parse().unwrap();
    until("the disk is reported", || {
        let lack = segments.backpressure().lack(&device);
        lack.filter(|(lack, _)| *lack == Lack::Disk)
    });
}

// Mutation: the commits behind the one that has failed are forgotten.
#[test]
fn all_commits_behind_a_failed_sync_are_repeated() {
    for direct_io in [true, false] {
        let mut rig = used(FORMAT_2);
        rig.settings.direct_io = direct_io;
        rig.restart();
        let mut senders = Senders::start(&rig);

        let syncs = Syncs::of(&rig.path());
        syncs.fail(".seg");
        senders.send(20);
        wait_until_late(&rig);

        syncs.mend();
        senders.assert_archived_once(&rig);
    }
}

/// Sends a transfer while syncs hang, until `wait` returns.
fn check_hanging_syncs(answer_timeout: Duration, wait: impl FnOnce(&TestArchive)) {
    let mut rig = used(FORMAT_2);
    rig.settings.answer_timeout = answer_timeout;
    rig.restart();
    let mut senders = Senders::start(&rig);

    let syncs = Syncs::of(&rig.path());
    syncs.hang(".seg");
    senders.send(20);
    wait(&rig);

    syncs.mend();
    senders.assert_archived_once(&rig);
}

#[test]
fn a_sync_that_hangs_is_reported_before_it_times_out() {
    check_hanging_syncs(Duration::from_hours(1), wait_until_late);
}

// Mutation: the archive's thread counts its own turns as progress while the disk has a write.
#[test]
fn a_hang_counts_from_its_start_although_the_archives_thread_goes_on() {
    let mut rig = used(FORMAT_2);
    rig.settings.answer_timeout = Duration::from_hours(1);
    rig.restart();
    let mut taps = rig.open_of("mon-2", Protocol::Hl7).taps;
    taps.to_service.record(&message(1));
    rig.flush();

    let syncs = Syncs::of(&rig.path());
    syncs.hang(".seg");
    taps.to_service.record(&message(2));
    until("a sync hangs", || syncs.has_hung().then_some(()));
    let segments = rig.running().segments();
    let at_start = segments.backpressure().last_progress();

    wait_until_late(&rig);
    assert_eq!(segments.backpressure().last_progress(), at_start);
}

#[test]
fn the_spool_takes_all_commits_behind_a_sync_that_hangs() {
    check_hanging_syncs(Duration::from_secs(2), |rig| {
        wait_for_fault(rig, "does not answer");
    });
}

// Mutation: the disk's thread does not look for the lock file.
#[test]
fn nothing_is_appended_to_an_archive_that_has_left_its_path() {
    let rig = used(FORMAT_2);
    let mut senders = Senders::start(&rig);
    let name = segment_name(images().first());
    let length = fs::metadata(rig.path().join(&name)).unwrap().len();

    unmount(&rig);
    senders.send(4);
    wait_for_fault(&rig, "is missing");
    let away = rig.path().with_extension("away").join(name);
    assert_eq!(fs::metadata(away).unwrap().len(), length);

    mount(&rig);
    senders.assert_archived_once(&rig);
}

// Mutation: a commit that was started counts as durable. After a crash, the later mark would then
// hide that entries of the first series are missing.
#[test]
fn no_mark_passes_a_commit_of_another_series_that_fails() {
    let dir = tempfile::tempdir().unwrap();
    let mut settings = WriterConfig::new(dir.path());
    settings.format = FORMAT_2;
    let folder = Destination::new(&settings, |_, _, _| {}).folder();
    let mut writers = SeriesWriters::new(&settings, folder, NewestSegments::default(), 0);
    let all = [Series::DEFAULT, images()];
    let entry = Entry::Mark(CommitMark { at_ms: 1 });
    let second = dir.path().join(segment_name(images().first()));
    let has_mark_after = |limit_ms| {
        let is_later =
            |item: &Item<'_>| matches!(item, Item::Entry(Entry::Mark(it)) if it.at_ms > limit_ms);
        !positions(&second, is_later).is_empty()
    };

    for series in all {
        writers.of(series).append(&entry);
        writers.commit(series, 10, 10, OpenFlows::default).unwrap();
    }

    let syncs = Syncs::of(dir.path());
    syncs.fail(&segment_name(1));
    let committed = fs::read(&second).unwrap();
    for series in all {
        writers.of(series).append(&entry);
        writers.start_commit(series, 20, None);
    }
    writers.finish_write(true).unwrap().unwrap_err();
    let is_skipped = fs::read(&second).unwrap() == committed;
    assert!(
        is_skipped,
        "a write behind a failed one could follow a hole"
    );

    writers
        .commit(images(), 30, 30, OpenFlows::default)
        .unwrap();
    assert!(has_mark_after(9) && !has_mark_after(10));

    syncs.mend();
    for series in all {
        writers.of(series).append(&entry);
        writers.commit(series, 40, 40, OpenFlows::default).unwrap();
    }
    assert!(writers.is_clean() && has_mark_after(39));
}
