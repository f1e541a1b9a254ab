//! The times in reports, as scanners write them and spreadsheets save them again.

use common::time::to_ms;
use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone};

/// What completes the times of a report.
#[derive(Clone, Debug)]
pub struct Clock {
    pub now_ms: u64,
    /// For times without an offset.
    pub zone: TimeZone,
    /// For hosts without a time.
    pub scanned_ms: Option<u64>,
}

/// A time, of which it may not be known whether it begins with the month or with the day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Written {
    month_first: Option<DateTime>,
    day_first: Option<DateTime>,
    pub(super) offset: Option<Offset>,
}

impl Written {
    /// Reads `2027-01-08T09:00:00+01:00`, `01/08/2027 at 09:00:00 (GMT+0100)`, `1/8/27 9:00 AM`,
    /// `08.01.2027 09:00`, `Fri Jan  8 09:00:00 2027`, and the like.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_ascii_lowercase();
        let (text, offset) = split_offset(&text);
        let (date, time) = split_time(text)?;

        let month = MONTHS.iter().position(|name| date.contains(name));
        let parts = date.split(|letter: char| !letter.is_ascii_digit());
        let parts = parts.filter(|part| !part.is_empty());
        let numbers: Vec<i16> = parts.map(str::parse).collect::<Result<_, _>>().ok()?;
        let on = |year: i16, month: i16, day: i16| {
            let year = if year < 100 { year + 2000 } else { year };
            let [hour, minute, second] = time;
            let month = month.try_into().ok()?;
            let day = day.try_into().ok()?;
            DateTime::new(year, month, day, hour, minute, second, 0).ok()
        };

        let both = |time| (time, time);
        let (month_first, day_first) = match (month, &numbers[..]) {
            (Some(month), &[year @ (1000..), day] | &[day, year]) => {
                both(on(year, month as i16 + 1, day))
            }
            (None, &[year @ (1000..), month, day]) => both(on(year, month, day)),
            (None, &[day, month, year]) if date.contains('.') => both(on(year, month, day)),
            (None, &[one, other, year]) => (on(year, one, other), on(year, other, one)),
            _ => return None,
        };
        month_first.or(day_first).map(|_| Self {
            month_first,
            day_first,
            offset,
        })
    }

    /// In milliseconds since 1970: if the month is first, and if the day is. 0 if it cannot be.
    pub(super) fn both_ms(self, zone: &TimeZone) -> [u64; 2] {
        [self.month_first, self.day_first].map(|time| {
            let time = time.and_then(|time| match self.offset {
                Some(offset) => offset.to_timestamp(time).ok(),
                None => zone.to_timestamp(time).ok(),
            });
            time.and_then(to_ms).unwrap_or(0)
        })
    }
}

/// A time of XML, which names its month or begins with its year. Also says whether it lacks a zone.
pub(super) fn unambiguous_ms(text: &str, clock: &Clock) -> Option<(u64, bool)> {
    let written = Written::parse(text)?;
    let [one_ms, other_ms] = written.both_ms(&clock.zone);
    (one_ms == other_ms && one_ms != 0).then_some((one_ms, written.offset.is_none()))
}

/// Takes `z`, `utc`, `+01:00` or `(gmt+0100)` from the end of a time.
fn split_offset(text: &str) -> (&str, Option<Offset>) {
    let text = text.trim_end_matches(')');

    // A date has such signs too, but no colon before them.
    let signed = text.rfind(['+', '-']).map(|at| text.split_at(at));
    let signed = signed.and_then(|(rest, offset)| {
        let digits = offset[1..].replace(':', "");
        let number: i32 = digits.parse().ok().filter(|_| rest.contains(':'))?;
        let minutes = match digits.len() {
            1 | 2 => number * 60,
            3 | 4 => number / 100 * 60 + number % 100,
            _ => return None,
        };
        let sign = if offset.starts_with('-') { -1 } else { 1 };
        Some((rest, Offset::from_seconds(sign * minutes * 60).ok()?))
    });
    if let Some((rest, offset)) = signed {
        return (rest, Some(offset));
    }

    let mut names = ["z", "utc", "gmt"].into_iter();
    match names.find_map(|name| text.strip_suffix(name)) {
        Some(rest) => (rest, Some(Offset::UTC)),
        None => (text, None),
    }
}

/// Returns the text without its time of day, and hour, minute and second.
fn split_time(text: &str) -> Option<(String, [i8; 3])> {
    let Some(colon) = text.find(':') else {
        return Some((text.to_owned(), [0; 3]));
    };
    let before = text[..colon].trim_end_matches(|letter: char| letter.is_ascii_digit());
    let is_of_time = |letter: char| letter.is_ascii_digit() || ":.".contains(letter);
    let after = text[colon..].trim_start_matches(is_of_time);
    let time = &text[before.len()..text.len() - after.len()];

    let mut numbers = [0; 3];
    for (number, part) in numbers.iter_mut().zip(time.split([':', '.'])) {
        *number = part.parse().ok()?;
    }

    let half = after.trim_start();
    if half.starts_with("pm") || half.starts_with("am") {
        numbers[0] = numbers[0] % 12 + if half.starts_with("pm") { 12 } else { 0 };
    }
    Some((format!("{before} {after}"), numbers))
}

pub(super) const NO_ZONE: &str = "times without an offset are in this host's time zone";

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

#[cfg(test)]
mod tests {
    use common::time::date_and_minute;

    use super::*;

    #[test]
    fn the_usual_spellings_give_the_same_time() {
        let zone = TimeZone::fixed(Offset::constant(1));
        let expected = date_and_minute(1_621_951_200_000);
        for text in [
            "2021-05-25T14:00:00Z",
            "2021-05-25T16:00:00.717132+02:00",
            "2021-05-25 15:00",
            "2021/5/25 15:00",
            "05/25/2021 15:00:00",
            "05/25/2021 at 07:00:00 (GMT-0700)",
            "05/25/2021 at 07:30:00 PM (GMT+0530)",
            "5/25/21 3:00 PM",
            "25/05/2021 15:00",
            "25.05.2021 15:00:00",
            "25-May-21 15:00",
            "Tue May 25 15:00:00 2021",
            "May 25, 2021 14:00:00 UTC",
        ] {
            let both = Written::parse(text).unwrap().both_ms(&zone);
            assert_eq!(date_and_minute(both[0].max(both[1])), expected, "{text}");
        }

        for text in ["", "yesterday", "13/13/2021", "44341.5", "25:61", "2021-05"] {
            assert_eq!(Written::parse(text), None, "{text}");
        }
    }
}
