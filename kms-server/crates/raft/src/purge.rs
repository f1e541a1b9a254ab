//! Purges the whole log on request, before a node overwrites erase keys.

use super::Replica;
use super::limits::PURGE_TIMEOUT;

impl Replica {
    /// Writes a snapshot of what is applied, and purges the log up to it. A restart then never
    /// passes through an earlier state. Returns whether that is done.
    pub async fn purge_log(&self) -> bool {
        let raft = &self.inner.raft;
        let applied = self.applied_index();
        let purging = async {
            // A trigger is ignored while an earlier snapshot is being built.
            while self.status().snapshot_index < applied {
                raft.trigger().snapshot().await.ok()?;
                let built = raft.wait(Some(TRIGGER_INTERVAL));
                let built =
                    built.metrics(|it| it.snapshot.is_some_and(|id| id.index >= applied), "");
                drop(built.await);
            }
            raft.trigger().purge_log(applied).await.ok()?;
            let purged = raft.wait(None);
            let purged = purged.metrics(|it| it.purged.is_some_and(|id| id.index >= applied), "");
            purged.await.ok()
        };
        let purged = tokio::time::timeout(PURGE_TIMEOUT, purging).await;
        matches!(purged, Ok(Some(_)))
    }
}

const TRIGGER_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);
