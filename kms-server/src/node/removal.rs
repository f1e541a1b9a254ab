//! Two background jobs: a node finds out that it was removed, and the leader removes dead members
//! that were replaced.

use std::sync::Arc;
use std::time::Duration;

use crate::api::cluster::remove_node::remove_replaced;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::node::NodeError;
use crate::node::identity_file::IdentityFile;
use crate::node::layout::Layout;
use crate::state::NodeId;

/// Waits until another member reports that this node was removed. Records it, so that the next
/// start ends at once without asking.
pub(super) async fn wait_removed(
    node: &NodeContext,
    layout: &Layout,
    file: &IdentityFile,
) -> NodeError {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if node.replica.was_removed().await {
            break;
        }
    }
    let root = layout.root().to_owned();
    let marked = file.removed();
    let stored = tokio::task::spawn_blocking(move || marked.store(&root)).await;
    if !matches!(stored, Ok(Ok(()))) {
        tracing::warn!(
            "the removal could not be recorded; the next start asks the other members again"
        );
    }
    removed(layout)
}

/// Removes dead members that others have replaced, until the node drains.
pub(super) async fn remove_replaced_nodes(node: &Arc<NodeContext>) {
    let mut seen = None;
    let mut rounds = 0;
    loop {
        tokio::select! {
            () = node.draining.cancelled() => return,
            () = tokio::time::sleep(INTERVAL) => {}
        }
        let fit = node.leads() && !node.crypto.is_sealed();
        let silent = fit.then(|| node.replica.replaced()).flatten();
        // A new leader has no answers at first: a member must be missing for a while.
        rounds = if silent.is_some() && silent == seen {
            rounds + 1
        } else {
            0
        };
        seen = silent;
        if let Some((former, by)) = silent
            && rounds >= SILENT_ROUNDS
            && let Err(error) = remove(node, former, by).await
        {
            tracing::warn!(%former, %error, "a dead member is not removed yet");
        }
    }
}

/// As every write: a node that stops meanwhile waits until it is recorded.
async fn remove(node: &Arc<NodeContext>, former: NodeId, by: NodeId) -> Result<(), ApiError> {
    let own = Arc::clone(node);
    let write = async move { remove_replaced(&own, former, by).await };
    node.writes.run("remove-former-self", write).await
}

/// The end of a removed node.
pub(super) fn removed(layout: &Layout) -> NodeError {
    let path = layout.root().to_owned();
    NodeError::Removed { path }
}

/// Rounds without an answer, beyond the first, after which a member counts as dead.
const SILENT_ROUNDS: u32 = 4;
const INTERVAL: Duration = Duration::from_secs(1);
