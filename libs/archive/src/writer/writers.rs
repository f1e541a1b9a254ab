//! The segment writers of all series in one folder. Each commits by itself, but the time of its
//! mark holds for all of them.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use envelope::segment::{RootHash, SegmentFormat, Series};
use sys::store_thread::is_timeout;

use super::WriterConfig;
use super::archive_folder::LockFileId;
use super::disk_queue::DiskQueue;
use super::limits::{AWAITED_UNSYNCED_BYTES_MAX, COMMIT_BYTES, UNSYNCED_BYTES_MAX};
use super::segment::{OpenFlows, OutputFolder, SegmentWriter};
use super::series::SeriesPlan;
use super::truncation::PendingTruncation;

pub(super) struct SeriesWriters {
    format: SegmentFormat,
    plan: SeriesPlan,
    segment_age: Duration,
    folder: OutputFolder,
    newest: NewestSegments,
    /// Of the series that were written since the start.
    writers: BTreeMap<Series, SegmentWriter>,
    /// Everything that was recorded before then has been appended.
    appended_until_ms: u64,
    disk: DiskQueue,
    unsynced_bytes_max: usize,
}

/// The number of the newest segment of each series that a folder has.
#[derive(Debug, Default)]
pub(super) struct NewestSegments(BTreeMap<Series, u64>);

impl SeriesWriters {
    /// Continues behind `newest`. Nothing that will be appended was recorded before `since_ms`.
    pub(super) fn new(
        settings: &WriterConfig,
        folder: OutputFolder,
        newest: NewestSegments,
        since_ms: u64,
    ) -> Self {
        let mut writers = Self {
            format: settings.format,
            plan: SeriesPlan::new(&settings.rules),
            segment_age: settings.segment_age,
            folder: folder.clone(),
            newest: NewestSegments::default(),
            writers: BTreeMap::new(),
            appended_until_ms: since_ms,
            disk: DiskQueue::new(),
            unsynced_bytes_max: if settings.rules.has_durable() {
                AWAITED_UNSYNCED_BYTES_MAX
            } else {
                UNSYNCED_BYTES_MAX
            },
        };
        writers.continue_in(folder, newest);
        writers
    }

    /// Begins the next segments in this folder. No segment may be open.
    pub(super) fn continue_in(&mut self, folder: OutputFolder, newest: NewestSegments) {
        folder
            .open
            .release_before(newest.sequences().map(|sequence| sequence + 1));
        for (series, writer) in &mut self.writers {
            writer.continue_in(folder.clone(), newest.next(*series));
        }
        self.folder = folder;
        self.newest = newest;

        if self.further_series().next().is_some() {
            self.require_format_2();
        }
    }

    /// Ends the open segments at their last commits. What is pending remains.
    pub(super) fn leave_segments(&mut self) -> io::Result<()> {
        debug_assert!(!self.is_writing());
        self.writers
            .values_mut()
            .try_for_each(SegmentWriter::leave_segment)
    }

