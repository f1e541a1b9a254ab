//! Policies, as stored: sealed text under a clear name.

use serde::{Deserialize, Serialize};

use crate::Sealed;

/// The farthest end of a policy that ends by itself.
pub const POLICY_TTL_MAX_MS: u64 = 366 * 24 * 60 * 60 * 1_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyRecord {
    pub policy_id: String,
    /// Previous plus one at each change.
    pub revision: u64,
    /// The text: a sealed record of purpose policy, of the same revision.
    pub sealed: Sealed,
}
