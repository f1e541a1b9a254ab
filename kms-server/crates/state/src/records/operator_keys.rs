//! When the key of an operator ends (ADR 0082).

use common::key_protection::KeyProtection;
use serde::{Deserialize, Serialize};

use super::identities::SpkiHash;

/// As a time, no end; as a duration, no limit.
pub const NEVER: u64 = u64::MAX;

/// It belongs to the operator, not to one key: a renewal for another key changes no end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorKey {
    /// Milliseconds since 1970-01-01 UTC.
    pub ends_ms: u64,
    /// How long it may be unused; none where the cluster's limit applies.
    pub own_unused_ms: Option<u64>,
    /// When it expires unless it is used before.
    pub unused_ends_ms: u64,
    /// What the holder has declared, and of which key.
    pub protection: Option<(SpkiHash, KeyProtection)>,
}

impl OperatorKey {
    /// That of an operator of whom nothing is stored.
    pub const UNLIMITED: Self = Self {
        ends_ms: NEVER,
        own_unused_ms: None,
        unused_ends_ms: NEVER,
        protection: None,
    };

    pub fn first_end_ms(&self) -> u64 {
        self.ends_ms.min(self.unused_ends_ms)
    }
}
