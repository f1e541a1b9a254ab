//! What the observer's and the sender's threads share.

use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::conversation::Active;
use super::limits::REPORT_ACTIVITY_MAX;
use super::spool::Spool;
use super::state::ReportingState;

pub(super) struct Shared {
    /// Locked during disk I/O, and so by these two threads alone.
    spool: Mutex<Spool>,
    /// When each conversation was active that no answered report has named since.
    active: Mutex<Active>,
    pub(super) state: Arc<ReportingState>,
    /// When the collector last lost records of this gateway, by its answers; 0 for never.
    pub(super) store_lost_ms: AtomicU64,
    pub(super) appended: Notify,
    /// The observer is to log what it has, and to end.
    pub(super) is_stopping: AtomicBool,
    /// The sender is to send what is logged, and to end.
    pub(super) closed: CancellationToken,
}

impl Shared {
    pub(super) fn new(spool: Spool, state: Arc<ReportingState>) -> Self {
        Self {
            spool: Mutex::new(spool),
            active: Mutex::default(),
            state,
            store_lost_ms: AtomicU64::new(0),
            appended: Notify::new(),
            is_stopping: AtomicBool::new(false),
            closed: CancellationToken::new(),
        }
    }

    pub(super) fn spool(&self) -> MutexGuard<'_, Spool> {
        self.spool.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn active(&self) -> MutexGuard<'_, Active> {
        self.active.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Removes as much activity as fits into one report.
    pub(super) fn take_active(&self) -> Active {
        let mut active = self.active();

        active
            .extract_if(|_, _| true)
            .take(REPORT_ACTIVITY_MAX)
            .collect()
    }

    /// Puts activity into the next report again, unless its conversation has a newer state.
    pub(super) fn repeat_active(&self, older: Active) {
        let mut active = self.active();

        for (conversation, state) in older {
            active.entry(conversation).or_insert(state);
        }
    }
}
