//! Imports under way, and what was imported.

use envelope::import::IMPORT_ID_BYTES;
use serde::{Deserialize, Serialize};

use crate::{KeyType, Role, Sealed};

pub type ImportId = [u8; IMPORT_ID_BYTES];

pub(crate) const IMPORTS_MAX: usize = 64;

/// The longest that one is under way.
pub const IMPORT_TTL_MAX_MS: u64 = 24 * 60 * 60 * 1_000;

/// A key pair that was made for one import. Deleted once it is used or has expired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportRecord {
    /// Random.
    pub import_id: ImportId,
    pub name: String,
    pub key_type: KeyType,
    pub role: Role,
    /// Which one; nobody else may use it.
    pub id: String,
    /// What the material is sealed to.
    pub public_key: [u8; 32],
    /// The private half: a sealed record of purpose import key.
    pub sealed: Sealed,
    /// By the state's clock.
    pub expires_ms: u64,
}
