//! The backups that may still exist, and what a restore leaves.

use serde::{Deserialize, Serialize};

/// Random.
pub type BackupId = [u8; 8];

/// A full backup and its increments. It is recorded before its first byte is written, since the
/// destruction of a key must wait for every backup that has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupRecord {
    pub backup_id: BackupId,
    pub location: String,
    /// Its name in the target, without extension; none for one that was saved by hand.
    pub name: Option<String>,
    pub snapshot: BackupPoint,
    /// The point of its last increment, or of its snapshot.
    pub through: BackupPoint,
    pub increments: u32,
    /// The size of its file; 0 until it is complete.
    pub bytes: u64,
    /// The names of the seals that open it.
    pub seals: Vec<String>,
    /// The revision of the key ring in it.
    pub key_ring_revision: u64,
    /// The oldest term whose erase key it has.
    pub oldest_term: u32,
    /// When it was last verified with a seal; 0 for never.
    pub verified_ms: u64,
}

impl BackupRecord {
    /// Whether it is complete, and not known to lack files. A scheduled backup is verified when it
    /// is completed, and loses that when the leader misses its files.
    pub fn is_usable(&self) -> bool {
        self.bytes > 0 && (self.name.is_none() || self.verified_ms > 0)
    }
}

/// A point in the history of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupPoint {
    /// The log index.
    pub index: u64,
    /// Milliseconds since 1970-01-01 UTC.
    pub time_ms: u64,
    /// The count of changes, as [`crate::Index::changes`].
    pub changes: u64,
}

/// The version numbers of keys and secrets that a former generation may have given (ADR 0070). Only
/// a restore writes it, and that also raises the state to a format that knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionFloor {
    /// New versions have higher numbers.
    pub version: u32,
    /// When the newest restored key was made. Later keys have new ids, and count from 1.
    pub newest_key_ms: u64,
}

/// The most backups in the list: a daily one for eleven years.
pub(crate) const BACKUPS_MAX: usize = 4_096;
