//! Whether a list says that a device is not in service. Ward stores no such column.
//!
//! A device that is skipped gets no findings, so a cell says that only if all of it is understood.

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;
use spreadsheet::Row;
use spreadsheet::cell::{is_digits, is_placeholder, quoted};

use super::meaning::{Meaning, is_blank, value_key, yes_or_no};
use super::names::{normal, rank, terms};

/// What the name of a column makes of `Yes` and of a date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StatusColumn {
    /// Such as `Status`.
    Text,
    /// Such as `In Service`.
    Active,
    /// Such as `Retired` or `Disposal Date`.
    Disposed,
}

/// What the status columns of one row say.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Status {
    /// Whether one says that the device is in service, which overrules the others.
    pub(super) is_in_service: bool,
    not_in_service: Vec<NotInService>,
}

/// What a cell says of a device that is not in service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NotInService {
    /// The column and its value.
    pub(super) cause: String,
    /// Whether it will not return, unlike one in repair or storage.
    pub(super) is_final: bool,
    /// A date in the cell, which may be a planned one.
    since: Option<Date>,
}

impl StatusColumn {
    pub(super) fn of(column: &str) -> Option<Self> {
        let name = normal(column);
        let kinds = [
            (STATUS_COLUMNS, Self::Text),
            (ACTIVE_COLUMNS, Self::Active),
            (DISPOSED_COLUMNS, Self::Disposed),
        ];

        kinds
            .into_iter()
            .find_map(|(names, kind)| rank(names, &name).map(|_| kind))
    }

    pub(super) fn read(self, cell: &str) -> Meaning {
        let is_empty_date = self == Self::Disposed && normal(cell).starts_with("000000");
        if is_blank(cell) || is_placeholder(cell) || is_empty_date {
            return Meaning::Ignore;
        }

        match (self, yes_or_no(cell)) {
            (Self::Active, Some(true)) => Meaning::InService,
            (Self::Active, Some(false)) => Meaning::Inactive,
            (Self::Active, None) if date(cell).is_some() => Meaning::Ignore,
            (Self::Disposed, Some(true)) => Meaning::Disposed,
            // A device that is not disposed yet may be retired.
            (Self::Disposed, Some(false)) => Meaning::Ignore,
            (Self::Disposed, None) if date(cell).is_some() => Meaning::Disposed,
            (Self::Text, _) | (Self::Active | Self::Disposed, None) => read_text(cell),
        }
    }
}

impl Status {
    pub(super) fn add(&mut self, column: &str, cell: &str, meaning: Meaning) {
        self.is_in_service |= meaning == Meaning::InService;

        if matches!(meaning, Meaning::Inactive | Meaning::Disposed) {
            // "Retired 2031", but not a code as in "9000 - Retired".
            let mut numbers = cell.split(|letter: char| !letter.is_ascii_digit()).skip(1);
            let year = numbers.find(|number| number.len() == 4);
            let of_year = || Date::new(year?.parse().ok()?, 1, 1).ok();

            self.not_in_service.push(NotInService {
                cause: format!("{column} is {}", quoted(cell)),
                is_final: meaning == Meaning::Disposed,
                since: date(cell).or_else(of_year),
            });
        }
    }

    /// The strongest statement that the device is not in service today.
    pub(super) fn not_in_service(&self, now_ms: u64) -> Option<&NotInService> {
        let now = Timestamp::from_millisecond(now_ms.try_into().ok()?).ok()?;
        let today = Offset::UTC.to_datetime(now).date();

        // Programs write 1900 or 1970 for no date.
        let has_begun = |since: Date| since.year() > 1970 && since <= today;

        self.not_in_service
            .iter()
            .filter(|status| status.since.is_none_or(has_begun))
            .max_by_key(|status| status.is_final)
    }
}

/// The column and the value by which a row calls its device disposed. A date alone does not count.
#[must_use]
pub fn disposal(header: &Row, row: &Row, now_ms: u64) -> Option<String> {
    let mut status = Status::default();
    for (column, cell, meaning) in statuses(header, row) {
        if date(cell).is_none() {
            status.add(column, cell, meaning);
        }
    }

    let found = status.not_in_service(now_ms)?;
    (found.is_final && !status.is_in_service).then(|| found.cause.clone())
}

/// The values in the status columns of a row that Ward does not know.
pub fn unknown_statuses<'a>(header: &'a Row, row: &'a Row) -> impl Iterator<Item = &'a str> {
    statuses(header, row)
        .filter(|(_, _, meaning)| *meaning == Meaning::Unknown)
        .map(|(_, cell, _)| cell)
}

#[must_use]
pub fn is_status_column(column: &str) -> bool {
    StatusColumn::of(column).is_some()
}

/// Whether a cell is `Disposed` or the like, and nothing else.
pub(super) fn is_disposed(cell: &str) -> bool {
    rank(DISPOSED, &normal(cell)).is_some()
}

