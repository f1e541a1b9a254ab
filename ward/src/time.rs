//! Times as people type and read them: in the local zone.

use std::ops::Range;
use std::str::FromStr;

use common::error::Error;
use common::local_time::{LOCAL_ZONE, SHOWN, formatted_in, with_local_times, zoned};
pub(crate) use common::local_time::{formatted, local};
use common::time::{parse_rfc3339, rfc3339_or_unknown, to_ms};
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Span, ZonedDateTime};

use crate::error::Failure;
use crate::screen;

/// A time in text: as [`local`] on a screen, and as `in_pipe` otherwise.
pub(crate) fn local_or(ms: u64, in_pipe: String) -> String {
    screen::choose(local(ms), in_pipe)
}

/// The same for a time that a pipe gets as RFC 3339.
pub(crate) fn shown(ms: u64) -> String {
    local_or(ms, rfc3339_or_unknown(ms))
}

/// The same for a time that is RFC 3339 already.
pub(crate) fn shown_again(rfc3339: &str) -> String {
    match parse_rfc3339(rfc3339) {
        Some(ms) => local_or(ms, rfc3339.to_owned()),
        None => rfc3339.to_owned(),
    }
}

/// A stored sentence with its times, `2026-12-24 13:03 UTC`, as [`local`] on a screen.
pub(crate) fn with_shown_times(sentence: &str) -> String {
    screen::choose(with_local_times(sentence), sentence.to_owned())
}

