//! Named points at which a test ends the process, as a power cut would between two instructions,
//! and the place where it makes a sync fail.
//!
//! Both do nothing without a hook. The hooks are in `testkit`, which no program of the product
//! links, so nothing in the environment of `ward` can arm them (ADR 0064).

use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::OnceLock;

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

    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Ends or delays the process here if a test has set that.
pub fn at(point: Point) {
    if let Some(hook) = POINT_HOOK.get() {
        hook(point);
    }
}

/// Fails if a test has set that; called before each sync.
pub(crate) fn syncing(file: &File) -> io::Result<()> {
    SYNC_HOOKS
        .get()
        .map_or(Ok(()), |hooks| (hooks.syncing)(file))
}

/// Fails if a test has set that; for a library that syncs its files itself.
///
/// # Errors
/// Only in tests.
pub fn syncing_at(path: &Path) -> io::Result<()> {
    SYNC_HOOKS
        .get()
        .map_or(Ok(()), |hooks| (hooks.syncing_at)(path))
}

pub(crate) fn written_again(file: &File, range: Range<u64>) {
    if let Some(hooks) = SYNC_HOOKS.get() {
        (hooks.written_again)(file, range);
    }
}

/// Has `hook` called at every point. The first hook of a process stays.
pub fn set_point_hook_for_tests(hook: PointHook) {
    POINT_HOOK.get_or_init(|| hook);
}

/// Has `hooks` called for every sync. The first hooks of a process stay.
pub fn set_sync_hooks_for_tests(hooks: SyncHooks) {
    SYNC_HOOKS.get_or_init(|| hooks);
}

pub type PointHook = Box<dyn Fn(Point) + Send + Sync>;

#[derive(Debug)]
pub struct SyncHooks {
    /// Called before a sync, which fails with its error.
    pub syncing: fn(&File) -> io::Result<()>,
    /// The same for a file that is known by its path.
    pub syncing_at: fn(&Path) -> io::Result<()>,
    /// Called after a part of a file was [written again](crate::durable::write_again).
    pub written_again: fn(&File, Range<u64>),
}

static POINT_HOOK: OnceLock<PointHook> = OnceLock::new();
static SYNC_HOOKS: OnceLock<SyncHooks> = OnceLock::new();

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