    /// What must be cut off in the folder before anything follows there.
    pub(super) fn truncations(&self) -> impl Iterator<Item = PendingTruncation> + '_ {
        self.writers.values().filter_map(SegmentWriter::truncation)
    }

    /// Where the last commits of the segments that are not closed end.
    pub(super) fn committed_ends(&self) -> Vec<PendingTruncation> {
        let writers = self.writers.values();
        writers.filter_map(SegmentWriter::committed_end).collect()
    }

    /// The series that have a segment in the folder, except the default one.
    pub(super) fn further_series(&self) -> impl Iterator<Item = Series> + '_ {
        let series = self.newest.sequences().map(Series::of);
        series.filter(|series| *series != Series::DEFAULT)
    }

    pub(super) fn format(&self) -> SegmentFormat {
        self.format
    }

    /// Ends the segments of another format. There is no return to format 1.
    pub(super) fn set_format(&mut self, format: SegmentFormat) {
        if format == SegmentFormat::V1 || format == self.format {
            return;
        }
        self.format = format;
        for writer in self.writers.values_mut() {
            writer.set_format(format);
        }
    }

    /// For a folder that has format 2, whatever the settings say: a later segment of format 1 would
    /// make earlier releases skip others without an error.
    pub(super) fn require_format_2(&mut self) {
        if self.format == SegmentFormat::V1 {
            self.set_format(SegmentFormat::V2(RootHash::fastest()));
        }
    }

    /// The series of a flow that opens now. An empty `device` stands for any.
    pub(super) fn series_for(&self, device: &str, is_imaging: bool) -> Series {
        match self.format {
            SegmentFormat::V1 => Series::DEFAULT,
            SegmentFormat::V2(_) => self.plan.series(device, is_imaging),
        }
    }

    pub(super) fn of(&mut self, series: Series) -> &mut SegmentWriter {
        let writer = self.writers.entry(series).or_insert_with(|| {
            let sequence = self.newest.next(series);
            SegmentWriter::new(self.folder.clone(), sequence, self.format, self.segment_age)
        });
        writer.note_appended_until(self.appended_until_ms);
        writer
    }

    /// Everything that was recorded before then has been appended, to whichever series.
    pub(super) fn note_appended_until(&mut self, until_ms: u64) {
        self.appended_until_ms = until_ms;
    }

    /// Begins a successor, if `after` is closed and the newest segment of its series.
    pub(super) fn begin_next(&mut self, after: u64) {
        let series = Series::of(after);
        if self.newest.of(series) == Some(after) {
            self.of(series).request_segment();
        }
    }

    pub(super) fn for_each(&mut self, work: impl FnMut(&mut SegmentWriter)) {
        self.writers.values_mut().for_each(work);
    }

    /// The series that have something to commit.
    pub(super) fn uncommitted(&self) -> impl Iterator<Item = (Series, &SegmentWriter)> {
        let all = self
            .writers
            .iter()
            .map(|(series, writer)| (*series, writer));
        all.filter(|(_, writer)| writer.due_at().is_some())
    }

    pub(super) fn is_clean(&self) -> bool {
        self.writers.values().all(SegmentWriter::is_clean)
    }

    pub(super) fn pending_bytes(&self) -> usize {
        self.writers
            .values()
            .map(SegmentWriter::pending_bytes)
            .sum()
    }

    /// Whether nothing more should be taken on before all series are committed.
    pub(super) fn is_full(&self) -> bool {
        self.pending_bytes() >= COMMIT_BYTES || self.writers.values().any(SegmentWriter::is_full)
    }

    pub(super) fn due_at(&self) -> Option<Instant> {
        self.writers
            .values()
            .filter_map(SegmentWriter::due_at)
            .min()
    }

    /// The time until an open segment reaches its maximum age.
    pub(super) fn old_in(&self) -> Option<Duration> {
        self.writers
            .values()
            .filter_map(SegmentWriter::old_in)
            .min()
    }

    pub(super) fn is_write_due(&self) -> bool {
        self.writers.values().any(SegmentWriter::is_write_due)
    }

    /// Whether writes were started, and are not [finished](Self::finish_write).
    pub(super) fn is_writing(&self) -> bool {
        !self.disk.is_empty()
    }

    /// Whether as much is unsynced as may be.
    pub(super) fn is_ahead_of_disk(&self) -> bool {
        let unsynced = |writer: &SegmentWriter| writer.syncing_bytes() + writer.pending_bytes();
        self.writers.values().map(unsynced).sum::<usize>() >= self.unsynced_bytes_max
    }

    /// Starts the writes that are due. The folder must still have this lock file then.
    pub(super) fn start_write_ahead(&mut self, lock: Option<LockFileId>) {
        for (series, writer) in &mut self.writers {
            if writer.is_write_due() {
                let started = writer.start_write_ahead(self.disk.guard(lock));
                self.disk.push(*series, started);
            }
        }
    }

    /// As [`commit`](Self::commit), without waiting, for a series whose segment continues.
    pub(super) fn start_commit(&mut self, series: Series, until_ms: u64, lock: Option<LockFileId>) {
        let mark_ms = self.begin_commit(series, until_ms);
        let guard = self.disk.guard(lock);

        let started = self.of(series).start_commit(mark_ms, guard);
        self.disk.push(series, started);
    }

    /// Takes the result of the oldest write; `None` if there is none, or none without waiting.
    /// After an error no write is left, and nothing is lost: commit again.
    pub(super) fn finish_write(&mut self, waits: bool) -> Option<io::Result<()>> {
        if waits {
            // No record is to wait for the disk in plain text.
            self.for_each(SegmentWriter::seal);
        }
        let (series, answer) = self.disk.pop(waits)?;

        let finished = self.of(series).finish_write(answer);
        if let Err(error) = &finished {
            // After a timeout, any of them may have begun meanwhile.
            let abandon = if is_timeout(error) {
                SegmentWriter::abandon_segment
            } else {
                SegmentWriter::take_back
            };
            for series in self.disk.abandon() {
                abandon(self.of(series));
            }
        }
        Some(finished)
    }

    /// Commits one series. Everything that was recorded before `until_ms` has been appended, to
    /// whichever series. After an error nothing is lost; call it again.
    pub(super) fn commit(
        &mut self,
        series: Series,
        now_ms: u64,
        until_ms: u64,
        open_flows: impl FnOnce() -> OpenFlows,
    ) -> io::Result<()> {
        debug_assert!(!self.is_writing());
        let mark_ms = self.begin_commit(series, until_ms);

        let writer = self.of(series);
        if writer.is_clean() {
            return Ok(());
        }
        writer.commit(now_ms, mark_ms, open_flows)?;

        let newest = writer.next_sequence() - 1;
        self.newest.add(newest);
        Ok(())
    }

    /// Returns the time of the commit's mark. After a crash, the gaps of all series begin at the
    /// latest mark of any. A commit that was started may fail, and be repeated after this one.
    fn begin_commit(&mut self, series: Series, until_ms: u64) -> u64 {
        self.appended_until_ms = until_ms;

        let others = self.writers.iter().filter(|(other, _)| **other != series);
        let unsynced_from = others.filter_map(|(_, writer)| writer.unsynced_from_ms());
        unsynced_from.fold(until_ms, u64::min)
    }
}

impl NewestSegments {
    pub(super) fn add(&mut self, sequence: u64) {
        let newest = self.0.entry(Series::of(sequence)).or_default();
        *newest = sequence.max(*newest);
    }

    pub(super) fn of(&self, series: Series) -> Option<u64> {
        self.0.get(&series).copied()
    }

    /// The number for the next segment of a series.
    pub(super) fn next(&self, series: Series) -> u64 {
        self.of(series).map_or(series.first(), |newest| newest + 1)
    }

    pub(super) fn sequences(&self) -> impl Iterator<Item = u64> + '_ {
        self.0.values().copied()
    }
}

impl FromIterator<u64> for NewestSegments {
    fn from_iter<I: IntoIterator<Item = u64>>(sequences: I) -> Self {
        let mut newest = Self::default();
        for sequence in sequences {
            newest.add(sequence);
        }
        newest
    }
}