/// A time on the command line: a day, a time of day, or both, with or without a zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TypedTime {
    day: Option<Day>,
    clock: Option<Clock>,
    zone: TypedZone,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Day {
    Today,
    Yesterday,
    Date(Date),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Clock {
    Now,
    At(Time),
    /// `24:00`.
    EndOfDay,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum TypedZone {
    Local,
    Offset(Offset),
    /// Of the local zone, such as `CEST`.
    Abbreviation(String),
}

/// A period; its end is not a part of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Period {
    /// In milliseconds since 1970-01-01 UTC; none: since ever.
    pub(crate) from_ms: Option<u64>,
    /// None: without an end.
    pub(crate) to_ms: Option<u64>,
}

impl Period {
    /// The period between two typed times, in the local zone.
    ///
    /// A day alone as the end includes that day. A time of day alone as the end is on the day of
    /// the beginning, or in the night after it.
    pub(crate) fn new(
        from: Option<&TypedTime>,
        to: Option<&TypedTime>,
        now_ms: u64,
    ) -> Result<Self, Failure> {
        Self::in_zone(from, to, &zoned(&LOCAL_ZONE, now_ms).unwrap_or_default())
            .map_err(Failure::from)
    }

    fn in_zone(
        from: Option<&TypedTime>,
        to: Option<&TypedTime>,
        now: &ZonedDateTime,
    ) -> Result<Self, Error> {
        let begins = from.map(|from| from.resolve(now, Clock::At(Time::midnight())));
        let begins = begins.transpose()?;
        let ends = to.map(|to| match from.zip(begins.as_ref()) {
            Some((from, begins)) if from.day.is_some() && to.is_time_of_day() => to.after(begins),
            Some(_) | None => to.resolve(now, Clock::EndOfDay),
        });
        let ms = |time: ZonedDateTime| to_ms(time.timestamp()).unwrap_or(0);
        let from_ms = begins.map(ms);
        let to_ms = ends.transpose()?.map(ms);
        match from_ms.zip(to_ms) {
            Some((from_ms, to_ms)) if to_ms <= from_ms => Err(Error::invalid(format!(
                "the period ends ({}) {} it begins ({}): correct one of them, and name the days \
                 if it passes midnight",
                formatted_in(now.time_zone(), to_ms, SHOWN),
                if to_ms < from_ms { "before" } else { "when" },
                formatted_in(now.time_zone(), from_ms, SHOWN),
            ))),
            Some(_) | None => Ok(Self { from_ms, to_ms }),
        }
    }

    pub(crate) fn range(self) -> Range<u64> {
        self.from_ms.unwrap_or(0)..self.to_ms.unwrap_or(u64::MAX)
    }

    /// For the end of a sentence: ` from … to …`; empty when it has no bounds.
    pub(crate) fn suffix(self) -> String {
        match (self.from_ms.map(local), self.to_ms.map(local)) {
            (Some(from), Some(to)) => format!(" from {from} to {to}"),
            (Some(from), None) => format!(" since {from}"),
            (None, Some(to)) => format!(" before {to}"),
            (None, None) => String::new(),
        }
    }
}

impl TypedTime {
    fn is_time_of_day(&self) -> bool {
        self.day.is_none() && self.clock != Some(Clock::Now)
    }

    /// The instant; a day alone has the time `default`.
    fn resolve(&self, now: &ZonedDateTime, default: Clock) -> Result<ZonedDateTime, Error> {
        let date = match self.day.unwrap_or(Day::Today) {
            Day::Today => now.date(),
            Day::Yesterday => now.date().saturating_sub(Span::new().days(1)),
            Day::Date(date) => date,
        };
        let zone = match &self.zone {
            TypedZone::Offset(offset) => offset.to_time_zone(),
            TypedZone::Local | TypedZone::Abbreviation(_) => now.time_zone().clone(),
        };
        // Where the clocks skip midnight, a day begins with its first instant.
        let first_instant = |date: Date| {
            date.to_zoned_datetime(zone.clone())
                .map_err(|_| out_of_range())
        };
        match self.clock.unwrap_or(default) {
            Clock::Now => Ok(now.clone()),
            Clock::EndOfDay => first_instant(date.tomorrow().map_err(|_| out_of_range())?),
            Clock::At(_) if self.clock.is_none() => first_instant(date),
            Clock::At(time) => self.instant(date.to_datetime(time), &zone),
        }
    }

    /// This time of day as the end of a period: on the day of `begins`, or in the night after it.
    fn after(&self, begins: &ZonedDateTime) -> Result<ZonedDateTime, Error> {
        let is_in_night = matches!(self.clock, Some(Clock::At(time))
            if begins.time().duration_since(time) >= NIGHT_MAX);
        let date = begins.date();
        let date = date.saturating_add(Span::new().days(i64::from(is_in_night)));
        let on_that_day = Self {
            day: Some(Day::Date(date)),
            ..self.clone()
        };
        on_that_day.resolve(begins, Clock::EndOfDay)
    }

    /// Refuses a time that the clocks skip, and one that they repeat unless its zone is named.
    fn instant(&self, civil: DateTime, zone: &TimeZone) -> Result<ZonedDateTime, Error> {
        let shown = civil.strftime("%Y-%m-%d %H:%M");
        let offsets = match zone.to_ambiguous_timestamp(civil).offset() {
            AmbiguousOffset::Unambiguous { offset } => vec![offset],
            AmbiguousOffset::Fold { before, after } => vec![before, after],
            AmbiguousOffset::Gap { .. } => {
                return Err(Error::invalid(format!(
                    "{shown} does not exist, since the clocks were put forward: name a time \
                     before or after the change"
                )));
            }
        };
        let instants = offsets.iter().filter_map(|it| it.to_timestamp(civil).ok());
        let mut instants: Vec<_> = instants
            .map(|it| it.to_zoned_datetime(zone.clone()))
            .collect();
        if let TypedZone::Abbreviation(name) = &self.zone {
            instants.retain(|it| it.strftime("%Z").to_string().eq_ignore_ascii_case(name));
            if instants.is_empty() {
                return Err(Error::invalid(format!(
                    "{name} is not this machine's zone at {shown}: write an offset such as +01:00"
                )));
            }
        }
        match instants.as_slice() {
            [] => Err(out_of_range()),
            [only] => Ok(only.clone()),
            [first, .., second] => Err(Error::invalid(format!(
                "{shown} exists twice, since the clocks were put back: write {} for the first, \
                 or {} for the second",
                first.strftime("%Y-%m-%dT%H:%M%:z"),
                second.strftime("%Y-%m-%dT%H:%M%:z"),
            ))),
        }
    }
}

impl From<Date> for TypedTime {
    fn from(date: Date) -> Self {
        Self {
            day: Some(Day::Date(date)),
            clock: None,
            zone: TypedZone::Local,
        }
    }
}

impl FromStr for TypedTime {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim().to_ascii_uppercase();
        if text == "NOW" {
            return Ok(Self {
                day: None,
                clock: Some(Clock::Now),
                zone: TypedZone::Local,
            });
        }
        let (day, rest) = split_day(&text)?;
        let rest = rest.trim_start();
        let clock_end = rest.find(|it: char| !it.is_ascii_digit() && !":.".contains(it));
        let (clock, zone) = rest.split_at(clock_end.unwrap_or(rest.len()));
        let clock = match (day, rest) {
            (Some(_), "") => None,
            _ => Some(parse_clock(clock).ok_or(USAGE)?),
        };
        let zone = parse_zone(zone.trim_start()).ok_or(USAGE)?;
        Ok(Self { day, clock, zone })
    }
}