/// The column, the value and the meaning of each status in a row.
fn statuses<'a>(
    header: &'a Row,
    row: &'a Row,
) -> impl Iterator<Item = (&'a str, &'a str, Meaning)> {
    let cells = header.cells.iter().zip(&row.cells);

    cells.filter_map(|(column, cell)| {
        let meaning = StatusColumn::of(column)?.read(cell);
        Some((column.as_str(), cell.as_str(), meaning))
    })
}

/// Reads `9 - Disposed` and `Inactive (sold 2021)`. What follows `Active` is a remark.
fn read_text(cell: &str) -> Meaning {
    let text = value_key(cell);
    let whole = read_phrase(&text);
    if whole != Meaning::Unknown {
        return whole;
    }

    let is_text = |phrase: &&str| !phrase.chars().all(is_number_or_punctuation);
    let phrases = text.split(['-', '–', '—', '/', '(', ':', ',', ';']);
    let meanings: Vec<_> = phrases.filter(is_text).map(read_phrase).collect();
    let is_out = |meaning: &Meaning| matches!(meaning, Meaning::Inactive | Meaning::Disposed);

    if meanings.first() == Some(&Meaning::InService) {
        Meaning::InService
    } else if meanings.is_empty() || !meanings.iter().all(is_out) {
        Meaning::Unknown
    } else if meanings.contains(&Meaning::Disposed) {
        Meaning::Disposed
    } else {
        Meaning::Inactive
    }
}

fn read_phrase(phrase: &str) -> Meaning {
    let letters = phrase.replace(is_number_or_punctuation, "");

    // A question mark or a footnote may qualify it.
    if !letters.chars().all(char::is_alphabetic) {
        return Meaning::Unknown;
    }

    let name = normal(&letters);
    let lists = [
        (IN_SERVICE, Meaning::InService),
        (INACTIVE, Meaning::Inactive),
        (DISPOSED, Meaning::Disposed),
        (CONDITIONS, Meaning::Ignore),
    ];

    lists
        .into_iter()
        .find_map(|(names, meaning)| rank(names, &name).map(|_| meaning))
        .unwrap_or(Meaning::Unknown)
}

fn is_number_or_punctuation(letter: char) -> bool {
    letter.is_ascii_digit() || " -_.)".contains(letter)
}

/// The latest day that a cell can mean, if it is a date or a year without a remark.
fn date(cell: &str) -> Option<Date> {
    if let Ok(date) = cell.trim_end_matches('Z').parse() {
        return Some(date);
    }
    if cell.len() == 4 && cell.starts_with("20") {
        return Date::new(cell.parse().ok()?, 12, 31).ok();
    }

    let terms = terms(cell);
    let (day, time) = terms.split_at_checked(3)?;
    let is_time = |term: &String| is_digits(term) || term == "am" || term == "pm";
    if !time.iter().all(is_time) || cell.contains(['?', '*']) {
        return None;
    }

    let day = day.join("-");
    let readings = DATE_FORMATS.split(' ');
    readings
        .filter_map(|format| Date::strptime(format, &day).ok())
        .max()
}

const DATE_FORMATS: &str = "%Y-%m-%d %d-%m-%Y %m-%d-%Y %d-%m-%y %m-%d-%y %d-%b-%Y %d-%b-%y \
    %b-%d-%Y %d-%B-%Y %B-%d-%Y";
const STATUS_COLUMNS: &str = "status status# state assetstatus equipmentstatus devicestatus \
    lifecycle lifecyclestatus lifecyclestate lifecyclestage installstatus operationalstatus \
    servicestatus inventorystatus currentstatus disposition condition zustand geraetestatus \
    betriebsstatus statut état estado stato status* assetstatus* equipmentstatus* devicestatus*";
const ACTIVE_COLUMNS: &str = "active isactive inservice inuse aktiv inbetrieb";
const DISPOSED_COLUMNS: &str = "disposed retired decommissioned datedisposed dateretired \
    disposedon retiredon disposeddate retireddate ausgemustert ausgemustertam disposaldate \
    dateofdisposal";
const DISPOSED: &str = "disposed retired revoked scrap scrapped disposedof decommissioned sold donated tradedin \
    salvaged discarded destroyed condemned writtenoff removed deleted archived lost stolen \
    ausgemustert ausgesondert ausgeschieden verschrottet entsorgt stillgelegt verkauft réformé \
    baja dadodebaja dismesso deinstalled misaurebut afgevoerd zlikwidowan списан 廃棄";
const INACTIVE: &str = "inactive outofservice notinservice notinuse decommissioning disposal \
    returnedtovendor surplus inaktiv ausserbetrieb ausserdienst horsservice fueradeservicio";
// With the states in the exports of Ward and NetBox.
const IN_SERVICE: &str = "active inservice inuse operational operating installed deployed \
    available online inrepair inmaintenance onloan aktiv inbetrieb imeinsatz inreparatur actif \
    enservice activo enservicio enuso attivo inuso ativo actief ingebruik refused failing silent \
    contained restricted isolated neverseen idle unconfirmed absent enrolled planned offline";
// A disposed device may be in any of these.
const CONDITIONS: &str = "new used excellent good fair poor ok neu gebraucht gut";
