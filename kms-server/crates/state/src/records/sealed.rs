//! A sealed record as the state keeps it: the ciphertext, and the revision that it must have.

use envelope::record::RecordHeader;
use serde::{Deserialize, Serialize};

/// A sealed record (docs/reference/formats.md). Apply keeps one only after it has looked at its
/// clear fields; whoever opens it demands the place that it is for and this revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    /// The record's own revision: previous plus one whenever it is sealed again. Not that of the
    /// clear fields beside it, which change without being sealed.
    pub revision: u64,
    /// The record; empty once it is destroyed.
    #[serde(with = "serde_bytes")]
    pub record: Vec<u8>,
}

impl Sealed {
    /// A record of revision 1.
    pub fn first(record: &[u8]) -> Self {
        Self {
            revision: 1,
            record: record.to_vec(),
        }
    }

    /// The term that it is sealed under; none if it is no record.
    pub fn term(&self) -> Option<u32> {
        RecordHeader::parse(&self.record).ok().map(|it| it.term)
    }

    pub fn is_destroyed(&self) -> bool {
        self.record.is_empty()
    }
}
