//! Times and ages: their units, their text, and whether they can be right (ADR 0065).
//!
//! A time is a number of milliseconds since 1970-01-01 UTC. The clocks are in `sys::clock`.

use std::time::Duration;

use jiff::Timestamp;

pub const MINUTE_MS: u64 = 60_000;
pub const HOUR_MS: u64 = 60 * MINUTE_MS;
pub const DAY_MS: u64 = 24 * HOUR_MS;

/// A time for calendars and zones; `None` beyond the year 9999.
#[must_use]
pub fn timestamp(ms: u64) -> Option<Timestamp> {
    Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()
}

/// The reverse of [`timestamp`]; `None` before 1970.
#[must_use]
pub fn to_ms(time: Timestamp) -> Option<u64> {
    u64::try_from(time.as_millisecond()).ok()
}

/// RFC 3339 in UTC, to the millisecond; `None` beyond the year 9999.
#[must_use]
pub fn rfc3339(ms: u64) -> Option<String> {
    timestamp(ms).map(|time| format!("{time:.3}"))
}

/// As [`rfc3339`], for output that must have a value.
#[must_use]
pub fn rfc3339_or_unknown(ms: u64) -> String {
    rfc3339(ms).unwrap_or_else(|| UNKNOWN.to_owned())
}

/// Reads RFC 3339 with any offset; `None` for other text, and before 1970.
#[must_use]
pub fn parse_rfc3339(text: &str) -> Option<u64> {
    to_ms(text.parse().ok()?)
}

/// Such as `2026-12-26 19:35 UTC`.
#[must_use]
pub fn date_and_minute(ms: u64) -> String {
    in_utc(ms, "%Y-%m-%d %H:%M UTC")
}

/// The day in UTC, such as `2026-12-26`.
#[must_use]
pub fn date(ms: u64) -> String {
    in_utc(ms, "%Y-%m-%d")
}

/// A time in UTC, in a format of `strftime`; `unknown` beyond the year 9999.
#[must_use]
pub fn in_utc(ms: u64, format: &str) -> String {
    match timestamp(ms) {
        Some(time) => time.strftime(format).to_string(),
        None => UNKNOWN.to_owned(),
    }
}

/// A duration in its largest useful unit, such as `4 s` or `2 min`.
#[must_use]
pub fn rounded(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

/// How long ago a time is, [`rounded`]; `never` for 0.
#[must_use]
pub fn age(time_ms: u64, now_ms: u64) -> String {
    if time_ms == 0 {
        return "never".to_owned();
    }
    rounded(Duration::from_millis(now_ms.saturating_sub(time_ms)))
}

/// The age of a recorded time. `None` for 0, which means never, and for a date in the future.
#[must_use]
pub fn age_of(time_ms: u64, now_ms: u64) -> Option<Duration> {
    let is_known = time_ms != 0 && !is_future(time_ms, now_ms);
    is_known.then(|| Duration::from_millis(now_ms.saturating_sub(time_ms)))
}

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

const UNKNOWN: &str = "unknown";
const START_OF_2020_MS: u64 = 1_577_836_800_000;
const SKEW_MAX_MS: u64 = 5 * MINUTE_MS;

#[cfg(test)]
mod tests {
    use super::*;

    const TIME_MS: u64 = 1_795_000_000_123;

    #[test]
    fn times_are_rfc_3339_up_to_the_year_9999() {
        assert_eq!(rfc3339(0).unwrap(), "1970-01-01T00:00:00.000Z");
        assert_eq!(rfc3339(TIME_MS).unwrap(), "2026-11-18T11:06:40.123Z");
        assert_eq!(rfc3339(TIME_MS - 3).unwrap(), "2026-11-18T11:06:40.120Z");
        assert_eq!(rfc3339(u64::MAX), None);
        assert_eq!(rfc3339_or_unknown(u64::MAX), "unknown");
    }

    #[test]
    fn rfc_3339_is_read_with_an_offset_and_from_1970() {
        assert_eq!(
            parse_rfc3339("2026-11-18T12:06:40.123+01:00"),
            Some(TIME_MS)
        );
        assert_eq!(parse_rfc3339("2026-11-18T11:06:40"), None);
        assert_eq!(parse_rfc3339("1969-12-31T23:59:59Z"), None);
    }

    #[test]
    fn people_read_times_in_utc() {
        assert_eq!(date_and_minute(TIME_MS), "2026-11-18 11:06 UTC");
        assert_eq!(date(TIME_MS), "2026-11-18");
        assert_eq!(date(u64::MAX), "unknown");
    }

    #[test]
    fn an_age_has_at_least_two_of_its_unit() {
        for (age_ms, text) in [
            (2 * MINUTE_MS - 1, "119 s"),
            (2 * MINUTE_MS, "2 min"),
            (2 * HOUR_MS, "2 h"),
            (2 * DAY_MS - 1, "47 h"),
            (2 * DAY_MS, "2 days"),
        ] {
            assert_eq!(age(TIME_MS - age_ms, TIME_MS), text);
        }
        assert_eq!(age(0, TIME_MS), "never");
    }
}
