//! Keys and their versions, as stored: clear metadata beside finished ciphertext.

use std::collections::BTreeMap;

use envelope::id::{KeyId, KeyVersion};
use envelope::signature::Algorithm;
use serde::{Deserialize, Serialize};

use crate::Sealed;

/// Whether a key or version may be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyState {
    Enabled,
    /// Refuses every use until enabled again.
    Disabled,
}

/// A key without its material.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRecord {
    /// Never reused.
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// Unique among the living.
    pub name: String,
    /// Applies to all versions.
    pub state: KeyState,
    /// The number of the version that encrypts; versions count from 1, with a gap at a restore.
    pub primary: u32,
    /// Previous plus one at each change.
    pub revision: u64,
    /// Moves whenever a use that was allowed becomes refused.
    pub epoch: u64,
    /// By the state's clock.
    pub created_ms: u64,
}

impl KeyRecord {
    pub fn primary_version(&self) -> KeyVersion {
        KeyVersion(self.primary)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionRecord {
    /// Counts from 1.
    pub version: u32,
    /// Usable only while the key is enabled too.
    pub state: KeyState,
    /// By the state's clock.
    pub created_ms: u64,
    /// Its secret: a sealed record of purpose key version.
    pub sealed: Sealed,
}

/// The type of a key, fixed when it is made. New variants go to the end: their numbers are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum KeyType {
    #[default]
    Aes256Gcm,
    HmacSha256,
    Ed25519,
    EcdsaP256,
}

/// What a key is for; its type decides it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyUsage {
    /// Encrypt, Decrypt, ReEncrypt, data keys.
    EncryptDecrypt,
    Mac,
    SignVerify,
}

impl KeyType {
    /// What a key of this type is for, and nothing else.
    #[must_use]
    pub const fn usage(self) -> KeyUsage {
        match self {
            Self::Aes256Gcm => KeyUsage::EncryptDecrypt,
            Self::HmacSha256 => KeyUsage::Mac,
            Self::Ed25519 | Self::EcdsaP256 => KeyUsage::SignVerify,
        }
    }

    /// How it signs, if it does.
    #[must_use]
    pub const fn algorithm(self) -> Option<Algorithm> {
        match self {
            Self::Ed25519 => Some(Algorithm::Ed25519),
            Self::EcdsaP256 => Some(Algorithm::EcdsaP256),
            Self::Aes256Gcm | Self::HmacSha256 => None,
        }
    }
}

impl KeyUsage {
    /// The usage in the words of a sentence.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::EncryptDecrypt => "encrypting and decrypting",
            Self::Mac => "message authentication codes",
            Self::SignVerify => "signing and verifying",
        }
    }
}

/// What a key has beside its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyTraits {
    /// Never changes.
    pub key_type: KeyType,
    /// The lowest version that may make something new; at least the next one.
    pub minimum_encrypt: u32,
    /// The lowest version that may be used at all; at least 1.
    pub minimum_decrypt: u32,
}

impl KeyTraits {
    #[must_use]
    pub const fn of(key_type: KeyType) -> Self {
        Self {
            key_type,
            minimum_encrypt: 1,
            minimum_decrypt: 1,
        }
    }
}

impl Default for KeyTraits {
    /// What a key has of which nothing is stored.
    fn default() -> Self {
        Self::of(KeyType::default())
    }
}

/// Pairs that operators find keys by, and that policies may decide by. Not secret.
pub type Labels = BTreeMap<String, String>;

/// A second name of a key, `alias/NAME`. One that was deleted stays as a tombstone, so that a
/// revision of it never comes a second time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AliasRecord {
    pub name: String,
    /// Previous plus one at each change.
    pub revision: u64,
    /// Whose name it is; none once it was deleted.
    #[serde(with = "crate::wire::optional_id16")]
    pub key_id: Option<KeyId>,
}

pub const PERIOD_MIN_S: u32 = 60 * 60;

/// The longest period: ten years.
pub const PERIOD_MAX_S: u32 = 10 * 365 * 24 * 60 * 60;

/// A key is rotated at most this part of its period before the period's end.
pub const EARLY_DIVISOR: u32 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRotation {
    /// No version is the primary for longer than this.
    pub period_s: u32,
    /// How long before the period's end: the leader drew it, so that keys which are made at one
    /// moment are not rotated at one moment. It stays until another period is set.
    pub early_s: u32,
    /// The next time, milliseconds since 1970-01-01 UTC.
    pub due_ms: u64,
}

impl KeyRotation {
    /// The next rotation of a key that was rotated, or given its period, at `now_ms`.
    #[must_use]
    pub fn beginning(period_s: u32, early_s: u32, now_ms: u64) -> Self {
        let after_s = u64::from(period_s.saturating_sub(early_s));
        Self {
            period_s,
            early_s,
            due_ms: now_ms.saturating_add(after_s * 1_000),
        }
    }

    /// The same, after a rotation at `now_ms`.
    #[must_use]
    pub fn again(self, now_ms: u64) -> Self {
        Self::beginning(self.period_s, self.early_s, now_ms)
    }
}
