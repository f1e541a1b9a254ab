//! Times as they are shown in the zone of this machine. That is UTC in a program without jiff's
//! features `tz-system` and `tzdb-zoneinfo`.

use std::sync::LazyLock;

use jiff::Zoned;
use jiff::tz::TimeZone;

use crate::time::timestamp;

/// Milliseconds since 1970-01-01 UTC in the local zone: `2026-12-24 14:03:05 CET`. It can be typed
/// as it is shown.
pub fn local(ms: u64) -> String {
    formatted(ms, SHOWN)
}

/// The same in a format of `strftime`.
pub fn formatted(ms: u64, format: &str) -> String {
    formatted_in(&LOCAL_ZONE, ms, format)
}

/// `None` beyond the year 9999.
pub fn zoned(zone: &TimeZone, ms: u64) -> Option<Zoned> {
    Some(timestamp(ms)?.to_zoned(zone.clone()))
}

pub fn formatted_in(zone: &TimeZone, ms: u64, format: &str) -> String {
    zoned(zone, ms).map_or_else(|| "unknown".into(), |it| it.strftime(format).to_string())
}

pub static LOCAL_ZONE: LazyLock<TimeZone> =
    LazyLock::new(|| TimeZone::try_system().unwrap_or(TimeZone::UTC));

/// The format of [`local`].
pub const SHOWN: &str = "%Y-%m-%d %H:%M:%S %Z";
