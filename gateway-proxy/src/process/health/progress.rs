//! Whether the process starts, serves or stops.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use tokio::sync::Notify;

#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    state: Arc<AtomicU8>,
    /// The state or the faults have changed, so the KMS should hear of it.
    pub(super) changed: Arc<Notify>,
}

impl Progress {
    /// Every listener is bound and every certificate is there.
    pub(crate) fn ready(&self) {
        self.state.store(READY, Ordering::Release);
        self.changed.notify_one();
    }

    pub(crate) fn stopping(&self) {
        self.state.store(STOPPING, Ordering::Release);
        self.changed.notify_one();
    }

    /// Whether nothing new is accepted.
    pub(crate) fn is_stopping(&self) -> bool {
        self.state.load(Ordering::Acquire) == STOPPING
    }

    pub(crate) fn name(&self) -> &'static str {
        match self.state.load(Ordering::Acquire) {
            STARTING => "starting",
            READY => "ready",
            _ => "stopping",
        }
    }
}

const READY: u8 = 1;

const STARTING: u8 = 0;

const STOPPING: u8 = 2;
