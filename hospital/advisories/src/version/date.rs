//! Versions that are dates: `20230518`, `8/30/2024`, `May 1 2024`.

use std::cmp::Ordering;

use crate::text::{month_named, tokens};

/// The date as a dotted version, year first. `None` if the whole text is no date.
pub(super) fn as_version(text: &str) -> Option<String> {
    let is_year = |year: &str| matches!(year.parse(), Ok(1990..2100_u16));
    let up_to = |text: &str, max: u8| text.parse().ok().filter(|own| (1..=max).contains(own));
    if text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_digit()) {
        let year = &text[..4];
        let month = up_to(&text[4..6], 12)?;
        let day = up_to(&text[6..], 31)?;
        return is_year(year).then(|| format!("{year}.{month}.{day}"));
    }
    let parts: Vec<&str> = tokens(text).take(4).collect();
    let (year, start) = parts.split_last().filter(|(year, _)| is_year(year))?;
    let has_slashes = text.contains('/') && !text.contains('.');
    let (month, day) = match *start {
        [month] if has_slashes => return Some(format!("{year}.{}", up_to(month, 12)?)),
        [month] => return Some(format!("{year}.{}", month_named(month)?)),
        [one, other] if has_slashes => match (up_to(one, 31)?, up_to(other, 31)?) {
            (month @ ..=12, day @ 13..) | (day @ 13.., month @ ..=12) => (month, day),
            // Either may be the month.
            (..=12, ..=12) => return Some(format!("{year}.x")),
            (13.., 13..) => return None,
        },
        [one, other] => month_named(one)
            .zip(up_to(other, 31))
            .or_else(|| month_named(other).zip(up_to(one, 31)))?,
        _ => return None,
    };
    Some(format!("{year}.{month}.{day}"))
}

/// Whether both may be dates such as `16.05.2025`, whose order is not that of their numbers.
pub(super) fn may_be_in_other_order(one: &[u64], other: &[u64]) -> bool {
    let date = |numbers: &[u64]| match *numbers {
        [day @ 1..=31, month @ 1..=12, year @ 2000..2040] => Some([year, month, day]),
        _ => None,
    };
    let dates = date(one).zip(date(other));
    dates.is_some_and(|(own, named)| own.cmp(&named) != one.cmp(other))
}

/// Compares two numbers of versions. Of dates that end with their year, as `21112017` does, only
/// the years have a known order.
pub(super) fn compare_numbers(one: u64, other: u64) -> Option<Ordering> {
    let year = |number: u64| {
        let start = number / 10_000;
        let year = number % 10_000;
        ((101..=3112).contains(&start) && (2000..2040).contains(&year)).then_some(year)
    };
    match year(one).zip(year(other)) {
        Some((own, named)) if one != other => Some(own.cmp(&named)).filter(|order| order.is_ne()),
        Some(_) | None => Some(one.cmp(&other)),
    }
}
