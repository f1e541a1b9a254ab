//! One segment file and its side-car on disk. Called by the writer of its series.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use envelope::id::SegmentId;
use envelope::segment::{
    SEGMENT_HEADER_BYTES, SegmentFormat, SegmentHeader, SideCarKey, segment_name, side_car_name,
};
use sys::disk::Space;
use sys::store_thread::{OnStore, StoreThread, is_timeout};

use super::side_car::SideCarFile;
use super::truncation::PendingTruncation;

pub(super) struct SegmentFile {
    sequence: u64,
    segment_id: SegmentId,
    files: OnStore<OpenFiles>,
    /// Length up to the last commit.
    committed: u64,
    /// How much of the next commit is in the file already.
    written: usize,
    first_keys: usize,
    keys: usize,
    begun: Instant,
}

/// What a segment begins with.
pub(super) struct NewSegment {
    pub(super) dir: PathBuf,
    pub(super) sequence: u64,
    pub(super) format: SegmentFormat,
    pub(super) created_ms: u64,
    pub(super) entries: Vec<u8>,
    pub(super) keys: Vec<Arc<SideCarKey>>,
}

struct OpenFiles {
    dir: PathBuf,
    segment: File,
    side_car: SideCarFile,
}

pub(super) enum WriteError {
    /// Before everything was written; the same can be written again.
    NotWritten(io::Error),
    /// A sync has failed, or a call has timed out; what the file holds since the last commit is
    /// unknown.
    Unconfirmed(io::Error, PendingTruncation),
}

#[derive(Clone, Copy)]
enum AfterWrite {
    StartWriteBack,
    Sync,
}

/// Ends the name of a segment that is not whole yet.
pub(super) const UNFINISHED: &str = ".tmp";

impl SegmentFile {
    /// Makes a segment with its first entries. When this returns it is durable, side-car first.
    pub(super) fn create(thread: &StoreThread, new: NewSegment) -> Result<Self, WriteError> {
        let sequence = new.sequence;
        let segment_id = SegmentId::random();
        let committed = (SEGMENT_HEADER_BYTES + new.entries.len()) as u64;
        let keys = new.keys.len();

        let removal = PendingTruncation {
            sequence,
            segment_id,
            committed: 0,
        };
        let created = thread.open(move || OpenFiles::create(&new, segment_id));
        let files = created.map_err(|error| WriteError::of_call(error, removal))?;

        Ok(Self {
            sequence,
            segment_id,
            files,
            committed,
            written: 0,
            first_keys: keys,
            keys,
            begun: sys::clock::monotonic(),
        })
    }

    /// Writes what of `pending` is not in the file yet, and has the disk begin with it.
    pub(super) fn write_ahead(
        &mut self,
        pending: &Arc<Vec<u8>>,
        keys: &[Arc<SideCarKey>],
    ) -> Result<(), WriteError> {
        self.write(pending, keys, AfterWrite::StartWriteBack)
    }

    /// Makes `pending` durable.
    pub(super) fn commit(
        &mut self,
        pending: &Arc<Vec<u8>>,
        keys: &[Arc<SideCarKey>],
    ) -> Result<(), WriteError> {
        self.write(pending, keys, AfterWrite::Sync)?;
        self.committed += pending.len() as u64;
        self.written = 0;
        Ok(())
    }

    /// Writes what of `pending` is not in the file yet, behind the last commit; side-car first.
    fn write(
        &mut self,
        pending: &Arc<Vec<u8>>,
        keys: &[Arc<SideCarKey>],
        after: AfterWrite,
    ) -> Result<(), WriteError> {
        let entries = Arc::clone(pending);
        let keys = keys.to_vec();
        let written = self.written;
        let range = self.committed + written as u64..self.committed + pending.len() as u64;

        let called = self.files.call(move |files| {
            let unwritten = &entries[written..];
            check_headroom(&files.dir, unwritten.len(), 0)?;
            files.side_car.add(&keys)?;
            files.segment.write_all_at(unwritten, range.start)?;

            let synced = match after {
                AfterWrite::StartWriteBack => {
                    sys::page_cache::start_write_back(&files.segment, range);
                    Ok(())
                }
                AfterWrite::Sync => sys::durable::sync_data(&files.segment),
            };
            Ok((files.side_car.key_count(), synced))
        });

        let truncation = self.truncation();
        let (keys, synced) = called.map_err(|error| WriteError::of_call(error, truncation))?;
        self.keys = keys;
        self.written = pending.len();
        synced.map_err(|error| WriteError::Unconfirmed(error, truncation))
    }

    /// Makes the next sync fail: `/dev/null` takes every write and refuses to be synced.
    #[cfg(test)]
    pub(super) fn refuse_sync(&mut self) {
        let replace = |files: &mut OpenFiles| {
            files.segment = OpenOptions::new().write(true).open("/dev/null")?;
            Ok(())
        };
        self.files.call(replace).unwrap();
    }

    pub(super) fn written(&self) -> usize {
        self.written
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

    /// Removes what was written ahead, without using the path: the next segment will have it.
    pub(super) fn discard_uncommitted(&mut self) -> io::Result<()> {
        let committed = self.committed;
        // If the call fails, the file may be cut or not. All of it is then written again.
        let has_written = std::mem::take(&mut self.written) > 0;

        self.files.call(move |files| {
            // A disk that is gone has no length.
            let length = files.segment.metadata().map_or(0, |file| file.len());
            if has_written || length > committed {
                files.segment.set_len(committed)?;
                sys::durable::sync(&files.segment)?;
            }
            Ok(())
        })
    }
}

impl OpenFiles {
    fn create(new: &NewSegment, segment_id: SegmentId) -> io::Result<Self> {
        let dir = &new.dir;
        check_headroom(dir, new.entries.len(), NEW_FILES)?;

        let side_car_path = dir.join(side_car_name(new.sequence));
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

        let header = SegmentHeader {
            segment_id,
            created_ms: new.created_ms,
        };
        segment.write_all(&header.encode_as(new.format))?;
        segment.write_all(&new.entries)?;
        sys::durable::sync(&segment)?;
        sys::file::rename(&unfinished, &dir.join(name))?;

        Ok(Self {
            dir: dir.clone(),
            segment,
            side_car,
        })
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
