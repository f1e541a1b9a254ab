//! RemoveNode: removes a member permanently.
//!
//! Only the leader does it, and never to itself: a leader that is to be removed first transfers its
//! leadership, and names the next leader. Raft would let a leader commit its own removal, but then
//! no node could return the result to the caller.

use std::sync::Arc;

use common::reason::Reason;
use ward_proto::admin::v1::{RemoveNodeRequest, RemoveNodeResponse};

use super::fitness::better_leader;
use crate::api::context::NodeContext;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::{RequestContext, finish};
use crate::audit::AuditRecord;
use crate::policy::{Action, RequestAttributes, Resource};
use crate::raft::peer::LeaderFitness;
use crate::state::commands::{Command, RemoveNode};
use crate::state::{NodeId, Proposal};

pub(crate) async fn remove(
    call: &RequestContext,
    request: RemoveNodeRequest,
) -> Result<RemoveNodeResponse, ApiError> {
    let action = Action::RemoveNode;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let node_id = NodeId(request.node_id);
    let mut record = call.record(action.name(), &resource(node_id));
    let made = attempt(call, node_id, &intent, &mut record).await;
    let (index, _durable) = call.finish(record, made).await?;
    // Decided and recorded; Raft does the rest.
    call.node.replica.wait_removed(node_id).await?;
    let members = call.node.replica.status().members;
    let voters = members.iter().filter(|member| member.voter);
    Ok(RemoveNodeResponse {
        voters: voters.map(|member| member.node_id.0).collect(),
        applied: convert::applied(index),
    })
}

async fn attempt(
    call: &RequestContext,
    node_id: NodeId,
    intent: &WriteIntent,
    record: &mut AuditRecord,
) -> Result<u64, ApiError> {
    let action = Action::RemoveNode;
    let replica = &call.node.replica;
    let _lock = replica.begin_removal().await;
    let is_leaving = replica.is_leaving(node_id);
    if is_leaving || node_id == call.node.id {
        let barrier = call.barrier().await?;
        match call.authorize_recorded(record, action, Resource::Cluster, RequestAttributes::None) {
            // Nothing is removed here: the next leader demands the approval, or the removal had
            // one.
            Err(failure) if failure.reason == Reason::ApprovalRequired => {}
            authorized => drop(authorized?),
        }
        replica.check_removal(node_id)?;
        if node_id == call.node.id {
            return Err(transfer_leadership(&call.node).await);
        }
        // An earlier request decided it; this caller only waits.
        return Ok(barrier.index());
    }
    replica.wait_removable(node_id).await;
    let made = propose(call, intent, OnConflict::Retry, record, |_barrier| {
        let authorized = call.authorize_on_cluster(action)?;
        replica.check_removal(node_id)?;
        Ok((authorized, Command::RemoveNode(RemoveNode { node_id })))
    });
    Ok(made.await?.index)
}

/// Transfers leadership, and names the next leader, where the caller's client repeats the request.
async fn transfer_leadership(node: &NodeContext) -> ApiError {
    let Some(target) = better_leader(node, LeaderFitness::Unfit).await else {
        let message = "the leader is to be removed, and no other voter can lead now; check that \
                       one is up, unsealed and able to write its audit log";
        return ApiError::new(Reason::QuorumAtRisk, message);
    };
    let leader = node.replica.transfer_to(target).await;
    let member = leader.and_then(|leader| node.replica.member(leader));
    ApiError::not_leader(member.map(|member| member.addresses.api))
}

/// Removes the member that a node has replaced by joining. No operator requests it: the one who
/// made the join token was permitted to remove nodes. The audit record names this node.
pub(crate) async fn remove_replaced(
    node: &Arc<NodeContext>,
    replaced: NodeId,
    by: NodeId,
) -> Result<(), ApiError> {
    let own = node.identity.load().id().to_string();
    let now_ms = sys::clock::wall_ms();
    let action = Action::RemoveNode.name();
    let mut record = AuditRecord::new(now_ms, &own, action, &resource(replaced));
    record.applied_index = node.replica.applied_index();
    let lock = node.replica.begin_removal().await;
    let made = async {
        node.replica.read_barrier().await?;
        node.replica.check_removal(replaced)?;
        let command = Command::RemoveNode(RemoveNode { node_id: replaced });
        Ok(node
            .replica
            .propose(Proposal::internal(now_ms, command))
            .await?)
    };
    let made = made.await;
    drop(lock);
    finish(node, record, made).await?;
    tracing::info!(former = %replaced, %by, "removed a member that another node has replaced");
    Ok(())
}

pub(super) fn resource(node: NodeId) -> String {
    format!("node/{node}")
}
