//! Raft: openraft's storage and network, and the other requests between peers.
//!
//! # Where to change what
//!
//! * The read barrier: `read_index.rs`
//! * Whether a node campaigns in elections: `candidacy.rs`
//! * The vote of a node whose log lost its end: `vote_restriction.rs`
//! * Learners and voters: `membership.rs`
//! * Whether a write fits on the disks: `disk_space.rs`
//! * Opening the disk, and openraft's settings: `open.rs`
//! * The values of those settings: `limits.rs`
//! * Slower timers for tests: `timers.rs`
//! * How the log is stored: `log/`
//! * When changes are large enough for a snapshot: `compaction.rs`
//! * How snapshots are stored: `snapshot/`
//! * How the applied state is stored: `store/`
//! * Which changes wake a member of an edge group: `machine/member_changes.rs`
//! * The cluster's time: `clock/`

mod applied;
mod candidacy;
mod catch_up;
mod clock;
mod compaction;
mod config;
mod contact;
mod disk;
mod disk_space;
mod error;
mod export;
mod format;
mod free_space;
mod leader_transfer;
pub mod limits;
mod log;
mod machine;
mod membership;
pub mod network;
mod open;
pub mod peer;
mod peers;
mod propose;
mod purge;
mod read_index;
mod removal;
mod snapshot;
mod status;
mod stop;
mod store;
#[cfg(test)]
mod tests;
mod timers;
mod types;
mod vote_restriction;

use std::fmt;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

pub(crate) use applied::AppliedPosition;
pub use config::ReplicaConfig;
pub use error::{
    BarrierError, OpenError, ProposeError, RemovalError, StopError, TransferError, WaitError,
};
pub use export::{Export, seed};
pub(crate) use log::shared::Shared as LogShared;
#[cfg(test)]
pub(crate) use log::write_format as write_log_format;
pub(crate) use log::{
    BeforeFirst, EngineError, LogFloor, LogStore, Opened as LogOpened, Reserve, TornMarker,
};
pub(crate) use machine::pin::SnapshotPin;
pub(crate) use machine::shared_state::SharedState;
pub(crate) use machine::{AppliedState, StateMachine};
pub use network::PeerApi;
use openraft::async_runtime::WatchReceiver;
pub use propose::Applied;
pub use read_index::ReadBarrier;
pub(crate) use snapshot::{PartialSnapshot, SnapshotFolder, UnsupportedSnapshot};
pub use status::{MemberStatus, ReplicaRole, ReplicaStatus};
pub(crate) use store::Store;
#[cfg(test)]
pub(crate) use store::wait_until_free;
pub use timers::TimerFactor;
use tokio::sync::broadcast;
use tokio::task::JoinHandle;
pub use types::{ApplyResult, Member, TypeConfig};

use kms_server_state::{Addresses, Change, Index, NodeId};

use self::candidacy::Candidacy;
use self::clock::Clock;
use self::disk::Disk;
use self::membership::Membership;
use self::open::OpenedStorage;
use self::read_index::{LeaderConfirmation, ReadIndexQueue, Recent};
use self::vote_restriction::{RestrictionEnd, VoteRestriction};
use crate::network::{Network, PeerChannels};

pub(crate) type RaftHandle = openraft::Raft<TypeConfig, StateMachine>;

/// A handle to this node's replica; clones are cheap and the same replica.
#[derive(Clone)]
pub struct Replica {
    inner: Arc<Inner>,
}

struct Inner {
    node_id: NodeId,
    member: Member,
    timer_factor: TimerFactor,
    raft: RaftHandle,
    core: Arc<AppliedState>,
    peers: Arc<PeerChannels>,
    rounds: ReadIndexQueue,
    recent: Recent,
    clock: Clock,
    membership: Arc<Membership>,
    disk: Disk,
    floor: LogFloor,
    /// Weak, so that the log closes with Raft and not with the last handle.
    log: Weak<LogShared>,
    vote_restriction: VoteRestriction,
    candidacy: Candidacy,
    /// Held over every removal of a member.
    removing: tokio::sync::Mutex<()>,
    /// Held while this leader transfers leadership.
    handing_over: tokio::sync::Mutex<()>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl fmt::Debug for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica")
            .field("node_id", &self.inner.node_id)
            .finish_non_exhaustive()
    }
}

async fn read_disk(config: ReplicaConfig) -> Result<OpenedStorage, OpenError> {
    tokio::task::spawn_blocking(move || open::open(&config))
        .await
        .map_err(|error| OpenError::Raft(error.to_string()))?
}

