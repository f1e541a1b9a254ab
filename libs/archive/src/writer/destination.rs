//! Decides where the archive's thread writes: into the archive that the gateway knows, or else into
//! the spool. Nothing is written to another folder at the archive's path (ADR 0090).
//!
//! ```text
//! archive ── missing, unreadable, hanging, ──▶ spool ── it is back, or accepted ──▶ one segment
//!    ▲       another, older                                       moves between two commits
//!    └───────────────────────── the spool is empty ─────────────────────────┘
//! ```

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use arc_swap::ArcSwapOption;
use common::known_store::{StoreFault, unless_absent};
use envelope::segment::{SegmentFormat, Series};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use sys::store_thread::{StoreThread, is_timeout};

use super::archive_folder::{ArchiveFolder, ArchiveName, LockFileId};
use super::gap_log::GapListener;
use super::limits::{DESTINATION_CHECK_INTERVAL, SPOOL_SEGMENT_BYTES};
use super::open_segments::SharedOpenSegments;
use super::segment::{OpenFlows, OutputFolder, SegmentWriter};
use super::spool::{Spool, spool_dir};
use super::writers::{NewestSegments, SeriesWriters};
use super::{WriterConfig, recovery, unclean_stop};
use crate::reader::{note_series, segments_in};

/// Owned by the archive's thread.
pub(super) struct Destination {
    settings: WriterConfig,
    spool: Spool,
    is_spooling: bool,
    is_spool_full: bool,
    archive: ArchiveFolder,
    /// The name of the archive that the maintenance jobs have in memory.
    maintained: Option<ArchiveName>,
    /// While the spool is being moved: the archive's last segments.
    moved_to: Option<NewestSegments>,
    /// How many series are known to be in the archive's list of them.
    noted_series: usize,
    next_check: Instant,
    on_gap: GapListener,
    pub(super) open: SharedOpenSegments,
    /// Why the archive is not written, with what to do.
    pub(super) fault: Arc<ArcSwapOption<String>>,
    /// Whether the archive is back, and only lacks the space for the spool.
    pub(super) awaits_space: Arc<AtomicBool>,
    /// Whether a job may still write to the archive after the stop.
    pub(super) has_blocked_job: Arc<AtomicBool>,
    /// Whether the next start will find a trace of this run on a disk.
    pub(super) has_trace: Arc<AtomicBool>,
}

impl Destination {
    pub(super) fn new(settings: &WriterConfig, on_gap: GapListener) -> Self {
        let known = settings.known.as_ref();
        let home = known.map_or(&settings.dir, |known| &known.home);
        Self {
            settings: settings.clone(),
            spool: Spool {
                dir: spool_dir(home),
            },
            is_spooling: false,
            is_spool_full: false,
            archive: ArchiveFolder::new(settings),
            maintained: None,
            moved_to: None,
            noted_series: 0,
            next_check: sys::clock::monotonic(),
            on_gap,
            open: SharedOpenSegments::default(),
            fault: Arc::default(),
            awaits_space: Arc::default(),
            has_blocked_job: Arc::default(),
            has_trace: Arc::default(),
        }
    }

    /// Chooses the folder in which this run begins.
    ///
    /// # Errors
    /// `WouldBlock` if another gateway writes the archive.
    pub(super) fn open(&mut self) -> io::Result<()> {
        let checked = self.check();
        self.is_spooling = checked.is_err() || self.spool.is_used();

        match checked {
            Err(error) => self.report(error),
            Ok(_) if self.is_spooling => self.report(MOVING),
            Ok(id) => {
                self.fault.store(None);
                self.archive
                    .call(|dir| sys::file::create_dirs(dir, 0o700))?;
                self.maintained = Some(self.archive.lock(id)?);
            }
        }
        Ok(())
    }

    /// Lets this run begin in the spool, if the error shows that the archive hangs or that its lock
    /// is still held. Returns whether it does.
    pub(super) fn falls_back_after(&mut self, error: &io::Error) -> bool {
        let is_held_up = is_timeout(error) || error.kind() == io::ErrorKind::WouldBlock;
        if !is_held_up || self.is_spooling || self.settings.known.is_none() {
            return false;
        }

        self.archive.unlock();
        self.is_spooling = true;
        self.report_error(error);
        true
    }

    /// Returns whether an earlier run has left a spool. The archive then lacks messages from the
    /// start, also before it was [opened](Self::open).
    pub(super) fn report_spool(&self) -> bool {
        let has_spool = self.spool.is_used();
        if has_spool {
            self.report(MOVING);
        }
        has_spool
    }

    pub(super) fn is_spooling(&self) -> bool {
        self.is_spooling
    }

