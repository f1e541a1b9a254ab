//! Removes the local copy of a segment, once all its files were read back from the store.

use std::fs::{self, File};
use std::io;

use envelope::segment::Series;

use super::metrics;
use super::work::{Point, UploadWorker};
use crate::maintenance::upload_record::{FileKind, UploadRecord};
use crate::reader::Index;

impl UploadWorker {
    /// Removes a segment here that the store alone is to have, once the store has given it back.
    pub(super) fn evict_local(&mut self, sequence: u64, now_ms: u64) -> io::Result<()> {
        let noted = self.noted.get(&sequence);
        let path = self.path(FileKind::Segment, sequence);
        if self.newest.get(&Series::of(sequence)) == Some(&sequence)
            || !noted.is_some_and(UploadRecord::is_readable)
            || !path.try_exists()?
            || !self.is_over(sequence, now_ms)?
        {
            return Ok(());
        }
        for kind in FileKind::ALL {
            let name = kind.name(sequence);
            let file = match File::open(self.path(kind, sequence)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                // Not everything is signed.
                Err(_) if kind == FileKind::Signature => continue,
                Err(_) => return Err(self.damaged(&name)),
                Ok(file) => file,
            };
            if !self.put(sequence, kind, &file)? {
                let message = format!(
                    "{}/{name} was not what was uploaded: it is uploaded again, and stays here \
                     until that is read back",
                    self.store
                );
                return Err(io::Error::other(message));
            }
        }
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
