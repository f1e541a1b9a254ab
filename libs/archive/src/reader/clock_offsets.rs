//! The periods in which the clock that dates an archive's objects differed from the cluster's, or
//! may have (docs/reference/formats.md, "Clock offsets"). The clock job writes them.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use std::{fmt, fs, io};

use common::known_store::unless_absent;
use common::time::rounded;

/// One such period, by the cluster's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockOffset {
    /// Its beginning, in milliseconds since 1970-01-01 UTC.
    pub from_ms: u64,
    /// `None` until the gateway has seen its end.
    pub to_ms: Option<u64>,
    /// The gateway's time minus the cluster's; `None` if the gateway could not compare them.
    pub offset_ms: Option<i64>,
}

impl ClockOffset {
    /// Reads those of the archive in `dir`, oldest first.
    ///
    /// # Errors
    ///
    /// What the file system answers; `InvalidData` for a damaged file.
    pub fn read_all(dir: &Path) -> io::Result<Vec<Self>> {
        let text = unless_absent(fs::read_to_string(dir.join(CLOCK_OFFSETS)))?;
        let text = text.unwrap_or_default();

        let all: Option<Vec<_>> = text.lines().map(Self::parse).collect();
        all.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "it is damaged"))
    }

    /// Whether an object may have passed in `period`, and have a time outside of it.
    #[must_use]
    pub fn hides_objects_of(&self, period: &Range<u64>) -> bool {
        let start_ms = period.start.max(self.from_ms);
        let end_ms = period.end.min(self.to_ms.unwrap_or(u64::MAX));
        let is_selected = self.offset_ms.is_some()
            && period.start <= self.dated(start_ms)
            && self.dated(end_ms) <= period.end;
        start_ms < end_ms && !is_selected
    }

    /// The time of an object that has passed at `time_ms`, as far as that is known.
    #[must_use]
    pub fn dated(&self, time_ms: u64) -> u64 {
        time_ms.saturating_add_signed(self.offset_ms.unwrap_or(0))
    }

    /// Such as `8 days behind`.
    #[must_use]
    pub fn describe(offset_ms: i64) -> String {
        // A measured offset is slightly off, and must not be rounded down to the day before.
        let size = Duration::from_millis(offset_ms.unsigned_abs()) + Duration::from_secs(10);
        let direction = if offset_ms < 0 { "behind" } else { "ahead of" };
        format!("{} {direction}", rounded(size))
    }

    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split(' ');
        Some(Self {
            from_ms: fields.next()?.parse().ok()?,
            to_ms: match fields.next()? {
                UNKNOWN => None,
                to_ms => Some(to_ms.parse().ok()?),
            },
            offset_ms: match fields.next()? {
                UNKNOWN => None,
                offset_ms => Some(offset_ms.parse().ok()?),
            },
        })
    }
}

/// Its line in the file.
impl fmt::Display for ClockOffset {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let to = self.to_ms.map_or(UNKNOWN.to_owned(), |it| it.to_string());
        let offset = self
            .offset_ms
            .map_or(UNKNOWN.to_owned(), |it| it.to_string());
        writeln!(out, "{} {to} {offset}", self.from_ms)
    }
}

/// The name of their file.
pub const CLOCK_OFFSETS: &str = "clock-offsets";

const UNKNOWN: &str = "-";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_misses_objects_only_if_they_passed_in_it_and_are_dated_outside() {
        for (to_ms, offset_ms, period, expected) in [
            (Some(200), -80, 100..200, true),
            (Some(200), -80, 150..u64::MAX, true),
            (Some(200), -80, 20..200, false),
            (Some(200), -80, 0..100, false),
            (Some(200), -80, 200..300, false),
            (Some(200), 80, 100..200, true),
            (Some(200), 80, 100..280, false),
            (None, -80, 900..999, true),
            (None, 80, 900..u64::MAX, false),
            (None, -80, 0..u64::MAX, false),
            (Some(200), 0, 0..900, true),
            (Some(200), 0, 200..900, false),
        ] {
            let offset = ClockOffset {
                from_ms: 100,
                to_ms,
                offset_ms: (offset_ms != 0).then_some(offset_ms),
            };
            let hides = offset.hides_objects_of(&period);
            assert_eq!(hides, expected, "{offset} {period:?}");
            assert_eq!(ClockOffset::parse(offset.to_string().trim()), Some(offset));
        }
    }
}
