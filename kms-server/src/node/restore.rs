//! Makes the first node of a new generation from a backup, without any network.
//!
//! The identity file is written last. Until then the directory is no node's, and the restore can be
//! repeated, wherever it was interrupted.

use std::sync::Arc;

use common::generation::Generation;

use crate::backup::{Backup, BackupError};
use crate::config::Config;
use crate::node::error::file_error;
use crate::node::identity_file::IdentityFile;
use crate::node::init::{FirstIdentities, issue_operator, open_or_create, store_erase_key};
use crate::node::layout::Layout;
use crate::node::practice::{NODE_IDS, id_before};
use crate::node::{Initialized, NodeError, Operator};
use crate::policy::hardening;
use crate::raft::{self, Member};
use crate::seal::{RootKey, SealSecret, SealSettings};
use crate::state::restore::{NewGeneration, forget_backups};
use crate::state::{Index, KeyRingRecord, NodeId, SealKind, SealRecord};

pub struct RestoreOptions {
    /// The settings of the first node. If they name a file seal and no seal of the backup opens
    /// here, that file becomes a seal; it is made when it does not exist.
    pub config: Config,
    pub backup: Arc<Backup>,
    /// The secret of one of its seals.
    pub secret: SealSecret,
    /// An operator who gets a new key, or is new.
    pub operator: Operator,
    /// One more with another id, for changes that take two.
    pub second_operator: Option<Operator>,
    /// Whether it is restored although something newer is next to it.
    pub allow_older: bool,
    /// The lowest number of the new generation, for when the folder does not show all former ones.
    pub generation_min: Generation,
    /// Whether it makes a practice cluster, which never writes where the backups are.
    pub is_practice: bool,
}

#[derive(Debug)]
pub struct Restored {
    /// The cluster, its node and its operator.
    pub initialized: Initialized,
    /// The certificate of the second operator, DER.
    pub second_operator_der: Option<Vec<u8>>,
    pub generation: Generation,
    /// The last index that the backup had. Later writes are lost.
    pub index: u64,
    /// The time of that index, milliseconds since 1970-01-01 UTC.
    pub time_ms: u64,
    pub keys: u64,
    pub devices: u64,
    /// The name of the file seal that was added, if one was.
    pub added_seal: Option<String>,
    /// Whether the folder of the backup now shows this generation. If not, a second restore from it
    /// needs a higher `generation_min`.
    pub is_marked: bool,
    /// Whether the cluster was sealed by hand, and still is.
    pub sealed_by_hand: bool,
    /// Whether it has the rules of `ward harden`.
    pub is_hardened: bool,
    /// The destructions that wait in the restored state, the next one first.
    pub destructions: Vec<PendingDestruction>,
    /// For each earlier generation that went on beside the backup's, the index from which the
    /// backup lacks its changes.
    pub fork_indexes: Vec<u64>,
}

/// A destruction whose cancellation may be among the writes that were lost.
#[derive(Debug)]
pub struct PendingDestruction {
    /// The key's name.
    pub key: String,
    /// None for the whole key.
    pub version: Option<u32>,
    /// Milliseconds since 1970-01-01 UTC.
    pub due_ms: u64,
    pub scheduled_by: String,
}

/// Restores a backup into a directory that is no node's. [`crate::run`] then serves it, and the
/// other nodes join as usual.
///
/// # Errors
/// When the directory belongs to a cluster, the backup does not open, is older than a known one
/// or one of a fork, or a file cannot be written.
pub async fn restore(options: RestoreOptions) -> Result<Restored, NodeError> {
    let made = tokio::task::spawn_blocking(move || restore_blocking(&options)).await;
    made.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}

fn restore_blocking(options: &RestoreOptions) -> Result<Restored, NodeError> {
    let backup = &options.backup;
    let layout = Layout::new(&options.config.data_dir);
    let generation = check(options, &layout)?;
    let (opened, mut state) = backup.load(&options.secret)?;
    let fork_indexes = lost_indexes(options, &state)?;

    layout.create()?;
    let _lock = layout.acquire_lock()?;
    let now_ms = sys::clock::wall_ms();
    let node_id = first_node_id(&state, generation);
    let node = (node_id, &options.config);
    let mut first = FirstIdentities::issue(&opened.authority, node, &options.operator, now_ms)?;
    let second = options.second_operator.as_ref();
    let second = second.map(|it| issue_operator(&opened.authority, it, now_ms));
    let (second, second_operator_der) = second.transpose()?.unzip();
    first.identities.extend(second);
    let mut key_ring = state
        .key_ring()
        .ok_or(BackupError::Damaged("it has no cluster"))?;
    let added_seal = add_file_seal(&options.config.seals, &opened.root, &mut key_ring, now_ms)?;

    let member = Member {
        addresses: first.node.addresses.clone(),
        public_key: first.node.public_key.clone(),
    };
    let new = NewGeneration {
        node: first.node,
        identities: first.identities,
        key_ring,
        backups: backup.records(now_ms)?,
        changes_found: changes_found(backup),
        generations_after: generations_after(options),
        now_ms,
    };
    new.apply(&mut state);
    if options.is_practice {
        forget_backups(&mut state);
    }

    for (term, record) in &opened.erase_keys {
        store_erase_key(layout.root(), *term, record)?;
    }
    let first_index = generation.first_index();
    raft::seed(layout.root(), (node_id, member), first_index, &state)
        .map_err(|error| file_error(layout.root().to_owned(), "cannot take the state", error))?;

    let is_marked = !options.is_practice && backup.mark_restored(generation).is_ok();
    let cluster_id = opened.root.cluster();
    IdentityFile::new(cluster_id, node_id).store(layout.root())?;
    Ok(Restored {
        initialized: Initialized {
            cluster_id: cluster_id.to_string(),
            node_id: node_id.0,
            operator_certificate_der: first.operator_der,
            ca_der: vec![opened.authority.certificate().to_vec()],
        },
        second_operator_der,
        generation,
        index: backup.last().index,
        time_ms: backup.last().created_ms,
        keys: state.keys_count() as u64,
        devices: state.devices("").count() as u64,
        added_seal,
        is_marked,
        sealed_by_hand: state.manual_seal().is_some(),
        is_hardened: state.policy(hardening::POLICY_ID).is_some(),
        destructions: pending_destructions(&state),
        fork_indexes,
    })
}

