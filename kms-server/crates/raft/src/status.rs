//! What a node knows of itself and the members, without any request.

use kms_server_state::NodeId;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;

use super::Replica;
use crate::Member;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplicaRole {
    Leader,
    Follower,
    /// Catches up; no vote.
    #[default]
    Learner,
    Candidate,
    /// Stopped, by request or by a failing disk.
    Stopped,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub node_id: NodeId,
    pub member: Member,
    pub voter: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaStatus {
    pub node_id: NodeId,
    pub role: ReplicaRole,
    /// Who leads, when known.
    pub leader: Option<NodeId>,
    pub term: u64,
    pub last_log_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    /// All members that it knows, by id.
    pub members: Vec<MemberStatus>,
}

impl Replica {
    pub fn term(&self) -> u64 {
        self.inner.raft.metrics().borrow_watched().current_term
    }

    /// Waits until this node knows another leader than `former`, or has stopped.
    pub async fn leader_replaced(&self, former: NodeId) {
        let mut metrics = self.inner.raft.server_metrics();
        loop {
            let leader = metrics.borrow_watched().current_leader;
            let is_replaced = leader.is_some_and(|leader| leader != former);
            if is_replaced || metrics.changed().await.is_err() {
                return;
            }
        }
    }

    /// How many members there are, as this node knows it; at least itself.
    pub fn members_count(&self) -> usize {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        membership.nodes().count().max(1)
    }

    pub fn status(&self) -> ReplicaStatus {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let voters: Vec<NodeId> = membership.voter_ids().collect();
        let members = membership.nodes().map(|(node_id, member)| MemberStatus {
            node_id: *node_id,
            member: member.clone(),
            voter: voters.contains(node_id),
        });
        let role = match metrics.running_state {
            Ok(()) => role(metrics.state),
            Err(_) => ReplicaRole::Stopped,
        };
        ReplicaStatus {
            node_id: self.inner.node_id,
            role,
            leader: metrics.current_leader,
            term: metrics.current_term,
            last_log_index: metrics.last_log_index.unwrap_or_default(),
            applied_index: self.applied_index(),
            snapshot_index: metrics.snapshot.map_or(0, |log_id| log_id.index),
            members: members.collect(),
        }
    }
}

fn role(state: ServerState) -> ReplicaRole {
    match state {
        ServerState::Learner => ReplicaRole::Learner,
        ServerState::Follower => ReplicaRole::Follower,
        ServerState::Candidate => ReplicaRole::Candidate,
        ServerState::Leader => ReplicaRole::Leader,
        ServerState::Shutdown => ReplicaRole::Stopped,
    }
}
