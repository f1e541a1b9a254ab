//! What the handlers of a node share: the replica, the crypto engine, policies, the audit log,
//! peers.
//!
//! `node::assembly` makes it once, for all listeners.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use common::disk::DiskMonitor;
use common::generation::Generation;
use common::reason::Reason;
use envelope::id::ClusterId;
use futures::future::BoxFuture;
use net::identity::Identity;
use tokio_util::sync::CancellationToken;
use ward_proto::v1::Ailment;

use crate::api::error::ApiError;
use crate::api::forwarded_write::{ForwardedResult, ForwardedWrite};
use crate::api::kmip_listeners::KmipListeners;
use crate::api::node_backups::NodeBackups;
use crate::api::node_checks::NodeChecks;
use crate::api::node_clients::NodeClients;
use crate::api::node_keys::NodeKeys;
use crate::api::provider_keys::ProviderKeys;
use crate::api::recent_readers::RecentReaders;
use crate::api::refused_calls::RefusedCalls;
use crate::api::request_limits::{IdentityRate, RequestPermits};
use crate::api::retention::NodeRetention;
use crate::api::secret_locks::SecretLocks;
use crate::api::write_tasks::{SerialWork, WriteTasks};
use crate::audit::{Audit, AuditRecord, BoundKey};
use crate::containment::{Leases, PendingContainments, Progress};
use crate::crypto::CryptoEngine;
use crate::delivery::{ReceivedReports, RequestedChecks};
use crate::limits::REQUEST_DEADLINE;
use crate::policy;
use crate::quota::Quotas;
use crate::raft::peer::LeaderFitness;
use crate::raft::{Applied, ProposeError, Replica, ReplicaRole};
use crate::state::commands::Command;
use crate::state::{Addresses, Index, NodeId, Proposal, RevokedGateway};
use net::limiter::KeyedLimiter;

/// Executes a forwarded write here, and answers at which index.
pub(crate) type Execute = for<'a> fn(
    &'a Arc<NodeContext>,
    ForwardedWrite,
) -> BoxFuture<'a, Result<(ForwardedResult, u64), ApiError>>;

pub(crate) struct NodeContext {
    pub(crate) id: NodeId,
    pub(crate) cluster_id: ClusterId,
    /// Its own certificate, renewed while it runs.
    pub(crate) identity: Arc<ArcSwap<Identity>>,
    /// Where others connect to it.
    pub(crate) addresses: Addresses,
    /// The replicated state, and how to change it.
    pub(crate) replica: Replica,
    pub(crate) crypto: CryptoEngine,
    /// Its seals and erase keys.
    pub(crate) keys: NodeKeys,
    pub(crate) backups: NodeBackups,
    pub(crate) disks: DiskMonitor,
    /// What it must know before it deletes.
    pub(crate) retention: NodeRetention,
    pub(crate) destruction_wait_min_s: u32,
    /// Whether one operator may change a service that is in use, and approve firmware.
    pub(crate) one_machine: bool,
    /// Locked while a change of routes is decided and proposed.
    pub(crate) route_changes: tokio::sync::Mutex<()>,
    /// Locked while a guarded change is judged and proposed. True if the last one may be in the
    /// log without being applied yet.
    pub(crate) guarded_changes: tokio::sync::Mutex<bool>,
    pub(crate) secret_changes: SecretLocks,
    pub(crate) policies: policy::Engine,
    /// The recent uses at this node by identities with a quota.
    pub(crate) quotas: Quotas,
    pub(crate) audit: Audit,
    /// The key that signs the log's checkpoints, and the proof that it is this node's.
    pub(crate) audit_key: BoundKey,
    /// Who was recently recorded as a reader of the audit log.
    pub(crate) audit_readers: RecentReaders,
    /// The calls of identities that the cluster does not accept.
    pub(crate) refused_calls: RefusedCalls,
    pub(crate) kmip: KmipListeners,
    pub(crate) provider_keys: ProviderKeys,
    pub(crate) peers: NodeClients,
    /// Executes what handlers forward to the leader, where this node leads.
    pub(crate) execute_forwarded: Execute,
    pub(crate) writes: WriteTasks,
    pub(crate) security_reviews: SerialWork,
    /// Which containments this node waits for, and since when.
    pub(crate) waits: PendingContainments,
    pub(crate) leases: Leases,
    pub(crate) deliveries: ReceivedReports,
    pub(crate) service_checks: RequestedChecks,
    /// What it has found out about its seals and about other generations.
    pub(crate) checks: NodeChecks,
    /// Limits watch streams by the caller's SPIFFE URI.
    pub(crate) watches: KeyedLimiter<String>,
    /// Limits streams of uses by the caller's SPIFFE URI.
    pub(crate) use_streams: KeyedLimiter<String>,
    /// How many requests each identity may make, by themselves and on streams.
    pub(crate) rate: IdentityRate,
    /// How many requests are served at once.
    pub(crate) permits: RequestPermits,
    /// Cancelled when the node begins to stop. It still serves, and does what has to happen before
    /// it transfers its leadership.
    pub(crate) stopping: CancellationToken,
    /// Cancelled when the node drains: it ends the streams that would never end.
    pub(crate) draining: CancellationToken,
}

impl NodeContext {
    pub(crate) fn leads(&self) -> bool {
        self.replica.status().role == ReplicaRole::Leader
    }

    /// The longest that a request waits for its answer.
    pub(crate) fn request_deadline(&self) -> Duration {
        self.replica.timer_factor().scale(REQUEST_DEADLINE)
    }

