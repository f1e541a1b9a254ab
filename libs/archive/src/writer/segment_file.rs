//! One segment file with its side-car and its index. Called by the writer of its series.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use envelope::id::SegmentId;
use envelope::segment::{
    SEGMENT_HEADER_BYTES, SegmentFormat, SegmentHeader, SideCarKey, Summary, segment_name,
    side_car_name,
};
use sys::append_file::{AppendError, AppendFile};
use sys::disk::Space;
use sys::store_thread::{OnStore, StartedCall, StoreThread, is_timeout};

use super::metrics;
use super::segment_index::{SegmentIndex, store_index};
use super::side_car::SideCarFile;
use super::truncation::PendingTruncation;
use super::unsynced::Unwritten;
use super::write_guard::WriteGuard;

pub(super) struct SegmentFile {
    sequence: u64,
    segment_id: SegmentId,
    files: OnStore<OpenFiles>,
    /// Length up to the last commit that is confirmed.
    committed: u64,
    /// It has all blocks so far, also those that are not committed.
    index: Option<SegmentIndex>,
    first_keys: usize,
    keys: usize,
    begun: Instant,
}

/// What a segment begins with.
pub(super) struct NewSegment {
    pub(super) dir: PathBuf,
    pub(super) sequence: u64,
    pub(super) format: SegmentFormat,
    pub(super) header: SegmentHeader,
    pub(super) entries: Vec<u8>,
    pub(super) keys: Vec<Arc<SideCarKey>>,
    pub(super) direct_io: bool,
}

/// Used only on the disk's thread.
struct OpenFiles {
    dir: PathBuf,
    segment: AppendFile,
    /// The longest that the file has been.
    allocated: u64,
    side_car: SideCarFile,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AfterWrite {
    Continue,
    Sync,
}

/// What the disk's thread answers to a write.
pub(super) type WriteOutcome = Result<Written, AppendError>;

pub(super) struct Written {
    /// How many the side-car has.
    keys: usize,
    synced: Option<Synced>,
}

/// The end of a commit.
pub(super) struct Synced {
    length: u64,
    /// The time from its start.
    pub(super) took: Duration,
}

pub(super) enum WriteError {
    /// Before everything was written; the same can be written again.
    NotWritten(io::Error),
    /// A sync has failed, or a call has timed out; what the file holds since the last commit is
    /// unknown.
    Unconfirmed(io::Error, PendingTruncation),
}

/// Ends the name of a segment that is not whole yet.
pub(super) const UNFINISHED: &str = ".tmp";

impl SegmentFile {
    /// Makes a segment with its first entries. When this returns it is durable, side-car first.
    pub(super) fn create(
        thread: &StoreThread,
        new: NewSegment,
        index: Option<SegmentIndex>,
    ) -> Result<Self, WriteError> {
        let sequence = new.sequence;
        let segment_id = new.header.segment_id;
        let committed = new.bytes();
        let keys = new.keys.len();
        let index = index.and_then(|index| index.with(&new.entries));

        let removal = PendingTruncation {
            sequence,
            segment_id,
            committed: 0,
        };
        let created = thread.open(move || OpenFiles::create(&new));
        let files = created.map_err(|error| WriteError::of_call(error, removal))?;

        Ok(Self {
            sequence,
            segment_id,
            files,
            committed,
            index,
            first_keys: keys,
            keys,
            begun: sys::clock::monotonic(),
        })
    }

    /// Takes the entries of each block once, however often they are written.
    pub(super) fn add_to_index(&mut self, entries: &[u8]) {
        self.index = self.index.take().and_then(|index| index.with(entries));
    }

    /// Has the disk's thread write these blocks, side-car first. Each answer must be passed to
    /// [`finish_write`](Self::finish_write), in order.
    pub(super) fn start_write(
        &self,
        unwritten: Unwritten,
        after: AfterWrite,
        guard: WriteGuard,
    ) -> io::Result<StartedCall<WriteOutcome>> {
        let position = self.committed + unwritten.offset as u64;
        let begun = sys::clock::monotonic();

        self.files.start(move |files| {
            let written = files.write(position, &unwritten, &guard);
            let outcome = written.and_then(|()| files.end_write(after, begun));
            Ok(outcome.inspect_err(|_| guard.failure.set()))
        })
    }

    /// Returns the commit that is now durable, if the write has ended one.
    pub(super) fn finish_write(
        &mut self,
        answer: io::Result<WriteOutcome>,
    ) -> Result<Option<Synced>, WriteError> {
        let truncation = self.truncation();

        match answer.map_err(|error| WriteError::of_call(error, truncation))? {
            Ok(Written { keys, synced }) => {
                self.keys = keys;
                self.committed = synced.as_ref().map_or(self.committed, |it| it.length);
                Ok(synced)
            }
            Err(AppendError::NotWritten(error)) => Err(WriteError::of_call(error, truncation)),
            Err(AppendError::Lost(error)) => Err(WriteError::Unconfirmed(error, truncation)),
        }
    }

    /// Makes the next sync fail: `/dev/null` takes every write and refuses to be synced.
    #[cfg(test)]
    pub(super) fn refuse_sync(&mut self) {
        let replace = |files: &mut OpenFiles| {
            let null = OpenOptions::new().write(true).open("/dev/null")?;
            files.segment = AppendFile::new(null, files.segment.position());
            Ok(())
        };
        self.files.call(replace).unwrap();
    }

    pub(super) fn committed_bytes(&self) -> u64 {
        self.committed
    }

