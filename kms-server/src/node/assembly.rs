//! Assembles a node: opens what is on disk and connects the parts. Nothing is served yet.

use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;

use arc_swap::ArcSwap;
use common::disk::DiskMonitor;
use net::identity::{Identity, IdentityDir};
use tokio_util::sync::CancellationToken;

use crate::api::context::NodeContext;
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
use crate::audit::{Audit, AuditConfig, BoundKey, LogName};
use crate::backup::{KnownTarget, RollbackSearch, TargetSettings};
use crate::config::Config;
use crate::containment::{Leases, PendingContainments};
use crate::crypto::CryptoEngine;
use crate::delivery::{ReceivedReports, RequestedChecks};
use crate::limits::{
    IDENTITY_REQUESTS_PER_SECOND, USE_STREAMS_MAX, USE_STREAMS_PER_IDENTITY_MAX, WATCHES_MAX,
    WATCHES_PER_IDENTITY_MAX,
};
use crate::listener::configs::TlsConfigs;
use crate::listener::peer_connector::NodeConnector;
use crate::listener::peer_verifier::KnownPeers;
use crate::node::NodeError;
use crate::node::identity_file::IdentityFile;
use crate::node::known_peers::ReplicaPeers;
use crate::node::layout::Layout;
use crate::node::listeners::Listeners;
use crate::policy;
use crate::quota::Quotas;
use crate::raft::{Member, OpenError, Replica, ReplicaConfig};
use crate::seal::EraseKeys;
use crate::state::{Addresses, FORMAT_VERSION, Index, NodeId};
use net::limiter::KeyedLimiter;

pub(super) struct NodeParts {
    pub(super) node: Arc<NodeContext>,
    /// What the listeners present and demand.
    pub(super) configs: Arc<TlsConfigs>,
    pub(super) known: Arc<dyn KnownPeers>,
}

/// Opens the identity, the audit log and the replica of `layout`.
pub(super) async fn assemble(
    config: &Config,
    layout: &Layout,
    file: &IdentityFile,
    listeners: &Listeners,
) -> Result<NodeParts, NodeError> {
    // First, so that a start on a full disk can use the reserve.
    let disks = watch_disks(config, layout);
    let identity = IdentityDir::new(layout.tls()).load()?;
    let member = own_member(&identity, listeners.advertised(config))?;
    let identity = Arc::new(ArcSwap::from_pointee(identity));
    let connector = NodeConnector::new(Arc::clone(&identity));
    let (audit, audit_key) = open_audit(layout, file, &identity.load())?;
    let replica = Replica::open(ReplicaConfig {
        node_id: file.node_id,
        dir: layout.root().to_owned(),
        member,
        hints: hints(config),
        connector: connector.clone(),
        initialised: file.initialised,
        // An existing member has a root key to unseal; a new one has none yet.
        sealed: file.initialised,
        format_known: FORMAT_VERSION,
        promotion_delay: config.promotion_delay,
        snapshot_entries: config.snapshot_entries,
        timer_factor: config.timer_factor,
        mark_initialised: marker(layout.root().to_owned(), file.clone()),
    })
    .await?;
    replica.read(check_format)?;
    let node = Arc::new(NodeContext {
        id: file.node_id,
        cluster_id: file.cluster_id,
        identity,
        addresses: listeners.advertised(config),
        retention: NodeRetention::open(layout.root(), &replica),
        backups: node_backups(config, file, &replica),
        replica,
        crypto: CryptoEngine::sealed(),
        keys: NodeKeys::new(config.seals.clone(), EraseKeys::new(layout.root())),
        destruction_wait_min_s: config.destruction_wait_min_s,
        one_machine: config.one_machine,
        route_changes: tokio::sync::Mutex::default(),
        guarded_changes: tokio::sync::Mutex::default(),
        secret_changes: SecretLocks::default(),
        policies: policy::Engine::built_in().map_err(NodeError::Policy)?,
        quotas: Quotas::default(),
        audit,
        audit_key,
        disks,
        audit_readers: RecentReaders::default(),
        provider_keys: ProviderKeys::new(),
        refused_calls: RefusedCalls::default(),
        kmip: KmipListeners::default(),
        peers: NodeClients::new(connector, config.timer_factor),
        execute_forwarded: crate::api::execute_forwarded::execute,
        writes: WriteTasks::new(),
        security_reviews: SerialWork::default(),
        waits: PendingContainments::new(config.lease),
        leases: Leases::default(),
        deliveries: ReceivedReports::default(),
        service_checks: RequestedChecks::default(),
        checks: NodeChecks::new(layout.root()),
        watches: KeyedLimiter::new(WATCHES_MAX, WATCHES_PER_IDENTITY_MAX),
        use_streams: KeyedLimiter::new(USE_STREAMS_MAX, USE_STREAMS_PER_IDENTITY_MAX),
        rate: IdentityRate::new(IDENTITY_RATE),
        permits: RequestPermits::new(),
        stopping: CancellationToken::new(),
        draining: CancellationToken::new(),
    });
    with_tls(node)
}

