//! Disk space that is reserved for urgent writes: revocations and containment orders, votes, and
//! the first entries of a new leader.
//!
//! The reserve is a file next to the log that only occupies blocks. While the disk is full,
//! ordinary writes wait for space. When an [urgent](Reserve::mark_needed) write comes, the file is
//! removed and the log uses its blocks, also for entries that wait before that write. The file is
//! created again once there is enough space.

use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::limits::LOG_RESERVE_BYTES;

/// The file, and whether its space is needed.
#[derive(Debug)]
pub(crate) struct Reserve {
    space: sys::disk::Reserve,
    /// Until when urgent writes are expected.
    urgent_until: Mutex<Option<Instant>>,
}

impl Reserve {
    pub(super) fn new(dir: &Path) -> Self {
        Self {
            space: sys::disk::Reserve::new(dir.join("reserve"), LOG_RESERVE_BYTES),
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
        self.is_needed() && self.space.release()
    }

    pub(crate) fn is_allocated(&self) -> bool {
        self.space.is_allocated()
    }

    /// Reserves the space. Not durable: the next start reserves it again if it is missing.
    pub(crate) fn allocate(&self) -> io::Result<()> {
        self.space.allocate()
    }

    fn until(&self) -> MutexGuard<'_, Option<Instant>> {
        // Replaced in one step.
        let until = self.urgent_until.lock();
        until.unwrap_or_else(PoisonError::into_inner)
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
