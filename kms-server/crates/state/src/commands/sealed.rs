//! What apply reads of a sealed record: its clear fields, here and nowhere else.
//!
//! A record that does not belong where it is stored would be noticed only when it is needed. So
//! every replica refuses it before it is stored; reading the clear fields needs no key. Every
//! command with a sealed record calls this.

use envelope::id::ClusterId;
use envelope::record::{RecordHeader, RecordPurpose};

use crate::limits::{SEALED_BYTES_MAX, SEALED_DOCUMENT_BYTES_MAX, SEALED_SECRET_BYTES_MAX};
use crate::{RecordPath, Refusal, Sealed};

/// Accepts `record` as the successor of `former` at `path`.
///
/// # Errors
/// [`Refusal::Conflict`] when its revision is not the next: it was sealed for a state that is no
/// longer the newest, and the leader seals again. [`Refusal::RecordUnfit`] when it is no record, or
/// another cluster's, key's or kind's: that only an error of a leader's program brings about.
pub(super) fn check_sealed(
    cluster_id: ClusterId,
    path: &RecordPath,
    former: Option<&Sealed>,
    record: &[u8],
) -> Result<Sealed, Refusal> {
    let bytes_max = if path.purpose == RecordPurpose::Document {
        SEALED_DOCUMENT_BYTES_MAX
    } else if path.purpose == RecordPurpose::Secret {
        SEALED_SECRET_BYTES_MAX
    } else {
        SEALED_BYTES_MAX
    };
    if record.len() > bytes_max {
        return Err(Refusal::TooLarge);
    }
    let header = RecordHeader::parse(record).map_err(|_| Refusal::RecordUnfit)?;
    if header.cluster_id != cluster_id || !path.purpose(&header) {
        return Err(Refusal::RecordUnfit);
    }
    let next = former.map_or(Some(1), |former| former.revision.checked_add(1));
    if next != Some(header.revision) {
        return Err(Refusal::Conflict);
    }
    Ok(Sealed {
        revision: header.revision,
        record: record.to_vec(),
    })
}