    /// The generation of what this node has applied.
    pub(crate) fn generation(&self) -> Generation {
        Generation::of_index(self.replica.applied_index())
    }

    /// Whether it uses no keys: it lacks the root key, or the cluster is sealed by hand.
    pub(crate) fn is_sealed(&self) -> bool {
        self.crypto.is_sealed() || self.check_manual_seal().is_err()
    }

    /// Checks that the cluster is not sealed by hand.
    ///
    /// # Errors
    /// SEALED.
    pub(crate) fn check_manual_seal(&self) -> Result<(), ApiError> {
        if self.replica.read(|index| index.manual_seal().is_some()) {
            Err(ApiError::new(Reason::Sealed, SEALED_BY_HAND))
        } else {
            Ok(())
        }
    }

    /// Proposes a command of the node itself.
    ///
    /// # Errors
    /// As any write.
    pub(crate) async fn propose(&self, command: Command) -> Result<Applied, ApiError> {
        let proposal = Proposal::internal(self.replica.now_ms(), command);
        Ok(self.replica.propose(proposal).await?)
    }

    /// Begins the audit record of something that the node does by itself.
    pub(crate) fn own_record(&self, action: &str, resource: &str) -> AuditRecord {
        let own = self.identity.load().id().to_string();
        let mut record = AuditRecord::new(sys::clock::wall_ms(), &own, action, resource);
        record.applied_index = self.replica.applied_index();
        record
    }
}

impl NodeContext {
    /// The gateways that have not yet enforced the current order for a device. `term` was read
    /// before the state.
    pub(crate) fn order_progress(&self, index: &Index, term: u64, device_id: &str) -> Progress {
        let now = sys::clock::monotonic();
        let mut progress = self.waits.progress(index, term, device_id, now);
        crate::containment::add_boxes(index, device_id, &mut progress.pending);
        progress
    }

    /// The gateways whose former hosts are to be refused now, each with the last incarnation.
    pub(crate) fn replaced_hosts(&self) -> Vec<(String, u32)> {
        let term = self.replica.term();
        self.replica.read(|index| {
            let now = sys::clock::monotonic();
            self.waits.replaced_hosts(index, term, now)
        })
    }

    /// Revoked gateways whose leases have expired, so that they forward for no device any more.
    pub(crate) fn expired_gateways(&self) -> Vec<RevokedGateway> {
        let term = self.replica.term();
        self.replica.read(|index| {
            let now = sys::clock::monotonic();
            self.waits.expired_gateways(index, term, now)
        })
    }
}

impl NodeContext {
    /// Refuses a change after a failure of the audit log: its record is written only after it is
    /// applied. The record of the refusal finds out whether the log works again.
    ///
    /// # Errors
    /// AUDIT_UNAVAILABLE, or STORAGE_FULL if the Raft log has no space either.
    pub(crate) fn check_audit(&self) -> Result<(), ApiError> {
        if self.audit.is_available() {
            return Ok(());
        }
        if !self.replica.has_space() {
            return Err(ProposeError::StorageFull.into());
        }
        let message = "the audit log cannot be written; free space on its disk or repair it";
        Err(ApiError::new(Reason::AuditUnavailable, message))
    }

    /// How well this node can do what a leader must: open the state, write the audit log and the
    /// Raft log, and date backups.
    pub(crate) fn fitness(&self) -> LeaderFitness {
        if self.crypto.is_sealed() || self.replica.is_stopping() {
            return LeaderFitness::Unable;
        }
        let can_store = self.replica.has_space() && !self.keys.memory().store_failed;
        let able = self.audit.is_available() && can_store;
        match (able, self.clock_problem().is_some()) {
            (false, _) => LeaderFitness::Unfit,
            (true, true) => LeaderFitness::ClockWrong,
            (true, false) => LeaderFitness::Fit,
        }
    }

    /// Whether this node's clock is far from those of most voters, and in which direction.
    pub(crate) fn clock_problem(&self) -> Option<Ailment> {
        let own_ms = sys::clock::wall_ms();
        let agreed_ms = self.replica.agreed_ms();
        let problem = if own_ms < agreed_ms {
            Ailment::ClockBehind
        } else {
            Ailment::ClockAhead
        };
        (own_ms.abs_diff(agreed_ms) > CLOCK_OFFSET_MAX_MS).then_some(problem)
    }
}

/// This node as gRPC serves it: the generated traits are implemented for this type.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) node: Arc<NodeContext>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Leader {
    Here,
    /// Another one, with this API address.
    Elsewhere(String),
    Unknown,
}

impl NodeContext {
    pub(crate) fn leader(&self) -> Leader {
        if self.leads() {
            return Leader::Here;
        }
        match self.replica.leader() {
            Some((id, member)) if id != self.id => Leader::Elsewhere(member.addresses.api),
            // This node was the leader or is about to be: the next one is not known.
            Some(_) | None => Leader::Unknown,
        }
    }
}

/// How far a healthy node's clock may be from the agreed time. It decides no limit, but dates the
/// node's audit records and backups.
const CLOCK_OFFSET_MAX_MS: u64 = 6 * 60 * 60 * 1_000;

/// What callers and `ward cluster status` read while the cluster is sealed by hand.
pub(crate) const SEALED_BY_HAND: &str =
    "the cluster is sealed by hand and uses no keys; an operator ends that with `ward unseal`";
