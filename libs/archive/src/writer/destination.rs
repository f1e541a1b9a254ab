//! Decides where the archive's thread writes: into the archive that the gateway knows, or else into
//! the spool. Nothing is written to another folder at the archive's path (ADR 0090).
//!
//! ```text
//! archive ── missing, another, older ──▶ spool ── it is back, or accepted ──▶ one segment moves
//!    ▲                                                                        between two commits
//!    └───────────────────────── the spool is empty ───────────────────────────────────┘
//! ```

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use std::{fs, io};

use arc_swap::ArcSwapOption;
use common::known_store::{StoreFault, unless_absent};
use envelope::segment::Series;
use sys::file::Lock;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use super::gap_log::GapListener;
use super::limits::{DESTINATION_CHECK_INTERVAL, SPOOL_SEGMENT_BYTES};
use super::open_segments::SharedOpenSegments;
use super::segment::{OpenFlows, OutputFolder, SegmentWriter};
use super::segments::LOCK;
use super::spool::{Spool, spool_dir};
use super::writers::{NewestSegments, SeriesWriters};
use super::{WriterConfig, hold_copy, recovery, unclean_stop};
use crate::reader::{note_series, segments_in};

/// Owned by the archive's thread.
pub(super) struct Destination {
    settings: WriterConfig,
    spool: Spool,
    is_spooling: bool,
    is_spool_full: bool,
    archive: Option<LockedArchive>,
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
}

struct LockedArchive {
    _lock: Lock,
    device: u64,
    name: ArchiveName,
}