impl Replica {
    /// Opens the replica in its directory and takes part in Raft from then on.
    ///
    /// # Errors
    ///
    /// When the directory is newer, damaged, or its log was shortened.
    pub async fn open(config: ReplicaConfig) -> Result<Self, OpenError> {
        let settings = open::raft_config(&config)?;
        let OpenedStorage {
            log,
            core,
            floor,
            tail_dropped,
        } = read_disk(config.clone()).await?;
        let shared = Arc::downgrade(&log.shared());
        let peers = PeerChannels::new(config.connector.clone(), config.hints.clone());
        let reserve = log.shared().reserve().clone();
        let network = Network::new(config.node_id, peers.clone(), core.clone(), reserve.clone());
        let machine = StateMachine::new(core.clone());
        let raft = RaftHandle::build(config.node_id, settings, network, log, machine)
            .await
            .map_err(|error| open::explain(&core, &error))?;
        let candidacy = Candidacy::new(raft.clone(), config.sealed, config.timer_factor);
        let membership = Arc::new(Membership::new(
            &config,
            raft.clone(),
            core.clone(),
            peers.clone(),
            candidacy.clone(),
        ));
        let (rounds, confirming) = ReadIndexQueue::new(LeaderConfirmation {
            own_id: config.node_id,
            raft: raft.clone(),
            peers: peers.clone(),
            timer_factor: config.timer_factor,
        });
        let vote_restriction = VoteRestriction::new(tail_dropped, candidacy.clone());
        let torn = TornMarker::new(&config.dir);
        let watch = RestrictionEnd::new(config.node_id, &raft, &peers, &shared, torn);
        let keeping = disk::reserve_loop(config.dir.clone(), reserve);
        let raising = stop::raise_with_snapshots(raft.clone(), shared.clone(), floor.clone());
        let disk = Disk::new(config.dir, shared.clone());
        let compacting = compaction::snapshot_loop(raft.clone(), core.clone(), disk.clone());
        let tasks = vec![
            sys::task::spawn("read-barrier", confirming),
            sys::task::spawn("membership", membership.clone().run()),
            sys::task::spawn("vote_restriction", vote_restriction.clone().run(watch)),
            sys::task::spawn("candidacy", candidacy.clone().run()),
            sys::task::spawn("format", membership.clone().raise_formats()),
            sys::task::spawn("log-reserve", keeping),
            sys::task::spawn("log-floor", raising),
            sys::task::spawn("compaction", compacting),
        ];
        raft.run();
        let inner = Arc::new(Inner {
            node_id: config.node_id,
            member: config.member,
            timer_factor: config.timer_factor,
            raft,
            core,
            peers,
            rounds,
            recent: Recent::default(),
            clock: Clock::default(),
            membership,
            disk,
            floor,
            log: shared,
            vote_restriction,
            candidacy,
            removing: tokio::sync::Mutex::new(()),
            handing_over: tokio::sync::Mutex::new(()),
            tasks: Mutex::new(tasks),
        });
        Ok(Self { inner })
    }

    pub fn node_id(&self) -> NodeId {
        self.inner.node_id
    }

    pub fn timer_factor(&self) -> TimerFactor {
        self.inner.timer_factor
    }

    /// Reads the state as this node has applied it, perhaps stale. Keep `read` short: apply
    /// waits for it.
    pub fn read<T>(&self, read: impl FnOnce(&Index) -> T) -> T {
        read(&self.inner.core.state.index())
    }

    pub fn applied_index(&self) -> u64 {
        self.inner.core.state.applied_index()
    }

    /// Where a device changed or a gateway was revoked last in what this node has applied, or
    /// later.
    pub fn devices_index(&self) -> u64 {
        self.inner.core.state.devices_index()
    }

    /// Waits until this node has applied at least this much.
    ///
    /// # Errors
    ///
    /// When it did not within `timeout`, or the replica stopped.
    pub async fn wait_applied(&self, at_least: u64, timeout: Duration) -> Result<(), WaitError> {
        let mut applied = self.inner.core.state.watch_applied();
        let reached = applied.wait_for(|index| *index >= at_least);
        match tokio::time::timeout(timeout, reached).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(WaitError::Stopped),
            Err(_) => Err(WaitError::TimedOut { at_least }),
        }
    }

    /// Waits until everything answered before this call began is applied here.
    ///
    /// # Errors
    ///
    /// Without a leader or a quorum, or when this node does not catch up.
    pub async fn read_barrier(&self) -> Result<ReadBarrier, BarrierError> {
        let began = sys::clock::monotonic();
        let index = self.inner.rounds.read_index().await?;
        let timeout = self.timer_factor().scale(limits::BARRIER_APPLY_TIMEOUT);
        match self.wait_applied(index, timeout).await {
            Ok(()) => {
                self.inner.recent.passed(began);
                self.ensure_agreed_time().await;
                Ok(ReadBarrier::passed(index))
            }
            Err(WaitError::TimedOut { .. }) => Err(BarrierError::Behind),
            Err(WaitError::Stopped) => Err(BarrierError::Stopped),
        }
    }

    /// Whether everything that was answered longer ago than this is known to be applied here.
    pub fn is_recent(&self, age: Duration) -> bool {
        self.inner.recent.is_within(age)
    }

    /// The index that a round confirms which starts after this call began; for peers. Only a leader
    /// answers: two followers that take each other for the leader must not wait for each other.
    pub(crate) async fn confirm_read_index(&self) -> Result<u64, BarrierError> {
        match self.leader() {
            Some((leader, _)) if leader == self.inner.node_id => {
                self.inner.rounds.read_index().await
            }
            Some(_) | None => Err(BarrierError::NoLeader),
        }
    }

    /// Changes as this node applies them. A slow receiver gets `Lagged` and must drop what it
    /// cached.
    pub fn changes(&self) -> broadcast::Receiver<Change> {
        self.inner.core.state.watch_changes()
    }

    /// As [`Self::changes`], for a gateway: a member of a group gets only those that concern it.
    pub fn changes_of(&self, gateway_id: &str) -> broadcast::Receiver<Change> {
        if self.read(|index| index.group_of(gateway_id).is_some()) {
            self.inner.core.state.watch_member_changes(gateway_id)
        } else {
            self.changes()
        }
    }

    /// The leader, when one is known, and how it is reached.
    pub fn leader(&self) -> Option<(NodeId, Member)> {
        let leader = self.inner.raft.metrics().borrow_watched().current_leader?;
        Some((leader, self.member(leader)?))
    }

    /// Announces this node's new addresses, repeatedly until they are recorded.
    pub fn announce(&self, addresses: Addresses) {
        self.inner.membership.moved(addresses);
    }

    /// Sets whether this node lacks the root key: such a node leads only if no other can, and then
    /// writes nothing.
    pub fn set_sealed(&self, sealed: bool) {
        self.inner.candidacy.set_sealed(sealed);
    }

    pub(crate) fn raft(&self) -> &RaftHandle {
        &self.inner.raft
    }
}
