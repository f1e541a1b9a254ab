//! What anchoring reports on the gateway's metrics page.

use std::time::Duration;

use metrics::gauge;

/// Entries of the ledger that the cluster does not have yet, and for how long the first of them has
/// been seen here. Their number is not known before the cluster's first answer.
pub(super) fn waiting(entries: Option<u64>, since: Duration) {
    let entries = entries.map_or(f64::NAN, |entries| entries as f64);
    gauge!("ward_archive_unanchored_entries").set(entries);
    gauge!("ward_archive_unanchored_seconds").set(since.as_secs_f64());
}

/// Whether the ledger does not begin with what the cluster has.
pub(super) fn diverged(diverged: bool) {
    gauge!("ward_archive_ledger_diverged").set(if diverged { 1.0 } else { 0.0 });
}
