//! Removes the local copy of a segment, once all its files were read back from the store.

use std::fs::{self, File};
use std::io;

use envelope::segment::Series;

use super::metrics;
use super::work::{Point, UploadWorker};
use crate::maintenance::upload_record::{FileKind, UploadRecord};
use crate::reader::Index;

impl UploadWorker {
    /// Frees disk space by removing the local copy of the archive file (segment) number `sequence`,
    /// after verifying its copy in the object store. Its index, keys and signature stay on disk.
    ///
    /// Does nothing unless the segment is uploaded and its `local_retention` has ended. The newest
    /// segment of a series always stays.
    ///
    /// # Errors
    /// A required local file is missing, a stored copy differs, or the disk or the store fails. The
    /// segment is never removed unless all of its files were verified.
    pub(super) fn evict_local(&mut self, sequence: u64, now_ms: u64) -> io::Result<()> {
        let path = self.path(FileKind::Segment, sequence);
        let is_newest = self.newest.get(&Series::of(sequence)) == Some(&sequence);
        let upload = self.noted.get(&sequence);
        let is_uploaded = upload.is_some_and(UploadRecord::is_readable);
        if is_newest || !is_uploaded {
            return Ok(());
        }

        let is_due = path.try_exists()? && self.is_over(sequence, now_ms)?;
        if !is_due {
            return Ok(());
        }

        // The store is about to have the only copy, so the record of an upload is not enough.
        for kind in FileKind::ALL {
            let name = kind.name(sequence);
            let file = match File::open(self.path(kind, sequence)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                // Signing is optional.
                Err(_) if kind == FileKind::Signature => continue,
                Err(_) => return Err(self.damaged(&name)),
                Ok(file) => file,
            };

            // `put` reads the stored copy back, and uploads the file if that is missing or differs.
            let was_identical = self.put(sequence, kind, &file)?;
            if !was_identical {
                let message = format!(
                    "{}/{name} was not what was uploaded: it is uploaded again, and stays here \
                     until that is read back",
                    self.store
                );
                return Err(io::Error::other(message));
            }
        }

        // Tests simulate a crash at each call of `reach`.
        self.reach(Point::Compared)?;
        fs::remove_file(path)?;
        self.reach(Point::Removed)?;
        sys::file::sync_dir(self.segments.dir())?;
        metrics::evicted();
        Ok(())
    }

    /// Whether a segment has been here for as long as it is to be.
    fn is_over(&self, sequence: u64, now_ms: u64) -> io::Result<bool> {
        let Some(retention) = self.settings.local_retention else {
            return Ok(false);
        };
        let Some(index) = Index::open(self.segments.dir(), sequence)? else {
            return Ok(false);
        };
        let retention_ms = u64::try_from(retention.as_millis()).unwrap_or(u64::MAX);
        let until_ms = index.summary().last_ms.saturating_add(retention_ms);
        Ok(until_ms <= now_ms && (self.clock_is_right)(now_ms))
    }
}
