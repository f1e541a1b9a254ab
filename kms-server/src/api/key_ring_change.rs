//! Changes the seals or terms on the leader, for handlers and for the rotation job.

use std::sync::Arc;

use ward_proto::peer::v1::offer_root_request::Root;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::write_tasks::blocking;
use crate::api::{key_peers, unseal};
use crate::crypto::CryptoError;
use crate::seal::KeyRingChange;
use crate::state::commands::Command;

/// Begins a change of the newest key ring. The caller holds `node.keys.changing`.
///
/// # Errors
/// Without a quorum, or when this node is sealed.
pub(crate) async fn begin(node: &Arc<NodeContext>) -> Result<KeyRingChange, ApiError> {
    node.replica.read_barrier().await?;
    let stored = node
        .replica
        .read(|index| Some((index.key_ring()?, index.cluster()?.key_ring.revision)));
    let (stored, ring_revision) = stored.ok_or(CryptoError::Sealed)?;
    // After the read: if the ring has changed since, the command is a conflict.
    unseal::refresh(node)
        .await
        .map_err(|_| CryptoError::Sealed)?;
    let seals = node.keys.seals.clone();
    let secrets = blocking(move || seals.file_secrets()).await;
    Ok(KeyRingChange::new(
        node.crypto.ring()?,
        stored,
        ring_revision,
        &secrets,
    )?)
}

/// Returns the command, after the members have received a new root: those that were unsealed by
/// shares have no other source for it, and this node may fail right after the commit.
///
/// # Errors
/// None that a caller could cause.
pub(crate) async fn command(
    node: &NodeContext,
    change: &KeyRingChange,
) -> Result<Command, ApiError> {
    if let Some(next) = &change.next_root {
        node.keys.memory().offer(Arc::clone(next));
        key_peers::offer_root(node, Root::Next(change.root().seal_next(next)?.into())).await;
    }
    Ok(Command::ChangeKeyRing(Box::new(change.command.clone())))
}

/// Stores the erase key of the staged term if this very change was committed, so that a term never
/// has two. If it is lost here, the rotation job stages another term.
pub(crate) async fn finish(node: &Arc<NodeContext>, change: KeyRingChange) {
    let stored = node
        .replica
        .read(|index| Some(index.cluster()?.key_ring.record.clone()));
    let is_committed = change
        .command
        .staged
        .is_some_and(|staged| Some(staged.key_ring) == stored);
    if let Some((term, record)) = change.erase_key.filter(|_| is_committed) {
        unseal::store(node, term, record).await;
    }
    // The unseal job reports a failure.
    drop(unseal::refresh(node).await);
}
