//! Free disk space: writes are refused before the disk is full, so that votes, snapshots and the
//! audit log still fit, and reads continue. Writes that take rights away are not refused; space is
//! reserved for them.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use sys::disk::Space;

use super::limits::{
    DISK_RESERVE_BYTES_MAX, DISK_RESERVE_DIVISOR, LOG_RESERVE_BYTES, LOG_RESERVE_INTERVAL,
    QUORUM_RESERVE_BYTES_MAX,
};
use crate::{LogShared, Reserve};

/// Watches the file system of the data directory.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    dir: PathBuf,
    log: Weak<LogShared>,
}

impl Disk {
    pub(super) fn new(dir: PathBuf, log: Weak<LogShared>) -> Self {
        Self { dir, log }
    }

    /// Whether a write may start. If the free space is unknown, it may: the log reports a full
    /// disk.
    pub(super) fn has_space(&self) -> bool {
        self.has_free(DISK_RESERVE_BYTES_MAX)
    }

    /// Whether a write could still start after a file of this size was written.
    pub(super) fn has_space_for(&self, bytes: u64) -> bool {
        Space::of(&self.dir).ok().is_none_or(|space| {
            let left = space.free_bytes.saturating_sub(bytes);
            is_enough(left, space.total_bytes, DISK_RESERVE_BYTES_MAX)
        })
    }

    /// Whether the log has space for ordinary writes that another node started.
    pub(super) fn accepts_entries(&self) -> bool {
        self.has_free(QUORUM_RESERVE_BYTES_MAX)
    }

    fn has_free(&self, bytes_max: u64) -> bool {
        if self.log.upgrade().is_some_and(|log| log.is_full()) {
            return false;
        }
        let space = Space::of(&self.dir).ok();
        space.is_none_or(|space| is_enough(space.free_bytes, space.total_bytes, bytes_max))
    }
}

/// Reserves space for urgent writes, again after they have used it. Runs until it is aborted.
pub(super) async fn reserve_loop(dir: PathBuf, reserve: Arc<Reserve>) {
    loop {
        let dir = dir.clone();
        let reserve = reserve.clone();
        let reserving = tokio::task::spawn_blocking(move || take_reserve(&dir, &reserve));
        drop(reserving.await);
        tokio::time::sleep(LOG_RESERVE_INTERVAL).await;
    }
}

fn take_reserve(dir: &Path, reserve: &Reserve) {
    let enough = |space: Space| {
        let left = space.free_bytes.saturating_sub(LOG_RESERVE_BYTES);
        let has_inodes = space.free_inodes >= space.headroom_inodes();
        has_inodes && is_enough(left, space.total_bytes, DISK_RESERVE_BYTES_MAX)
    };
    // Also during an urgent write: with so much free space, it does not need the reserve.
    if reserve.is_allocated() || !Space::of(dir).is_ok_and(enough) {
        return;
    }
    if let Err(error) = reserve.allocate() {
        tracing::warn!(%error, "no disk space could be reserved for urgent writes");
    }
}

fn is_enough(free: u64, total: u64, bytes_max: u64) -> bool {
    free >= (total / DISK_RESERVE_DIVISOR).min(bytes_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1024 * 1024;

    #[test]
    fn a_reserve_of_a_twentieth_or_64_mib_stays() {
        let is_enough = |free, total| is_enough(free, total, DISK_RESERVE_BYTES_MAX);
        assert!(is_enough(64 * MIB, 1_000_000 * MIB));
        assert!(!is_enough(64 * MIB - 1, 1_000_000 * MIB));
        assert!(is_enough(5 * MIB, 100 * MIB));
        assert!(!is_enough(5 * MIB - 1, 100 * MIB));
    }

    // Mutation: a follower with 60 MiB left lets each restart of another node refuse all writes.
    #[test]
    fn a_follower_takes_entries_until_16_mib_are_left() {
        let is_enough = |free, total| is_enough(free, total, QUORUM_RESERVE_BYTES_MAX);
        assert!(is_enough(16 * MIB, 1_000_000 * MIB));
        assert!(!is_enough(16 * MIB - 1, 1_000_000 * MIB));
        assert!(is_enough(5 * MIB, 100 * MIB));
    }
}
