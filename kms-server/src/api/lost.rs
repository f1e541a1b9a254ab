//! The refusals for keys and versions that a restore has lost, which are not a sign of tampering.

use common::generation::Generation;
use common::reason::Reason;
use envelope::id::{KeyId, KeyVersion};

use crate::api::context::NodeContext;
use crate::api::error::ApiError;

/// The refusal for a version that the key lacks, if a restore has skipped its number.
pub(super) fn version(node: &NodeContext, key_id: KeyId, version: KeyVersion) -> Option<ApiError> {
    let is_lost = node
        .replica
        .read(|index| index.is_lost_version(&key_id, version));
    is_lost.then(|| {
        let message = format!(
            "version {version} of the key was lost in a restore: it was made after the backup. \
             Only a newer backup can have it"
        );
        ApiError::new(Reason::KeyNotFound, message)
    })
}

/// The refusal for a ciphertext of an unknown key, if the cluster was ever restored.
pub(super) fn key(node: &NodeContext) -> Option<ApiError> {
    let message = "its key was made after the backup and lost in a restore, or was never one of \
                   this cluster. Only a newer backup can have a lost key";
    (node.generation() > Generation::FIRST).then(|| ApiError::new(Reason::KeyNotFound, message))
}

/// The refusal for a version that a secret lacks, if it is one of a former generation.
pub(super) fn secret_version(node: &NodeContext, version: u32) -> Option<ApiError> {
    let floor = node.replica.read(|index| index.version_floor().version);
    let message = "this version of the secret was written after the backup and lost in a restore, \
                   or it was deleted; `ward secret show` lists those that exist";
    (1..=floor)
        .contains(&version)
        .then(|| ApiError::new(Reason::ObjectNotFound, message))
}
