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
use std::time::Duration;

use comparison::{Comparison, Sample};
use record::Record;
use tokio::sync::watch;

use crate::maintenance::RunningJob;
use crate::maintenance::job::Worker;
use crate::maintenance::kms::ClusterClock;
use crate::reader::{CLOCK_OFFSETS, ClockOffset, header_of};
use crate::writer::SegmentFolder;

/// Starts the job.
pub fn start<K: ClusterClock + 'static>(
    segments: &SegmentFolder,
    kms: impl FnOnce(watch::Receiver<bool>) -> K,
) -> io::Result<RunningJob> {
    RunningJob::start("clock", Some(segments), |stopped| ClockWorker {
        segments: segments.clone(),
        kms: kms(stopped),
        comparison: Comparison::default(),
        record: Record::default(),
        known_ms: None,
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
        self.known_ms = cluster_ms.or(self.known_ms);

        let changes = self.comparison.add(Sample {
            boot_ms: sys::clock::boottime().as_millis() as u64,
            wall_ms: sys::clock::wall_ms(),
            cluster_ms,
        });
        self.record.add(changes);

        let saved = self.save();
        let fault = self.comparison.wrong_by_ms().map(fault_sentence);
        self.segments.set_clock_fault(fault);

        if let Err(error) = saved {
            tracing::warn!(%error, "the archive's file {CLOCK_OFFSETS} is not up to date");
            return RETRY_PAUSE;
        }
        if is_refused { RETRY_PAUSE } else { PAUSE }
    }
}

impl<K> ClockWorker<K> {
    fn save(&mut self) -> io::Result<()> {
        // At once, while no segment of this run is closed.
        if self.known_ms.is_none() && self.segments.is_available() {
            self.known_ms = before_this_run_ms(&self.segments)?;
        }

        let has_uncompared = self.comparison.has_uncompared();
        if self.record.is_saved(has_uncompared) || !self.segments.is_available() {
            return Ok(());
        }
        let uncompared_ms = has_uncompared.then(|| self.known_ms.unwrap_or(0));
        self.record.save(self.segments.dir(), uncompared_ms)
    }
}

/// When the newest closed segment was begun. `None` until the archive's thread has read the folder.
fn before_this_run_ms(segments: &SegmentFolder) -> io::Result<Option<u64>> {
    let Some(open) = segments.open_segments() else {
        return Ok(None);
    };

    let mut newest_ms = 0;
    for first_open in open.iter() {
        let closed = header_of(segments.dir(), first_open.saturating_sub(1))?;
        newest_ms = newest_ms.max(closed.map_or(0, |it| it.created_ms));
    }
    Ok(Some(newest_ms))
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
