//! Revisions of what commands change, for the table of commands.

use envelope::id::KeyId;

use crate::{Index, Role};

pub(super) fn key(index: &Index, id: &KeyId) -> u64 {
    index.key(id).map_or(0, |key| key.revision)
}

/// That of the key with this name.
pub(super) fn key_named(index: &Index, name: &str) -> u64 {
    index.key_by_name(name).map_or(0, |key| key.revision)
}

/// An alias's, or of what a deleted one left.
pub(super) fn alias(index: &Index, name: &str) -> u64 {
    index.alias(name).map_or(0, |alias| alias.revision)
}

pub(super) fn device(index: &Index, id: &str) -> u64 {
    index.device(id).map_or(0, |device| device.revision)
}

/// The epoch of the order in force for a device.
pub(super) fn order(index: &Index, device_id: &str) -> u64 {
    index.containment(device_id).epoch
}

pub(super) fn quota(index: &Index, role: Role, id: &str) -> u64 {
    index.quota(role, id).map_or(0, |quota| quota.revision)
}

/// Whether there is an identity of this id, and with which key: an invitation of a new operator is
/// none to replace one who joined meanwhile.
pub(super) fn identity(index: &Index, role: Role, id: &str) -> u64 {
    let identity = index.identity(role, id);
    let newest = identity.and_then(|identity| identity.keys.last());
    newest.map_or(0, |key| {
        let mut first = [0; 8];
        first.copy_from_slice(&key.spki_sha256[..8]);
        u64::from_be_bytes(first)
    })
}
