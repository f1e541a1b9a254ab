//! Which readings of a wall clock, and which recorded dates, can be right (ADR 0065).

/// Whether a clock that shows this time was ever set. One without a battery starts in 1970 or 2000.
#[must_use]
pub fn is_set(now_ms: u64) -> bool {
    now_ms >= START_OF_2020_MS
}

/// Whether the date of a past event is later than small differences between clocks explain. Its
/// age is unknown then.
#[must_use]
pub fn is_future(event_ms: u64, now_ms: u64) -> bool {
    event_ms.saturating_sub(now_ms) > SKEW_MAX_MS
}

const START_OF_2020_MS: u64 = 1_577_836_800_000;
const SKEW_MAX_MS: u64 = 5 * 60 * 1_000;
