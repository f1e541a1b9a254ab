//! What the archive counts; the metrics page of the gateway shows it.

use std::time::Duration;

use envelope::segment::GapCause;
use metrics::{counter, gauge, histogram};
use protocols::framer::Anomalies;

/// Objects that the metrics do not count yet. They are published once for each commit, because
/// each update has to look its counter up by name.
#[derive(Default)]
pub(super) struct ObjectCounts {
    objects: u64,
    payload_bytes: u64,
}

impl ObjectCounts {
    pub(super) fn add(&mut self, payload_bytes: u64) {
        self.objects += 1;
        self.payload_bytes += payload_bytes;
    }

    pub(super) fn publish(&mut self) {
        let counts = std::mem::take(self);
        counter!("ward_archive_objects_total").increment(counts.objects);
        counter!("ward_archive_object_bytes_total").increment(counts.payload_bytes);
    }
}

/// The cause of a gap, as metrics and logs name it.
pub(super) fn name_of(cause: GapCause) -> &'static str {
    match cause {
        GapCause::QueueFull => "queue_full",
        GapCause::NoDataKey => "no_data_key",
        GapCause::Storage => "storage",
        GapCause::UncleanStop => "unclean_stop",
        GapCause::Shutdown => "shutdown",
    }
}

/// A gap was recorded; the length is 0 where it is unknown.
pub(super) fn gap(cause: GapCause, bytes: u64) {
    let cause = name_of(cause);
    counter!("ward_archive_gaps_total", "cause" => cause).increment(1);
    counter!("ward_archive_gap_bytes_total", "cause" => cause).increment(bytes);
}

/// A flow's device calls itself something else than it should.
pub(super) fn unexpected_name() {
    counter!("ward_device_names_unexpected_total").increment(1);
}

/// Bytes were dropped because the queue was full.
pub(super) fn dropped(bytes: usize) {
    counter!("ward_archive_dropped_bytes_total").increment(bytes as u64);
}

/// A flow was not archived because the queue was full.
pub(super) fn flow_missed() {
    counter!("ward_archive_missed_flows_total").increment(1);
}

/// A group commit became durable.
pub(super) fn commit(bytes: usize, took: Duration) {
    counter!("ward_archive_commits_total").increment(1);
    counter!("ward_archive_written_bytes_total").increment(bytes as u64);
    histogram!("ward_archive_commit_seconds").record(took.as_secs_f64());
}

/// Bytes of a segment were written past the page cache.
pub(super) fn written_directly(bytes: usize) {
    counter!("ward_archive_direct_bytes_total").increment(bytes as u64);
}

/// Whether the disk takes what is written.
pub(super) fn stalled(stalled: bool) {
    gauge!("ward_archive_stalled").set(if stalled { 1.0 } else { 0.0 });
}

/// So many more directions of flows are blocked, as they must lose nothing.
pub(super) fn stand_still(more: f64) {
    gauge!("ward_archive_blocked_flows").increment(more);
}

/// So many more directions of flows are slowed to what the archive writes.
pub(super) fn slowed(more: f64) {
    gauge!("ward_archive_slowed").increment(more);
}

/// Bytes that wait in the queue.
pub(super) fn waiting(bytes: usize) {
    gauge!("ward_archive_queue_bytes").set(bytes as f64);
}

/// Bytes that wait for overdue data keys.
pub(super) fn awaiting_key(bytes: usize) {
    gauge!("ward_archive_awaiting_key_bytes").set(bytes as f64);
}

/// What a framer has found since the last call.
pub(super) fn anomalies(before: Anomalies, now: Anomalies) {
    if now != before {
        let framing = u64::from(now.framing.saturating_sub(before.framing));
        counter!("ward_protocol_framing_errors_total").increment(framing);
        let degraded = u64::from(now.degraded.saturating_sub(before.degraded));
        counter!("ward_protocol_unparsed_streams_total").increment(degraded);
        let late = now.answers_out_of_turn - before.answers_out_of_turn;
        counter!("ward_protocol_hl7_unexpected_acks_total").increment(late.into());
    }
}

/// The metrics describe the archive that is written, so the threads of an adopted one record none.
pub(crate) fn discard_on_this_thread() -> impl Drop {
    metrics::set_default_local_recorder(&metrics::NoopRecorder)
}
