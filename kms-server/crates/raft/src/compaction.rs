//! Takes a snapshot once the changes since the last one are larger than it (Ongaro's thesis,
//! §5.1.2). openraft itself counts only entries.
//!
//! This limits a node's memory by the size of its state. The limit of sled's cache does not: each
//! of its 256 shards retains some pages whatever their size, thousands of values in all. They are
//! freed when a snapshot makes their tree obsolete.

use std::sync::Arc;
use std::time::Duration;

use crate::disk::Disk;
use crate::{AppliedState, RaftHandle};

/// Runs until it is aborted, or Raft has ended.
pub(super) async fn snapshot_loop(raft: RaftHandle, core: Arc<AppliedState>, disk: Disk) {
    loop {
        tokio::time::sleep(INTERVAL).await;

        let core = Arc::clone(&core);
        let estimate = tokio::task::spawn_blocking(move || {
            let snapshot_bytes = core.folder.newest_bytes().ok()?;
            due_snapshot_bytes(core.changed_bytes(), snapshot_bytes)
        });
        let Ok(Some(bytes)) = estimate.await else {
            continue;
        };

        // This snapshot only saves memory, so it must not take the space that the log needs.
        if disk.has_space_for(bytes) && raft.trigger().snapshot().await.is_err() {
            return;
        }
    }
}

/// If a snapshot is due, about the largest size that it can have.
fn due_snapshot_bytes(changed_bytes: u64, snapshot_bytes: u64) -> Option<u64> {
    let is_due = changed_bytes > snapshot_bytes.max(CHANGED_BYTES_MIN);
    is_due.then_some(snapshot_bytes + changed_bytes)
}

/// Also the shortest time between two such snapshots.
const INTERVAL: Duration = Duration::from_secs(2);
/// Fewer changes are not worth a snapshot's syncs.
const CHANGED_BYTES_MIN: u64 = 1024 * 1024;

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1024 * 1024;

    #[test]
    fn a_larger_state_is_written_less_often() {
        assert_eq!(due_snapshot_bytes(MIB, 0), None);
        assert_eq!(due_snapshot_bytes(2 * MIB, 0), Some(2 * MIB));
        assert_eq!(due_snapshot_bytes(50 * MIB, 50 * MIB), None);
        assert_eq!(due_snapshot_bytes(51 * MIB, 50 * MIB), Some(101 * MIB));
    }
}
