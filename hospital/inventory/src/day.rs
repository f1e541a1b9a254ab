//! Reads days as people and spreadsheets write them. Only dots imply that the day is first.

use common::error::Error;
use jiff::civil::{Date, date};
use serde::Deserialize;
use spreadsheet::cell::quoted;
use spreadsheet::{Account, line_list};

/// What comes first in a date such as `03/04/2027`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum DateOrder {
    #[serde(rename = "dmy")]
    DayFirst,
    #[serde(rename = "mdy")]
    MonthFirst,
}

/// Reads the dates of one file, which show something about each other's order.
#[derive(Debug)]
pub struct Dates {
    stated: Option<DateOrder>,
    /// The orders in which alone some date of the file is a day.
    evident: Vec<DateOrder>,
    has_dots: bool,
    /// Whether a date without dots has two readings. Other dates do not settle it.
    needs_order: bool,
}

impl DateOrder {
    const BOTH: [Self; 2] = [Self::DayFirst, Self::MonthFirst];

    fn as_str(self) -> &'static str {
        match self {
            Self::DayFirst => "dmy",
            Self::MonthFirst => "mdy",
        }
    }
}

impl Dates {
    pub fn new<'a>(texts: impl Iterator<Item = &'a str>, stated: Option<DateOrder>) -> Self {
        let mut dates = Self {
            stated,
            evident: Vec::new(),
            has_dots: false,
            needs_order: false,
        };
        for text in texts {
            dates.needs_order |= has_two_readings(text) && !has_dots(text);
            match DateOrder::BOTH.map(|order| only_day(text, Some(order)).ok()) {
                [Some(_), None] => dates.evident.push(DateOrder::DayFirst),
                [None, Some(_)] => dates.evident.push(DateOrder::MonthFirst),
                [one, other] => dates.has_dots |= one != other && has_dots(text),
            }
        }
        dates.evident.dedup();
        dates
    }

    /// The order in which the dates that need one are read, if all have the same.
    fn assumed(&self) -> Option<DateOrder> {
        self.stated.or(match self.evident[..] {
            _ if self.needs_order => None,
            [DateOrder::MonthFirst] if self.has_dots => None,
            [] => self.has_dots.then_some(DateOrder::DayFirst),
            [only] => Some(only),
            _ => None,
        })
    }

    /// As [`parse_day`]. A spreadsheet writes the `exported` day back in its own order.
    pub fn parse(&self, text: &str, exported: &str) -> Result<String, Error> {
        let is_possible = |order: &DateOrder| self.evident.iter().all(|evident| evident == order);
        let is_implied = |order: &DateOrder| {
            (has_dots(text) && *order == DateOrder::DayFirst)
                || only_day(text, Some(*order)).is_ok_and(|day| day == exported)
        };
        let implied = DateOrder::BOTH
            .into_iter()
            .filter(is_possible)
            .find(is_implied);
        let day = only_day(text, self.stated.or(implied));
        // `14.03.2027` has one reading, also among dates whose month is first.
        if day.is_err() && has_dots(text) {
            return only_day(text, None);
        }
        day
    }

    /// States in an account how these dates were read. Each comes with its line.
    pub fn add_to<'a>(&self, account: &mut Account, dates: impl Iterator<Item = (usize, &'a str)>) {
        let is_taken = |line| {
            account
                .rows
                .binary_search_by_key(&line, |row| row.line)
                .is_err()
        };
        let note = self.note(dates.filter(|(line, _)| is_taken(*line)));

        account.assumed.date_order = self.assumed().map(DateOrder::as_str);
        account.assumed.notes.extend(note);
    }

    /// Names the dates that were taken although they have two readings.
    fn note<'a>(&self, taken: impl Iterator<Item = (usize, &'a str)>) -> Option<String> {
        if self.stated.is_some() {
            return None;
        }

        let (lines, texts): (Vec<_>, Vec<_>) = taken.filter(|it| has_two_readings(it.1)).unzip();
        let example = texts.first()?;
        let reading = match self.parse(example, "") {
            Ok(day) => day,
            Err(_) => "the day that Ward has already".to_owned(),
        };

        Some(format!(
            "day and month can be read in either order in {}: {} is read as {reading}; if that is \
             wrong, import again with --date-order",
            line_list(&lines),
            quoted(example)
        ))
    }
}

