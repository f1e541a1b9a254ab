//! How far the ledgers of archives are recorded, and what archives contain. The cluster computes
//! the heads of ledgers itself, entry by entry, so that recorded entries cannot be removed or
//! changed.

use envelope::id::KeyId;
use serde::{Deserialize, Serialize};

/// The archives that one gateway has had, in the order in which they were begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnchoredArchives {
    pub gateway_id: String,
    /// None is ever deleted: a missing archive is what an auditor looks for.
    pub archives: Vec<AnchoredArchive>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnchoredArchive {
    pub archive_id: [u8; 16],
    /// How many of its entries were reported.
    pub entries: u64,
    /// The hash that names all of them.
    pub head: [u8; 32],
    /// When the last of them was reported, by the state's clock.
    pub anchored_ms: u64,
}

/// Archives that a gateway can have in its life: it begins one when its disk is lost.
pub const ARCHIVES_MAX: usize = 16;

/// The segment format with runs and series (ADR 0099).
pub const ARCHIVE_FORMAT_SERIES: u32 = 2;

/// How many data keys are wrapped under these versions of a key. If a key has very many versions,
/// the newest are reported together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CensusRange {
    /// The lowest of these versions.
    pub first: u32,
    /// The highest; mostly the same.
    pub last: u32,
    /// Under all of them together.
    pub count: u64,
}

/// What the archive of one gateway holds under one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCensus {
    /// The session in which it was reported.
    pub session: [u8; 16],
    /// In the order of versions; never empty.
    pub ranges: Vec<CensusRange>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveReport {
    pub gateway_id: String,
    /// A gateway that starts reports everything again, in a new session: what a complete session
    /// has not reported no longer exists.
    pub session: [u8; 16],
    /// Whether everything was reported in this session.
    pub whole: bool,
    /// Sidecars that cannot be read; their content is in no census.
    pub damaged: u32,
    /// When it last reported, by the leader's clock.
    pub reported_ms: u64,
}

/// How far a job is. New variants go to the end: their numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RewrapState {
    Running,
    /// No gateway that was waited for holds anything under an older version.
    Complete,
    Cancelled,
}

/// The last job of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RewrapRecord {
    /// Whose data keys are moved.
    #[serde(with = "crate::wire::id16")]
    pub key_id: KeyId,
    /// Previous plus one with each job of this key.
    pub number: u64,
    /// Everything under a lower version is moved, to this one or a newer.
    pub target: u32,
    /// So many data keys a second at each gateway, at most.
    pub rate: u32,
    pub state: RewrapState,
    /// By the clock of the leader that began it.
    pub started_ms: u64,
    /// Likewise; 0 while it runs.
    pub ended_ms: u64,
    /// The SPIFFE URI of who began it.
    pub by: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RewrapProgress {
    /// The number of the job; progress of another job does not count.
    pub number: u64,
    /// The largest number that was left in this job.
    pub total: u64,
    /// Wrapped data keys under older versions.
    pub left: u64,
    /// Whether new objects may still begin under an older version, on a lease.
    pub leased: bool,
    /// The segment that it is at; 0 between two passes.
    pub cursor: u64,
    /// How many of them could not be moved when that was tried last.
    pub failed: u64,
    /// Why not, or why the job does not progress: a machine-readable word, or empty.
    pub reason: String,
}

impl RewrapProgress {
    /// Whether nothing is left and nothing more can come.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.left == 0 && !self.leased
    }
}

/// Data keys a second at each gateway, by default.
pub const REWRAP_RATE_DEFAULT: u32 = 500;
pub const REWRAP_RATE_MAX: u32 = 100_000;
