//! A clock that never goes back.

use std::fmt::Debug;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::Duration;

use crate::{OptionalSend, OptionalSync};

/// A moment on that clock.
pub trait Instant:
    Add<Duration, Output = Self>
    + AddAssign<Duration>
    + Copy
    + Debug
    + Ord
    + RefUnwindSafe
    + OptionalSend
    + OptionalSync
    + Sub<Duration, Output = Self>
    + Sub<Self, Output = Duration>
    + SubAssign<Duration>
    + Unpin
    + UnwindSafe
    + 'static
{
    #[track_caller]
    fn now() -> Self;

    /// The moment `duration` later; none where that is beyond what a clock counts.
    fn checked_add(&self, duration: Duration) -> Option<Self> {
        (duration <= SPAN_MAX).then(|| *self + duration)
    }

    /// The moment `duration` earlier; none where that is beyond what a clock counts.
    fn checked_sub(&self, duration: Duration) -> Option<Self> {
        (duration <= SPAN_MAX).then(|| *self - duration)
    }

    /// The time since this moment; none before it.
    #[track_caller]
    fn elapsed(&self) -> Duration {
        Self::now().saturating_duration_since(*self)
    }

    /// The time since an earlier moment; none where that is later.
    fn saturating_duration_since(&self, earlier: Self) -> Duration {
        if *self > earlier {
            *self - earlier
        } else {
            Duration::ZERO
        }
    }
}

/// A hundred years: every clock counts that far in both directions.
const SPAN_MAX: Duration = Duration::from_secs(100 * 366 * 24 * 3_600);
