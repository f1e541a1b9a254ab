//! Indexes closed segments that the writer could not, enters all into the archive's ledger, signs
//! them with a key of the KMS, deletes them once everything in them has expired, and reports when a
//! capacity is used up (ADR 0031).
//!
//! ```text
//! closed segment ──▶ index ──▶ catalog: whose, how much, when ──▶ expired, not held ──▶ delete
//!                      │                └──▶ which capacity is used up   (recorded before)
//!                      ├──▶ ledger, which the cluster follows
//!                      └──▶ signature, where a key of the KMS is configured for that
//! ```
//!
//! All state is in the archive's folder, and is read there after a restart.

mod catalog;
mod damaged;
mod delete;
mod expiry;
mod index;
mod indexer;
mod ledger;
mod metrics;
mod series_catalog;
mod sign;
#[cfg(test)]
pub(crate) mod tests;
mod work;

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use common::confirmed_time::ConfirmedClock;
pub(crate) use delete::is_held;
pub(super) use ledger::sync_ledger;
use sign::Signer;
use sys::store_thread::{StoreThread, TIMEOUT};
use tokio::sync::watch;
use work::RetentionWorker;

use crate::maintenance::RunningJob;
use crate::maintenance::kms::Kms;
use crate::reader::LEDGER;
use crate::writer::SegmentFolder;

/// Whether the wall clock is right at a time, in milliseconds since 1970-01-01 UTC.
pub type ClockCheck = Box<dyn Fn(u64) -> bool + Send>;

/// The time by which segments expire (ADR 0066). The gateway runs the clock and reports the count.
#[derive(Clone, Debug)]
pub struct RetentionClock {
    /// The wall clock with its jumps.
    pub confirmed: ConfirmedClock,
    /// How many segments have expired by the wall clock alone.
    pub postponed: Arc<AtomicU64>,
}

impl RetentionClock {
    /// The clock that is stored in `state_dir`, for the archive in `archive_dir`.
    #[must_use]
    pub fn open(state_dir: &Path, archive_dir: &Path) -> Self {
        let path = archive_dir.join(LEDGER);
        let newest_ms = || {
            let thread = StoreThread::with_own_table(TIMEOUT);
            let ledger = thread.call(move || path.metadata()).ok()?;
            u64::try_from(ledger.mtime()).ok()?.checked_mul(1_000)
        };
        Self {
            confirmed: ConfirmedClock::open_with(state_dir, newest_ms),
            postponed: Arc::default(),
        }
    }
}

/// Starts the job. Nothing expires while `clock_is_right` denies it. `sign_with` is the name of the
/// key that signs closed segments.
pub fn start<K: Kms + 'static>(
    segments: SegmentFolder,
    clock: RetentionClock,
    clock_is_right: ClockCheck,
    sign_with: Option<String>,
    kms: impl FnOnce(watch::Receiver<bool>) -> K,
) -> io::Result<RunningJob> {
    RunningJob::start("retention", Some(&segments), |stopped| {
        let signer = sign_with.map(|key| Signer::new(kms(stopped), key));
        RetentionWorker::new(segments.clone(), clock, clock_is_right, signer)
    })
}
