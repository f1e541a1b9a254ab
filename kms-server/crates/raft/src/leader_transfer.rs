//! Transfers leadership from one voter to another: which voters could lead, and waiting until one
//! does.
//!
//! As soon as Raft starts the transfer, this leader accepts no more writes and sends no more
//! heartbeats. If the target fails, another voter is elected soon. So everything that can be
//! checked is checked before.

use std::time::Duration;

use kms_server_state::NodeId;
use openraft::RaftMetrics;
use openraft::async_runtime::WatchReceiver;

use super::Replica;
use super::error::TransferError;
use super::limits::{HAND_OVER_TIMEOUT, TRANSFER_TIMEOUT};
use super::removal::{has_caught_up, is_removed};
use crate::TypeConfig;

impl Replica {
    /// The other voters, those with the longest log first; none unless this node leads.
    pub fn transfer_targets(&self) -> Vec<NodeId> {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        longest_logs(&metrics, self.inner.node_id)
    }

    /// Whether `node` could lead instead of this leader. Only the leader knows.
    ///
    /// # Errors
    ///
    /// If it is no voter, is being removed, does not answer or is behind.
    pub fn check_transfer_target(&self, node: NodeId) -> Result<(), TransferError> {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        let members = metrics.membership_config.membership();
        let joined = self.read(|index| index.node(node).is_some());
        if self.read(|index| is_removed(index, node)) && members.get_node(&node).is_some() {
            return Err(TransferError::Leaving { node });
        }
        if !joined && members.get_node(&node).is_none() {
            return Err(TransferError::Unknown { node });
        }
        if !members.voter_ids().any(|voter| voter == node) {
            return Err(TransferError::NoVote { node });
        }
        if has_caught_up(&metrics, node, self.timer_factor()) {
            Ok(())
        } else {
            Err(TransferError::Behind { node })
        }
    }

    /// As [`Self::check_transfer_target`], but waits briefly for a node that has not answered yet:
    /// a new leader has no answers at first.
    ///
    /// # Errors
    ///
    /// As [`Self::check_transfer_target`].
    pub async fn wait_transfer_target(&self, node: NodeId) -> Result<(), TransferError> {
        let deadline = sys::clock::monotonic() + self.timer_factor().scale(TRANSFER_TIMEOUT);
        loop {
            match self.check_transfer_target(node) {
                Err(TransferError::Behind { .. }) if sys::clock::monotonic() < deadline => {
                    tokio::time::sleep(POLL).await;
                }
                checked => return checked,
            }
        }
    }

    /// Transfers leadership to this voter, if this node leads. Returns who leads afterwards:
    /// another node if the target failed, none if there is no leader after a while.
    ///
    /// One at a time: two targets at once would compete. A call that waited finds that another node
    /// already leads.
    pub async fn transfer_to(&self, target: NodeId) -> Option<NodeId> {
        let _turn = self.inner.handing_over.lock().await;
        let own = self.inner.node_id;
        let raft = &self.inner.raft;
        if let Err(error) = raft.trigger().transfer_leader(target).await {
            tracing::warn!(heir = %target, %error, "leadership could not be transferred");
            return None;
        }
        let mut metrics = raft.metrics();
        let handed_over = async {
            loop {
                let leader = metrics.borrow_watched().current_leader;
                if leader.is_some_and(|leader| leader != own) || metrics.changed().await.is_err() {
                    return leader.filter(|leader| *leader != own);
                }
            }
        };
        let timeout = self.timer_factor().scale(HAND_OVER_TIMEOUT);
        match tokio::time::timeout(timeout, handed_over).await {
            Ok(leader) => leader,
            Err(_) => {
                tracing::warn!(heir = %target, "the transfer of leadership timed out");
                None
            }
        }
    }
}

/// The voters except this leader, those with the longest log first.
pub(super) fn longest_logs(metrics: &RaftMetrics<TypeConfig>, own: NodeId) -> Vec<NodeId> {
    let Some(replication) = &metrics.replication else {
        return Vec::new();
    };
    let voters = metrics.membership_config.membership().voter_ids();
    let mut targets: Vec<_> = voters
        .filter(|voter| *voter != own)
        .filter_map(|voter| Some((replication.get(&voter)?.as_ref()?.index, voter)))
        .collect();
    targets.sort_unstable_by(|one, other| other.cmp(one));
    targets.into_iter().map(|(_, voter)| voter).collect()
}

const POLL: Duration = Duration::from_millis(20);
