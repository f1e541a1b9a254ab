//! Destructions of keys and versions.

use envelope::id::KeyId;
use serde::{Deserialize, Serialize};

/// The destruction of a key or of one version. It stays for ever once the material is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DestructionRecord {
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// Which version; 0 for all.
    pub version: u32,
    /// The operator's id.
    pub scheduled_by: String,
    /// The second operator, where a policy required one.
    pub approved_by: Option<String>,
    /// The end of the waiting period, milliseconds since 1970-01-01 UTC.
    pub due_ms: u64,
    /// Present once the material is deleted.
    pub deletion: Option<Deletion>,
}

/// When material was deleted from the state, and what must be erased for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deletion {
    /// Milliseconds since 1970-01-01 UTC.
    pub deleted_ms: u64,
    /// The newest term that may have wrapped it.
    pub term: u32,
    /// Whether it was ever wrapped under a term without an erase key.
    pub predates_erase_keys: bool,
    /// When the audit log received its certificate; 0 before.
    pub certified_ms: u64,
}

/// The shortest waiting period, and how long a key must have been unused: seven days.
pub const DESTRUCTION_WAIT_MIN_S: u32 = 7 * 24 * 60 * 60;
pub const DESTRUCTION_WAIT_MAX_S: u32 = 30 * 24 * 60 * 60;
