//! Changes of the membership: a node that joined becomes a learner, a learner that keeps up becomes
//! a voter, and new addresses are recorded. One change at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use kms_server_state::{Addresses, NodeId};
use openraft::alias::StoredMembershipOf;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{ChangeMembers, RaftMetrics};
use tokio::sync::Mutex;
use ward_proto::peer::v1::AnnounceRequest;

use super::candidacy::Candidacy;
use super::catch_up::{CatchUpTracker, ReplicationProgress};
use super::leader_transfer::longest_logs;
use super::limits::{ANNOUNCE_TIMEOUT, FOUNDING_TIME, MEMBERSHIP_INTERVAL, MEMBERSHIP_TIMEOUT};
use super::removal::{answers, has_quorum_without, is_removed};
use crate::network::{ChannelKind, PeerChannels, request_for};
use crate::{AppliedState, Member, RaftHandle, ReplicaConfig, TimerFactor, TypeConfig};

type Change = ChangeMembers<NodeId, Member>;
type ChangeError = Box<RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

/// Updates the membership: the leader for all members, every node for its own address.
#[derive(Debug)]
pub(super) struct Membership {
    pub(super) own_id: NodeId,
    pub(super) raft: RaftHandle,
    pub(super) core: Arc<AppliedState>,
    pub(super) peers: Arc<PeerChannels>,
    pub(super) candidacy: Candidacy,
    /// Where this node is reached now.
    own: std::sync::Mutex<Addresses>,
    /// For how long a learner keeps up before it votes.
    pub(super) promotion_delay: Duration,
    timer_factor: TimerFactor,
    /// Since when each member keeps up, while this node leads.
    catch_up: std::sync::Mutex<CatchUpTracker>,
    /// When this node began the cluster, if it did so since it started.
    founded: OnceLock<Instant>,
    /// Held over every change: two at once may leave a joint configuration behind.
    changing: Mutex<()>,
}

impl Membership {
    pub(super) fn new(
        config: &ReplicaConfig,
        raft: RaftHandle,
        core: Arc<AppliedState>,
        peers: Arc<PeerChannels>,
        candidacy: Candidacy,
    ) -> Self {
        Self {
            own_id: config.node_id,
            raft,
            core,
            peers,
            candidacy,
            own: std::sync::Mutex::new(config.member.addresses.clone()),
            promotion_delay: config.promotion_delay,
            timer_factor: config.timer_factor,
            catch_up: std::sync::Mutex::default(),
            founded: OnceLock::new(),
            changing: Mutex::new(()),
        }
    }

    /// Notes this node's new addresses.
    pub(super) fn moved(&self, addresses: Addresses) {
        *self.own_addresses() = addresses;
    }

    /// Notes that this node has just begun the cluster.
    pub(super) fn founded(&self) {
        self.founded.get_or_init(sys::clock::monotonic);
    }

    /// How long a member has kept up with this leader; none if it does not.
    pub(super) fn caught_up_for(&self, node: NodeId) -> Option<Duration> {
        self.catch_up().of(node, sys::clock::monotonic())
    }

    /// How long a learner must currently keep up before it becomes a voter.
    pub(super) fn promotion_delay_now(&self) -> Duration {
        let founded = self.founded.get();
        if founded.is_some_and(|at| at.elapsed() < FOUNDING_TIME) {
            Duration::ZERO
        } else {
            self.promotion_delay
        }
    }

    /// Runs until it is aborted.
    pub(super) async fn run(self: Arc<Self>) {
        let mut metrics = self.raft.metrics();
        loop {
            // A change of the metrics, or a while: records and replication move without one too.
            match tokio::time::timeout(MEMBERSHIP_INTERVAL, metrics.changed()).await {
                Ok(Err(_)) => return,
                Ok(Ok(())) => tokio::time::sleep(SETTLE).await,
                Err(_) => {}
            }
            if let Err(error) = self.step().await {
                tracing::warn!(%error, "the membership could not be changed; it is tried again");
            }
        }
    }

