//! How reporting is doing, for `ward gateway status` and the metrics. No lock here is held during
//! disk or network I/O.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use metrics::{counter, gauge};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct ReportingStatus {
    pub collector: String,
    /// Events that the collector has not acknowledged.
    pub backlog: u64,
    pub log_bytes: u64,
    pub log_max_bytes: u64,
    /// Seconds since the collector last answered this process, if it has.
    pub answered_s: Option<u64>,
    /// Why the last report failed, if it did.
    pub error: Option<String>,
    /// Why the event log cannot be written, if it cannot.
    pub log_error: Option<String>,
    /// Events that this process has reported as lost.
    pub lost: u64,
}

/// Written by the observer and the sender.
pub(super) struct ReportingState(Mutex<(ReportingStatus, Option<Instant>)>);

impl ReportingState {
    pub(super) fn new(collector: String, log_max_bytes: u64) -> Self {
        let status = ReportingStatus {
            collector,
            log_max_bytes,
            ..ReportingStatus::default()
        };
        gauge!("ward_report_last_answer_timestamp_seconds").increment(0);
        Self(Mutex::new((status, None)))
    }

    pub(super) fn status(&self) -> ReportingStatus {
        let (status, answered_at) = self.lock().clone();
        ReportingStatus {
            answered_s: answered_at.map(|at| at.elapsed().as_secs()),
            ..status
        }
    }

    pub(super) fn is_failing(&self) -> bool {
        self.lock().0.error.is_some()
    }

    pub(super) fn set_outcome(&self, error: Option<String>) {
        let outcome = if error.is_some() { "failed" } else { "stored" };
        counter!("ward_reports_total", "outcome" => outcome).increment(1);
        let mut state = self.lock();
        if error.is_none() {
            state.1 = Some(sys::clock::monotonic());
            let now_s = sys::clock::wall_ms() as f64 / 1_000.0;
            gauge!("ward_report_last_answer_timestamp_seconds").set(now_s);
        }
        state.0.error = error;
    }

    /// The event log was written, or could not be. Each change is logged.
    pub(super) fn set_log_error(&self, error: Option<String>) {
        gauge!("ward_event_log_failing").set(u8::from(error.is_some()));
        let status = &mut self.lock().0;
        match (&status.log_error, &error) {
            (None, Some(error)) => tracing::error!(%error,
                "the event log cannot be written; events wait in memory, and traffic continues"),
            (Some(_), None) => tracing::info!("the event log is written again"),
            (None, None) | (Some(_), Some(_)) => {}
        }
        status.log_error = error;
    }

    pub(super) fn set_backlog(&self, backlog: u64, log_bytes: u64) {
        gauge!("ward_report_backlog_events").set(backlog as f64);
        gauge!("ward_event_log_bytes").set(log_bytes as f64);
        let status = &mut self.lock().0;
        (status.backlog, status.log_bytes) = (backlog, log_bytes);
    }

    pub(super) fn add_lost(&self, reason: &str, count: u64) {
        counter!("ward_events_lost_total", "reason" => reason.to_owned()).increment(count);
        tracing::warn!(reason, count, "events for the collector were lost");
        self.lock().0.lost += count;
    }

    fn lock(&self) -> MutexGuard<'_, (ReportingStatus, Option<Instant>)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
