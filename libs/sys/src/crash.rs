//! Named points at which a test ends the process, as a power cut would between two instructions.
//!
//! Compiled out unless the feature `crash-points` is on, which only the tests of whole clusters
//! turn on. `FAILPOINTS="log-written=40*off->return"` ends the process the 41st time that it passes
//! there.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Point {
    /// Before a group of jobs goes to the log.
    LogUnwritten,
    /// They are durable, and not acknowledged.
    LogWritten,
    /// Entries are acknowledged as durable.
    LogAcknowledged,
    /// A vote is acknowledged as durable.
    VoteAcknowledged,
    /// Before the log forgets what is purged, or what is void.
    LogUncut,
    /// It has forgotten, without an acknowledgement.
    LogCut,
    /// Before a chunk of entries is applied.
    Unapplied,
    /// It is in the index, not in the store.
    Indexed,
    /// It is in the store, and not published.
    Stored,
    /// It is published, without an answer.
    Published,
    /// A snapshot has its first records.
    SnapshotBegun,
    /// It is whole, and not synced.
    SnapshotWritten,
    /// It is synced under its temporary name.
    SnapshotSynced,
    /// It has its name, which is not synced.
    SnapshotRenamed,
    /// It is the newest, and the former one is still there.
    SnapshotCurrent,
    /// One of a leader is installed, and the store is the former.
    SnapshotInstalled,
    /// The store was restarted, and the index is the former.
    StoreRestarted,
    /// Before superfluous generations are dropped.
    GenerationsLeft,
    /// Before audit records are written.
    AuditUnwritten,
    /// They are written, and not synced.
    AuditUnsynced,
    /// They are durable, and not acknowledged.
    AuditSynced,
    /// A file is written under its temporary name.
    FileWritten,
    /// It has its name, which is not synced.
    FileRenamed,
}

impl Point {
    pub const ALL: [Self; 23] = [
        Self::LogUnwritten,
        Self::LogWritten,
        Self::LogAcknowledged,
        Self::VoteAcknowledged,
        Self::LogUncut,
        Self::LogCut,
        Self::Unapplied,
        Self::Indexed,
        Self::Stored,
        Self::Published,
        Self::SnapshotBegun,
        Self::SnapshotWritten,
        Self::SnapshotSynced,
        Self::SnapshotRenamed,
        Self::SnapshotCurrent,
        Self::SnapshotInstalled,
        Self::StoreRestarted,
        Self::GenerationsLeft,
        Self::AuditUnwritten,
        Self::AuditUnsynced,
        Self::AuditSynced,
        Self::FileWritten,
        Self::FileRenamed,
    ];

    /// Its name in `FAILPOINTS`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Ends the process here if a test has set that.
#[cfg(not(feature = "crash-points"))]
#[inline(always)]
pub fn at(_point: Point) {}

/// Ends the process here if a test has set that.
#[cfg(feature = "crash-points")]
pub fn at(point: Point) {
    static ARMED: std::sync::Once = std::sync::Once::new();
    // Reads the environment once; what it holds lasts as long as the process.
    ARMED.call_once(|| std::mem::forget(fail::FailScenario::setup()));
    fail::fail_point!(point.name(), |_| std::process::abort());
}

/// Fails if a test has set that; called before each sync.
#[cfg(not(any(test, feature = "testing")))]
#[inline(always)]
pub(crate) fn syncing(_file: &std::fs::File) -> std::io::Result<()> {
    Ok(())
}

/// As [`syncing`], for a library that syncs its files itself.
///
/// # Errors
/// Only in tests.
#[cfg(not(any(test, feature = "testing")))]
#[inline(always)]
pub fn syncing_at(_path: &std::path::Path) -> std::io::Result<()> {
    Ok(())
}

#[cfg(not(any(test, feature = "testing")))]
#[inline(always)]
pub(crate) fn written_again(_file: &std::fs::File, _range: std::ops::Range<u64>) {}

#[cfg(any(test, feature = "testing"))]
mod syncs;
#[cfg(any(test, feature = "testing"))]
pub use syncs::{Syncs, syncing_at};
#[cfg(any(test, feature = "testing"))]
pub(crate) use syncs::{syncing, written_again};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_points_share_a_name() {
        let names: std::collections::BTreeSet<_> =
            Point::ALL.iter().map(|point| point.name()).collect();
        assert_eq!(names.len(), Point::ALL.len());
        // The list is complete: a variant more than the list would have this discriminant.
        assert_eq!(Point::FileRenamed as usize + 1, Point::ALL.len());
    }
}
