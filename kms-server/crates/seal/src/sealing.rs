//! Seals and opens one record under a given key.

use envelope::FormatError;
use envelope::id::ClusterId;
use envelope::record::{self, RecordHeader};
use envelope::secret::{SecretBytes, SecretKey};
use kms_server_state::{RecordPath, Sealed};

pub(super) fn seal(
    key: &SecretKey,
    header: &RecordHeader,
    plaintext: &[u8],
) -> Result<Vec<u8>, RecordError> {
    record::seal(key, header, plaintext).map_err(RecordError::Format)
}

/// Opens under `key` what must be this cluster's, of this place and of this revision.
pub(super) fn open(
    key: &SecretKey,
    cluster: ClusterId,
    path: &RecordPath,
    sealed: &Sealed,
) -> Result<SecretBytes, RecordError> {
    let opened = record::open(key, &sealed.record);
    let (header, plaintext) = opened.map_err(|_| RecordError::Changed)?;
    if header.cluster_id != cluster || !path.purpose(&header) {
        return Err(RecordError::Misplaced);
    }
    if header.revision != sealed.revision {
        return Err(RecordError::Revision {
            found: header.revision,
            expected: sealed.revision,
        });
    }
    Ok(plaintext)
}

/// Why a record was not sealed or opened. All of them mean that the stored state is at fault.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// Beyond a limit, or no record.
    #[error("the record has no valid form")]
    Format(#[source] FormatError),
    /// Sealed under a term key that is not in the ring.
    #[error("the record is sealed under term {term}, which the key ring does not hold")]
    Term { term: u32 },
    #[error("the record was changed or belongs to another cluster's keys")]
    Changed,
    /// It can be opened, but belongs elsewhere in the state.
    #[error("the record belongs to another path in the state")]
    Misplaced,
    /// It can be opened and belongs there, but has another revision.
    #[error("the record has revision {found} where the state says {expected}")]
    Revision { found: u64, expected: u64 },
}
