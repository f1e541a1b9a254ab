//! Making bytes durable, and what to do after a sync that failed.
//!
//! When `fsync` fails, ext4 and XFS mark the pages clean. They can still be read, they are not on
//! the disk, and the next `fsync` succeeds because nothing is left to write. So a second sync
//! proves nothing of what the first one lost: bytes that may be such, and are to be relied on, are
//! written again first ("Can Applications Recover from fsync Failures?", ATC 2020).
//!
//! Overwriting the cached pages is not enough. In ext4 of Linux 6.18, new blocks stay marked as
//! unwritten after a failed write, while their pages count them as written. Later writes through
//! those pages never remove the mark, so the blocks read as zeros after a restart of the host. The
//! pages are therefore evicted before they are written again.

use std::fs::File;
use std::io::{self, Write};
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use rustix::fs::{Advice, fadvise};

use crate::crash;

/// Makes a file durable, its length and mode included.
///
/// # Errors
///
/// Whatever the file system answers. What was written since the last sync is then unknown, and
/// another sync does not make it known: cut it off, or [write it again](write_again).
#[expect(clippy::disallowed_methods, reason = "the one home of syncing")]
pub fn sync(file: &File) -> io::Result<()> {
    crash::syncing(file)?;
    file.sync_all()
}

/// Makes what a file holds durable, and as much of the rest as reading it needs.
///
/// # Errors
///
/// As [`sync`].
#[expect(clippy::disallowed_methods, reason = "the one home of syncing")]
pub fn sync_data(file: &File) -> io::Result<()> {
    crash::syncing(file)?;
    file.sync_data()
}

/// Writes the same bytes to the same position again, as far as the file goes, so that the next sync
/// covers them whatever happened to an earlier one. The file must be open for reading and writing,
/// and not for appending. A power cut in between changes nothing that is on the disk, and no free
/// space is needed where a file system writes in place.
///
/// Bytes near `range` that are not on the disk may read as zeros afterwards, and so may those in it
/// meanwhile, as after a power cut. Nobody else may recover the file at the same time.
pub fn write_again(file: &File, range: Range<u64>) -> io::Result<()> {
    let end = range.end.min(file.metadata()?.len());
    if range.start < end {
        // Only clean pages can be evicted.
        sync_data(file)?;
    }
    let mut at = range.start;
    let mut buffer = Vec::new();
    while at < end {
        let window = at - at % WINDOW_BYTES;
        let bytes = end.min(window + WINDOW_BYTES) - at;
        buffer.resize(usize::try_from(bytes).map_err(io::Error::other)?, 0);
        file.read_exact_at(&mut buffer, at)?;
        fadvise(
            file,
            window,
            NonZeroU64::new(WINDOW_BYTES),
            Advice::DontNeed,
        )?;
        file.write_all_at(&buffer, at)?;
        at += bytes;
    }
    crash::written_again(file, range.start..at);
    Ok(())
}

/// Writes a large file, and syncs it every 2 MiB: one sync of all of it would delay those of a log
/// on the same device. After a failed sync, every write and sync fails.
#[derive(Debug)]
pub struct SyncingWriter {
    file: File,
    unsynced_bytes: usize,
    has_failed: bool,
}

impl SyncingWriter {
    #[must_use]
    pub const fn new(file: File) -> Self {
        Self {
            file,
            unsynced_bytes: 0,
            has_failed: false,
        }
    }

    /// Makes everything durable that was written.
    ///
    /// # Errors
    ///
    /// As [`sync`], or an earlier sync has failed.
    pub fn sync(&mut self) -> io::Result<()> {
        if self.has_failed {
            return Err(io::Error::other("an earlier sync of this file failed"));
        }
        let synced = sync(&self.file);
        (self.unsynced_bytes, self.has_failed) = (0, synced.is_err());
        synced
    }
}

impl Write for SyncingWriter {
    /// A write that fails has taken nothing, and can be repeated when the disk has space again.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.has_failed || self.unsynced_bytes >= UNSYNCED_BYTES_MAX {
            self.sync()?;
        }
        let written = self.file.write(bytes)?;
        self.unsynced_bytes += written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Bytes after which a [`SyncingWriter`] syncs.
pub const UNSYNCED_BYTES_MAX: usize = 2 << 20;
/// Bytes that are evicted at once. The kernel evicts only whole folios, which are aligned to their
/// size, and have up to 2 048 blocks in ext4.
pub const WINDOW_BYTES: u64 = 8 << 20;