    /// Data keys that came after the segment began.
    pub(super) fn added_keys(&self) -> usize {
        self.keys - self.first_keys
    }

    pub(super) fn age(&self) -> Duration {
        self.begun.elapsed()
    }

    /// What ends it at its last commit.
    pub(super) fn truncation(&self) -> PendingTruncation {
        PendingTruncation {
            sequence: self.sequence,
            segment_id: self.segment_id,
            committed: self.committed,
        }
    }

    /// Removes what was written ahead, without using the path: the next segment will have it. If
    /// the call fails, the file may be cut or not.
    pub(super) fn discard_uncommitted(&self, has_written: bool) -> io::Result<()> {
        let committed = self.committed;

        self.files.call(move |files| {
            let file = files.segment.file();
            // A disk that is gone has no length.
            let length = file.metadata().map_or(0, |file| file.len());
            if has_written || length > committed {
                file.set_len(committed)?;
                sys::durable::sync(file)?;
            }
            Ok(())
        })
    }

    /// Stores the index of a segment whose blocks are all committed, and returns its summary.
    pub(super) fn close(self) -> Option<Summary> {
        let (summary, index) = self.index?.finish();
        debug_assert_eq!(summary.segment_bytes, self.committed);

        let sequence = self.sequence;
        let store = |index: Vec<u8>| self.files.call(move |files| files.close(sequence, &index));
        if let Some(Err(error)) = index.map(store) {
            tracing::warn!(sequence, %error, "a segment has no index yet, and is read for one");
        }
        Some(summary)
    }
}

impl NewSegment {
    fn bytes(&self) -> u64 {
        (SEGMENT_HEADER_BYTES + self.entries.len()) as u64
    }
}

impl OpenFiles {
    fn create(new: &NewSegment) -> io::Result<Self> {
        let dir = &new.dir;
        check_headroom(dir, new.entries.len(), NEW_FILES)?;

        let side_car_path = dir.join(side_car_name(new.sequence));
        let segment_id = new.header.segment_id;
        let side_car = SideCarFile::create(side_car_path, new.format, segment_id, &new.keys)?;

        let name = segment_name(new.sequence);
        let unfinished = dir.join(format!(".{name}{UNFINISHED}"));
        let mut options = OpenOptions::new();
        options
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600);
        let mut segment = options.open(&unfinished)?;

        segment.write_all(&new.header.encode_as(new.format))?;
        segment.write_all(&new.entries)?;
        sys::durable::sync(&segment)?;
        sys::file::rename(&unfinished, &dir.join(name))?;

        let mut segment = AppendFile::new(segment, new.bytes());
        if !new.direct_io {
            segment.disable_direct_io();
        }
        Ok(Self {
            dir: dir.clone(),
            segment,
            allocated: new.bytes(),
            side_car,
        })
    }

    fn write(
        &mut self,
        position: u64,
        unwritten: &Unwritten,
        guard: &WriteGuard,
    ) -> Result<(), AppendError> {
        self.prepare(position, unwritten, guard)
            .map_err(AppendError::NotWritten)?;

        for block in &unwritten.blocks {
            metrics::written_directly(self.segment.append(block.entries())?);
            self.allocated = self.allocated.max(self.segment.position());
        }
        Ok(())
    }

    fn prepare(&mut self, position: u64, next: &Unwritten, guard: &WriteGuard) -> io::Result<()> {
        guard.check(&self.dir)?;

        // After a failure, all that follows the last commit is written again.
        if position != self.segment.position() {
            self.segment.rewind(position);
        }

        let bytes: usize = next.blocks.iter().map(|it| it.entries().len()).sum();
        let growth = (position + bytes as u64).saturating_sub(self.allocated);
        check_headroom(&self.dir, growth as usize, 0)?;
        self.side_car.add(&next.keys)
    }

    fn end_write(&mut self, after: AfterWrite, begun: Instant) -> WriteOutcome {
        let mut synced = None;
        if after == AfterWrite::Sync {
            self.segment.sync()?;
            synced = Some(Synced {
                length: self.segment.position(),
                took: begun.elapsed(),
            });
        }

        let keys = self.side_car.key_count();
        Ok(Written { keys, synced })
    }

    fn close(&self, sequence: u64, index: &[u8]) -> io::Result<()> {
        let own = self.segment.file().metadata()?;
        sys::page_cache::release_file(self.segment.file(), own.len());

        // Nothing is written to another folder at the archive's path.
        let found = fs::metadata(self.dir.join(segment_name(sequence)))?;
        if (found.dev(), found.ino()) != (own.dev(), own.ino()) {
            return Err(io::Error::other("another file has taken its place"));
        }
        store_index(&self.dir, sequence, index)
    }
}

impl WriteError {
    fn of_call(error: io::Error, truncation: PendingTruncation) -> Self {
        if is_timeout(&error) {
            Self::Unconfirmed(error, truncation)
        } else {
            Self::NotWritten(error)
        }
    }
}

/// Fails like a full disk while there is still space for the gateway's state, for the jobs that
/// upload and delete segments, and for nodes on the same disk. If the disk cannot be measured, the
/// write itself finds out.
pub(super) fn check_headroom(dir: &Path, bytes: usize, new_files: u64) -> io::Result<()> {
    if Space::of(dir).is_ok_and(|space| !space.fits(bytes as u64, new_files)) {
        let message = "the disk is nearly full, and the archive leaves the rest; free some space";
        return Err(io::Error::new(io::ErrorKind::StorageFull, message));
    }
    Ok(())
}

/// A segment and its side-car.
pub(super) const NEW_FILES: u64 = 2;
