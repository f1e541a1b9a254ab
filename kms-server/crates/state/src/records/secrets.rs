//! Secrets. Each value is a sealed record of its own; the records here have everything else.

use std::collections::BTreeMap;

use common::secret::{HiddenCause, PasswordRules};
use serde::{Deserialize, Serialize};

use crate::KeyRingRecord;

/// A secret without its values. A deleted one remains with its counters, so that no version number
/// is given twice.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretRecord {
    /// Rises with each change.
    pub revision: u64,
    /// The highest version that was ever written.
    pub last_version: u32,
    /// The version that was put or confirmed last, also if it is deleted; 0 if there is none.
    pub version_in_use: u32,
    /// The person or team that is responsible for it.
    pub owner: String,
    /// Those of the last generated version.
    pub rules: Option<PasswordRules>,
    /// The readable versions, oldest first.
    pub versions: Vec<SecretVersion>,
}

/// One version of a secret, without its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretVersion {
    /// From 1 on.
    pub version: u32,
    /// By the state's clock.
    pub written_ms: u64,
    /// The operator's id, or `app:ID`.
    pub author: String,
    pub generated: bool,
}

/// The settings of a secret, and how far it is deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretDetails {
    /// 0 if it is not set.
    pub max_versions: u32,
    pub cas_required: bool,
    pub custom_metadata: BTreeMap<String, String>,
    /// When these settings were last written; 0 if they never were.
    pub configured_ms: u64,
    /// Whether the whole secret is deleted. Owner, rules and settings remain for an undeletion.
    pub is_removed: bool,
    /// The number of its [`HiddenVersion`] records.
    pub hidden_count: u32,
}

/// A version that cannot be read. Its sealed value remains until it is erased.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HiddenVersion {
    pub stored: SecretVersion,
    pub cause: HiddenCause,
    /// When its waiting period began, by the state's clock.
    pub hidden_ms: u64,
    /// The secret's revision before it was hidden; the same for the versions of one deletion.
    pub revision: u64,
    pub was_in_use: bool,
}

/// Logs have copies of erased versions, which open until the term of their erasure is retired.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretErasure {
    /// The term that was active at the last expiry.
    pub term: u32,
    /// When an expiry last started a rotation of terms.
    pub rotated_ms: u64,
}

impl SecretRecord {
    /// Whether it has a readable version.
    pub fn exists(&self) -> bool {
        !self.versions.is_empty()
    }

    /// Whether this version is readable.
    pub fn has(&self, version: u32) -> bool {
        self.versions.iter().any(|it| it.version == version)
    }

    /// The version that applications get, which may be deleted; 0 if there is none. While none is
    /// confirmed it is the oldest, so that no rotation changes it.
    pub fn current_version(&self) -> u32 {
        match self.version_in_use {
            0 => self.versions.first().map_or(0, |it| it.version),
            in_use => in_use,
        }
    }

    /// The newest version. It is never before the one in use: when that is deleted, a reader must
    /// not take a former value for the present one.
    pub fn newest_version(&self) -> u32 {
        let newest = self.versions.last().map_or(0, |it| it.version);
        newest.max(self.version_in_use)
    }

    /// The version in use as clients see it: 0 if it is deleted.
    pub fn readable_version_in_use(&self) -> u32 {
        if self.has(self.version_in_use) {
            self.version_in_use
        } else {
            0
        }
    }

    /// Whether an application has written one of its readable versions.
    pub fn is_written_by_application(&self) -> bool {
        let mut authors = self.versions.iter().map(|it| &it.author);
        authors.any(|author| author.starts_with(SecretVersion::APPLICATION_AUTHOR))
    }
}

impl SecretVersion {
    /// How an author begins that is an application. No operator's id has a colon.
    pub const APPLICATION_AUTHOR: &str = "app:";
}

impl SecretDetails {
    /// Whether it has settings or hidden versions, for which a secret without versions remains.
    pub fn has_content(&self) -> bool {
        self.hidden_count > 0 || (self.configured_ms != 0 && !self.is_removed)
    }
}

impl SecretErasure {
    /// A rotation rewraps every record, and versions of a frequent writer expire all the time.
    const ROTATION_INTERVAL_MS: u64 = 24 * 60 * 60 * 1_000;

    /// Whether a rotation is needed, and the last one is long enough ago.
    pub(crate) fn is_rotation_due(self, ring: &KeyRingRecord, now_ms: u64) -> bool {
        let is_needed = self.term >= ring.active_term && self.term > ring.erase_through;
        // The time may have been set back since the last one.
        is_needed && now_ms.abs_diff(self.rotated_ms) >= Self::ROTATION_INTERVAL_MS
    }
}
