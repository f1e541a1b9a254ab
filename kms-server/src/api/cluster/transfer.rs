//! TransferLeadership: makes another voter the leader.
//!
//! Everything that could keep the other voter from leading is checked first, because this leader
//! accepts no writes once the transfer has begun. The audit record is in this node's log, whoever
//! leads when it is written.

use common::reason::Reason;
use ward_proto::admin::v1::{TransferLeadershipRequest, TransferLeadershipResponse};

use super::fitness;
use super::remove_node::resource;
use crate::api::context::NodeContext;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::audit::AuditRecord;
use crate::policy::{Action, RequestAttributes, Resource};
use crate::raft::TransferError;
use crate::raft::peer::LeaderFitness;
use crate::state::NodeId;

pub(crate) async fn transfer(
    call: &RequestContext,
    request: TransferLeadershipRequest,
) -> Result<TransferLeadershipResponse, ApiError> {
    let whom = match request.node_id {
        0 => "cluster".to_owned(),
        node => resource(NodeId(node)),
    };
    let mut record = call.record(Action::TransferLeadership.name(), &whom);
    let made = attempt(call, &request, &mut record).await;
    let ((leader, index), _durable) = call.finish(record, made).await?;
    Ok(TransferLeadershipResponse {
        leader: leader.0,
        applied: convert::applied(index),
    })
}

/// The leader afterwards, and an index that it has confirmed.
async fn attempt(
    call: &RequestContext,
    request: &TransferLeadershipRequest,
    record: &mut AuditRecord,
) -> Result<(NodeId, u64), ApiError> {
    let node = &*call.node;
    let barrier = call.barrier().await?;
    let action = Action::TransferLeadership;
    let _authorized =
        call.authorize_recorded(record, action, Resource::Cluster, RequestAttributes::None)?;
    // Another request, or an election, may have been faster: a barrier passes on a follower too.
    if !node.leads() {
        return Err(elsewhere(node));
    }
    let target = match choose_target(node, request).await {
        // A former leader does not know whether others can lead.
        Err(_) if !node.leads() => return Err(elsewhere(node)),
        chosen => chosen?,
    };
    if target == node.id {
        return Ok((target, barrier.index()));
    }
    let leader = node.replica.transfer_to(target).await;
    if leader != Some(target) {
        let leader = leader.and_then(|it| Some((it, node.replica.member(it)?)));
        return Err(TransferError::NotTaken {
            node: target,
            leader,
        }
        .into());
    }
    // The new leader confirms it with a round of messages: it has not only won the vote.
    let confirmed = call.barrier().await?.index();
    tracing::info!(heir = %target, "leadership was transferred as requested");
    Ok((target, confirmed))
}

/// Sends the caller to the present leader.
fn elsewhere(node: &NodeContext) -> ApiError {
    let leader = node.replica.leader().filter(|(it, _)| *it != node.id);
    ApiError::not_leader(leader.map(|(_, member)| member.addresses.api))
}

/// The next leader; this node where nothing is left to do.
async fn choose_target(
    node: &NodeContext,
    request: &TransferLeadershipRequest,
) -> Result<NodeId, ApiError> {
    match request.node_id {
        // The response to an earlier attempt was lost, or another operator was faster.
        0 if ![0, node.id.0].contains(&request.from_node_id) => Ok(node.id),
        0 => fittest_target(node).await,
        named => check_target(node, NodeId(named)).await,
    }
}

/// The fittest voter that has caught up. It is at least as fit as this leader, or else it would
/// soon transfer leadership again.
async fn fittest_target(node: &NodeContext) -> Result<NodeId, ApiError> {
    let targets = node.replica.transfer_targets();
    // All at once: each check may wait.
    let checks = targets
        .iter()
        .map(|target| node.replica.wait_transfer_target(*target));
    let checked = futures::future::join_all(checks).await;
    let able = targets.into_iter().zip(checked);
    let able = able.filter_map(|(target, checked)| checked.is_ok().then_some(target));
    let found = fitness::fittest(node, able.collect(), LeaderFitness::Unable).await;
    match found.filter(|(fitness, _)| shortcoming(*fitness, node.fitness()).is_none()) {
        Some((_, target)) => Ok(target),
        None => {
            let message = "no other voter can lead as well now; `ward cluster status` shows what \
                           is wrong with each";
            Err(ApiError::new(Reason::CannotLead, message))
        }
    }
}

/// The named node, if it can lead.
async fn check_target(node: &NodeContext, target: NodeId) -> Result<NodeId, ApiError> {
    if target == node.id {
        return Ok(target);
    }
    node.replica.wait_transfer_target(target).await?;
    let fitness = fitness::fitness_of(node, target).await;
    match shortcoming(fitness, node.fitness()) {
        None => Ok(target),
        Some(what) => {
            let message = format!("node_id {target} {what}, or name another");
            Err(ApiError::new(Reason::CannotLead, message))
        }
    }
}

/// Why a node does not take over from a leader, by the fitness of both; none where it does.
fn shortcoming(fitness: LeaderFitness, leaders: LeaderFitness) -> Option<&'static str> {
    if fitness == LeaderFitness::Unable {
        return Some("is sealed, about to stop, or does not answer; unseal or start it");
    }
    if fitness >= leaders {
        return None;
    }
    Some(if fitness == LeaderFitness::Unfit {
        "is less healthy than the leader: it cannot write its audit log or has no space on its \
         disk; check that node"
    } else {
        "is less healthy than the leader: its clock is far from the others'; correct it"
    })
}

#[cfg(test)]
mod tests {
    use LeaderFitness::{ClockWrong, Fit, Unable, Unfit};

    use super::*;

    #[track_caller]
    fn check(fitness: LeaderFitness, leaders: LeaderFitness, expected: Option<&str>) {
        match (shortcoming(fitness, leaders), expected) {
            (None, None) => {}
            (Some(message), Some(part)) => assert!(message.contains(part), "{message}"),
            (message, _) => panic!("{fitness:?} after {leaders:?}: {message:?}"),
        }
    }

    #[test]
    fn a_node_that_is_less_fit_than_the_leader_does_not_take_over() {
        check(
            Unfit,
            Fit,
            Some("less healthy than the leader: it cannot write"),
        );
        check(Unfit, ClockWrong, Some("no space on its disk"));
        check(
            ClockWrong,
            Fit,
            Some("less healthy than the leader: its clock"),
        );
        for leaders in [Unable, Unfit, ClockWrong, Fit] {
            check(
                Unable,
                leaders,
                Some("sealed, about to stop, or does not answer"),
            );
        }
    }

    #[test]
    fn a_node_that_is_at_least_as_fit_as_the_leader_takes_over() {
        for (fitness, leaders) in [
            (Fit, Fit),
            (Fit, ClockWrong),
            (Fit, Unable),
            (ClockWrong, ClockWrong),
            (ClockWrong, Unfit),
            (Unfit, Unfit),
            (Unfit, Unable),
        ] {
            check(fitness, leaders, None);
        }
    }
}
