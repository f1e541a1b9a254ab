//! Numbers, dates and foreign text as the report prints them.

use common::text::grouped;
use jiff::tz::TimeZone;

use crate::board::month::{date, date_in};
use crate::document::Tone;

/// The three ratings, as every section names them.
pub(super) const EXPLOITED: (&str, Tone) = ("Serious, used by attackers", Tone::Bad);
pub(super) const SERIOUS: (&str, Tone) = ("Serious", Tone::Warn);
pub(super) const UNRATED: (&str, Tone) = ("Unrated", Tone::Text);
pub(super) const LESSER: (&str, Tone) = ("Less serious", Tone::Text);

/// In groups of three digits, which no line break divides.
pub(super) fn number(value: u64) -> String {
    grouped(value).replace(' ', "\u{a0}")
}

/// A number, and the form that agrees with it: `1 device has`, `2 devices have`.
pub(super) fn count(value: u64, one: &str, other: &str) -> String {
    format!("{} {}", number(value), if value == 1 { one } else { other })
}

pub(super) fn devices(value: u64) -> String {
    count(value, "device", "devices")
}

/// Such as `3 March 2026`.
pub(super) fn day(time_ms: u64) -> String {
    date(time_ms).strftime("%-d %B %Y").to_string()
}

/// Such as `3 Mar 2026`.
pub(super) fn short_day(zone: &TimeZone, time_ms: u64) -> String {
    date_in(zone, time_ms).strftime("%-d %b %Y").to_string()
}

/// The period of a section that describes the day of the report.
pub(super) fn today(time_ms: u64) -> String {
    format!("as of today, {}", day(time_ms))
}

/// Foreign text as one line of limited length, without characters that control its display.
pub(super) fn excerpt(text: &str, chars_max: usize) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let line = line.replace(sys::terminal::is_obeyed, "\u{fffd}");
    match line.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", line[..end].trim_end()),
        None => line,
    }
}

/// With a capital letter and a full stop.
pub(super) fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    let has_end = text.ends_with(['.', '?', '!', '…']);
    first
        .chain(letters)
        .chain((!has_end).then_some('.'))
        .collect()
}
