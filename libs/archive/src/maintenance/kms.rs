//! What the jobs need of the KMS, and of the gateway's leases. Every call blocks: the thread of a
//! job has nothing else to do. That thread has [its own descriptors](sys::process_table).

use std::time::Duration;

use common::error::Error;
use common::generation::Generation;
use common::register::Registration;
use common::register::end::{EndReport, StoredEnds};
use common::register::retention::StoredSchedule;
use common::signature::Signature;
use envelope::id::{ArchiveId, KeyId, KeyVersion};
use envelope::segment::LedgerChain;

use crate::kms::{ArchiveReport, LedgerBatch, RewrapItem, Rewrapped, RunningRewrap};

pub type RewrapResults = Vec<Result<Rewrapped, Error>>;

/// The KMS, as far as the jobs use it. Each call fails with what the KMS answers, or once the
/// gateway stops.
#[expect(clippy::missing_errors_doc, reason = "they have the same errors")]
pub trait Kms: Send {
    /// Sends the next entries of a ledger, if there are any; returns how far the cluster has
    /// followed it.
    fn anchor(&self, archive: ArchiveId, batch: Option<&LedgerBatch>)
    -> Result<LedgerChain, Error>;

    /// Signs a message with the key of this name.
    fn sign(&self, key: &str, message: &[u8]) -> Result<Signature, Error>;

    /// Sends a report, if there is one; returns the rewrap jobs that run.
    fn report(&self, report: Option<&ArchiveReport>) -> Result<Vec<RunningRewrap>, Error>;

    /// Moves data keys of one key to its newest version, or compares those that were moved.
    fn rewrap(&self, key_id: KeyId, items: &[RewrapItem]) -> Result<RewrapResults, Error>;

    /// The newest generation of the cluster that was seen. A later one may lack earlier reports.
    fn generation(&self) -> Generation;

    /// Whether objects may still begin here under an older version of a key than this.
    fn holds_older(&self, key_id: KeyId, version: KeyVersion) -> bool;

    /// Waits; returns whether the gateway stops.
    fn pause(&self, pause: Duration) -> bool;
}

/// The register of the KMS.
pub trait Register: Kms {
    /// Registers an archive, stores its `next` schedule if there is one, and returns the stored
    /// one. `None` if the cluster has no register yet, or the archive is another gateway's.
    ///
    /// # Errors
    /// As the calls of [`Kms`]; `CONFLICT` if an archive cannot be adopted.
    fn exchange(
        &self,
        archive: &Registration,
        next: Option<&StoredSchedule>,
    ) -> Result<Option<StoredSchedule>, Error>;

    /// Stores the end of the written archive, unless that is empty. Returns the stored one, with
    /// those of this gateway's former copies; `None` if the cluster has no register yet.
    ///
    /// # Errors
    /// As the calls of [`Kms`].
    fn exchange_end(
        &self,
        archive: &Registration,
        report: &EndReport,
    ) -> Result<Option<StoredEnds>, Error>;

    /// The ends of the archive with this id in its ledger, and of its copies.
    ///
    /// # Errors
    /// As the calls of [`Kms`].
    fn ends_of(&self, archive: ArchiveId) -> Result<StoredEnds, Error>;
}

/// The clock of the KMS.
pub trait ClusterClock: Send {
    /// Its time in milliseconds since 1970-01-01 UTC. `None` if it does not tell that within a few
    /// seconds.
    ///
    /// # Errors
    /// As the calls of [`Kms`].
    fn now_ms(&self) -> Result<Option<u64>, Error>;

    /// A recent time that has passed by this clock, without a call.
    fn passed_ms(&self) -> u64;
}
