//! The periods of a plan.

use std::time::Duration;

use common::local_time::zoned;
use common::time::to_ms;
use jiff::Span;
use jiff::tz::TimeZone;

/// The end of a period such as `72h` or `1 month`; `None` for other text. Calendar months are
/// counted in UTC, so that all machines agree.
#[must_use]
pub fn end_ms(within: &str, from_ms: u64) -> Option<u64> {
    let Some(months) = within
        .strip_suffix("months")
        .or_else(|| within.strip_suffix("month"))
    else {
        return from_ms.checked_add(duration(within)?.as_secs() * 1_000);
    };
    let months = months.trim().parse::<u8>().ok().filter(|it| *it != 0)?;
    let from = zoned(&TimeZone::UTC, from_ms)?;
    to_ms(
        from.checked_add(Span::new().months(i64::from(months)))
            .ok()?
            .timestamp(),
    )
}

pub(super) fn duration(text: &str) -> Option<Duration> {
    common::duration::read(text, "smhd", LONGEST)
}

const LONGEST: Duration = Duration::from_secs(10 * 365 * 24 * 60 * 60);