    /// The folder that is written now.
    pub(super) fn folder(&self) -> OutputFolder {
        if self.is_spooling {
            return unmaintained(&self.spool.dir, SPOOL_SEGMENT_BYTES);
        }
        OutputFolder {
            dir: self.settings.dir.clone(),
            thread: self.archive.thread.clone(),
            segment_bytes: self.settings.segment_bytes,
            open: self.open.clone(),
            makes_indexes: true,
            direct_io: self.settings.direct_io,
        }
    }

    /// Adds new series to the archive's list, by which the gateway notices the loss of one. A
    /// failure stops nothing, and the next call tries again.
    pub(super) fn note_series(&mut self, writers: &SeriesWriters) {
        let count = writers.further_series().count();
        if self.is_spooling || count == self.noted_series || !self.is_usable() {
            return;
        }

        let series: Vec<_> = writers.further_series().collect();
        let Err(error) = self.archive.call(|dir| note_series(dir, series)) else {
            self.noted_series = count;
            return;
        };
        static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
        if let Some(Line { left_out }) = FAILED.next(()) {
            tracing::warn!(%error, left_out, "cannot list a series of segments; it is tried again");
        }
    }

    /// Whether a write may be started without [`prepare`](Self::prepare), which waits for the disk.
    /// The disk's thread then looks for the [lock file](Self::lock_file).
    pub(super) fn is_prepared(&self) -> bool {
        if self.is_spooling {
            return !self.is_spool_full;
        }
        self.settings.known.is_none() || self.lock_file().is_some()
    }

    /// Of the folder that is written, if that must be the known archive.
    pub(super) fn lock_file(&self) -> Option<LockFileId> {
        let must_be_known = self.settings.known.is_some() && !self.is_spooling;
        self.archive.lock_file().filter(|_| must_be_known)
    }

    /// Whether [`follow`](Self::follow) would call the disk.
    pub(super) fn is_check_due(&self) -> bool {
        self.settings.known.is_some()
            && (sys::clock::monotonic() >= self.next_check || self.moved_to.is_some())
    }

    /// Called before each write that is waited for. Fails if there is no folder that may take it.
    pub(super) fn prepare(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        if self.settings.known.is_some() && !self.is_spooling {
            self.leave_unless_usable(writers)?;
        }

        if self.is_spooling && self.is_spool_full {
            let message = "the archive is missing, and its spool has used up its part of the disk";
            return Err(io::Error::new(io::ErrorKind::StorageFull, message));
        }
        Ok(())
    }

    /// Checks the archive if that is due, and moves one segment of the spool if it is back. Returns
    /// whether there is more to move.
    pub(super) fn follow(&mut self, writers: &mut SeriesWriters) -> bool {
        if !self.is_check_due() {
            return false;
        }
        self.next_check = sys::clock::monotonic() + DESTINATION_CHECK_INTERVAL;

        let followed = if self.is_spooling {
            self.is_spool_full = self.spool.is_full().unwrap_or(false);
            let moved = self.move_one(writers);
            let is_full = matches!(&moved, Err(it) if it.kind() == io::ErrorKind::StorageFull);
            let awaits_space = is_full && self.release_to_jobs().is_some();
            self.awaits_space.store(awaits_space, Ordering::Release);
            moved
        } else {
            self.watch(writers)
        };
        if let Err(error) = followed {
            self.moved_to = None;
            self.report_error(&error);
        }
        self.moved_to.is_some()
    }

    /// Marks the stop as clean, after everything is written.
    pub(super) fn close(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        // The next start would have to read them for their indexes.
        writers.for_each(SegmentWriter::end_segment);

        // Records the last segments and holds.
        self.next_check = sys::clock::monotonic();
        self.follow(writers);

        self.prepare(writers)?;
        if self.has_blocked_job.load(Ordering::Acquire) {
            self.archive.retain_lock();
            // A start that finds a spool serves without the lock.
            if !self.is_spooling {
                self.begin_spool(writers)?;
            }
        }

        if !self.is_spooling {
            match self.archive.call(unclean_stop::clear) {
                // The spool then records that the archive needs no recovery.
                Err(error) if is_timeout(&error) => self.begin_spool(writers)?,
                cleared => return cleared,
            }
        }
        unclean_stop::clear(&self.spool.dir)
    }

    /// Returns the id of the archive, if it is the known one.
    fn check(&self) -> io::Result<Option<String>> {
        let Some(known) = &self.settings.known else {
            return Ok(None);
        };

        // A segment that is still to be removed must not be recorded: the archive would lack it.
        let checked = if self.spool.has_truncations() {
            known.check_on(&self.archive.thread)
        } else {
            known.update_on(&self.archive.thread)
        };
        match checked {
            Ok(record) => Ok(record.known.id),
            Err(fault) => Err(io::Error::other(known.sentence(&fault))),
        }
    }