fn split_day(text: &str) -> Result<(Option<Day>, &str), &'static str> {
    for (name, day) in [("TODAY", Day::Today), ("YESTERDAY", Day::Yesterday)] {
        if let Some(rest) = text.strip_prefix(name) {
            return Ok((Some(day), rest));
        }
    }
    let (date, rest) = text.split_once([' ', 'T']).unwrap_or((text, ""));
    let parts: Vec<_> = date.split('-').collect();
    let [year, month, day] = parts[..] else {
        return Ok((None, text));
    };
    let (4, Ok(year), Ok(month), Ok(day)) = (year.len(), year.parse(), month.parse(), day.parse())
    else {
        return Err(USAGE);
    };
    let date = Date::new(year, month, day).map_err(|_| "there is no such day: write YYYY-MM-DD")?;
    Ok((Some(Day::Date(date)), rest))
}

fn parse_clock(text: &str) -> Option<Clock> {
    match text.find(':')? {
        _ if text == "24:00" || text == "24:00:00" => Some(Clock::EndOfDay),
        1 => format!("0{text}").parse().ok().map(Clock::At),
        _ => text.parse().ok().map(Clock::At),
    }
}

fn parse_zone(text: &str) -> Option<TypedZone> {
    match text {
        "" => return Some(TypedZone::Local),
        "Z" | "UTC" => return Some(TypedZone::Offset(Offset::UTC)),
        _ if text.len() >= 3 && text.bytes().all(|byte| byte.is_ascii_alphabetic()) => {
            return Some(TypedZone::Abbreviation(text.to_owned()));
        }
        _ => {}
    }
    let digits = text.strip_prefix(['+', '-'])?.replacen(':', "", 1);
    let number: u16 = digits.parse().ok()?;
    let (hours, minutes) = match digits.len() {
        2 => (number, 0),
        4 => (number / 100, number % 100),
        _ => return None,
    };
    // `14:00-14:10` is meant as a period, and is no offset.
    let is_west = text.starts_with('-');
    if hours > if is_west { 12 } else { 14 } || ![0, 30, 45].contains(&minutes) {
        return None;
    }
    let seconds = i32::from(hours * 60 + minutes) * if is_west { -60 } else { 60 };
    Offset::from_seconds(seconds).ok().map(TypedZone::Offset)
}

fn out_of_range() -> Error {
    Error::invalid("the time is too far away: check its year")
}

/// From 22:00 to 06:00 is a night; from 14:10 to 14:00 is a mistake, not nearly a day.
const NIGHT_MAX: SignedDuration = SignedDuration::from_hours(12);

const USAGE: &str = "write a time as 14:00, \"yesterday 14:00\", 2026-12-01, \"2026-12-01 14:00\" \
                     or 2026-12-24T14:00+01:00";

#[cfg(test)]
mod tests {
    use super::*;

