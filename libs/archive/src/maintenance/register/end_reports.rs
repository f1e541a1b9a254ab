//! Tells the cluster how far the written archive has come, and records a gap if the cluster knows
//! of more, as after this host was reverted to a snapshot.
//!
//! A process that starts from the snapshot's disk lacks the newest segments. One that continues
//! from its memory may write to the same segments, and lacks only the count of its reports. An
//! adopted copy lacks the segments that its former core had open.

#[cfg(test)]
mod tests;

use std::fs;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use common::error::Error;
use common::generation::Generation;
use common::reason::Reason;
use common::register::end::{ArchiveEnd, EndReport, NewestSegment, StoredEnds};
use common::register::{ArchiveRole, Registration};
use envelope::id::ArchiveId;
use envelope::segment::GapCause;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use super::end;
use super::forecast::each_summary;
use super::last_report::LastReport;
use super::work::unreadable;
use crate::maintenance::job::Worker;
use crate::maintenance::kms::Register;
use crate::reader::{Archive, GapInfo, UPLOADED, lacking_segments};
use crate::writer::SegmentFolder;

pub(super) struct EndReporter<K> {
    segments: SegmentFolder,
    kms: K,
    reported: Option<Reported>,
    is_adoption_compared: bool,
}

/// What the cluster has from this process.
#[derive(Clone)]
struct Reported {
    archive_id: [u8; 16],
    /// A restored cluster may lack it.
    generation: Generation,
    segments: Vec<NewestSegment>,
    bytes: u64,
    /// The highest that the cluster may have.
    number: u64,
    /// When the cluster last had no higher one.
    checked: Moment,
    next_write: Instant,
    next_gap: Instant,
}

#[derive(Clone, Copy)]
struct Moment {
    monotonic: Instant,
    wall_ms: u64,
}

impl Moment {
    fn now() -> Self {
        Self {
            monotonic: sys::clock::monotonic(),
            wall_ms: sys::clock::wall_ms(),
        }
    }
}

impl<K: Register + 'static> Worker for EndReporter<K> {
    fn run_once(&mut self) -> Duration {
        let registration = self.segments.register().registration();
        let Some(registration) = registration.filter(|_| self.segments.is_available()) else {
            return PAUSE;
        };

        let Err(error) = self.step(&registration) else {
            return PAUSE;
        };
        tracing::debug!(%error, "the archive's newest segments are not reported");
        if error.reason().may_pass() {
            PAUSE
        } else {
            REFUSAL_PAUSE
        }
    }
}

impl<K: Register> EndReporter<K> {
    pub(super) fn new(segments: SegmentFolder, kms: K) -> Self {
        Self {
            segments,
            kms,
            reported: None,
            is_adoption_compared: false,
        }
    }

    fn step(&mut self, registration: &Registration) -> Result<(), Error> {
        if let ArchiveRole::Adopted { accepts_loss, .. } = registration.role {
            return self.compare_adopted(registration, accepts_loss);
        }

        let archive_id = registration.location.archive_id;
        let generation = self.kms.generation();
        self.reported
            .take_if(|it| it.archive_id != archive_id || it.generation != generation);

        let Some(mut reported) = self.reported.take() else {
            self.reported = Some(self.report_first(registration, generation)?);
            return Ok(());
        };
        let result = self.report_next(registration, &mut reported);
        self.reported = Some(reported);
        result
    }

    fn report_first(
        &self,
        registration: &Registration,
        generation: Generation,
    ) -> Result<Reported, Error> {
        let checked = Moment::now();
        let stored = self.exchange(registration, &EndReport::default())?;
        let continued_copies = self.compare(registration, &stored)?;
        self.compare_last_report(&stored.own)?;

        // A run that writes nothing does not outdate a copy of the folder.
        let (segments, bytes) = self.read_end()?;
        let is_new = segments != stored.own.segments;
        let report = EndReport {
            segments,
            continued_copies,
            number: stored.own.number.saturating_add(u64::from(is_new)),
        };
        let stored = self.send(registration, &report, checked)?;

        Ok(Reported {
            archive_id: registration.location.archive_id,
            generation,
            segments: report.segments,
            bytes,
            number: stored.own.number,
            checked,
            next_write: checked.monotonic,
            next_gap: checked.monotonic,
        })
    }

