//! Uploads closed segments to a store, updates the files beside them there, removes there what was
//! deleted here, and removes local copies once only the store is to have them (ADR 0033).
//!
//! ```text
//! closed segment ──▶ <n>.stored ──▶ side-car ──▶ segment ──▶ index, signature
//!                    written before                 │
//!                    any upload                     └─ after `keep_local_days`: read back,
//!                                                      compared, removed here
//! ```
//!
//! What is in the store is recorded beside each segment, and read there after a restart. At the
//! start and every few hours, these records are compared with what the store lists.

mod claim;
mod evict;
mod folder;
mod metrics;
mod put;
mod remove;
mod target;
#[cfg(test)]
pub(crate) mod tests;
mod vanished;
mod work;

use std::io;
use std::sync::Arc;

pub use folder::FolderStore;
pub use target::UploadTarget;
use work::UploadWorker;

use crate::maintenance::RunningJob;
use crate::maintenance::retention::ClockCheck;
use crate::reader::S3Store;
use crate::writer::{SegmentFolder, StoreLocation, UploadSettings};

/// The store at `location`. Nothing is contacted yet.
///
/// # Errors
/// Its URL is malformed.
pub fn open(location: StoreLocation) -> io::Result<Arc<dyn UploadTarget>> {
    Ok(match location {
        StoreLocation::S3(settings) => Arc::new(S3Store::new(settings).map_err(io::Error::other)?),
        StoreLocation::Folder(settings) => Arc::new(FolderStore::new(settings)),
    })
}

/// Starts the job. Nothing is removed from this disk while `clock_is_right` denies it.
pub fn start(
    segments: SegmentFolder,
    settings: UploadSettings,
    store: Arc<dyn UploadTarget>,
    clock_is_right: ClockCheck,
) -> io::Result<RunningJob> {
    let worker = UploadWorker::new(segments.clone(), settings, store.clone(), clock_is_right);
    let job = RunningJob::start("upload", Some(&segments), |_| worker)?;
    Ok(job.with_interrupt(move || store.end()))
}
