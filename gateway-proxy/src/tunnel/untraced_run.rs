//! What an edge has been told by one core's UNTRACED frames.

use std::sync::atomic::{AtomicU64, Ordering};

/// The start of the earliest run of a core whose gap is not in its archive yet.
#[derive(Debug, Default)]
pub(crate) struct UntracedRun(AtomicU64);

impl UntracedRun {
    /// 0 if there is no such run.
    pub(crate) fn since_ms(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }

    /// An earlier run stays, since its gap will cover this one too.
    pub(crate) fn note(&self, since_ms: u64) {
        self.replace(0, since_ms);
    }

    pub(crate) fn replace(&self, former_ms: u64, since_ms: u64) {
        let is_former = |stored| (stored == former_ms).then_some(since_ms);
        let _former = self
            .0
            .try_update(Ordering::AcqRel, Ordering::Acquire, is_former);
    }
}