    /// Records the addresses of a member. Only the leader can.
    pub(super) async fn record(
        &self,
        node: NodeId,
        addresses: Addresses,
    ) -> Result<(), ChangeError> {
        let membership = self
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .clone();
        let Some(known) = membership.membership().get_node(&node) else {
            return Ok(());
        };
        if known.addresses == addresses {
            return Ok(());
        }
        let public_key = known.public_key.clone();
        let member = Member {
            addresses,
            public_key,
        };
        tracing::info!(%node, peer = %member.addresses.peer, "a member's address has changed");
        self.change(Change::SetNodes(BTreeMap::from([(node, member)])))
            .await
    }

    async fn step(&self) -> Result<(), ChangeError> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let membership = &metrics.membership_config;
        for (node, member) in membership.membership().nodes() {
            self.peers.note(*node, member);
        }
        if metrics.current_leader == Some(self.own_id) {
            self.update_catch_up(&metrics);
            return self.lead(&metrics).await;
        }
        // The next leader measures by itself.
        *self.catch_up() = CatchUpTracker::default();
        self.announce(membership).await;
        Ok(())
    }

    async fn lead(&self, metrics: &RaftMetrics<TypeConfig>) -> Result<(), ChangeError> {
        if self.candidacy.is_sealed() {
            // It leads until another can, and changes nothing meanwhile.
            return Ok(());
        }
        let membership = &metrics.membership_config;
        let own = self.own_addresses().clone();
        self.record(self.own_id, own).await?;
        if membership.membership().get_joint_config().len() > 1 {
            // An interrupted change is completed.
            return self.change(Change::AddVoterIds(BTreeSet::new())).await;
        }
        if let Some(node) = self.next_removed(metrics) {
            return self.remove_member(metrics, node).await;
        }
        if let Some((node, member)) = self.next_learner(membership) {
            tracing::info!(%node, "a node joins as learner");
            let nodes = BTreeMap::from([(node, member)]);
            return self.change(Change::AddNodes(nodes)).await;
        }
        if let Some(node) = self.next_voter(membership) {
            tracing::info!(%node, "learner caught up; promoting it to voter");
            let nodes = BTreeSet::from([node]);
            return self.change(Change::AddVoterIds(nodes)).await;
        }
        Ok(())
    }

    /// A member that was removed from the cluster, is still a member in Raft, and can leave now.
    /// One that cannot leave yet does not block other changes: it may be waiting for them.
    fn next_removed(&self, metrics: &RaftMetrics<TypeConfig>) -> Option<NodeId> {
        let index = self.core.state.index();
        let members = metrics.membership_config.membership().nodes();
        let mut removed = members
            .map(|(node, _)| *node)
            .filter(|node| is_removed(&index, *node));
        removed.find(|node| {
            let spared = has_quorum_without(metrics, self.own_id, *node, self.timer_factor);
            if let Err(error) = &spared {
                tracing::warn!(%node, %error, "a removed member stays in Raft for now");
            }
            spared.is_ok()
        })
    }

    /// Takes a member out of Raft.
    async fn remove_member(
        &self,
        metrics: &RaftMetrics<TypeConfig>,
        node: NodeId,
    ) -> Result<(), ChangeError> {
        if node == self.own_id {
            // This node was elected after its removal: another leader must remove it.
            let target = longest_logs(metrics, self.own_id).first().copied();
            if let Some(target) = target
                && let Err(error) = self.raft.trigger().transfer_leader(target).await
            {
                tracing::warn!(%error, "a removed leader cannot transfer leadership");
            }
            return Ok(());
        }
        tracing::info!(%node, "a removed member leaves");
        let nodes = BTreeSet::from([node]);
        let votes = membership_votes(metrics, node);
        let change = if votes {
            Change::RemoveVoters(nodes)
        } else {
            Change::RemoveNodes(nodes)
        };
        self.change_to(change, Retain::Nobody).await
    }

    /// A node that joined and is not a member yet.
    fn next_learner(
        &self,
        membership: &StoredMembershipOf<TypeConfig>,
    ) -> Option<(NodeId, Member)> {
        let index = self.core.state.index();
        let joined = index
            .nodes()
            .find(|node| membership.membership().get_node(&node.node_id).is_none())?;
        let member = Member {
            addresses: joined.addresses.clone(),
            public_key: joined.public_key.clone(),
        };
        Some((joined.node_id, member))
    }

    /// A learner that has kept up with this leader for long enough.
    fn next_voter(&self, membership: &StoredMembershipOf<TypeConfig>) -> Option<NodeId> {
        let needed = self.promotion_delay_now();
        let mut learners = membership.membership().non_write_voter_ids();
        learners.find(|learner| {
            self.caught_up_for(*learner)
                .is_some_and(|caught_up| caught_up >= needed)
        })
    }

    /// Updates which members keep up.
    fn update_catch_up(&self, metrics: &RaftMetrics<TypeConfig>) {
        let Some(replication) = &metrics.replication else {
            return;
        };
        let members = replication
            .iter()
            .map(|(node, matched)| ReplicationProgress {
                node: *node,
                answers: answers(metrics, *node, self.timer_factor),
                matched: matched.as_ref().map(|matched| matched.index),
            });
        let members: Vec<_> = members.collect();
        let last = metrics.last_log_index.unwrap_or_default();
        self.catch_up()
            .update(sys::clock::monotonic(), last, &members);
    }

    fn catch_up(&self) -> std::sync::MutexGuard<'_, CatchUpTracker> {
        // Each update replaces the last one.
        self.catch_up
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Sends this node's addresses to the others, if the membership has different ones. Not only to
    /// the leader: there may be none before the others reach this node.
    async fn announce(&self, membership: &StoredMembershipOf<TypeConfig>) {
        let own = self.own_addresses().clone();
        let recorded = membership.membership().get_node(&self.own_id);
        if recorded.is_none_or(|member| member.addresses == own) {
            return;
        }
        let others = membership.membership().nodes().map(|(node, _)| *node);
        let telling = others
            .filter(|node| *node != self.own_id)
            .map(|node| self.announce_to(node, &own));
        futures::future::join_all(telling).await;
    }

    async fn announce_to(&self, node: NodeId, own: &Addresses) {
        let mut client = self.peers.client(node, ChannelKind::Control);
        let request = AnnounceRequest {
            api_address: own.api.clone(),
            peer_address: own.peer.clone(),
            join_address: own.join.clone(),
        };
        let announcing = client.announce(request_for(node, request));
        match tokio::time::timeout(ANNOUNCE_TIMEOUT, announcing).await {
            Ok(Ok(_)) => {}
            Ok(Err(status)) => {
                let code = status.code();
                tracing::debug!(%node, ?code, "the announcement was refused");
            }
            Err(_) => tracing::debug!(%node, "the announcement took too long"),
        }
    }

    /// A member that loses its vote remains a learner, so that no node is lost by accident.
    async fn change(&self, change: Change) -> Result<(), ChangeError> {
        self.change_to(change, Retain::Everybody).await
    }

    async fn change_to(&self, change: Change, retain: Retain) -> Result<(), ChangeError> {
        let _changing = self.changing.lock().await;
        let retained = retain == Retain::Everybody;
        let changing = self.raft.change_membership(change, retained);
        match tokio::time::timeout(MEMBERSHIP_TIMEOUT, changing).await {
            Ok(changed) => changed.map(drop).map_err(Box::new),
            // Without a quorum it waits in the log; the next step checks the result.
            Err(_) => Ok(()),
        }
    }

    fn own_addresses(&self) -> std::sync::MutexGuard<'_, Addresses> {
        // Replaced in one step.
        self.own
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

/// Which members remain learners after a change took their vote.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Retain {
    Everybody,
    Nobody,
}

fn membership_votes(metrics: &RaftMetrics<TypeConfig>, node: NodeId) -> bool {
    let mut voters = metrics.membership_config.membership().voter_ids();
    voters.any(|voter| voter == node)
}

/// Metrics change with every entry: after one change, wait so long before looking.
const SETTLE: Duration = Duration::from_millis(20);
