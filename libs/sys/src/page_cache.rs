//! The page cache of large files that are written once. Nothing here makes anything durable, and a
//! file system may ignore each call.

use std::fs::File;
use std::io;
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::path::Path;

use rustix::fs::{Advice, fadvise};

/// Starts to write `range` to the disk, without waiting for it: the disk then works while the
/// caller prepares more. The next sync still reports a write that has failed.
pub(crate) fn start_write_back(file: &File, range: Range<u64>) {
    sync_file_range(file, range, libc::SYNC_FILE_RANGE_WRITE).unwrap_or_default();
}

/// Writes `range` to the disk, and waits for that. The next sync does not repeat an error.
pub(crate) fn write_back(file: &File, range: Range<u64>) -> io::Result<()> {
    let flags = libc::SYNC_FILE_RANGE_WAIT_BEFORE
        | libc::SYNC_FILE_RANGE_WRITE
        | libc::SYNC_FILE_RANGE_WAIT_AFTER;

    match sync_file_range(file, range, flags) {
        // A sandbox may lack or refuse the call.
        Err(error) if matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EPERM)) => {
            crate::durable::sync_data(file)
        }
        result => result,
    }
}

/// Frees the memory in which the first `bytes` of a file are cached, as far as they are on the
/// disk. The next write gets those pages, which costs far less than pages that must be reclaimed or
/// were never used.
pub fn release(path: &Path, bytes: u64) {
    if let Ok(file) = File::open(path) {
        release_file(&file, bytes);
    }
}

/// As [`release`], for an open file.
pub fn release_file(file: &File, bytes: u64) {
    if let Some(bytes) = NonZeroU64::new(bytes) {
        fadvise(file, 0, Some(bytes), Advice::DontNeed).ok();
    }
}

fn sync_file_range(file: &File, range: Range<u64>, flags: libc::c_uint) -> io::Result<()> {
    let bytes = range.end.saturating_sub(range.start);
    // A length of 0 would mean all of the file.
    let (Ok(at), Ok(bytes @ 1..)) = (i64::try_from(range.start), i64::try_from(bytes)) else {
        return Ok(());
    };

    #[expect(unsafe_code, reason = "no safe crate calls sync_file_range")]
    // SAFETY: the call takes no pointer, and the descriptor is open while `file` is borrowed.
    let result = unsafe { libc::sync_file_range(file.as_raw_fd(), at, bytes, flags) };
    match result {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
