//! Disk space that is reserved for urgent writes: revocations and containment orders, votes, and
//! the first entries of a new leader.
//!
//! The reserve is a file next to the log that only occupies blocks. While the disk is full,
//! ordinary writes wait for space. When an [urgent](Reserve::mark_needed) write comes, the file is
//! removed and the log uses its blocks, also for entries that wait before that write. The file is
//! created again once there is enough space.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;

use crate::limits::LOG_RESERVE_BYTES;

/// The file, and whether its space is needed.
#[derive(Debug)]
pub(crate) struct Reserve {
    path: PathBuf,
    /// Until when urgent writes are expected.
    urgent_until: Mutex<Option<Instant>>,
}

impl Reserve {
    pub(super) fn new(dir: &Path) -> Self {
        Self {
            path: dir.join("reserve"),
            urgent_until: Mutex::default(),
        }
    }

    /// Notes that an urgent write has started.
    pub(crate) fn mark_needed(&self) {
        *self.until() = Some(sys::clock::monotonic() + URGENT_FOR);
    }

    /// Whether urgent writes are expected.
    pub(crate) fn is_needed(&self) -> bool {
        let until = *self.until();
        until.is_some_and(|until| sys::clock::monotonic() < until)
    }

    /// Frees the space if an urgent write needs it; returns whether it did.
    pub(super) fn release(&self) -> bool {
        self.is_needed() && std::fs::remove_file(&self.path).is_ok()
    }

    pub(crate) fn is_allocated(&self) -> bool {
        std::fs::metadata(&self.path).is_ok_and(|found| found.len() >= LOG_RESERVE_BYTES)
    }

    /// Reserves the space. Not durable: the next start reserves it again if it is missing.
    pub(crate) fn allocate(&self) -> io::Result<()> {
        let taken = File::create(&self.path).and_then(take);
        if taken.is_err() {
            // Half a reserve is of no use, and others need the space.
            drop(std::fs::remove_file(&self.path));
        }
        taken
    }

    fn until(&self) -> MutexGuard<'_, Option<Instant>> {
        // Replaced in one step.
        let until = self.urgent_until.lock();
        until.unwrap_or_else(PoisonError::into_inner)
    }
}

fn take(mut file: File) -> io::Result<()> {
    match fallocate(&file, FallocateFlags::empty(), 0, LOG_RESERVE_BYTES) {
        Err(Errno::OPNOTSUPP) => {
            let zeros = vec![0; 1024 * 1024];
            let mut left = LOG_RESERVE_BYTES;
            while left > 0 {
                file.write_all(&zeros)?;
                left = left.saturating_sub(zeros.len() as u64);
            }
            Ok(())
        }
        taken => Ok(taken?),
    }
}

/// Long enough for a write to be acknowledged, and for one retry.
const URGENT_FOR: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use super::*;

    // Mutation: ordinary writes use up the room, and no order finds any.
    #[test]
    fn only_urgent_writes_use_the_reserve() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = Reserve::new(dir.path());
        reserve.allocate().unwrap();
        assert!(reserve.is_allocated() && !reserve.release());
        reserve.mark_needed();
        assert!(reserve.is_needed() && reserve.release());
        assert!(!reserve.is_allocated() && !reserve.release());
        reserve.allocate().unwrap();
        assert!(reserve.is_allocated());
    }
}
