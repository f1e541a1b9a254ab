//! A node whose log lost its end neither votes nor campaigns until it has caught up
//! (docs/adr/0010-vote-restriction.md).
//!
//! What it lost may have been acknowledged: a flipped bit looks like a torn write. With its vote, a
//! leader could be elected that lacks acknowledged entries. So the node does not vote or campaign
//! until it has received everything from a leader.
//!
//! After a power cut of all nodes every log may end in a torn write, and nobody would ever lead.
//! Therefore the node asks the other voters how far their logs go. Once all have answered, it votes
//! only for candidates whose log is at least as long as the longest of these, itself included: that
//! log has every acknowledged entry that still exists. The marker on disk remains until the node
//! has caught up.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use kms_server_state::NodeId;
use openraft::alias::LogIdOf;
use openraft::async_runtime::WatchReceiver;
use openraft::{RaftMetrics, ServerState};

use super::candidacy::Candidacy;
use super::limits::{VOTE_RESTRICTION_INTERVAL, VOTE_RESTRICTION_TIMEOUT};
use crate::network::{PeerChannels, last_log_of};
use crate::{LogShared, RaftHandle, TornMarker, TypeConfig};

type LogId = LogIdOf<TypeConfig>;

/// Whether this node's vote is restricted, and for which candidates.
#[derive(Clone, Debug)]
pub(super) struct VoteRestriction {
    over: Arc<AtomicBool>,
    /// The shortest log that this node votes for meanwhile; none until the others have reported
    /// theirs.
    at_least: Arc<Mutex<Option<Option<LogId>>>>,
    candidacy: Candidacy,
}

pub(super) struct RestrictionEnd {
    own_id: NodeId,
    raft: RaftHandle,
    peers: Arc<PeerChannels>,
    log: Weak<LogShared>,
    torn: TornMarker,
}

impl VoteRestriction {
    /// Begins a vote restriction if the log lost its end. Before Raft runs.
    pub(super) fn new(tail_dropped: bool, candidacy: Candidacy) -> Self {
        if tail_dropped {
            tracing::warn!("torn log tail truncated; votes restricted until caught up");
            candidacy.set_torn(true);
        }
        Self {
            over: Arc::new(AtomicBool::new(!tail_dropped)),
            at_least: Arc::default(),
            candidacy,
        }
    }

    /// Whether this node votes without restriction.
    pub(super) fn is_over(&self) -> bool {
        self.over.load(Ordering::Acquire)
    }

    /// Whether this node votes for a candidate with this log.
    pub(super) fn may_vote_for(&self, last: Option<&LogId>) -> bool {
        let at_least = *self.at_least();
        self.is_over() || at_least.is_some_and(|at_least| last >= at_least.as_ref())
    }

    /// Waits for the end of the restriction.
    pub(super) async fn run(self, watch: RestrictionEnd) {
        if self.is_over() {
            return;
        }
        let began = sys::clock::monotonic();
        let mut metrics = watch.raft.metrics();
        loop {
            let now = metrics.borrow_watched().clone();
            let Some(log) = watch.log.upgrade() else {
                return;
            };
            if has_caught_up(&now, &log) {
                break;
            }
            let own = log.last();
            drop(log);
            let wait_for_all = began.elapsed() < VOTE_RESTRICTION_TIMEOUT;
            // Not only while no leader is known: the one that the vote names may have stopped long
            // ago.
            if let Some(longest) = watch.longest(&now, own, wait_for_all).await {
                self.vote_from(longest, own);
            }
            // Wait for either: metrics that change, or a log that becomes durable.
            let changed = tokio::time::timeout(VOTE_RESTRICTION_INTERVAL, metrics.changed()).await;
            if matches!(changed, Ok(Err(_))) {
                return;
            }
        }
        let torn = watch.torn.clone();
        let cleared = tokio::task::spawn_blocking(move || torn.clear()).await;
        if !matches!(cleared, Ok(Ok(()))) {
            tracing::warn!(
                "the marker of the torn log remains; the next start restricts votes again"
            );
        }
        tracing::info!("log caught up; vote restriction lifted");
        self.over.store(true, Ordering::Release);
        self.candidacy.set_torn(false);
    }

    fn vote_from(&self, longest: Option<LogId>, own: Option<LogId>) {
        let raised = {
            let mut at_least = self.at_least();
            let raised = at_least.flatten().max(longest);
            if at_least.replace(raised) != Some(raised) {
                tracing::warn!(?raised, "voting only for candidates with at least this log");
            }
            raised
        };
        self.candidacy.set_torn(own < raised);
    }

    fn at_least(&self) -> MutexGuard<'_, Option<Option<LogId>>> {
        // Replaced in one step.
        self.at_least.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RestrictionEnd {
    pub(super) fn new(
        own_id: NodeId,
        raft: &RaftHandle,
        peers: &Arc<PeerChannels>,
        log: &Weak<LogShared>,
        torn: TornMarker,
    ) -> Self {
        Self {
            own_id,
            raft: raft.clone(),
            peers: peers.clone(),
            log: log.clone(),
            torn,
        }
    }

    /// The longest log among the voters; none until all have answered or the time is up.
    async fn longest(
        &self,
        now: &RaftMetrics<TypeConfig>,
        own: Option<LogId>,
        wait_for_all: bool,
    ) -> Option<Option<LogId>> {
        if now.state == ServerState::Learner {
            return None;
        }
        let membership = now.membership_config.membership();
        let others: Vec<_> = membership
            .voter_ids()
            .filter(|voter| *voter != self.own_id)
            .filter_map(|voter| Some((voter, membership.get_node(&voter)?.clone())))
            .collect();
        let queries = others.iter().map(|(voter, member)| {
            self.peers.note(*voter, member);
            last_log_of(&self.peers, *voter, now.vote, own)
        });
        let logs = futures::future::join_all(queries).await;
        if wait_for_all && logs.iter().any(Option::is_none) {
            return None;
        }
        logs.into_iter().flatten().chain([own]).max()
    }
}

/// Whether this node has, on disk, all that was committed when its leader began, and what that
/// leader has committed since. Only an entry of its own term shows that the leader knows.
fn has_caught_up(now: &RaftMetrics<TypeConfig>, log: &LogShared) -> bool {
    let Some(committed) = now.cluster_committed else {
        return false;
    };
    now.current_leader.is_some()
        && committed.leader_id.term == now.current_term
        && now.last_applied >= Some(committed)
        && log.durable_last() >= Some(committed.index)
}