/// Returns the day as `YYYY-MM-DD`; a time of day is ignored. A month, a quarter or a year means
/// its last day.
///
/// # Errors
///
/// What to write instead.
pub fn parse_day(text: &str, order: Option<DateOrder>) -> Result<String, Error> {
    Dates::new(std::iter::empty(), order).parse(text, "")
}

/// The day as `YYYY-MM-DD`, if the text has exactly one reading.
pub(crate) fn unambiguous_day(text: &str) -> Option<String> {
    only_day(text, None).ok()
}

/// Whether it is what a program writes for no date: zeros, or the first or last day that it has.
pub(crate) fn is_empty_date(text: &str) -> bool {
    let parts = without_time(text).trim().split(['-', '/', '.']);
    let Ok(mut numbers) = parts.map(str::parse).collect::<Result<Vec<u32>, _>>() else {
        return false;
    };
    numbers.sort_unstable();
    EMPTY_DATES.contains(&numbers.as_slice())
}

fn has_two_readings(text: &str) -> bool {
    let days = DateOrder::BOTH.map(|order| only_day(text, Some(order)).ok());
    days.iter().any(Option::is_some) && unambiguous_day(text).is_none()
}

fn has_dots(text: &str) -> bool {
    without_time(text).contains('.')
}

fn only_day(text: &str, order: Option<DateOrder>) -> Result<String, Error> {
    let text = spreadsheet::cell::whole_number(text.trim());
    let mut days: Vec<_> = readings(text, order).into_iter().flatten().collect();
    days.retain(|it| (2000..2200).contains(&it.year()));
    days.dedup();
    match days[..] {
        [day] if has_unclear_year(text, day.year()) => Err(Error::invalid(format!(
            "the year of {text:?} is unclear: write YYYY-MM-DD"
        ))),
        [day] => Ok(day.to_string()),
        [one, other] => Err(Error::invalid(format!(
            "{text:?} may be {one} or {other}: write it so, or in an import give --date-order"
        ))),
        _ => Err(Error::invalid(format!(
            "{text:?} is no day: write YYYY-MM-DD"
        ))),
    }
}

/// `27.03.04` is no plan for 2004, since its year is first. `31/12/99` may be in 1999.
fn has_unclear_year(text: &str, year: i16) -> bool {
    let may_be_last_century = year > SHORT_YEAR_MAX && of_number(text).is_none();
    (year < SHORT_YEAR_MIN || may_be_last_century) && !text.contains(&year.to_string())
}

fn readings(text: &str, order: Option<DateOrder>) -> [Option<Date>; 2] {
    let text = separated(&without_time(text).to_lowercase());
    let parts = text.split(['-', '/', '.', ',', ' ']);
    let parts: Vec<_> = parts.filter(|it| !it.is_empty()).collect();
    let is_name = |part: &str| part.starts_with(char::is_alphabetic);
    match (&parts[..], order) {
        (&[year], _) if year.len() == 4 => [last_day(year, "12"), None],
        (&[number], _) => [of_number(number), None],
        (&[period, year] | &[year, period], _) if is_year(year) => [last_day(year, period), None],
        (&[year, month, day], _) if year.len() == 4 && !is_name(year) => {
            [of_parts(year, month, day), None]
        }
        (&[month, day, year], _) if is_name(month) => [of_parts(year, month, day), None],
        (&[day, month, year], _) if is_name(month) => [of_parts(year, month, day), None],
        (&[day, month, year], Some(DateOrder::DayFirst))
        | (&[month, day, year], Some(DateOrder::MonthFirst)) => [of_parts(year, month, day), None],
        // With hyphens, a short year may also be first: `27-03-14`.
        (&[one, month, other], None)
            if text.contains('-') && other.len() == 2 && of_parts(other, one, month).is_none() =>
        {
            [of_parts(other, month, one), of_parts(one, month, other)]
        }
        (&[one, other, year], None) => [of_parts(year, other, one), of_parts(year, one, other)],
        _ => [None; 2],
    }
}

/// Puts blanks between the parts of `2027年3月4日`, `04mar2027` and `2027q4`.
fn separated(text: &str) -> String {
    if let Some((year, quarter)) = text.split_once('q').filter(|it| is_year(it.0)) {
        return format!("{year} q{quarter}");
    }
    if text.find('年') == Some(4) {
        return text.replace(['年', '月', '日'], " ");
    }
    let month = text.trim_matches(|letter: char| letter.is_ascii_digit());
    if month.len() == 3 && month.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        return text.replace(month, &format!(" {month} "));
    }
    text.to_owned()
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

