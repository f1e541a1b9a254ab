//! Opens the key ring for the state that this node has applied: at its start, and after each change
//! of the seals or terms. A node that cannot is sealed.

use std::sync::Arc;

use crate::api::context::NodeContext;
use crate::api::key_peers;
use crate::api::write_tasks::blocking;
use crate::seal::{KeyRing, RecordError, RootKey, SealError};
use crate::state::{FIRST_ERASABLE_TERM, KeyRingRecord, SealKind, Sealed};

#[derive(Debug, thiserror::Error)]
pub(crate) enum UnsealError {
    #[error("the root key could not be unsealed")]
    Seal(#[source] SealError),
    #[error("the key ring's record does not open under the root key; restore the state")]
    Ring(#[source] RecordError),
    #[error("the erase key of term {0} is missing or damaged; start a node that has it")]
    EraseKey(u32),
}

/// Does nothing if the ring is open for this state, or there is no state yet.
///
/// # Errors
/// Why the node is sealed now.
pub(crate) async fn refresh(node: &Arc<NodeContext>) -> Result<(), UnsealError> {
    let mut opened = node.keys.opened.lock().await;
    let stored = node.replica.read(|index| {
        let cluster = index
            .cluster()
            .filter(|_| *opened != Some(index.key_ring_revision()))?;
        Some((index.key_ring()?, cluster.key_ring.clone()))
    });
    let Some((stored, sealed)) = stored else {
        return Ok(());
    };
    // Also while it is sealed: its disk may be the last one that is left.
    let (erase_keys, are_stored) = erase_keys(node, &stored).await;
    match open(node, &stored, sealed, erase_keys).await {
        Ok(ring) => {
            let is_whole = are_stored && ring.newest_term() == stored.newest_term();
            *opened = is_whole.then_some(stored.revision);
            node.crypto.unseal(ring);
            node.replica.set_sealed(false);
            Ok(())
        }
        Err(error) => {
            let mut memory = node.keys.memory();
            memory.failure = sys::terminal::chain(&error);
            memory.lacks_root = matches!(error, UnsealError::Seal(_));
            node.replica.set_sealed(true);
            node.crypto.seal();
            Err(error)
        }
    }
}

async fn open(
    node: &Arc<NodeContext>,
    stored: &KeyRingRecord,
    sealed: Sealed,
    erase_keys: Vec<(u32, Vec<u8>)>,
) -> Result<KeyRing, UnsealError> {
    let mut ring = open_ring(node, stored, sealed).await?;
    node.keys.memory().root = Some(Arc::clone(ring.root()));
    for (term, record) in erase_keys {
        let is_loaded = ring.load_term(term, &record).is_ok()
            || (!record.is_empty() && repair(node, &mut ring, term).await);
        if !is_loaded && Some(term) != stored.staged_term {
            return Err(UnsealError::EraseKey(term));
        }
    }
    ring.activate(stored.active_term);
    Ok(ring)
}

/// With a root in memory, or else with a seal.
async fn open_ring(
    node: &Arc<NodeContext>,
    stored: &KeyRingRecord,
    sealed: Sealed,
) -> Result<KeyRing, UnsealError> {
    let roots = node.keys.memory().roots();
    if let Some(ring) = roots
        .into_iter()
        .find_map(|root| KeyRing::unwrap(root, &sealed).ok())
    {
        return Ok(ring);
    }
    let own = Arc::clone(node);
    let kinds = stored.seal_kinds();
    let secret = blocking(move || own.keys.seals.first_secret(&kinds)).await;
    let root = secret.and_then(|secret| RootKey::unwrap(node.cluster_id, &stored.seals, &secret));
    KeyRing::unwrap(Arc::new(root.map_err(UnsealError::Seal)?), &sealed).map_err(UnsealError::Ring)
}

/// The sealed erase key of each term, from the disk or else from a member; empty where it is
/// missing. Also whether all that were fetched are on the disk now.
async fn erase_keys(
    node: &Arc<NodeContext>,
    stored: &KeyRingRecord,
) -> (Vec<(u32, Vec<u8>)>, bool) {
    let mut records = Vec::new();
    let mut are_stored = true;
    for term in stored.live_terms().into_iter().chain(stored.staged_term) {
        let keys = node.keys.erase_keys.clone();
        let mut record = blocking(move || keys.load(term)).await.unwrap_or_default();
        if record.is_none() && term >= FIRST_ERASABLE_TERM {
            record = key_peers::erase_keys(node, term).await.pop().map(Vec::from);
            if let Some(record) = &record {
                are_stored &= store(node, term, record.clone()).await;
            }
        }
        records.push((term, record.unwrap_or_default()));
    }
    (records, are_stored)
}

/// Replaces an erase key that does not open by a member's that does.
async fn repair(node: &Arc<NodeContext>, ring: &mut KeyRing, term: u32) -> bool {
    let mut records = key_peers::erase_keys(node, term).await.into_iter();
    let Some(record) = records.find(|record| ring.load_term(term, record).is_ok()) else {
        return false;
    };
    tracing::warn!(term, "a damaged erase key is replaced by a member's");
    store(node, term, record.into()).await;
    true
}

/// Stores an erase key, and returns whether that succeeded.
pub(crate) async fn store(node: &NodeContext, term: u32, record: Vec<u8>) -> bool {
    let keys = node.keys.erase_keys.clone();
    let stored = blocking(move || keys.store(term, &record)).await;
    node.keys.memory().store_failed = stored.is_err();
    stored
        .inspect_err(|error| tracing::error!(term, %error, "an erase key cannot be stored"))
        .is_ok()
}

/// For a sealed node: why it is, and what a person has to do.
pub(crate) fn hint(node: &NodeContext) -> String {
    let ring = node.replica.read(|index| index.key_ring());
    let mut seals = ring.iter().flat_map(|ring| &ring.seals);
    let threshold = seals.find_map(|seal| crate::backup::SealSummary::from(seal).shares);
    let memory = node.keys.memory();
    let Some((threshold, _)) = threshold.filter(|_| memory.lacks_root) else {
        return memory.failure.clone();
    };
    let (received, threshold) = memory.shares.progress().unwrap_or((0, threshold));
    let hint = format!(
        "needs {threshold} people with shares, {received} entered here: each runs `ward unseal \
         --shares --config node.toml` on a node's host"
    );
    let mut seals = ring.iter().flat_map(|ring| &ring.seals);
    if seals.all(|seal| matches!(seal.kind, SealKind::Shares { .. })) {
        hint
    } else {
        format!("{hint}; or: {}", memory.failure)
    }
}