fn with_tls(node: Arc<NodeContext>) -> Result<NodeParts, NodeError> {
    let known: Arc<dyn KnownPeers> = Arc::new(ReplicaPeers(node.replica.clone()));
    let identity = Arc::clone(&node.identity);
    let configs = TlsConfigs::new(identity, node.replica.clone(), Arc::clone(&known))?;

    Ok(NodeParts {
        node,
        configs: Arc::new(configs),
        known,
    })
}

fn node_backups(config: &Config, file: &IdentityFile, replica: &Replica) -> NodeBackups {
    let known_target = KnownTarget::new(&config.data_dir, file.cluster_id);
    let rollback = RollbackSearch::new(&config.data_dir);
    NodeBackups::new(
        config.backup.clone(),
        known_target,
        rollback,
        replica.clone(),
    )
}

fn watch_disks(config: &Config, layout: &Layout) -> DiskMonitor {
    let root = layout.root();
    let folders = [
        ("data", root),
        ("audit", &layout.audit()),
        ("log", &root.join("log")),
        ("snapshots", &root.join("snapshots")),
    ];
    let disks = DiskMonitor::default();
    disks.watch_state(&folders, RESERVE_BYTES);

    if let Some(schedule) = &config.backup
        && let TargetSettings::Folder(folder) = &schedule.target
    {
        disks.watch("backups", folder);
    }
    disks
}

fn own_member(identity: &Identity, addresses: Addresses) -> Result<Member, NodeError> {
    Ok(Member {
        addresses,
        public_key: public_key_of(identity)?,
    })
}

fn open_audit(
    layout: &Layout,
    file: &IdentityFile,
    identity: &Identity,
) -> Result<(Audit, BoundKey), NodeError> {
    let name = log_name(file);
    let dir = layout.audit();
    let key = layout.audit_key();
    let audit = Audit::open(&AuditConfig { dir, key, name })?;
    let audit_key = BoundKey::make(&name, *audit.public_key(), identity)?;
    Ok((audit, audit_key))
}

/// A program that does not know the state's format does not use it.
fn check_format(index: &Index) -> Result<(), OpenError> {
    match index.cluster() {
        Some(cluster) if cluster.format_version > FORMAT_VERSION => Err(OpenError::Newer {
            path: "the cluster's state".to_owned(),
            found: cluster.format_version,
            known: FORMAT_VERSION,
        }),
        Some(_) | None => Ok(()),
    }
}

fn log_name(file: &IdentityFile) -> LogName {
    LogName {
        cluster_id: file.cluster_id,
        node: file.node_id.0,
    }
}

fn hints(config: &Config) -> std::collections::BTreeMap<NodeId, String> {
    let hint = |peer: &crate::config::PeerHint| (NodeId(peer.node_id), peer.address.to_string());
    config.peers.iter().map(hint).collect()
}

/// Records in the identity file that the log has entries; the replica calls it before it first
/// acknowledges anything.
fn marker(root: PathBuf, file: IdentityFile) -> Arc<dyn Fn() -> std::io::Result<()> + Send + Sync> {
    Arc::new(move || {
        let marked = IdentityFile {
            initialised: true,
            ..file.clone()
        };
        // The kind of the error is retained: on a full disk, the log tries again.
        marked.store(&root).map_err(|error| {
            let kind = error.io_kind().unwrap_or(std::io::ErrorKind::Other);
            std::io::Error::new(kind, error)
        })
    })
}

/// The SubjectPublicKeyInfo of the node's own certificate.
pub(super) fn public_key_of(identity: &Identity) -> Result<Vec<u8>, NodeError> {
    use x509_parser::prelude::FromDer;
    let parsed = x509_parser::certificate::X509Certificate::from_der(identity.certificate());
    let (_, certificate) = parsed.map_err(|_| {
        let message = "the node's own certificate is malformed; restore it, or join again";
        common::error::Error::new(common::reason::Reason::Storage, message)
    })?;
    Ok(certificate.public_key().raw.to_vec())
}

/// For its certificate and keys, and the audit records of some hundred revocations. The Raft log
/// has a reserve of its own.
const RESERVE_BYTES: u64 = 2 << 20;

const IDENTITY_RATE: NonZeroU32 = NonZeroU32::new(IDENTITY_REQUESTS_PER_SECOND)
    .expect("the limit is not zero; checked when compiled");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::commands::testing::genesis;
    use crate::state::commands::{Command, Genesis};
    use crate::state::{Proposal, apply};

    #[test]
    fn a_state_of_a_newer_version_is_left_alone() {
        for (format_version, good) in [(FORMAT_VERSION, true), (FORMAT_VERSION + 1, false)] {
            let begin = Command::Genesis(Box::new(Genesis {
                format_version,
                ..genesis()
            }));
            let mut index = Index::default();
            for (id, record) in apply(&index, 1, &Proposal::internal(1, begin))
                .writes
                .into_vec()
            {
                index.put(id, record);
            }
            // What the founder said, whatever this program's own version is.
            assert_eq!(index.cluster().unwrap().format_version, format_version);
            assert_eq!(check_format(&index).is_ok(), good);
        }
    }
}
