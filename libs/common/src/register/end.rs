//! The end of an archive: the newest segment of each series. No ledger has those while they are
//! open, so only the cluster can tell that a folder has lost them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewestSegment {
    pub sequence: u64,
    /// A copy that is continued uses the same numbers for other segments.
    pub segment_id: [u8; 16],
    /// By its gateway's clock.
    pub created_ms: u64,
}

/// What a core gateway reports of the archive that it writes. The default changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndReport {
    pub segments: Vec<NewestSegment>,
    /// The former copies whose end this archive has, by their ids in the register.
    pub continued_copies: Vec<[u8; 16]>,
    /// Grows with each report of further writes.
    pub number: u64,
}

/// What the cluster stores of those reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveEnd {
    pub segments: Vec<NewestSegment>,
    /// The highest that was reported. A process that has not come so far was put back in time.
    pub number: u64,
    /// By the cluster's clock.
    pub reported_ms: u64,
}

/// The ends that the cluster has stored, of an archive and of copies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredEnds {
    pub own: ArchiveEnd,
    /// By their ids in the register.
    pub copies: BTreeMap<[u8; 16], Vec<NewestSegment>>,
}

/// The most series of which the cluster stores the newest segment.
pub const END_SEGMENTS_MAX: usize = 1_024;