fn is_year(part: &str) -> bool {
    part.len() == 4 && part.bytes().all(|byte| byte.is_ascii_digit())
}

/// That of a month, a quarter such as `q4`, or a half-year such as `h1`.
fn last_day(year: &str, period: &str) -> Option<Date> {
    let month = match period {
        "q1" | "1q" => "3",
        "q2" | "2q" | "h1" | "1h" => "6",
        "q3" | "3q" => "9",
        "q4" | "4q" | "h2" | "2h" => "12",
        month => month,
    };
    Some(of_parts(year, month, "1")?.last_of_month())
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

/// The earliest year that two digits are taken for.
const SHORT_YEAR_MIN: i16 = 2020;
/// The latest, as in POSIX.
const SHORT_YEAR_MAX: i16 = 2068;

/// The numbers of each, sorted.
const EMPTY_DATES: &[&[u32]] = &[
    // SAP, and its last day as a number of Excel.
    &[0],
    &[0, 0, 0],
    &[12, 31, 9999],
    &[99_991_231],
    &[2_958_465],
    // Excel and Access.
    &[0, 1, 1900],
    &[12, 30, 1899],
    // SQL Server.
    &[1, 1, 1900],
    &[1, 1, 1753],
];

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
                     20270314|46460|2027年3月14日|14MAR2027";
        for text in texts.split('|') {
            assert_eq!(parse_day(text, None).unwrap(), "2027-03-14", "{text}");
        }
    }

    #[test]
    fn a_month_a_quarter_or_a_year_means_its_last_day() {
        for (texts, day) in [
            (
                "12/2025|12.2025|2025-12|December 2025|Dez. 2025|2025",
                "2025-12-31",
            ),
            (
                "Q4 2025|Q4/2025|2025-Q4|2025Q4|4Q 2025|H2 2025",
                "2025-12-31",
            ),
            ("2/2028|Feb 2028", "2028-02-29"),
            ("Q2 2026|H1 2026", "2026-06-30"),
        ] {
            for text in texts.split('|') {
                assert_eq!(parse_day(text, None).unwrap(), day, "{text}");
            }
        }
        for text in ["13/2025", "Q5 2025", "Dec-25", "12/25", "1809", "2025/2026"] {
            assert!(parse_day(text, None).is_err(), "{text}");
        }
    }

    #[test]
    fn no_order_is_assumed_without_a_note() {
        let note =
            |text, order| Dates::new([text].into_iter(), order).note([(7, text)].into_iter());

        let exported = note("4/3/2027", None).unwrap();
        assert!(exported.contains("line 7") && exported.contains("--date-order"));
        assert!(note("4.3.2027", None).unwrap().contains("as 2027-03-04"));

        assert_eq!(note("4/3/2027", Some(DateOrder::MonthFirst)), None);
        for clear in ["4/4/2027", "14.3.2027", "2027-03-04", ""] {
            assert_eq!(note(clear, None), None, "{clear}");
        }
    }

    #[test]
    fn no_order_is_claimed_while_a_date_is_refused_for_lack_of_one() {
        for texts in [
            ["14/3/2027", "4/3/2027"],
            ["4.3.2027", "4/3/2027"],
            ["3/14/2027", "4.3.2027"],
        ] {
            let dates = Dates::new(texts.into_iter(), None);
            assert!(dates.parse(texts[1], "").is_err());
            assert_eq!(dates.assumed(), None, "{texts:?}");
        }
    }

    #[test]
    fn what_is_ambiguous_or_no_day_is_refused() {
        let error = parse_day("03/04/2027", None).unwrap_err().to_string();
        assert!(error.contains("2027-04-03 or 2027-03-04"), "{error}");
        let day = parse_day("03/04/2027", Some(DateOrder::MonthFirst));
        assert_eq!(day.unwrap(), "2027-03-04");
        let day = parse_day("14.03.2027", Some(DateOrder::MonthFirst));
        assert_eq!(day.unwrap(), "2027-03-14");
        for text in [
            "",
            "27-03-14",
            "27.03.04",
            "31/12/99",
            "31-Dec-85",
            "27年3月24日",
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
