//! The timers that decide when a node counts as failed, and the timeouts that must outlast them.

use std::num::NonZeroU32;
use std::time::Duration;

/// By how much a node stretches its heartbeats, its election timeouts, and its waits for other
/// nodes. All of them grow alike, so the relations in `limits.rs` hold with any factor.
///
/// The product's factor is 1. Tests raise it, so that a busy machine causes no elections. All nodes
/// of a cluster need the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimerFactor(NonZeroU32);

impl TimerFactor {
    /// The timers as `limits.rs` has them.
    pub const ONE: Self = Self(NonZeroU32::MIN);

    #[must_use]
    pub const fn new(factor: NonZeroU32) -> Self {
        Self(factor)
    }

    #[must_use]
    pub fn scale(self, time: Duration) -> Duration {
        time.saturating_mul(self.0.get())
    }

    pub(crate) fn scale_ms(self, time_ms: u64) -> u64 {
        time_ms.saturating_mul(self.0.get().into())
    }
}
