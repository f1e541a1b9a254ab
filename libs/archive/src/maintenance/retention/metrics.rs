//! What the retention job reports on the gateway's metrics page.

use metrics::{counter, gauge};

/// Bytes of the whole archive, and how many it may have.
pub(super) fn bytes(bytes: u64, capacity: Option<u64>) {
    gauge!("ward_archive_bytes").set(bytes as f64);
    if let Some(capacity) = capacity {
        gauge!("ward_archive_capacity_bytes").set(capacity as f64);
    }
}

/// How much of its capacity what is fullest has used, the archive or a device: 1 is all of it.
pub(super) fn used(share: f64) {
    gauge!("ward_archive_capacity_used").set(share);
}

pub(super) fn deleted(bytes: u64) {
    counter!("ward_archive_deleted_segments_total").increment(1);
    counter!("ward_archive_deleted_bytes_total").increment(bytes);
}

/// Segments that have expired and are held.
pub(super) fn held(segments: usize) {
    gauge!("ward_archive_held_segments").set(segments as f64);
}

/// Closed segments that wait to be entered into the ledger.
pub(super) fn unledgered(segments: usize) {
    gauge!("ward_archive_unledgered_segments").set(segments as f64);
}

/// Closed segments that wait for their signature.
pub(super) fn unsigned(segments: usize) {
    gauge!("ward_archive_unsigned_segments").set(segments as f64);
}

pub(super) fn failing(failing: bool) {
    gauge!("ward_archive_retention_failing").set(if failing { 1.0 } else { 0.0 });
}