    /// Reports a new segment at once, and further writes after a pause.
    fn report_next(
        &self,
        registration: &Registration,
        reported: &mut Reported,
    ) -> Result<(), Error> {
        let now = Moment::now();
        let (segments, bytes) = self.read_end()?;
        let has_grown = bytes != reported.bytes && now.monotonic >= reported.next_write;
        let has_news = has_grown || segments != reported.segments;
        if !has_news && now.monotonic < reported.checked.monotonic + CHECK_INTERVAL {
            return Ok(());
        }

        let stored = self.exchange(registration, &EndReport::default())?.own;
        if stored.number > reported.number {
            // Two hosts with one identity would otherwise record gaps without end.
            if now.monotonic < reported.next_gap {
                return Err(Error::new(Reason::Conflict, "another host reports them"));
            }
            self.record_lost_time(reported.checked.wall_ms..now.wall_ms, &stored)?;
            reported.number = stored.number;
            reported.next_gap = now.monotonic + GAP_INTERVAL;
            // The cluster has those of the lost time.
            reported.segments.clear();
        }
        reported.checked = now;

        if has_news {
            // Also if the call fails, since it may have taken effect.
            reported.number = reported.number.max(stored.number.saturating_add(1));
            let report = EndReport {
                segments,
                continued_copies: Vec::new(),
                number: reported.number,
            };
            self.send(registration, &report, now)?;

            reported.segments = report.segments;
            reported.bytes = bytes;
            reported.next_write = now.monotonic + WRITE_INTERVAL;
        }
        Ok(())
    }

    fn send(
        &self,
        registration: &Registration,
        report: &EndReport,
        checked: Moment,
    ) -> Result<StoredEnds, Error> {
        if !report.segments.is_empty() {
            let last = LastReport {
                number: report.number,
                checked_ms: checked.wall_ms,
            };
            last.save(self.segments.dir()).map_err(unreadable)?;
        }
        self.exchange(registration, report)
    }

    fn exchange(
        &self,
        registration: &Registration,
        report: &EndReport,
    ) -> Result<StoredEnds, Error> {
        let stored = self.kms.exchange_end(registration, report)?;
        stored.ok_or_else(|| Error::new(Reason::Conflict, "there is no register"))
    }

    /// The newest segments, and their size.
    fn read_end(&self) -> Result<(Vec<NewestSegment>, u64), Error> {
        let dir = self.segments.dir();
        let open = self.segments.open_segments().unwrap_or_default();
        let segments = end::read(dir, &open).map_err(unreadable)?;
        let bytes = end::bytes(dir, &segments);
        Ok((segments, bytes))
    }

    /// Records a gap for a reverted process that has ended before it reached the cluster.
    fn compare_last_report(&self, stored: &ArchiveEnd) -> Result<(), Error> {
        let dir = self.segments.dir();
        match LastReport::load(dir) {
            Some(last) if last.number < stored.number && !has_gap_at(dir, stored.reported_ms) => {
                self.record_lost_time(last.checked_ms..self.segments.started_ms(), stored)
            }
            _ => Ok(()),
        }
    }

    /// Records the time from the snapshot to the revert, which are both within `period`.
    fn record_lost_time(&self, period: Range<u64>, stored: &ArchiveEnd) -> Result<(), Error> {
        // This host's clock may have been reverted too.
        let last_write_ms = stored.reported_ms + WRITE_INTERVAL.as_millis() as u64;
        let to_ms = last_write_ms.max(period.end).max(period.start);
        self.wait_for(self.segments.record_gap(period.start, to_ms))?;

        tracing::warn!(
            "the cluster knows of writes that this archive lacks, as after its host was \
             reverted to a snapshot: a gap is recorded; see `ward archive gaps`"
        );
        Ok(())
    }

    /// Records a gap for what an adopted copy lacks, once the cluster has accepted the adoption.
    fn compare_adopted(
        &mut self,
        registration: &Registration,
        accepts_loss: bool,
    ) -> Result<(), Error> {
        if self.is_adoption_compared {
            return Ok(());
        }
        if self.kms.exchange(registration, None)?.is_none() {
            return Err(Error::new(Reason::Conflict, "it is not adopted yet"));
        }

        if accepts_loss {
            let original = ArchiveId::from_bytes(registration.location.archive_id);
            self.record_lacking(&self.kms.ends_of(original)?.own.segments)?;
        }

        // A restored cluster may not know of the segments that were never uploaded.
        let mark = self.segments.dir().join(UPLOADED);
        if mark.exists() {
            self.record_gap_at(&[self.segments.started_ms()])?;
            fs::remove_file(mark).map_err(unreadable)?;
        }

        self.is_adoption_compared = true;
        Ok(())
    }

