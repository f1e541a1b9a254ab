//! What consecutive entries of the log changed, as sled stores it.
//!
//! The key is the last entry's index in eight bytes, so that changes have the order of the log. The
//! value is the CRC-32 of index and change, then the change. Each names the entry before it, so a
//! start detects a missing one in between; one that is missing at the end is applied again.

use std::io;

use kms_server_state::{FORMAT_VERSION, Write};
use openraft::alias::{LogIdOf, StoredMembershipOf};
use serde::{Deserialize, Serialize};

use super::LogId;
use crate::{AppliedPosition, TypeConfig};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StoredChange {
    format_version: u32,
    pub(super) follows: LogId,
    pub(super) log_id: LogIdOf<TypeConfig>,
    /// The last membership that began with them.
    membership: Option<StoredMembershipOf<TypeConfig>>,
    writes: Vec<Write>,
}

impl StoredChange {
    pub(super) fn new(
        follows: LogId,
        log_id: LogIdOf<TypeConfig>,
        membership: Option<StoredMembershipOf<TypeConfig>>,
        writes: Vec<Write>,
    ) -> Self {
        Self {
            format_version: FORMAT_VERSION,
            follows,
            log_id,
            membership,
            writes,
        }
    }

    /// Moves `applied` forward, and returns what changed.
    pub(super) fn take(self, applied: &mut AppliedPosition) -> Vec<Write> {
        applied.move_to(self.log_id, self.membership);
        self.writes
    }

    pub(super) fn seal(&self) -> io::Result<([u8; 8], Vec<u8>)> {
        let key = self.log_id.index.to_be_bytes();
        let mut sealed = vec![0; CHECKSUM_BYTES];
        postcard::to_extend(self, &mut sealed).map_err(invalid)?;
        let checksum = checksum(&key, &sealed[CHECKSUM_BYTES..]);
        sealed[..CHECKSUM_BYTES].copy_from_slice(&checksum);
        Ok((key, sealed))
    }

    /// # Errors
    /// `InvalidData` if anything is inconsistent.
    pub(super) fn unseal(key: &[u8], sealed: &[u8]) -> io::Result<Self> {
        let Some((stored, step)) = sealed.split_first_chunk::<CHECKSUM_BYTES>() else {
            return Err(corrupt("a change without a checksum"));
        };
        if checksum(key, step) != *stored {
            return Err(corrupt("a checksum does not match"));
        }
        // Read first and alone: in another version, the rest may have another form.
        let (format_version, _) = postcard::take_from_bytes::<u32>(step).map_err(invalid)?;
        if format_version != FORMAT_VERSION {
            return Err(corrupt("another format version"));
        }
        postcard::from_bytes(step).map_err(invalid)
    }
}

/// The size of a write in a stored change.
pub(super) fn encoded_bytes(write: &Write) -> io::Result<usize> {
    postcard::serialized_size(write).map_err(invalid)
}

fn checksum(key: &[u8], step: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut crc = crc32fast::Hasher::new();
    crc.update(key);
    crc.update(step);
    crc.finalize().to_be_bytes()
}

pub(super) fn corrupt(what: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

fn invalid(error: impl std::error::Error + Send + Sync + 'static) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

const CHECKSUM_BYTES: usize = 4;
