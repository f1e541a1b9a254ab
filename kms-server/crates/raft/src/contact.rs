//! What a leader knows of the other members: whether they answer, and how far they have replicated.

use std::time::Duration;

use kms_server_state::NodeId;
use openraft::Instant;
use openraft::async_runtime::WatchReceiver;
use ward_proto::peer::v1::{LeaderView, MemberContact};

use super::Replica;
use super::limits::ELECTION_TIMEOUT_MAX_MS;
use super::removal::{answers, is_removed};

impl Replica {
    /// What this node sees of its cluster; none unless it leads.
    pub fn leader_view(&self) -> Option<LeaderView> {
        let metrics = self.inner.raft.metrics().borrow_watched().clone();
        let last = metrics.last_log_index.unwrap_or_default();
        let replication = metrics.replication.as_ref()?;
        let full = self.inner.peers.full();
        let contact = |node: &NodeId| {
            let matched = replication.get(node).and_then(Option::as_ref);
            let answered = metrics.heartbeat.as_ref().and_then(|map| map.get(node));
            let answered = answered.and_then(Option::as_ref);
            MemberContact {
                node_id: node.0,
                last_contact_ms: answered.map(|at| millis(at.elapsed())),
                heard: answers(&metrics, *node, self.timer_factor()),
                lag_entries: last.saturating_sub(matched.map_or(0, |matched| matched.index)),
                steady_ms: self.inner.membership.caught_up_for(*node).map(millis),
                leaving: self.read(|index| is_removed(index, *node)),
                full: full.contains(node),
            }
        };
        let members = metrics.membership_config.membership().nodes();
        let others = members.map(|(node, _)| node);
        let others = others.filter(|node| **node != self.inner.node_id);
        Some(LeaderView {
            members: others.map(contact).collect(),
            steady_needed_ms: millis(self.inner.membership.promotion_delay_now()),
        })
    }

    /// The members that do not answer this leader. `None` unless it leads and a quorum has
    /// confirmed that within its lease: otherwise this node may be the one that is cut off.
    pub fn unreachable_members(&self) -> Option<Vec<NodeId>> {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let confirmed = metrics.last_quorum_acked.as_ref()?;
        let factor = self.timer_factor();
        if millis(confirmed.elapsed()) > factor.scale_ms(ELECTION_TIMEOUT_MAX_MS) {
            return None;
        }

        let members = metrics.membership_config.membership().nodes();
        let unreachable = members
            .map(|(node, _)| *node)
            .filter(|node| *node != self.inner.node_id && !answers(&metrics, *node, factor));
        Some(unreachable.collect())
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
