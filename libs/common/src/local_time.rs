//! Times as they are shown in the zone of this machine. That is UTC in a program without jiff's
//! features `tz-system` and `tzdb-zoneinfo`.

use std::sync::LazyLock;

use jiff::ZonedDateTime;
use jiff::tz::TimeZone;

use crate::time::{parse_rfc3339, timestamp};

/// Milliseconds since 1970-01-01 UTC in the local zone: `2026-12-24 14:03:05 CET`. It can be typed
/// as it is shown.
pub fn local(ms: u64) -> String {
    formatted(ms, SHOWN)
}

/// The same in a format of `strftime`.
pub fn formatted(ms: u64, format: &str) -> String {
    formatted_in(&LOCAL_ZONE, ms, format)
}

/// A stored text with its times, such as `2026-12-24 13:03 UTC`, as [`local`] shows them.
pub fn with_local_times(sentence: &str) -> String {
    let pieces = sentence.split_inclusive(" UTC").map(|piece| {
        let replaced = |example: &str, seconds: &str| {
            let at = piece.len().checked_sub(example.len())?;
            let (before, time) = piece.split_at_checked(at)?;
            let (day, minute) = time.strip_suffix(" UTC")?.split_once(' ')?;
            let ms = parse_rfc3339(&format!("{day}T{minute}{seconds}Z"))?;
            Some(format!("{before}{}", local(ms)))
        };
        replaced("2026-12-24 13:03 UTC", ":00")
            .or_else(|| replaced("2026-12-24 13:03:05 UTC", ""))
            .unwrap_or_else(|| piece.to_owned())
    });
    pieces.collect()
}

/// `None` beyond the year 9999.
pub fn zoned(zone: &TimeZone, ms: u64) -> Option<ZonedDateTime> {
    Some(timestamp(ms)?.to_zoned_datetime(zone.clone()))
}

pub fn formatted_in(zone: &TimeZone, ms: u64, format: &str) -> String {
    zoned(zone, ms).map_or_else(|| "unknown".into(), |it| it.strftime(format).to_string())
}

pub static LOCAL_ZONE: LazyLock<TimeZone> =
    LazyLock::new(|| TimeZone::try_system().unwrap_or(TimeZone::UTC));

/// The format of [`local`].
pub const SHOWN: &str = "%Y-%m-%d %H:%M:%S %Z";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_in_a_stored_sentence_becomes_local() {
        assert_eq!(
            with_local_times("until 1970-01-01 00:01 UTC by ada, in UTC"),
            format!("until {} by ada, in UTC", local(60_000))
        );
        assert_eq!(with_local_times("1970-01-01 00:01:05 UTC"), local(65_000));
    }
}
