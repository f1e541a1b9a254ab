//! The steps of the upload job: upload what the store lacks of one closed segment, and remove its
//! local copy when that is due.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use envelope::segment::Series;

use super::metrics;
use super::target::UploadTarget;
use crate::maintenance::backlog::{Backlog, list_closed};
use crate::maintenance::job::Worker;
use crate::maintenance::retention::ClockCheck;
use crate::maintenance::upload_record::{FileKind, FileStamp, UploadRecord, Version};
use crate::writer::{OpenSegments, SegmentFolder, UploadSettings};

pub(super) struct UploadWorker {
    pub(super) segments: SegmentFolder,
    pub(super) settings: UploadSettings,
    pub(super) store: Arc<dyn UploadTarget>,
    pub(super) clock_is_right: ClockCheck,
    /// What is in the store, or may be, by segment: as recorded in the folder.
    pub(super) noted: BTreeMap<u64, UploadRecord>,
    /// Whether it is known what is in the store, and that this is this archive's.
    pub(super) begun: bool,
    /// Whether the store has a segment of this archive's: only then its records go there.
    pub(super) claimed: bool,
    /// The rest of this pass.
    pub(super) left: Backlog,
    /// Every segment that is closed in this copy is in a pass, or was.
    listed: OpenSegments,
    /// The newest closed segment of each series stays here: its number is the last used one.
    pub(super) newest: BTreeMap<Series, u64>,
    /// Closed segments whose payloads are not in the store.
    pub(super) waiting: BTreeSet<u64>,
    pub(super) next_pass: Option<Instant>,
    /// When the series that have finished this pass repeat it, if another one has not.
    pub(super) next_repetition: Option<Instant>,
    pub(super) next_removal: Option<Instant>,
    /// When the records of uploads are next compared with what the store lists.
    pub(super) next_comparison: Option<Instant>,
    /// Segments that have vanished from the store, and are not here either.
    pub(super) lost: BTreeSet<u64>,
    /// Whether the store was tested for replacing files that must not exist yet.
    pub(super) tried: bool,
    /// Segments that were deleted here, and that the store hides but retains.
    pub(super) hidden: BTreeSet<u64>,
    /// What the store has of the ledger and of the records of deletions.
    pub(super) grown: BTreeMap<&'static str, Version>,
    /// The last error, so that it is not logged every few seconds.
    last_error: Option<String>,
    has_failed: bool,
    /// Called at each point of an upload.
    #[cfg(test)]
    pub(super) reached: Box<dyn FnMut(Point) -> io::Result<()> + Send>,
}

/// A point at which a test ends the work, as a power cut would.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Point {
    Begun,
    Uploaded,
    Compared,
    Removed,
}

impl Worker for UploadWorker {
    fn run_once(&mut self) -> Duration {
        self.run_at(sys::clock::wall_ms())
    }
}

impl UploadWorker {
    pub(super) fn new(
        segments: SegmentFolder,
        settings: UploadSettings,
        store: Arc<dyn UploadTarget>,
        clock_is_right: ClockCheck,
    ) -> Self {
        Self {
            segments,
            settings,
            store,
            clock_is_right,
            noted: BTreeMap::new(),
            begun: false,
            claimed: false,
            left: Backlog::default(),
            listed: OpenSegments::default(),
            newest: BTreeMap::new(),
            waiting: BTreeSet::new(),
            next_pass: None,
            next_repetition: None,
            next_removal: None,
            next_comparison: None,
            lost: BTreeSet::new(),
            tried: false,
            hidden: BTreeSet::new(),
            grown: BTreeMap::new(),
            last_error: None,
            has_failed: false,
            #[cfg(test)]
            reached: Box::new(|_| Ok(())),
        }
    }

    /// Does one step at this time; returns how long to pause before the next one.
    pub(super) fn run_at(&mut self, now_ms: u64) -> Duration {
        let Some(open) = self.segments.open_segments() else {
            // The archive is not recovered yet.
            return PAUSE;
        };
        if !self.segments.is_maintainable() {
            return PAUSE;
        }

        let result = self.step(&open, now_ms);
        metrics::waiting(self.waiting.len(), self.oldest_waits_seconds(&open, now_ms));
        match result {
            Ok(true) => Duration::ZERO,
            Ok(false) => PAUSE,
            Err(error) => {
                self.report_error(&error);
                // The next pass begins with what this one has not done.
                self.next_pass = None;
                if error.kind() != io::ErrorKind::AlreadyExists {
                    return RETRY_PAUSE;
                }
                // Another has written there: first it is checked whose files these are.
                self.begun = false;
                PASS_PAUSE
            }
        }
    }

