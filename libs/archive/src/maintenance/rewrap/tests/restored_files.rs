//! A side-car that somebody else has replaced is counted again, and its data keys are moved.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use super::lost_files::{move_away, reported};
use super::*;
use crate::maintenance::rewrap::accept_losses;
use crate::maintenance::rewrap::fingerprint::Fingerprint;
use crate::reader::Direction;
use crate::writer::tests::fixture::until;

/// A copy of a side-car.
struct Backup {
    path: PathBuf,
    bytes: Vec<u8>,
}

impl Backup {
    fn of(rig: &TestArchive, sequence: u64) -> Self {
        let path = rig.path().join(side_car_name(sequence));
        let bytes = fs::read(&path).unwrap();
        Self { path, bytes }
    }

    /// Changes neither the folder, nor the file's inode or time of modification.
    fn write_over(&self) {
        let modified = fs::metadata(&self.path).unwrap().modified().unwrap();
        fs::write(&self.path, &self.bytes).unwrap();
        let file = fs::File::options().write(true).open(&self.path).unwrap();
        file.set_modified(modified).unwrap();
    }

    fn remove_and_write(&self) {
        fs::remove_file(&self.path).unwrap();
        fs::write(&self.path, &self.bytes).unwrap();
    }
}

/// A worker whose job has moved everything to version 2, and has ended.
fn rewrapped(rig: &TestArchive) -> RewrapWorker<TestKms> {
    let kms = kms(rig);
    kms.script().jobs = vec![job(2, 1_000)];
    let mut work = work(rig.running().segments(), &kms);
    work.run_once();
    work.run_once();
    assert_eq!(census(&kms), [(2, 4)]);

    kms.script().jobs.clear();
    work.run_once();
    work
}

/// Runs another job, and returns what it has reported as left, without repetitions.
fn rewrap_again(work: &mut RewrapWorker<TestKms>) -> Vec<u64> {
    work.kms.script().reports.clear();
    work.kms.script().jobs = vec![RunningRewrap {
        number: 2,
        ..job(2, 1_000)
    }];
    for _ in 0..6 {
        work.run_once();
    }

    let script = work.kms.script();
    let reported = script.reports.iter().flat_map(|report| &report.rewraps);
    let mut left: Vec<_> = reported.map(|it| it.left).collect();
    left.dedup();
    left
}

#[test]
fn an_older_copy_is_in_the_next_census_and_the_next_job_moves_it() {
    for restore in [Backup::write_over, Backup::remove_and_write] {
        let (rig, _flow, sent) = archived();
        let backup = Backup::of(&rig, 2);
        let mut work = rewrapped(&rig);

        restore(&backup);
        work.run_once();
        assert_eq!(census(&work.kms), [(1, 1), (2, 3)]);

        assert_eq!(rewrap_again(&mut work), [1, 0]);
        rig.keys.disable_below(2);
        assert_eq!(rig.joined(&rig.objects(), Direction::ToService), sent);
    }
}

#[test]
fn a_large_archive_is_checked_in_parts_while_no_job_runs() {
    let (rig, _flow, _sent) = archived();
    let backups = [1, 2, 3].map(|sequence| Backup::of(&rig, sequence));
    let mut work = rewrapped(&rig);
    work.key_index.checks_max = 1;

    for (older, backup) in (1..).zip(&backups) {
        backup.write_over();
        for _ in &backups {
            work.run_once();
        }
        assert_eq!(census(&work.kms), [(1, older), (2, 4 - older)]);
    }
}

#[test]
fn all_side_cars_are_checked_before_the_first_report_of_a_job() {
    let (rig, _flow, _sent) = archived();
    let backup = Backup::of(&rig, 2);
    let mut work = rewrapped(&rig);
    work.key_index.checks_max = 0;

    backup.write_over();
    assert_eq!(rewrap_again(&mut work), [1, 0]);
}

#[test]
fn all_side_cars_are_checked_before_a_job_is_reported_as_done() {
    let (rig, _flow, _sent) = archived();
    let backup = Backup::of(&rig, 2);
    let kms = kms(&rig);
    kms.script().jobs = vec![job(2, 1_000)];
    let mut work = work(rig.running().segments(), &kms);
    work.key_index.checks_max = 0;
    work.run_once();
    assert_eq!(kms.script().moved, 3);

    for moved in [4, 5] {
        backup.write_over();
        until("its data key is moved again", || {
            work.run_once();
            assert_eq!(last_progress(&kms).left, 1);
            (kms.script().moved == moved).then_some(())
        });
    }
    work.run_once();
    assert_eq!(last_progress(&kms).left, 0);
}

// Mutation: data keys that were never counted are subtracted, and hide those of another side-car.
#[test]
fn a_side_car_that_changes_before_the_pass_reaches_it_is_counted_first() {
    let (rig, _flow, _sent) = archived();
    let first = Backup::of(&rig, 1);
    let second = Backup::of(&rig, 2);
    let third = Backup::of(&rig, 3);
    let mut work = rewrapped(&rig);
    work.key_index.checks_max = 0;

    first.write_over();
    third.write_over();
    let mut during_pass = Some(second);
    work.reached = Box::new(move |_| {
        if let Some(backup) = during_pass.take() {
            backup.write_over();
        }
        Ok(())
    });
    assert_eq!(rewrap_again(&mut work), [2, 0]);
    assert_eq!(work.kms.script().moved, 6);
}

#[test]
fn a_job_moves_a_side_car_that_is_back_after_its_loss_was_accepted() {
    let (rig, _flow, _sent) = archived();
    let backup = Backup::of(&rig, 2);
    let mut work = rewrapped(&rig);
    work.delays.again = Duration::from_secs(3_600);

    move_away(&rig, &[side_car_name(2)]);
    assert_eq!(reported(&rig, &mut work), 1);
    accept_losses(&rig.path()).unwrap();
    assert_eq!(reported(&rig, &mut work), 0);

    fs::write(&backup.path, &backup.bytes).unwrap();
    assert_eq!(rewrap_again(&mut work), [1, 0]);
}

#[test]
fn the_metadata_of_an_old_file_shows_that_it_was_written_over() {
    let (rig, _flow, _sent) = archived();
    let older = Backup::of(&rig, 2);
    drop(rewrapped(&rig));
    let same = Backup::of(&rig, 2);

    // Every file counts as old.
    let long_ago = UNIX_EPOCH + Duration::from_millis(2 * sys::clock::wall_ms());
    let (_, mut fingerprint) = Fingerprint::read(&same.path, long_ago).unwrap().unwrap();
    assert!(fingerprint.confirm(&same.path, long_ago).unwrap());

    for (backup, is_same) in [(same, true), (older, false)] {
        let before = change_time(&backup.path);
        until("the file has another time", || {
            backup.write_over();
            (change_time(&backup.path) != before).then_some(())
        });
        let is_confirmed = fingerprint.confirm(&backup.path, long_ago).unwrap();
        assert_eq!(is_confirmed, is_same);
    }
}

fn change_time(path: &Path) -> [i64; 2] {
    let file = fs::metadata(path).unwrap();
    [file.ctime(), file.ctime_nsec()]
}
