//! What the log's store, its readers and its writer thread share.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use openraft::alias::LogIdOf;

use crate::TypeConfig;
use crate::log::engine::LogEngine;
use crate::log::reserve::Reserve;
use crate::log::view::LogView;

/// What the store, its readers and its writer share.
pub(crate) struct Shared {
    pub(super) engine: LogEngine,
    pub(super) view: RwLock<LogView>,
    /// Whether the last write found the disk full.
    pub(super) full: AtomicBool,
    /// Space for urgent writes on a full disk.
    pub(super) reserve: Arc<Reserve>,
    /// Whether expired files are being removed.
    pub(super) removing: AtomicBool,
}

impl Shared {
    /// Whether the last write found the disk full.
    pub(crate) fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    /// Space for urgent writes on a full disk.
    pub(crate) fn reserve(&self) -> &Arc<Reserve> {
        &self.reserve
    }

    /// The last index that is both committed and on disk here: what a log that was not shortened
    /// still holds, or has purged, at the next start.
    pub(crate) fn durable_committed(&self) -> Option<u64> {
        self.view().durable_committed()
    }

    /// The last entry that is on disk here, or purged.
    pub(crate) fn durable_last(&self) -> Option<u64> {
        self.view().durable_last()
    }

    /// The last entry, on disk or on its way there.
    pub(crate) fn last(&self) -> Option<LogIdOf<TypeConfig>> {
        self.view().last
    }

    pub(super) fn view(&self) -> RwLockReadGuard<'_, LogView> {
        // A panic while the view was locked leaves marks and entries consistent: each method is one
        // step.
        self.view.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn view_mut(&self) -> RwLockWriteGuard<'_, LogView> {
        self.view.write().unwrap_or_else(PoisonError::into_inner)
    }
}
