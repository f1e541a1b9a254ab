//! What gateways report to the KMS about their archives, and the rewrap jobs that it gives them.

use common::reason::Reason;
use envelope::context::EncryptionContext;
use envelope::id::{ArchiveId, KeyId, KeyVersion};
use envelope::secret::SecretKey;
use envelope::segment::LedgerChain;

/// Entries of a ledger, and where in it they follow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerBatch {
    /// The ledger's entry count and hash just before these entries.
    pub after: LedgerChain,
    /// At most [`LEDGER_PART_ENTRIES`](envelope::segment::LEDGER_PART_ENTRIES), each as it is
    /// encoded, one behind the other.
    pub entries: Vec<u8>,
}

/// The archives that one gateway has had.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnchoredArchives {
    /// The id of the gateway that wrote the archives.
    pub gateway_id: String,
    /// In the order in which they were begun.
    pub archives: Vec<AnchoredArchive>,
}

/// How far the cluster has followed one archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AnchoredArchive {
    /// The archive's id.
    pub archive_id: ArchiveId,
    /// Its ledger, up to the last entry that the cluster has: nothing of that can be removed again.
    pub chain: LedgerChain,
    /// When that was, by the cluster's clock, milliseconds since 1970-01-01 UTC.
    pub anchored_ms: u64,
}

/// A bounded part of what an archive holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveReport {
    /// Another one each time the gateway starts.
    pub session: [u8; 16],
    /// Whether this report completes what there is to report in this session.
    pub whole: bool,
    /// Side-cars that cannot be read.
    pub damaged: u32,
    /// Keys whose census in the archive has changed: at most 256, with 4 096 ranges in all.
    pub keys: Vec<(KeyId, Vec<CensusRange>)>,
    /// Jobs that are further than before; at most 256.
    pub rewraps: Vec<RewrapProgress>,
}

/// The number of data keys wrapped under these versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CensusRange {
    /// The lowest key version in the range, inclusive.
    pub first: KeyVersion,
    /// The highest; mostly the same.
    pub last: KeyVersion,
    /// Under all of them together.
    pub count: u64,
}

/// How far a gateway is with one job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RewrapProgress {
    /// The id of the key whose data keys the job rewraps.
    pub key_id: KeyId,
    /// The job's number among the rewrap jobs of that key.
    pub number: u64,
    /// Wrapped data keys under versions below the job's.
    pub left: u64,
    /// Whether new objects may still begin under such a version, on a lease.
    pub leased: bool,
    /// The segment that it is at; none between two passes.
    pub cursor: Option<u64>,
    /// How many of them could not be moved when that was tried last.
    pub failed: u64,
    /// Why not, or why the job does not run.
    pub reason: Option<Reason>,
}

/// A job that gateways work on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunningRewrap {
    /// The id of the key whose data keys the job rewraps.
    pub key_id: KeyId,
    /// The job's number among the rewrap jobs of that key.
    pub number: u64,
    /// Everything under a lower version is to be moved.
    pub target: KeyVersion,
    /// So many data keys a second, at most.
    pub rate: u32,
}

/// A wrapped data key that is to be moved, or was.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RewrapItem {
    /// As it is stored in the archive.
    pub wrapped: Vec<u8>,
    /// The whole context it was wrapped under.
    pub context: EncryptionContext,
    /// What it was moved to: then both are opened and compared, and nothing is made.
    pub rewrapped: Option<Vec<u8>>,
}

/// The result of rewrapping one data key, or of checking its rewrapped form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rewrapped {
    /// Wrapped under a newer version; empty where it was compared.
    pub wrapped: Vec<u8>,
    /// The version that it is under now.
    pub key_version: KeyVersion,
}

/// A data key on lease.
pub trait Lease: Send + Sync {
    /// The data key. Used in the moment an object begins, to derive the object's own key.
    fn secret(&self) -> &SecretKey;

    /// An object did not need so many of the bytes reserved for it.
    fn refund(&self, bytes: u64);
}
