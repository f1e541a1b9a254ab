//! The parts of a backup's file (docs/reference/formats.md). Integers are big-endian.
//!
//! ```text
//! "WBAK" ‖ version u32 ‖ part(header) ‖ part(body piece)… ‖ part()
//!        ‖ part(manifest) ‖ part(signature)
//! part = length u32 ‖ bytes
//! ```
//!
//! Header and manifest are JSON, stored by name. The body is one encrypted object; its plaintext is
//! a part for each [`Entry`]. Both are written and read in one pass.

use common::generation::Generation;
use envelope::id::ClusterId;
use serde::{Deserialize, Serialize};

use super::BackupError;
use crate::state::{BackupId, BackupPoint, BackupRecord, Record, RecordId, SealKind, SealRecord};

pub(super) const MAGIC: &[u8; 4] = b"WBAK";
pub(super) const VERSION: u32 = 1;
/// No part is longer, in the file or in the body.
pub(super) const PART_BYTES_MAX: usize = 2 * 1024 * 1024;

/// What a file says before its body. It is authentic once the whole file was read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    pub state_format: u32,
    /// The cluster, lower-case hex.
    pub cluster_id: String,
    /// The full backup that this is, or belongs to; 16 hexadecimal digits.
    pub backup_id: String,
    /// The log index of the state in it.
    pub index: u64,
    /// For an increment: it has the changes after this index.
    pub follows: Option<u64>,
    /// Milliseconds since 1970-01-01 UTC.
    pub created_ms: u64,
    /// Where the full backup was written.
    pub location: String,
    /// Its name in the target; none for one that was saved by hand.
    pub name: Option<String>,
    /// The cluster's count of changes.
    pub changes: u64,
    /// Whether the cluster had stored `index` as announced before this file was written.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub announced: bool,
    pub key_ring_revision: u64,
    /// The oldest term that records may be under.
    pub oldest_term: u32,
    /// The seals that open it.
    pub seals: Vec<SealSummary>,
    /// The authority's certificate, DER in hex.
    pub authority: String,
    /// The seals with their wraps of the root key, postcard in hex; empty for an increment.
    pub(super) wraps: String,
    /// The key of the body, a sealed record under the root key, in hex.
    pub(super) key: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealSummary {
    /// Its kind and fingerprint.
    pub name: String,
    /// For shares: how many are needed, and how many there are.
    pub shares: Option<(u8, u8)>,
}

/// What the authority signs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The cluster, as in the header.
    pub cluster_id: String,
    pub index: u64,
    pub created_ms: u64,
    /// The keys in this file.
    pub keys: u64,
    /// The devices in this file.
    pub devices: u64,
    /// All records in this file.
    pub records: u64,
    /// Of the header's bytes, in hex.
    pub header_sha256: String,
    /// Of the body's pieces, in hex.
    pub body_sha256: String,
}

/// One item of the body. New variants go to the end: their numbers are stored.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Entry {
    /// A term and its sealed erase key.
    EraseKey(u32, #[serde(with = "serde_bytes")] Vec<u8>),
    /// A record; without a value, one that was removed.
    Record(RecordId, Option<Record>),
}

impl Header {
    /// The generation of the cluster when it was written.
    #[must_use]
    pub fn generation(&self) -> Generation {
        Generation::of_index(self.index)
    }

    /// The cluster.
    pub fn cluster(&self) -> Result<ClusterId, BackupError> {
        self.cluster_id.parse().map_err(|_| MALFORMED)
    }

    /// The certificate of the authority that signed it, DER.
    pub fn authority_der(&self) -> Result<Vec<u8>, BackupError> {
        from_hex(&self.authority)
    }

    pub(super) fn seal_records(&self) -> Result<Vec<SealRecord>, BackupError> {
        postcard::from_bytes(&from_hex(&self.wraps)?).map_err(|_| MALFORMED)
    }

    pub(crate) fn point(&self) -> BackupPoint {
        BackupPoint {
            index: self.index,
            time_ms: self.created_ms,
            changes: self.changes,
        }
    }

    /// The entry for the list of backups, before the file is complete.
    pub(crate) fn to_record(&self) -> Result<BackupRecord, BackupError> {
        Ok(BackupRecord {
            backup_id: BackupId::try_from(from_hex(&self.backup_id)?).map_err(|_| MALFORMED)?,
            location: self.location.clone(),
            name: self.name.clone(),
            snapshot: self.point(),
            through: self.point(),
            increments: 0,
            bytes: 0,
            seals: self.seals.iter().map(|seal| seal.name.clone()).collect(),
            key_ring_revision: self.key_ring_revision,
            oldest_term: self.oldest_term,
            verified_ms: 0,
        })
    }
}

impl From<&SealRecord> for SealSummary {
    fn from(seal: &SealRecord) -> Self {
        let shares = match seal.kind {
            SealKind::Shares { threshold, count } => Some((threshold, count)),
            SealKind::File | SealKind::Pkcs11 { .. } => None,
        };
        let name = seal.name.clone();
        Self { name, shares }
    }
}

pub(super) fn from_hex(text: &str) -> Result<Vec<u8>, BackupError> {
    hex::decode(text).map_err(|_| MALFORMED)
}

pub(super) const MALFORMED: BackupError = BackupError::Damaged("its header is malformed");
