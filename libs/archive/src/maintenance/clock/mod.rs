//! Compares the clock that dates the archive's objects with the cluster's (ADR 0116).
//!
//! ```text
//! both clocks ──▶ a lasting offset ──▶ a fault of the gateway, while it lasts
//!                        └───────────▶ the file `clock-offsets`, for the archive's readers
//! ```

mod comparison;
mod record;
#[cfg(test)]
mod tests;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use comparison::{Comparison, Sample};
use record::Record;
use tokio::sync::watch;

use crate::maintenance::RunningJob;
use crate::maintenance::job::Worker;
use crate::maintenance::kms::ClusterClock;
use crate::reader::{CLOCK_OFFSETS, ClockOffset};
use crate::writer::SegmentFolder;

/// Starts the job. `state_dir` has the record while the archive is missing.
pub fn start<K: ClusterClock + 'static>(
    segments: &SegmentFolder,
    state_dir: Option<PathBuf>,
    kms: impl FnOnce(watch::Receiver<bool>) -> K,
) -> io::Result<RunningJob> {
    RunningJob::start("clock", Some(segments), |stopped| ClockWorker {
        segments: segments.clone(),
        kms: kms(stopped),
        comparison: Comparison::default(),
        record: Record::new(state_dir),
        known_ms: None,
    })
}

/// Starts the job that ends the periods of an adopted archive, which gets no further objects.
pub fn start_for_adopted<K: ClusterClock + 'static>(
    segments: &SegmentFolder,
    kms: impl FnOnce(watch::Receiver<bool>) -> K,
) -> io::Result<RunningJob> {
    RunningJob::start("clock", Some(segments), |stopped| AdoptedWorker {
        segments: segments.clone(),
        kms: kms(stopped),
    })
}

struct ClockWorker<K> {
    segments: SegmentFolder,
    kms: K,
    comparison: Comparison,
    record: Record,
    /// A time that has passed: the cluster's at its last answer, or else one of an earlier run.
    known_ms: Option<u64>,
}

impl<K: ClusterClock + 'static> Worker for ClockWorker<K> {
    fn run_once(&mut self) -> Duration {
        let answer = self.kms.now_ms();
        // A denial is an audit record of the KMS.
        let is_refused = answer.as_ref().is_err_and(|it| !it.reason().may_pass());

        let cluster_ms = answer.ok().flatten();
        let known_ms = cluster_ms.or(self.known_ms);
        let known_ms = known_ms.unwrap_or_else(|| self.kms.passed_ms());
        self.known_ms = Some(known_ms);

        let changes = self.comparison.add(Sample {
            boot_ms: sys::clock::boottime().as_millis() as u64,
            wall_ms: sys::clock::wall_ms(),
            cluster_ms,
        });
        let uncompared_ms = self.comparison.has_uncompared().then_some(known_ms);
        self.record.add(changes, uncompared_ms);

        let saved = self.save();
        let fault = self.comparison.wrong_by_ms().map(fault_sentence);
        self.segments.set_clock_fault(fault);

        if let Err(error) = saved {
            tracing::warn!(%error, "{CLOCK_OFFSETS} is not written in the archive or state_dir");
            return RETRY_PAUSE;
        }
        if is_refused { RETRY_PAUSE } else { PAUSE }
    }
}

impl<K> ClockWorker<K> {
    fn save(&mut self) -> io::Result<()> {
        if self.record.is_saved() {
            return Ok(());
        }
        let archive = self.segments.is_available().then(|| self.segments.dir());
        self.record.save(archive)
    }
}

struct AdoptedWorker<K> {
    segments: SegmentFolder,
    kms: K,
}

impl<K: ClusterClock + 'static> Worker for AdoptedWorker<K> {
    fn run_once(&mut self) -> Duration {
        if !self.segments.is_available() {
            return PAUSE;
        }
        let Ok(Some(now_ms)) = self.kms.now_ms() else {
            return RETRY_PAUSE;
        };

        match record::end_periods(self.segments.dir(), now_ms) {
            Ok(()) => ADOPTED_PAUSE,
            Err(error) => {
                tracing::warn!(%error, "an adopted archive's {CLOCK_OFFSETS} is not up to date");
                RETRY_PAUSE
            }
        }
    }
}

fn fault_sentence(offset_ms: i64) -> String {
    format!(
        "this host's clock is {} the cluster's, so archived messages get wrong times; check the \
         time service of this host and of the nodes",
        ClockOffset::describe(offset_ms)
    )
}

const PAUSE: Duration = Duration::from_secs(2);

const RETRY_PAUSE: Duration = Duration::from_secs(30);

const ADOPTED_PAUSE: Duration = Duration::from_secs(3_600);
