//! One segment file and its side-car on disk. Called by the writer of its series.

use std::fs::{self, File, OpenOptions};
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

use super::side_car::SideCarFile;

pub(super) struct SegmentFile {
    dir: PathBuf,
    sequence: u64,
    file: File,
    /// Length up to the last commit.
    committed: u64,
    /// How much of the next commit is in the file already.
    written: usize,
    side_car: SideCarFile,
    first_keys: usize,
    begun: Instant,
}

/// A file that must be cut back to its last commit before anything else is written.
pub(super) struct PendingTruncation {
    path: PathBuf,
    committed: u64,
}

pub(super) enum WriteError {
    /// Before everything was written; the same can be written again.
    NotWritten(io::Error),
    /// When it was made durable; what the file holds since the last commit is unknown.
    NotSynced(io::Error, PendingTruncation),
}

/// Ends the name of a segment that is not whole yet.
pub(super) const UNFINISHED: &str = ".tmp";

impl SegmentFile {
    /// Makes a segment with its first entries. When this returns it is durable, side-car first.
    pub(super) fn create(
        dir: &Path,
        sequence: u64,
        format: SegmentFormat,
        now_ms: u64,
        entries: &[u8],
        keys: &[Arc<SideCarKey>],
    ) -> io::Result<Self> {
        check_headroom(dir, entries.len(), NEW_FILES)?;

        let header = SegmentHeader {
            segment_id: SegmentId::random(),
            created_ms: now_ms,
        };
        let side_car_path = dir.join(side_car_name(sequence));
        let side_car = SideCarFile::create(side_car_path, format, header.segment_id, keys)?;

        let name = segment_name(sequence);
        let unfinished = dir.join(format!(".{name}{UNFINISHED}"));
        let mut options = OpenOptions::new();
        options
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600);
        let mut file = options.open(&unfinished)?;
        file.write_all(&header.encode_as(format))?;
        file.write_all(entries)?;
        sys::durable::sync(&file)?;
        fs::rename(&unfinished, dir.join(name))?;
        sys::file::sync_dir(dir)?;
        Ok(Self {
            dir: dir.to_owned(),
            sequence,
            file,
            committed: (SEGMENT_HEADER_BYTES + entries.len()) as u64,
            written: 0,
            first_keys: keys.len(),
            side_car,
            begun: sys::clock::monotonic(),
        })
    }

    /// Writes what of `pending` is not in the file yet, behind the last commit; side-car first.
    fn write(&mut self, pending: &[u8], keys: &[Arc<SideCarKey>]) -> io::Result<()> {
        check_headroom(&self.dir, pending.len() - self.written, 0)?;

        self.side_car.add(keys)?;
        let at = self.committed + self.written as u64;
        self.file.write_all_at(&pending[self.written..], at)?;
        self.written = pending.len();
        Ok(())
    }

    /// As [`write`](Self::write), and has the disk begin with it.
    pub(super) fn write_ahead(
        &mut self,
        pending: &[u8],
        keys: &[Arc<SideCarKey>],
    ) -> io::Result<()> {
        let from = self.committed + self.written as u64;
        self.write(pending, keys)?;
        sys::page_cache::start_write_back(&self.file, from..self.committed + self.written as u64);
        Ok(())
    }

    /// Makes `pending` durable.
    pub(super) fn commit(
        &mut self,
        pending: &[u8],
        keys: &[Arc<SideCarKey>],
    ) -> Result<(), WriteError> {
        self.write(pending, keys).map_err(WriteError::NotWritten)?;
        sys::durable::sync_data(&self.file).map_err(|error| {
            let path = self.dir.join(segment_name(self.sequence));
            WriteError::NotSynced(
                error,
                PendingTruncation {
                    path,
                    committed: self.committed,
                },
            )
        })?;
        self.committed += pending.len() as u64;
        self.written = 0;
        Ok(())
    }

    /// Makes the next sync fail: `/dev/null` takes every write and refuses to be synced.
    #[cfg(test)]
    pub(super) fn refuse_sync(&mut self) {
        let mut options = OpenOptions::new();
        self.file = options.write(true).open("/dev/null").unwrap();
    }

    pub(super) fn written(&self) -> usize {
        self.written
    }

    pub(super) fn committed_bytes(&self) -> u64 {
        self.committed
    }

    /// Data keys that came after the segment began.
    pub(super) fn added_keys(&self) -> usize {
        self.side_car.key_count() - self.first_keys
    }

    pub(super) fn age(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Removes what was written ahead, without using the path: the next segment will have it.
    pub(super) fn discard_uncommitted(&mut self) -> io::Result<()> {
        // A disk that is gone has no length.
        let length = self.file.metadata().map_or(0, |file| file.len());
        if self.written > 0 || length > self.committed {
            self.file.set_len(self.committed)?;
            self.written = 0;
            sys::durable::sync(&self.file)?;
        }
        Ok(())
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

impl PendingTruncation {
    /// Cuts the file back to its last commit.
    pub(super) fn cut(&self) -> io::Result<()> {
        let file = OpenOptions::new().write(true).open(&self.path)?;
        file.set_len(self.committed)?;
        sys::durable::sync(&file)
    }
}
