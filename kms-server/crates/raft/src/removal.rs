//! Removes a member: whether the others have a quorum without it, and waiting until Raft has
//! removed it.
//!
//! The command that removes a node comes first: it records the decision, even if its leader fails.
//! The membership task of the current leader then removes every member whose identity is revoked
//! from Raft (docs/adr/0011-removal.md).

use std::time::Duration;

use common::reason::{REASON_METADATA, Reason};
use kms_server_state::{IdentityState, Index, NodeId, Role};
use openraft::async_runtime::WatchReceiver;
use openraft::{Instant, RaftMetrics};
use tokio::sync::MutexGuard;
use ward_proto::peer::v1::GetNodeStatusRequest;

use super::Replica;
use super::error::RemovalError;
use super::limits::{
    CONTACT_TIMEOUT, LAG_ENTRIES_MAX, MEMBERSHIP_TIMEOUT, REMOVAL_CHECK_DELAY, REMOVAL_TIMEOUT,
};
use crate::network::{ChannelKind, request_for};
use crate::{TimerFactor, TypeConfig};

impl Replica {
    /// Waits for other removals: two at once could each count the other's node in their quorum.
    pub async fn begin_removal(&self) -> MutexGuard<'_, ()> {
        self.inner.removing.lock().await
    }

    /// Whether this node's removal is recorded, and Raft has not removed it yet.
    pub fn is_leaving(&self, node: NodeId) -> bool {
        self.member(node).is_some() && self.read(|index| is_removed(index, node))
    }

    /// Whether this node is a member that is not being removed: only such a node may forward for
    /// callers.
    pub fn is_member(&self, node: NodeId) -> bool {
        self.member(node).is_some() && !self.read(|index| is_removed(index, node))
    }

    /// Whether the cluster has a quorum without this node. Only the leader knows. Nodes that are
    /// already being removed do not count: they may be switched off as soon as Raft has removed
    /// them.
    ///
    /// If this check passes, and there is a quorum now, then Raft can remove all of them, the dead
    /// ones first: each step leaves as many voters that answer, out of fewer.
    ///
    /// # Errors
    ///
    /// When it is no member, or the remaining voters that answer would be no quorum.
    pub fn check_removal(&self, node: NodeId) -> Result<(), RemovalError> {
        let joined = self.read(|index| index.node(node).is_some());
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        let members = metrics.membership_config.membership();
        if !joined && members.get_node(&node).is_none() {
            return Err(RemovalError::Unknown { node });
        }
        let voters: Vec<_> = members.voter_ids().collect();
        if !voters.contains(&node) {
            return Ok(());
        }
        let left = self.read(|index| staying(&voters, node, |voter| is_removed(index, voter)));
        enough(&left, node, |voter| {
            voter == self.inner.node_id || has_caught_up(&metrics, voter, self.timer_factor())
        })
    }

    /// Waits briefly for voters that have not answered yet: a new leader has no answers at first.
    pub async fn wait_removable(&self, node: NodeId) {
        let deadline = sys::clock::monotonic() + self.timer_factor().scale(REMOVAL_TIMEOUT);
        while matches!(self.check_removal(node), Err(RemovalError::Quorum { .. }))
            && sys::clock::monotonic() < deadline
        {
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until this node's membership is without `node`, and that is committed.
    ///
    /// # Errors
    ///
    /// When that takes too long; the removal continues anyway.
    pub async fn wait_removed(&self, node: NodeId) -> Result<(), RemovalError> {
        let mut metrics = self.inner.raft.metrics();
        let until_removed = async {
            loop {
                let committed = metrics.borrow_watched().committed_membership_config.clone();
                let committed = committed.membership();
                if committed.get_node(&node).is_none() && committed.get_joint_config().len() == 1 {
                    return true;
                }
                if metrics.changed().await.is_err() {
                    return false;
                }
            }
        };
        let timeout = self.timer_factor().scale(MEMBERSHIP_TIMEOUT);
        match tokio::time::timeout(timeout, until_removed).await {
            Ok(true) => Ok(()),
            Ok(false) | Err(_) => Err(RemovalError::Unfinished { node }),
        }
    }

    /// Whether a member answers this leader.
    pub fn is_responding(&self, member: NodeId) -> bool {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        answers(&metrics, member, self.timer_factor())
    }

    /// A member that does not answer now, and the voter that joined in its place; only the leader
    /// knows.
    pub fn replaced(&self) -> Option<(NodeId, NodeId)> {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        let members = metrics.membership_config.membership();
        let votes = |node: NodeId| members.voter_ids().any(|voter| voter == node);
        self.read(|index| {
            let pairs = index
                .nodes()
                .filter_map(|new| Some((new.replaces?, new.node_id)));
            let mut dead = pairs.filter(|(former, new)| {
                let answers = answers(&metrics, *former, self.timer_factor());
                index.node(*former).is_some() && votes(*new) && !answers
            });
            dead.next()
        })
    }

    /// Whether another member reports that this node was removed. It is only asked after a while
    /// without a leader: a removed node has none.
    pub async fn was_removed(&self) -> bool {
        let status = self.status();
        let leads = status.leader == Some(status.node_id);
        if leads || self.inner.candidacy.time_without_leader() < REMOVAL_CHECK_DELAY {
            return false;
        }
        let others = status.members.iter().map(|member| member.node_id);
        let others = others.filter(|node| *node != self.inner.node_id);
        let reports = futures::future::join_all(others.map(|node| self.reports_removed(node)));
        reports.await.contains(&true)
    }

    async fn reports_removed(&self, peer: NodeId) -> bool {
        let mut client = self.inner.peers.client(peer, ChannelKind::Control);
        let call = client.get_node_status(request_for(peer, GetNodeStatusRequest::default()));
        let Ok(Err(status)) = tokio::time::timeout(REMOVAL_TIMEOUT, call).await else {
            return false;
        };
        let reason = status.metadata().get(REASON_METADATA);
        reason.is_some_and(|reason| reason.as_bytes() == Reason::NodeRemoved.as_str().as_bytes())
    }
}

/// Whether a member must be removed from Raft.
pub(super) fn is_removed(index: &Index, node: NodeId) -> bool {
    let identity = index.identity(Role::Node, &node.to_string());
    identity.is_some_and(|identity| identity.state == IdentityState::Revoked)
}

/// Whether Raft can remove `node` now: the other voters that answer, removed or not, are a quorum
/// of those that remain.
pub(super) fn has_quorum_without(
    metrics: &RaftMetrics<TypeConfig>,
    own: NodeId,
    node: NodeId,
    factor: TimerFactor,
) -> Result<(), RemovalError> {
    let voters: Vec<_> = metrics.membership_config.membership().voter_ids().collect();
    if !voters.contains(&node) {
        return Ok(());
    }
    let there = |voter| voter == own || has_caught_up(metrics, voter, factor);
    enough(&staying(&voters, node, |_| false), node, there)
}

/// The voters that remain without `node` and without those that are being removed.
fn staying(voters: &[NodeId], node: NodeId, is_removed: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
    let stays = |voter: &NodeId| *voter != node && !is_removed(*voter);
    voters.iter().copied().filter(stays).collect()
}

/// Whether those of `left` that answer are a quorum of them.
fn enough(
    left: &[NodeId],
    node: NodeId,
    there: impl Fn(NodeId) -> bool,
) -> Result<(), RemovalError> {
    if left.is_empty() {
        return Err(RemovalError::LastVoter { node });
    }
    let missing: Vec<_> = left.iter().copied().filter(|it| !there(*it)).collect();
    let quorum = left.len() / 2 + 1;
    if left.len() - missing.len() >= quorum {
        return Ok(());
    }
    let missing = missing.iter().map(ToString::to_string).collect::<Vec<_>>();
    Err(RemovalError::Quorum {
        node,
        left: left.len(),
        quorum,
        missing: missing.join(", "),
    })
}

pub(super) fn has_caught_up(
    metrics: &RaftMetrics<TypeConfig>,
    voter: NodeId,
    factor: TimerFactor,
) -> bool {
    let last = metrics.last_log_index.unwrap_or_default();
    let matched = metrics.replication.as_ref().and_then(|map| map.get(&voter));
    let matched = matched.and_then(|matched| matched.as_ref());
    matched.is_some_and(|matched| matched.index + LAG_ENTRIES_MAX >= last)
        && answers(metrics, voter, factor)
}

/// Whether one of the last ten heartbeats was answered.
pub(super) fn answers(
    metrics: &RaftMetrics<TypeConfig>,
    member: NodeId,
    factor: TimerFactor,
) -> bool {
    let answered = metrics.heartbeat.as_ref().and_then(|map| map.get(&member));
    let answered = answered.and_then(|at| at.as_ref());
    answered.is_some_and(|at| at.elapsed() <= factor.scale(CONTACT_TIMEOUT))
}

const POLL: Duration = Duration::from_millis(20);

#[cfg(test)]
mod tests {
    use super::*;

    fn check(voters: &[u64], node: u64, there: &[u64], expected: Result<(), &str>) {
        check_after(&[], voters, node, there, expected);
    }

    fn check_after(
        removed: &[u64],
        voters: &[u64],
        node: u64,
        there: &[u64],
        expected: Result<(), &str>,
    ) {
        let voters: Vec<_> = voters.iter().copied().map(NodeId).collect();
        let left = staying(&voters, NodeId(node), |voter| removed.contains(&voter.0));
        let result = enough(&left, NodeId(node), |voter| there.contains(&voter.0));
        match (result, expected) {
            (Ok(()), Ok(())) => {}
            (Err(error), Err(fragment)) => assert!(error.to_string().contains(fragment), "{error}"),
            (result, _) => panic!("{voters:?} without {node}: {result:?}"),
        }
    }

    #[test]
    fn the_remaining_voters_that_answer_must_be_a_quorum() {
        check(&[1, 2, 3], 3, &[1, 2], Ok(()));
        check(&[1, 2, 3], 2, &[1, 3], Ok(()));
        check(&[1, 2, 3], 3, &[1, 3], Err("node_id 2"));
        check(&[1, 2], 2, &[1, 2], Ok(()));
        check(&[1], 1, &[1], Err("last voter"));
        check(&[1, 2, 3, 4], 4, &[1, 2, 4], Ok(()));
        check(&[1, 2, 3, 4, 5], 5, &[1, 2, 5], Err("node_id 3, 4"));
    }

    // Mutation: if nodes that are being removed count, the third of these removals is accepted.
    #[test]
    fn nodes_that_are_being_removed_do_not_count() {
        let voters = [1, 2, 3, 4, 5];
        let there = [1, 2, 3, 4];
        check_after(&[], &voters, 4, &there, Ok(()));
        check_after(&[4], &voters, 3, &there, Ok(()));
        check_after(&[3, 4], &voters, 2, &there, Err("node_id 5"));
        // They do not block removals either: the dead one is removed, then the one that waited for
        // that.
        check_after(&[2], &[1, 2, 3], 3, &[1, 2], Ok(()));
        check_after(&[2], &[1, 2], 1, &[1, 2], Err("last voter"));
    }
}