    /// Records what the archive has by now, or leaves it if it is unreadable or has lost something.
    fn watch(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        self.prepare(writers)?;
        let Some(known) = self.settings.known.as_ref().filter(|_| !self.is_spooling) else {
            return Ok(());
        };

        if writers.truncations().any(|it| it.is_removal()) {
            return Ok(());
        }

        match known.update_on(&self.archive.thread) {
            Ok(_) => self.fault.store(None),
            Err(fault) => {
                self.report(known.sentence(&fault));
                self.begin_spool(writers)?;
            }
        }
        Ok(())
    }

    /// Whether the archive answers, and is the folder that was locked.
    fn is_usable(&self) -> bool {
        matches!(self.archive.is_replaced(), Ok(false))
    }

    fn leave_unless_usable(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        match self.archive.is_replaced() {
            Ok(false) => return Ok(()),
            Ok(true) => {
                let cause = self.check().err().map(|error| error.to_string());
                self.report(cause.as_deref().unwrap_or(COPY));
            }
            Err(error) => self.report_error(&error),
        }

        let spooled = self.begin_spool(writers);
        if spooled.is_err() && self.lock_again().is_some() {
            return Ok(());
        }
        spooled
    }

    /// Locks the archive that this run has written, after it was mounted again. Without a spool
    /// nothing has to be moved first.
    fn lock_again(&mut self) -> Option<()> {
        let known = self.settings.known.as_ref()?;
        let id = known.check_on(&self.archive.thread).ok()?.known.id;

        if self.archive.lock(id).ok() != self.maintained {
            self.archive.unlock();
        }
        self.archive.locked_name().map(drop)
    }

    fn begin_spool(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        let ends = writers.committed_ends();

        // What cannot be cut off now is cut off when the archive is back.
        drop(writers.leave_segments());
        writers.for_each(SegmentWriter::abandon_segment);

        let newest = recovery::recover(&self.spool.dir, &self.settings.rules)?.newest();
        self.spool.set_truncations(writers.truncations())?;
        unclean_stop::set(&self.spool.dir, sys::clock::wall_ms())?;
        if let Some(name) = &self.maintained {
            self.spool.set_predecessor(&name.text(), &ends)?;
        }

        self.archive.unlock();
        self.is_spooling = true;
        self.is_spool_full = false;
        writers.continue_in(self.folder(), newest);

        // After a crash only the spool is recovered, so it needs the open flows of idle series too.
        writers.for_each(SegmentWriter::request_segment);
        Ok(())
    }

    fn move_one(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        let id = self.check()?;
        let newest = match self.moved_to.take() {
            Some(newest) if self.is_usable() => newest,
            Some(_) | None => self.begin_move(id, writers)?,
        };

        let spooled = unless_absent(segments_in(&self.spool.dir))?.unwrap_or_default();
        let series = Series::group(spooled.iter().copied());
        if let Some(several) = series.values().find(|sequences| sequences.len() > 1) {
            let moved = self.move_segments(&several[..1], newest);
            self.moved_to = Some(moved.map_err(unwritable)?);
            return Ok(());
        }

        // This comes first: nothing may wait for the archive once the spool has no segment.
        let since_ms = unclean_stop::since(&self.spool.dir)?.unwrap_or_else(sys::clock::wall_ms);
        let marked = self
            .archive
            .call(move |dir| unclean_stop::set(dir, since_ms));
        marked.map_err(unwritable)?;

        // The last segments move together, or busy series would always have new ones.
        writers.leave_segments()?;
        let moved = self.move_segments(&spooled, newest);
        moved
            .and_then(|newest| self.end_spool(writers, newest))
            .map_err(unwritable)
    }

    /// Returns the archive's newest segments after that.
    fn move_segments(
        &self,
        sequences: &[u64],
        newest: NewestSegments,
    ) -> io::Result<NewestSegments> {
        let spool = self.spool.clone();
        let copied = sequences.to_vec();
        let copy = move |dir: &Path| spool.copy_segments(&copied, dir, newest);
        let newest = self.archive.call(copy)?;

        // A late call must not do this, since the spool is written on meanwhile.
        self.spool.remove_segments(sequences)?;
        Ok(newest)
    }

    /// Lets the jobs that free space work on the archive, except on the last segment of each
    /// series, which may be copied again.
    fn release_to_jobs(&mut self) -> Option<()> {
        let name = self.archive.locked_name()?;
        let segments = self.archive.call(segments_in).ok();
        let segments = segments.filter(|it| !it.is_empty())?;

        self.maintained = Some(name);
        self.open
            .release_before(NewestSegments::from_iter(segments).sequences());
        Some(())
    }