    /// Handles one segment; returns whether there may be more.
    fn step(&mut self, open: &OpenSegments, now_ms: u64) -> io::Result<bool> {
        if !self.begun {
            self.claim()?;
            self.begun = true;
        }
        self.fill_backlog(open)?;
        self.enqueue_rewrapped();

        let Some(sequence) = self.left.pop_front() else {
            // Last: it names segments that are there by now.
            self.upload_ledger()?;
            if !self.has_failed {
                self.report_success();
            }
            return Ok(false);
        };
        let done = self.upload(sequence);
        match done.and_then(|()| self.evict_local(sequence, now_ms)) {
            // Other segments are uploaded in spite of a damaged one.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => self.report_error(&error),
            done => done?,
        }
        Ok(true)
    }

    /// Begins a pass when that is due, and otherwise adds to the present one.
    fn fill_backlog(&mut self, open: &OpenSegments) -> io::Result<()> {
        let now = sys::clock::monotonic();
        let is_due = |next: Option<Instant>| next.is_none_or(|next| next <= now);

        if self.left.is_empty() && is_due(self.next_pass) {
            self.next_pass = Some(now + PASS_PAUSE);
            self.next_repetition = self.next_pass;
            return self.begin_pass(open);
        }
        if is_due(self.next_repetition) {
            self.next_repetition = Some(now + PASS_PAUSE);
            self.repeat_finished_series()?;
        }
        if self.listed != *open {
            self.list_new(open)?;
        }
        Ok(())
    }

    /// Begins a pass over all closed segments.
    fn begin_pass(&mut self, open: &OpenSegments) -> io::Result<()> {
        if !std::mem::take(&mut self.has_failed) {
            self.report_success();
        }

        self.find_vanished()?;
        let closed = list_closed(&self.segments, open)?;
        self.listed = open.clone();
        self.newest = newest_of_each_series(&closed);
        self.waiting.clear();
        self.enqueue(&closed);
        self.remove_deleted(&closed)
    }

    /// A backlog of images can make a pass last for hours. Failed uploads, late signatures and
    /// rewrapped side-cars of other series do not wait for its end.
    fn repeat_finished_series(&mut self) -> io::Result<()> {
        let mut closed = list_closed(&self.segments, &self.listed)?;
        closed.retain(|sequence| !self.left.has_series(Series::of(*sequence)));
        self.enqueue(&closed);
        Ok(())
    }

    /// Adds segments that were closed during a pass, or while none is due.
    fn list_new(&mut self, open: &OpenSegments) -> io::Result<()> {
        let mut closed = list_closed(&self.segments, open)?;
        self.newest = newest_of_each_series(&closed);

        closed.retain(|sequence| !self.listed.is_closed(*sequence));
        self.listed = open.clone();
        self.enqueue(&closed);
        Ok(())
    }

    /// A rewrap waits for these uploads. A segment that is not listed yet will be added as new.
    fn enqueue_rewrapped(&mut self) {
        for sequence in self.segments.take_rewrapped() {
            if self.listed.is_closed(sequence) {
                self.left.push_back(sequence);
            }
        }
    }

    fn enqueue(&mut self, closed: &[u64]) {
        for &sequence in closed {
            self.left.push_back(sequence);
            if !self.has_payloads(sequence) {
                self.waiting.insert(sequence);
            }
        }
    }

    /// Uploads the files of a segment that are not in the store, or have changed.
    fn upload(&mut self, sequence: u64) -> io::Result<()> {
        let side_car = FileStamp::of(&self.path(FileKind::SideCar, sequence))?;
        if side_car.is_some() && self.is_settled(sequence, side_car)? {
            return Ok(());
        }
        let is_here = self.path(FileKind::Segment, sequence).try_exists()?;
        if !is_here && !self.noted.contains_key(&sequence) {
            // Deleted by now, or in another store.
            self.waiting.remove(&sequence);
            return Ok(());
        }
        for kind in FileKind::ALL {
            let file = match File::open(self.path(kind, sequence)) {
                Ok(file) => file,
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                // Without its side-car a segment is of no use. The rewrap job reports those.
                Err(_) if kind == FileKind::SideCar => return Ok(()),
                Err(_) => continue,
            };
            let version = Version::of(&file)?;
            let noted = self.noted.get(&sequence);
            if noted.is_some_and(|noted| noted.has(kind, version)) {
                continue;
            }
            self.note_begun(sequence)?;
            if kind == FileKind::SideCar && !self.claimed {
                self.claim_with(sequence, &file)?;
            } else {
                let was_there = self.put(sequence, kind, &file)?;
                if kind == FileKind::Segment && !was_there {
                    metrics::uploaded_segment();
                }
            }
            self.note(sequence, kind, version)?;
        }
        self.waiting.remove(&sequence);
        if let Some(noted) = self.noted.get_mut(&sequence)
            && noted.is_readable()
        {
            noted.settled = side_car;
        }
        Ok(())
    }

