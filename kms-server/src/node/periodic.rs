//! What background jobs share: their pauses.

use std::time::Duration;

use crate::api::context::NodeContext;
use crate::state::FORMAT_BACKUPS;

/// Waits; returns false at once when the node drains.
pub(super) async fn pause(node: &NodeContext, time: Duration) -> bool {
    tokio::select! {
        biased;
        () = node.draining.cancelled() => false,
        () = tokio::time::sleep(time) => true,
    }
}

/// Whether this node leads with an open key ring, and all members know backups and rotations.
pub(super) fn leads_unsealed(node: &NodeContext) -> bool {
    !node.crypto.is_sealed() && node.replica.format_version() >= FORMAT_BACKUPS && node.leads()
}
