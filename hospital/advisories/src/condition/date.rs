//! Dates of shipment, exact to a day, a month or a year.

use std::fmt;

use crate::text::{is_among, month_named, tokens};

/// The first and the last day, as `YYYYMMDD`. The numbers only order days: 0 and 32 occur.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Period {
    first: u32,
    last: u32,
}

const VERBS: &str = "released shipped manufactured produced built sold delivered made dated \
                     manufacture manufacturing production mfg mfd mfr dom yom baujahr date";
/// A device was made at any time before such a date.
const LATER_EVENTS: &str = "installed install installation purchased purchase bought acquired \
                            service serviced updated calibrated warranty";

impl Period {
    /// Reads "released prior to July 1 2017" or "shipped between 2016-August 2018".
    pub(super) fn of_entry(folded: &str) -> Option<Self> {
        let is_stated = |clause: &&str| !tokens(clause).any(|token| token == "not");
        let all: Vec<&str> = folded
            .split('(')
            .filter(is_stated)
            .flat_map(tokens)
            .collect();
        let verb = all.iter().position(|token| is_among(token, VERBS));
        // Without a verb, a date can stand in place of the version.
        let is_month =
            |pair: &[&str]| month_named(pair[0]).is_some() && pair[1].starts_with(char::is_numeric);
        let is_version = !folded.contains('.') && all.windows(2).any(is_month);
        let rest = &all[verb.or(is_version.then_some(0))?..];
        let is_included = rest
            .windows(2)
            .any(|pair| is_among(pair[0], "and or") && is_among(pair[1], "prior before including"));
        let has = |list| rest.iter().any(|token| is_among(token, list));
        let (first, last) = match dates(rest).as_slice() {
            [] => return None,
            [start, end]
                if has("between through from to") && !has("prior") && start.first <= end.last =>
            {
                (start.first, end.last)
            }
            [_, _, ..] => return None,
            [end] if is_included => (0, end.last),
            [end] if has("prior before") => (0, end.first - 1),
            [end] if has("until through earlier older up") => (0, end.last),
            [start] if has("after since from later") => (start.first, u32::MAX),
            // "Released November 2022" is a remark on a version.
            [_] => return None,
        };
        Some(Self { first, last })
    }

    /// The date in the fields of a device. A year alone counts only after a verb or as the version:
    /// it may be a model number.
    pub(super) fn of_device(folded: &str) -> Option<Self> {
        let pieces: Vec<&str> = tokens(folded).collect();
        let has_verb = pieces.iter().any(|token| is_among(token, VERBS));
        let is_later = pieces.iter().any(|token| is_among(token, LATER_EVENTS));
        let is_alone = folded
            .rsplit_once(", ")
            .is_some_and(|(_, version)| version.len() == 4 && !dates(&[version]).is_empty());
        let is_date =
            |date: &Self| has_verb || is_later || is_alone || date.last - date.first < 1000;
        let date = dates(&pieces).into_iter().rfind(is_date)?;
        Some(if is_later {
            Self { first: 0, ..date }
        } else {
            date
        })
    }

    /// `None` if `other` is partly inside.
    pub(super) fn contains(self, other: Self) -> Option<bool> {
        let is_inside = self.first <= other.first && other.last <= self.last;
        let is_outside = other.last < self.first || self.last < other.first;
        (is_inside || is_outside).then_some(is_inside)
    }

    fn new(year: u32, months: (u32, u32), day: Option<u32>) -> Self {
        Self {
            first: year * 10_000 + months.0 * 100 + day.unwrap_or(1),
            last: year * 10_000 + months.1 * 100 + day.unwrap_or(31),
        }
    }
}

impl fmt::Display for Period {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let month = |day: u32| format!("{}-{:02}", day / 10_000, day / 100 % 100);
        match (self.first, self.last) {
            (0, last) if last % 100 == 0 => write!(out, "before {}", month(last)),
            (0, last) => write!(out, "until {}", month(last)),
            (first, u32::MAX) => write!(out, "since {}", month(first)),
            (first, last) => write!(out, "from {} to {}", month(first), month(last)),
        }
    }
}

/// A date for each year among the tokens, with the month and day next to it.
fn dates(pieces: &[&str]) -> Vec<Period> {
    let small = |at: usize| {
        pieces
            .get(at)?
            .parse()
            .ok()
            .filter(|it| (1..=31).contains(it))
    };
    let named = |at: usize| month_named(pieces.get(at)?).map(u32::from);
    let date = |at: usize, year: u32| {
        let second = at.wrapping_sub(2);
        let first = at.wrapping_sub(1);
        let of_month = |month, day| Period::new(year, (month, month), day);
        match (named(second), small(second), named(first), small(first)) {
            (_, day, Some(month), _) | (Some(month), _, _, day @ Some(_)) => of_month(month, day),
            _ if small(at + 1).is_some_and(|month| month <= 12) && small(first).is_none() => {
                of_month(small(at + 1).unwrap_or(1), small(at + 2))
            }
            (_, Some(day @ 13..), _, Some(month @ ..=12))
            | (_, Some(month @ ..=12), _, Some(day @ 13..)) => of_month(month, Some(day)),
            // Either may be the month.
            (_, Some(one @ ..=12), _, Some(other @ ..=12)) => {
                Period::new(year, (one.min(other), one.max(other)), None)
            }
            (_, None, _, Some(month @ ..=12)) => of_month(month, None),
            _ => Period::new(year, (1, 12), None),
        }
    };
    let year = |piece: &str| piece.parse().ok().filter(|it| (1980..2100).contains(it));
    let years = pieces.iter().enumerate();
    years
        .filter_map(|(at, piece)| Some(date(at, year(piece)?)))
        .collect()
}