    /// Records a gap for what the folder lacks. Returns the former copies that it continues.
    fn compare(
        &self,
        registration: &Registration,
        stored: &StoredEnds,
    ) -> Result<Vec<[u8; 16]>, Error> {
        // An older copy is registered apart, and also lacks the end of its original.
        let mut needed = stored.own.segments.clone();
        if registration.role == ArchiveRole::OlderCopy {
            let original = ArchiveId::from_bytes(registration.location.archive_id);
            needed.extend(self.kms.ends_of(original)?.own.segments);
        }

        self.record_lacking(&needed)?;
        end::copies_in(self.segments.dir(), stored).map_err(unreadable)
    }

    fn record_lacking(&self, needed: &[NewestSegment]) -> Result<(), Error> {
        let dir = self.segments.dir();

        // A gap that the start has recorded is readable after this.
        self.wait_for(self.segments.flush())?;
        let lacking = lacking_segments(dir, needed).map_err(unreadable)?;
        if !self.segments.is_available() {
            return Err(Error::new(Reason::Unavailable, "the archive is missing"));
        }

        let times_ms: Vec<_> = lacking.iter().map(|it| it.created_ms).collect();
        self.record_gap_at(&times_ms)
    }

    /// Records one gap for those of these times that have none.
    fn record_gap_at(&self, times_ms: &[u64]) -> Result<(), Error> {
        let dir = self.segments.dir();
        let without_gap = times_ms.iter().filter(|at_ms| !has_gap_at(dir, **at_ms));

        if let Some(&lost_ms) = without_gap.min() {
            let stops = || self.kms.pause(Duration::ZERO);
            let from_ms = last_write_before(dir, lost_ms, &stops).map_err(unreadable)?;
            self.wait_for(self.segments.record_untraced_run(from_ms))?;
            tracing::warn!(
                "the archive lacks segments of an earlier run, as an older copy does: a gap is \
                 recorded; see `ward archive gaps`"
            );
        }
        Ok(())
    }

    /// Waits for the archive's thread, which a full disk may hold up until the gateway stops.
    fn wait_for(&self, mut durable: oneshot::Receiver<()>) -> Result<(), Error> {
        loop {
            match durable.try_recv() {
                Ok(()) => return Ok(()),
                Err(TryRecvError::Empty) if !self.kms.pause(COMMIT_POLL) => {}
                Err(_) => return Err(Error::new(Reason::Unavailable, "this gateway stops")),
            }
        }
    }
}

/// Whether an unclean stop, or `ward store accept`, has left a gap of all devices at this time.
fn has_gap_at(dir: &Path, time_ms: u64) -> bool {
    let covers = |GapInfo { gap, .. }: GapInfo| {
        let is_of_all = gap.cause == GapCause::UncleanStop && gap.device.is_empty();
        is_of_all && (gap.from_ms..=gap.to_ms).contains(&time_ms)
    };
    let gaps = Archive::open(dir).and_then(|archive| archive.gaps());
    gaps.is_ok_and(|gaps| gaps.map_while(Result::ok).any(covers))
}

/// Where the gap for a segment of this time begins. Earlier segments may be lost with it.
fn last_write_before(dir: &Path, created_ms: u64, stops: &dyn Fn() -> bool) -> io::Result<u64> {
    let mut last_ms = None;
    each_summary(dir, stops, |summary| {
        if summary.last_ms < created_ms {
            last_ms = last_ms.max(Some(summary.last_ms));
        }
    })?;
    Ok(last_ms.unwrap_or(created_ms.saturating_sub(FIRST_COMMIT_MS)))
}

/// A revert goes unnoticed if it takes back only segments that are younger than this.
const PAUSE: Duration = Duration::from_millis(500);

/// Each report is an entry of the cluster's log.
const WRITE_INTERVAL: Duration = Duration::from_secs(10);

/// An archive that gets no messages may have been reverted too.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

const GAP_INTERVAL: Duration = Duration::from_secs(600);

/// Each refusal leaves an audit record.
const REFUSAL_PAUSE: Duration = Duration::from_secs(30);

const COMMIT_POLL: Duration = Duration::from_millis(50);

/// A segment is created at its first commit, so its first records are older, by far less than this.
const FIRST_COMMIT_MS: u64 = 60_000;
