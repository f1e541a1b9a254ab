//! A calendar month in UTC, the zone of the collector's daily totals.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use common::error::Error;
use common::reason::Reason;
use common::time::{timestamp, to_ms};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use serde::{Serialize, Serializer};

/// A month, written `2026-11`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Month(Date);

impl Month {
    /// The month of a time in milliseconds since 1970.
    #[must_use]
    pub fn of(time_ms: u64) -> Self {
        Self(date(time_ms).first_of_month())
    }

    pub(super) fn minus(self, months: usize) -> Self {
        Self(self.0.saturating_sub((months as i64).months()))
    }

    pub(super) fn range_ms(self) -> Range<u64> {
        let start_ms = |date: Date| {
            let start = date.to_zoned_datetime(TimeZone::UTC).ok()?;
            to_ms(start.timestamp())
        };
        let next = self.0.saturating_add(1.month());
        start_ms(self.0).unwrap_or(0)..start_ms(next).unwrap_or(0)
    }

    /// In a format of `strftime`.
    pub(super) fn format(self, format: &str) -> String {
        self.0.strftime(format).to_string()
    }
}

impl FromStr for Month {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let first = format!("{text}-01").parse::<Date>().ok();
        let month = first.filter(|it| (1970..9999).contains(&it.year()));
        let month = month.map(Self).filter(|it| it.to_string() == text);
        let message = "write the month as YYYY-MM, such as 2026-11";
        month.ok_or_else(|| Error::new(Reason::InvalidArgument, message))
    }
}

impl fmt::Display for Month {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format("%Y-%m"))
    }
}

impl Serialize for Month {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The day (UTC) of a time in milliseconds since 1970.
pub(super) fn date(time_ms: u64) -> Date {
    date_in(&TimeZone::UTC, time_ms)
}

/// The same in another zone.
pub(super) fn date_in(zone: &TimeZone, time_ms: u64) -> Date {
    zone.to_datetime(timestamp(time_ms).unwrap_or(Timestamp::MAX))
        .date()
}