/// Distinguishes an archive from others and from its copies, also after a reboot.
#[derive(Clone, PartialEq, Eq)]
struct ArchiveName {
    id: Option<String>,
    lock_inode: u64,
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
            archive: None,
            maintained: None,
            moved_to: None,
            noted_series: 0,
            next_check: sys::clock::monotonic(),
            on_gap,
            open: SharedOpenSegments::default(),
            fault: Arc::default(),
            awaits_space: Arc::default(),
        }
    }

    /// Chooses the folder in which this run begins.
    ///
    /// # Errors
    /// `WouldBlock` if another gateway writes the archive.
    pub(super) fn open(&mut self) -> io::Result<()> {
        let checked = self.check();
        self.is_spooling = checked.is_err() || self.spool.dir.exists();

        match checked {
            Err(error) => self.report(error),
            Ok(_) if self.is_spooling => self.report(MOVING),
            Ok(id) => {
                self.fault.store(None);
                sys::file::create_dirs(&self.settings.dir, 0o700)?;
                self.maintained = Some(self.lock(id)?);
            }
        }
        Ok(())
    }

    /// The folder that is written now.
    pub(super) fn dir(&self) -> &Path {
        if self.is_spooling {
            &self.spool.dir
        } else {
            &self.settings.dir
        }
    }

    pub(super) fn is_spooling(&self) -> bool {
        self.is_spooling
    }

    /// That folder, as the writers need it.
    pub(super) fn folder(&self) -> OutputFolder {
        let (segment_bytes, open) = if self.is_spooling {
            // The maintenance jobs do not work on the spool.
            (SPOOL_SEGMENT_BYTES, SharedOpenSegments::default())
        } else {
            (self.settings.segment_bytes, self.open.clone())
        };
        OutputFolder {
            dir: self.dir().to_owned(),
            segment_bytes,
            open,
        }
    }

    /// Adds new series to the archive's list, by which the gateway notices the loss of one. A
    /// failure stops nothing, and the next call tries again.
    pub(super) fn note_series(&mut self, writers: &SeriesWriters) {
        let count = writers.further_series().count();
        if self.is_spooling || count == self.noted_series || self.is_replaced() {
            return;
        }

        let Err(error) = note_series(&self.settings.dir, writers.further_series()) else {
            self.noted_series = count;
            return;
        };
        static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
        if let Some(Line { left_out }) = FAILED.next(()) {
            tracing::warn!(%error, left_out, "cannot list a series of segments; it is tried again");
        }
    }

    /// Called before each write. Fails if there is no folder that may take it.
    pub(super) fn prepare(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        if self.settings.known.is_some() && !self.is_spooling && self.is_replaced() {
            let cause = self.check().err().map(|error| error.to_string());
            self.report(cause.as_deref().unwrap_or(COPY));
            self.begin_spool(writers)?;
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
        let now = sys::clock::monotonic();
        if self.settings.known.is_none() || (now < self.next_check && self.moved_to.is_none()) {
            return false;
        }
        self.next_check = now + DESTINATION_CHECK_INTERVAL;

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
            self.report(error);
        }
        self.moved_to.is_some()
    }

    /// Marks the stop as clean, after everything is written.
    pub(super) fn close(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        // Records the last segments and holds.
        self.next_check = sys::clock::monotonic();
        self.follow(writers);

        self.prepare(writers)?;
        unclean_stop::clear(self.dir())
    }

    /// Returns the id of the archive, if it is the known one.
    fn check(&self) -> io::Result<Option<String>> {
        let Some(known) = &self.settings.known else {
            return Ok(None);
        };
        match known.update() {
            Ok(record) => Ok(record.known.id),
            Err(fault) => Err(io::Error::other(known.sentence(&fault))),
        }
    }

    /// Records what the archive has by now, or leaves it if it has lost something.
    fn watch(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        self.prepare(writers)?;
        let Some(known) = self.settings.known.as_ref().filter(|_| !self.is_spooling) else {
            return Ok(());
        };

        match known.update() {
            Ok(_) => {
                self.fault.store(None);
                if let Err(error) = hold_copy::update(known) {
                    tracing::debug!(%error, "the legal holds are not copied; it is tried again");
                }
            }
            // A disk that fails is still the right one, and writes to it are tried again.
            Err(fault @ StoreFault::Unreadable(_)) => self.report(known.sentence(&fault)),
            Err(fault) => {
                self.report(known.sentence(&fault));
                self.begin_spool(writers)?;
            }
        }
        Ok(())
    }

    /// Whether the archive's path no longer leads to the folder that was locked.
    fn is_replaced(&self) -> bool {
        let Some(archive) = &self.archive else {
            return true;
        };
        let locked = (archive.device, archive.name.lock_inode);
        let found = unless_absent(fs::metadata(self.settings.dir.join(LOCK)));
        found.is_ok_and(|file| file.map(|file| (file.dev(), file.ino())) != Some(locked))
    }

    fn lock(&mut self, id: Option<String>) -> io::Result<ArchiveName> {
        // This process may have the lock already.
        self.archive = None;

        let path = self.settings.dir.join(LOCK);
        let lock = Lock::acquire(&path)?;
        let file = fs::metadata(&path)?;
        let name = ArchiveName {
            id,
            lock_inode: file.ino(),
        };
        self.archive = Some(LockedArchive {
            _lock: lock,
            device: file.dev(),
            name: name.clone(),
        });
        Ok(name)
    }

    fn begin_spool(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        writers.leave_segments()?;
        let newest = recovery::recover(&self.spool.dir, &self.settings.rules)?.newest();
        unclean_stop::set(&self.spool.dir, sys::clock::wall_ms())?;
        if let Some(name) = &self.maintained {
            self.spool.set_predecessor(&name.text())?;
        }

        self.archive = None;
        self.is_spooling = true;
        self.is_spool_full = false;
        writers.continue_in(self.folder(), newest);

        // After a crash only the spool is recovered, so it needs the open flows of idle series too.
        writers.for_each(SegmentWriter::request_segment);
        Ok(())
    }

    fn move_one(&mut self, writers: &mut SeriesWriters) -> io::Result<()> {
        let id = self.check()?;
        let mut newest = match self.moved_to.take() {
            Some(newest) if !self.is_replaced() => newest,
            Some(_) | None => self.begin_move(id, writers)?,
        };

        let spooled = unless_absent(segments_in(&self.spool.dir))?.unwrap_or_default();
        let series = Series::group(spooled.iter().copied());
        if let Some(several) = series.values().find(|sequences| sequences.len() > 1) {
            let moved = self
                .spool
                .move_segments(&several[..1], &self.settings.dir, &mut newest);
            self.moved_to = Some(newest);
            return moved.map_err(unwritable);
        }

        // The last segments move together, or busy series would always have new ones.
        writers.leave_segments()?;
        let moved = self
            .spool
            .move_segments(&spooled, &self.settings.dir, &mut newest);
        moved
            .and_then(|()| self.end_spool(writers, newest))
            .map_err(unwritable)
    }

    /// Lets the jobs that free space work on the archive, except on the last segment of each
    /// series, which may be copied again.
    fn release_to_jobs(&mut self) -> Option<()> {
        let name = &self.archive.as_ref()?.name;
        let segments = segments_in(&self.settings.dir)
            .ok()
            .filter(|it| !it.is_empty())?;

        self.maintained = Some(name.clone());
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
        let name = self.lock(id).map_err(unwritable)?;
        if let Some(id) = &name.id
            && self.spool.follows_original_of(id, &name.text())
        {
            return Err(io::Error::other(COPY));
        }
        if self.maintained.as_ref().is_some_and(|known| *known != name) {
            return Err(io::Error::other(RESTART));
        }

        if !self.spool.follows(&name.text()) {
            self.recover_archive(writers).map_err(unwritable)?;
            self.spool.set_predecessor(&name.text())?;
        }
        self.report(MOVING);
        Ok(segments_in(&self.settings.dir)?.into_iter().collect())
    }

    /// Records the gaps of an unclean stop before the spool began, as a start does.
    fn recover_archive(&self, spooling: &mut SeriesWriters) -> io::Result<()> {
        let recovered = recovery::recover(&self.settings.dir, &self.settings.rules)?;
        let until_ms = self.spool.since_ms().unwrap_or_else(sys::clock::wall_ms);

        let folder = OutputFolder {
            dir: self.settings.dir.clone(),
            segment_bytes: 0,
            open: SharedOpenSegments::default(),
        };
        let mut writers = SeriesWriters::new(&self.settings, folder, recovered.newest(), until_ms);
        writers.set_format(spooling.format());
        recovered.write(&mut writers, until_ms);
        // The archive may have a later format than this run has known so far.
        spooling.set_format(writers.format());

        let written: Vec<_> = writers.uncommitted().map(|(series, _)| series).collect();
        for series in written {
            writers.commit(series, until_ms, until_ms, OpenFlows::default)?;
        }
        recovered.announce_gaps(self.on_gap);
        Ok(())
    }

    fn end_spool(&mut self, writers: &mut SeriesWriters, newest: NewestSegments) -> io::Result<()> {
        let since_ms = unclean_stop::since(&self.spool.dir)?;
        unclean_stop::set(
            &self.settings.dir,
            since_ms.unwrap_or_else(sys::clock::wall_ms),
        )?;
        unless_absent(self.spool.remove())?;

        self.is_spooling = false;
        self.maintained = self.archive.as_ref().map(|archive| archive.name.clone());
        writers.continue_in(self.folder(), newest);
        self.noted_series = 0;
        self.note_series(writers);

        self.fault.store(None);
        tracing::info!("the archive is written again, and has what was spooled");
        Ok(())
    }

    /// The gateway's health check logs it.
    fn report(&self, fault: impl ToString) {
        self.fault.store(Some(Arc::new(fault.to_string())));
    }
}

impl ArchiveName {
    fn text(&self) -> String {
        let id = self.id.as_deref().unwrap_or_default();
        format!("{id} {}\n", self.lock_inode)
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
const RESTART: &str = "the archive was replaced while the gateway ran: restart the gateway";
