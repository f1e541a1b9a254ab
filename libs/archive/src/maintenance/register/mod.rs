//! Enters an archive into the cluster's register, and lets a shorter retention wait there
//! (ADR 0114).
//!
//! ```text
//! ledger ──▶ which archive ──▶ KMS ──▶ stored schedule ──▶ the retention job deletes by it
//! settings ──▶ next schedule ──▶┘            └──▶ forecast: what a shorter period will delete
//! ```

mod end;
mod end_reports;
mod forecast;
mod last_report;
#[cfg(test)]
mod tests;
mod work;

use std::io;

use common::confirmed_time::ConfirmedClock;
use end_reports::EndReporter;
pub use forecast::Forecast;
use tokio::sync::watch;
use work::RegisterWorker;

use crate::maintenance::RunningJob;
use crate::maintenance::kms::Register;
use crate::maintenance::retention::ClockCheck;
use crate::writer::{SegmentFolder, WriterConfig};

/// Starts the job. No period changes while `clock_is_right` denies it.
pub fn start<K: Register + 'static>(
    segments: &SegmentFolder,
    settings: &WriterConfig,
    clock: ConfirmedClock,
    clock_is_right: ClockCheck,
    kms: impl FnOnce(watch::Receiver<bool>) -> K,
) -> io::Result<RunningJob> {
    RunningJob::start("register", Some(segments), |stopped| {
        RegisterWorker::new(
            segments.clone(),
            settings,
            clock,
            clock_is_right,
            kms(stopped),
        )
    })
}

/// Starts the job that finds the lost end of an archive, and reports the end of a written one.
pub fn start_end_reports<K: Register + 'static>(
    segments: &SegmentFolder,
    kms: impl FnOnce(watch::Receiver<bool>) -> K,
) -> io::Result<RunningJob> {
    RunningJob::start("end", Some(segments), |stopped| {
        EndReporter::new(segments.clone(), kms(stopped))
    })
}
