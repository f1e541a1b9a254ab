//! Reads days as people and spreadsheets write them. It never guesses between day and month.

use jiff::civil::{Date, date};

/// What comes first in a date such as `03/04/2027`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateOrder {
    /// It is the 3rd of April.
    DayFirst,
    /// It is the 4th of March.
    MonthFirst,
}

/// Returns the day as `YYYY-MM-DD`; a time of day is ignored.
///
/// # Errors
///
/// What to write instead.
pub fn parse_day(text: &str, order: Option<DateOrder>) -> Result<String, String> {
    let text = text.trim();
    let mut days: Vec<_> = readings(text, order).into_iter().flatten().collect();
    days.retain(|it| (2000..2200).contains(&it.year()));
    days.dedup();
    match days[..] {
        [day] => Ok(day.to_string()),
        [one, other] => Err(format!(
            "{text:?} may be {one} or {other}: write it so, or import with --date-order"
        )),
        _ => Err(format!("{text:?} is no day: write YYYY-MM-DD")),
    }
}

fn readings(text: &str, order: Option<DateOrder>) -> [Option<Date>; 2] {
    let text = without_time(text).to_lowercase();
    let parts = text.split(['-', '/', '.', ',', ' ']);
    let parts: Vec<_> = parts.filter(|it| !it.is_empty()).collect();
    let is_name = |part: &str| part.starts_with(char::is_alphabetic);
    match (&parts[..], order) {
        (&[number], _) => [of_number(number), None],
        (&[year, month, day], _) if year.len() == 4 && !is_name(year) => {
            [of_parts(year, month, day), None]
        }
        (&[month, day, year], _) if is_name(month) => [of_parts(year, month, day), None],
        // Where dates have dots, the day is first.
        (&[day, month, year], _) if is_name(month) || text.contains('.') => {
            [of_parts(year, month, day), None]
        }
        (&[day, month, year], Some(DateOrder::DayFirst))
        | (&[month, day, year], Some(DateOrder::MonthFirst)) => [of_parts(year, month, day), None],
        (&[one, other, year], None) => [of_parts(year, other, one), of_parts(year, one, other)],
        _ => [None; 2],
    }
}

fn without_time(text: &str) -> &str {
    let before_colon = text.split_once(':').map(|(before, _)| before);
    let day = before_colon.and_then(|it| it.rsplit_once([' ', 'T']));
    day.map_or(text, |(day, _)| day)
}

/// `20270301`, or the days since 1899-12-30 of a cell that has lost its format.
fn of_number(text: &str) -> Option<Date> {
    let days: i32 = text.parse().ok()?;
    match text.len() {
        8 => of_parts(&text[..4], &text[4..6], &text[6..]),
        5 => date(1899, 12, 30)
            .checked_add(jiff::Span::new().days(days))
            .ok(),
        _ => None,
    }
}

fn of_parts(year: &str, month: &str, day: &str) -> Option<Date> {
    let century = if year.len() == 2 { 2000 } else { 0 };
    let is_month = |names: &&str| names.split(' ').any(|it| month.starts_with(it));
    let named = (1..).zip(MONTHS).find(|(_, names)| is_month(names));
    let month = named.map(|it| it.0).or_else(|| month.parse().ok())?;
    Date::new(
        century + year.parse::<i16>().ok()?,
        month,
        day.parse().ok()?,
    )
    .ok()
}

/// Their beginnings in English, German, French and Spanish.
const MONTHS: [&str; 12] = [
    "jan ene",
    "feb fév",
    "mar mär mrz",
    "apr avr abr",
    "may mai",
    "jun juin",
    "jul juil",
    "aug aoû ago",
    "sep",
    "oct okt",
    "nov",
    "dec dez déc dic",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_are_read_as_spreadsheets_write_them() {
        let texts = "2027-03-14|2027/3/14|14.03.2027|14.3.27|3/14/27|14/03/2027 0:00|14-Mar-27|\
                     14. März 2027|Mar 14, 2027|2027-03-14T00:00:00Z|3/14/2027 12:00:00 AM|\
                     20270314|46460";
        for text in texts.split('|') {
            assert_eq!(parse_day(text, None).as_deref(), Ok("2027-03-14"), "{text}");
        }
    }

    #[test]
    fn what_is_ambiguous_or_no_day_is_refused() {
        let error = parse_day("03/04/2027", None).unwrap_err();
        assert!(error.contains("2027-04-03 or 2027-03-04"), "{error}");
        let day = parse_day("03/04/2027", Some(DateOrder::MonthFirst));
        assert_eq!(day.as_deref(), Ok("2027-03-04"));
        for text in [
            "",
            "soon",
            "2027-02-30",
            "14-Mar",
            "1.2.3",
            "12",
            "1:",
            "€€",
        ] {
            assert!(parse_day(text, None).is_err(), "{text}");
        }
    }
}