/// Refuses before anything is written, and returns the new generation.
fn check(options: &RestoreOptions, layout: &Layout) -> Result<Generation, NodeError> {
    if IdentityFile::load(layout.root())?.is_some() || layout.has_log() {
        let path = layout.root().to_owned();
        return Err(NodeError::AlreadyInitialised { path });
    }
    options.config.check_advertised()?;
    options.backup.check_restorable(options.allow_older)?;
    if !options.is_practice {
        return Ok(options.backup.next_generation(options.generation_min));
    }

    if options.config.backup.is_some() {
        return Err(NodeError::PracticeBackups);
    }
    if options.backup.last().generation() >= Generation::PRACTICE {
        return Err(BackupError::NotForPractice.into());
    }
    Ok(Generation::PRACTICE)
}

/// A practice cluster numbers its versions as the real restore would.
fn generations_after(options: &RestoreOptions) -> u32 {
    let next = options.backup.next_generation(options.generation_min);
    next.number() - options.backup.last().generation().number()
}

fn changes_found(backup: &Backup) -> u64 {
    let branches = backup.branches();
    let changes = branches.iter().map(|branch| branch.last.changes);
    changes.max().unwrap_or_default()
}

/// Where the histories begin whose changes `state` lacks, besides the end of the backup.
fn lost_indexes(options: &RestoreOptions, state: &Index) -> Result<Vec<u64>, BackupError> {
    let backup = &options.backup;
    let mut indexes = fork_indexes(backup, state);

    if backup.check_history(state, options.allow_older)? {
        // The time that a rollback has lost began at some index after this one.
        let first = backup.last().generation().first_index();
        indexes.push(state.announced_backup().max(first));
    }
    Ok(indexes)
}

/// A restore lists the backup that it took as verified, and the others in the folder as not. So
/// the state shows how much it has of each earlier generation.
fn fork_indexes(backup: &Backup, state: &Index) -> Vec<u64> {
    let inherited = |generation: Generation| {
        let verified = state.backups().filter(|it| it.verified_ms > 0);
        let ends = verified.map(|it| it.through.index);
        let ends = ends.filter(|index| Generation::of_index(*index) == generation);
        ends.max().unwrap_or(generation.first_index())
    };

    let branches = backup.fork().into_iter().flat_map(|fork| fork.branches);
    let generations = branches.map(|branch| branch.generation());
    let earlier = generations.filter(|it| *it < backup.last().generation());
    earlier.map(inherited).collect()
}

fn pending_destructions(state: &Index) -> Vec<PendingDestruction> {
    let waiting = state.destructions().filter(|it| it.deletion.is_none());
    let named = waiting.filter_map(|destruction| {
        Some(PendingDestruction {
            key: state.key(&destruction.key_id)?.name.clone(),
            version: Some(destruction.version).filter(|version| *version > 0),
            due_ms: destruction.due_ms,
            scheduled_by: destruction.scheduled_by.clone(),
        })
    });

    let mut all: Vec<_> = named.collect();
    all.sort_by_key(|it| it.due_ms);
    all
}

/// Generation 2 begins with node 101: nodes may have joined after the backup, and ids are never
/// given twice.
fn first_node_id(state: &Index, generation: Generation) -> NodeId {
    let after_backup = (state.counters().next_node_id / NODE_IDS + 1) * NODE_IDS;
    NodeId(after_backup.max(id_before(generation)) + 1)
}

/// Lets the node start without a person, if its settings name a file for that.
fn add_file_seal(
    settings: &SealSettings,
    root: &RootKey,
    ring: &mut KeyRingRecord,
    now_ms: u64,
) -> Result<Option<String>, NodeError> {
    let opens = settings.wait_for_secret(&ring.seal_kinds()).is_ok();
    let Some(path) = settings.file.as_ref().filter(|_| !opens) else {
        return Ok(None);
    };
    let secret = open_or_create(path)?.secret()?;
    ring.seals.push(SealRecord {
        name: secret.name(),
        kind: SealKind::File,
        wrap: root.wrap(&secret).map_err(NodeError::Record)?,
        added_ms: now_ms,
        proved_ms: 0,
    });
    Ok(Some(secret.name()))
}