    /// Prepares the archive for the spool's segments, and returns its last ones.
    fn begin_move(
        &mut self,
        id: Option<String>,
        writers: &mut SeriesWriters,
    ) -> io::Result<NewestSegments> {
        let name = self.archive.lock(id).map_err(unwritable)?;
        if let Some(id) = &name.id
            && self.spool.follows_original_of(id, &name.text())
            && !self.has_last_commits(&name)?
        {
            return Err(io::Error::other(COPY));
        }
        if self.maintained.as_ref().is_some_and(|known| *known != name) {
            return Err(io::Error::other(RESTART));
        }

        let spool = self.spool.clone();
        let truncated = self.archive.call(move |dir| spool.apply_truncations(dir));
        truncated.map_err(unwritable)?;

        if !self.spool.follows(&name.text()) {
            self.recover_archive(writers, name).map_err(unwritable)?;
        }
        self.report(MOVING);
        Ok(self.archive.call(segments_in)?.into_iter().collect())
    }

    /// As with [`recover_archive`](Self::recover_archive), the call records its own success.
    fn has_last_commits(&self, name: &ArchiveName) -> io::Result<bool> {
        let spool = self.spool.clone();
        let name = name.text();
        self.archive.call(move |dir| spool.recognise(dir, &name))
    }

    /// The call records its own success: on a slow share it may never end in time.
    fn recover_archive(&self, spooling: &mut SeriesWriters, name: ArchiveName) -> io::Result<()> {
        let mut settings = self.settings.clone();
        settings.format = spooling.format();
        let spool = self.spool.clone();
        let on_gap = self.on_gap;

        let format = self.archive.call(move |_| {
            let until_ms = spool.since_ms().unwrap_or_else(sys::clock::wall_ms);
            let format = record_gaps(&settings, until_ms, on_gap)?;
            spool.set_predecessor(&name.text(), &[])?;
            Ok(format)
        })?;

        // The archive may have a later format than this run has known so far.
        spooling.set_format(format);
        Ok(())
    }

    fn end_spool(&mut self, writers: &mut SeriesWriters, newest: NewestSegments) -> io::Result<()> {
        unless_absent(self.spool.remove())?;

        self.is_spooling = false;
        self.maintained = self.archive.locked_name();
        writers.continue_in(self.folder(), newest);
        self.noted_series = 0;
        self.note_series(writers);

        self.fault.store(None);
        tracing::info!("the archive is written again, and has what was spooled");
        Ok(())
    }

    fn report_error(&self, error: &io::Error) {
        match self.settings.known.as_ref().filter(|_| is_timeout(error)) {
            Some(known) => self.report(known.sentence(&StoreFault::NoAnswer)),
            None => self.report(error),
        }
    }

    /// The gateway's health check logs it.
    fn report(&self, fault: impl ToString) {
        self.fault.store(Some(Arc::new(fault.to_string())));
    }
}

/// Records the gaps of an unclean stop before the spool began, as a start does. Returns the
/// archive's format.
fn record_gaps(
    settings: &WriterConfig,
    until_ms: u64,
    on_gap: GapListener,
) -> io::Result<SegmentFormat> {
    let recovered = recovery::recover(&settings.dir, &settings.rules)?;
    let folder = unmaintained(&settings.dir, 0);
    let mut writers = SeriesWriters::new(settings, folder, recovered.newest(), until_ms);
    recovered.write(&mut writers, until_ms);

    let written: Vec<_> = writers.uncommitted().map(|(series, _)| series).collect();
    for series in written {
        writers.commit(series, until_ms, until_ms, OpenFlows::default)?;
    }
    recovered.announce_gaps(on_gap);
    Ok(writers.format())
}

/// A folder that the calling thread writes itself, and of which the maintenance jobs learn nothing.
fn unmaintained(dir: &Path, segment_bytes: u64) -> OutputFolder {
    OutputFolder {
        dir: dir.to_owned(),
        thread: StoreThread::inline(),
        segment_bytes,
        open: SharedOpenSegments::default(),
        makes_indexes: false,
        // The spool is read again soon.
        direct_io: false,
    }
}

fn unwritable(error: io::Error) -> io::Error {
    let message = format!(
        "the spool cannot be moved into the archive ({error}): check its disk; under systemd, \
         restart the gateway after mounting it"
    );
    io::Error::new(error.kind(), message)
}

const MOVING: &str = "what was spooled is being moved into the archive: wait for that";
const COPY: &str = "a copy has replaced the archive, and may lack its last messages: mount the \
    original; if that is lost, run `ward store accept archive --config FILE` on its host";
const RESTART: &str =
    "the archive was replaced or mounted again while the gateway ran: restart the gateway";
