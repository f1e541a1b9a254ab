//! Writes that any node accepts and the leader executes. A write is forwarded once, never further.
//!
//! Only members forward, through the peer listener. They vouch for the caller, whose status the
//! leader checks again. A removed member vouches for nobody, also while Raft still has it.

use std::sync::Arc;

use bytes::Bytes;
use common::reason::Reason;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::forwarded_write::{ForwardedResult, ForwardedWrite};
use crate::state::NodeId;

/// Executes a write here if this node leads, or else at the leader.
///
/// # Errors
/// NO_LEADER, or what the leader refused. UNAVAILABLE if it was replaced before it answered: the
/// write may have happened then.
pub(crate) async fn to_leader(
    node: &Arc<NodeContext>,
    write: ForwardedWrite,
) -> Result<(ForwardedResult, u64), ApiError> {
    if node.leads() {
        return execute(node, write).await;
    }
    let Some((leader, member)) = node.replica.leader().filter(|(id, _)| *id != node.id) else {
        return Err(ApiError::not_leader(None));
    };
    let encoded = postcard::to_vec(&write)
        .map_err(|_| ApiError::internal("a write cannot be encoded for the leader"))?;

    // The caller of such a write may get no second answer, so the first is worth the wait.
    let uses_token = matches!(
        write,
        ForwardedWrite::Join(_) | ForwardedWrite::Login(_) | ForwardedWrite::LinkedLogin(..)
    );
    let answer = tokio::select! {
        biased;
        answer = node.peers.forward(leader, &member, encoded.into()) => answer?,
        () = node.replica.leader_replaced(leader), if !uses_token => {
            let message = "the leader has changed; a write may have happened, repeat it as it was";
            return Err(ApiError::new(Reason::Unavailable, message));
        }
    };

    let outcome = postcard::from_bytes(&answer.outcome).map_err(|_| {
        ApiError::new(
            Reason::VersionNewer,
            "the leader's answer is not understood",
        )
    })?;
    Ok((outcome, answer.index))
}

/// Executes a write that a member forwarded. If this node does not lead any more, it answers
/// NOT_LEADER and forwards nothing.
///
/// # Errors
/// The error of the verb; UNAVAILABLE for a removed member, whose clients then ask another one.
pub(crate) async fn execute_forwarded(
    node: &Arc<NodeContext>,
    from: NodeId,
    intent: &[u8],
) -> Result<(Bytes, u64), ApiError> {
    // A new leader may not have applied a removal that an earlier one has confirmed.
    node.replica.read_barrier().await?;
    if !node.replica.is_member(from) {
        let message = "this node was removed from the cluster; ask another";
        return Err(ApiError::new(Reason::Unavailable, message));
    }
    let write = postcard::from_bytes(intent)
        .map_err(|_| ApiError::invalid("the forwarded write cannot be decoded"))?;
    let (result, index) = execute(node, write).await?;
    let outcome = postcard::to_vec(&result)
        .map_err(|_| ApiError::internal("the result of a forwarded write cannot be encoded"))?;
    Ok((outcome.into(), index))
}

/// Runs in a task of its own, so that no deadline, of the caller or the peer, ends a write before
/// its audit record is durable.
async fn execute(
    node: &Arc<NodeContext>,
    forwarded: ForwardedWrite,
) -> Result<(ForwardedResult, u64), ApiError> {
    let own = Arc::clone(node);
    let write = async move { (own.execute_forwarded)(&own, forwarded).await };
    node.writes.run("forwarded-write", write).await
}