    /// The period in UTC, as typed in Berlin on 2026-12-24 at 15:00; an empty text is left out.
    fn period(from: &str, to: &str) -> Result<String, String> {
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let now = zoned(&berlin, parse_rfc3339("2026-12-24T14:00:00Z").unwrap()).unwrap();
        let typed = |text: &str| (!text.is_empty()).then(|| text.parse()).transpose();
        let period = Period::in_zone(typed(from)?.as_ref(), typed(to)?.as_ref(), &now);
        let period = period.map_err(|error| error.to_string())?;
        let utc = |ms| formatted_in(&TimeZone::UTC, ms, "%m-%d %H:%M:%S%.f");
        let [from, to] = [period.from_ms, period.to_ms].map(|ms| ms.map(utc).unwrap_or_default());
        Ok(format!("{from}..{to}"))
    }

    #[test]
    fn times_are_local_unless_they_name_a_zone() {
        for (typed, utc) in [
            ("14:00", "12-24 13:00:00"),
            (" 9:05:07 ", "12-24 08:05:07"),
            ("now", "12-24 14:00:00"),
            ("today", "12-23 23:00:00"),
            ("Yesterday  14:00", "12-23 13:00:00"),
            ("2026-12-01", "11-30 23:00:00"),
            ("2026-7-1 14:00", "07-01 12:00:00"),
            ("2026-12-24T14:00+01:00", "12-24 13:00:00"),
            ("2026-12-24 14:00 -0330", "12-24 17:30:00"),
            ("2026-12-24T14:00:00.123Z", "12-24 14:00:00.123"),
            ("2026-12-24 14:00:00 CET", "12-24 13:00:00"),
            ("14:00 UTC", "12-24 14:00:00"),
            ("2026-10-25 02:30 CEST", "10-25 00:30:00"),
            ("2026-10-25 02:30 CET", "10-25 01:30:00"),
        ] {
            assert_eq!(period(typed, ""), Ok(format!("{utc}..")), "{typed}");
        }
    }

    #[test]
    fn an_end_includes_its_day_and_follows_the_beginning() {
        for (from, to, utc) in [
            ("", "2026-12-03", "..12-03 23:00:00"),
            ("2026-10-25", "2026-10-25", "10-24 22:00:00..10-25 23:00:00"),
            ("yesterday 14:00", "14:10", "12-23 13:00:00..12-23 13:10:00"),
            ("yesterday 22:00", "6:00", "12-23 21:00:00..12-24 05:00:00"),
            ("yesterday 22:00", "24:00", "12-23 21:00:00..12-23 23:00:00"),
            ("yesterday 14:00", "now", "12-23 13:00:00..12-24 14:00:00"),
            (
                "2026-12-01T14:00Z",
                "14:10",
                "12-01 14:00:00..12-01 14:10:00",
            ),
        ] {
            assert_eq!(period(from, to).as_deref(), Ok(utc), "{from} to {to}");
        }
    }

    #[test]
    fn what_is_no_period_is_refused_with_a_remedy() {
        for (from, to, expected) in [
            (
                "14:10",
                "14:00",
                "before it begins (2026-12-24 14:10:00 CET)",
            ),
            ("yesterday 14:10", "14:00", "before it begins"),
            ("23:50", "00:10", "name the days"),
            ("14:00", "14:00", "when it begins"),
            ("2026-03-29 02:30", "", "does not exist"),
            (
                "2026-10-25 02:30",
                "",
                "2026-10-25T02:30+02:00 for the first",
            ),
            ("14:00 EST", "", "not this machine's zone"),
            ("2026-02-30", "", "no such day"),
            ("", "9999-12-31", "too far"),
        ] {
            let refused = period(from, to).unwrap_err();
            assert!(refused.contains(expected), "{from} to {to}: {refused}");
        }
        let others = "14,25:00,2:00 pm,24.12.2026,01-12-2026,12/24/2026,14:00-14:10,é, ";
        for typed in others.split(',') {
            assert_eq!(period(typed, ""), Err(USAGE.to_owned()), "{typed}");
        }
    }
}