    /// Whether there is nothing new of a segment since everything was in the store: an archive of
    /// years has very many that do not change.
    fn is_settled(&self, sequence: u64, side_car: Option<FileStamp>) -> io::Result<bool> {
        let noted = self.noted.get(&sequence);
        let Some(noted) = noted.filter(|noted| noted.settled == side_car) else {
            return Ok(false);
        };
        // It may take long until the KMS signs.
        Ok(noted.has_signature() || !self.path(FileKind::Signature, sequence).try_exists()?)
    }

    /// Records that the store may have files of a segment, before it has: they are removed with the
    /// segment.
    fn note_begun(&mut self, sequence: u64) -> io::Result<()> {
        if !self.noted.contains_key(&sequence) {
            let nothing = self.nothing();
            nothing.write(self.segments.dir(), sequence)?;
            self.noted.insert(sequence, nothing);
            self.reach(Point::Begun)?;
        }
        Ok(())
    }

    fn note(&mut self, sequence: u64, kind: FileKind, version: Version) -> io::Result<()> {
        let Some(noted) = self.noted.get_mut(&sequence) else {
            return Ok(());
        };
        noted.set(kind, Some(version));
        noted.write(self.segments.dir(), sequence)
    }

    /// Whether the payloads of a segment are noted to be in the store.
    pub(super) fn has_payloads(&self, sequence: u64) -> bool {
        self.noted
            .get(&sequence)
            .is_some_and(UploadRecord::has_segment)
    }

    pub(super) fn path(&self, kind: FileKind, sequence: u64) -> PathBuf {
        self.segments.dir().join(kind.name(sequence))
    }

    /// For how long the oldest segment of any series has waited since its last write.
    pub(super) fn oldest_waits_seconds(&self, open: &OpenSegments, now_ms: u64) -> f64 {
        let oldest_write = |series: Series| {
            let oldest = self.waiting.range(series.sequences()).next()?;
            let metadata = fs::metadata(self.path(FileKind::Segment, *oldest)).ok()?;
            metadata.modified().ok()?.duration_since(UNIX_EPOCH).ok()
        };

        let written = open.iter().map(Series::of).filter_map(oldest_write).min();
        let now = Duration::from_millis(now_ms);
        written.map_or(0.0, |written| now.saturating_sub(written).as_secs_f64())
    }

    fn report_success(&mut self) {
        metrics::failing(false);
        self.segments.set_upload_fault(None);
        self.last_error = None;
    }

    fn report_error(&mut self, error: &io::Error) {
        metrics::failing(true);
        let sentence = format!("the archive's copy is not kept up to date: {error}");
        self.segments.set_upload_fault(Some(sentence));
        self.has_failed = true;
        let text = error.to_string();
        if self.last_error.as_ref() != Some(&text) {
            tracing::warn!(waiting = self.waiting.len(), "the archive's store: {text}");
            self.last_error = Some(text);
        }
    }

    #[cfg(test)]
    pub(super) fn reach(&mut self, point: Point) -> io::Result<()> {
        (self.reached)(point)
    }

    #[cfg(not(test))]
    pub(super) fn reach(&self, _: Point) -> io::Result<()> {
        Ok(())
    }
}

fn newest_of_each_series(sorted: &[u64]) -> BTreeMap<Series, u64> {
    let mut newest = BTreeMap::new();
    for &sequence in sorted {
        newest.insert(Series::of(sequence), sequence);
    }
    newest
}

/// Between two checks for segments that were closed.
const PAUSE: Duration = Duration::from_secs(1);

/// Between two passes over all segments.
const PASS_PAUSE: Duration = Duration::from_secs(60);

/// After an error of the store.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
