//! Whether a list says that a device is not in service. Ward stores no such column.

use spreadsheet::Row;
use spreadsheet::cell::{has_digit, quoted};

use super::names::{YES, normal, rank};

/// What a row says of a device that is not in service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NotInService {
    /// The column and its value.
    pub(super) cause: String,
    /// Whether it will not return, unlike one in repair or storage.
    pub(super) is_final: bool,
    /// Of a date of disposal, which may be a planned one.
    year: Option<u64>,
}

impl NotInService {
    /// Not for a later year, nor for 1900 or 1970, which programs write for no date.
    pub(super) fn has_begun(&self, now_ms: u64) -> bool {
        self.year
            .is_none_or(|year| (1971..=1970 + now_ms / YEAR_MS).contains(&year))
    }
}

/// The column and the value by which a row calls its device disposed. A date does not count.
#[must_use]
pub fn disposal(header: &Row, row: &Row) -> Option<String> {
    let cells = header
        .cells
        .iter()
        .zip(&row.cells)
        .filter(|(column, _)| is_status_column(column));
    let mut statuses = cells.filter_map(|(column, cell)| read(column, cell));
    Some(
        statuses
            .find(|status| status.is_final && status.year.is_none())?
            .cause,
    )
}

/// Whether a cell is `Disposed` or the like, and nothing else.
pub(super) fn is_disposed(cell: &str) -> bool {
    !cell.is_empty() && !has_digit(cell) && rank(DISPOSED, &normal(cell)).is_some()
}

#[must_use]
pub fn is_status_column(column: &str) -> bool {
    let column = normal(column);
    [STATUS_COLUMNS, ACTIVE_COLUMNS, DISPOSED_COLUMNS]
        .iter()
        .any(|names| rank(names, &column).is_some())
}

/// Reads a cell of such a column.
pub(super) fn read(column: &str, cell: &str) -> Option<NotInService> {
    let name = normal(column);
    let value = normal(cell);
    let is_one_of = |names: &str| rank(names, &value).is_some();
    // "9 - Disposed" and "Inactive (sold 2021)", but not "to be disposed".
    let begins_with = |names: &str| {
        let mut phrases = cell
            .split(['-', '–', '/', '(', ':', ','])
            .chain([cell])
            .map(normal);
        phrases.any(|phrase| {
            let phrase = phrase.trim_start_matches(char::is_numeric);
            names.split(' ').any(|name| phrase.starts_with(name))
        })
    };
    let is_marked = rank(DISPOSED_COLUMNS, &name).is_some()
        && (is_one_of(YES) || has_digit(&value.replace('0', "")));
    let is_inactive =
        rank(ACTIVE_COLUMNS, &name).is_some() && is_one_of("no n false nein falsch 0");
    let is_final = is_marked || begins_with(DISPOSED);
    let mut numbers = cell.split(|letter: char| !letter.is_ascii_digit());
    let year = numbers
        .find(|number| is_marked && number.len() == 4)
        .and_then(|year| year.parse().ok());
    let cause = format!("{column} is {}", quoted(cell));
    (is_final || is_inactive || begins_with(INACTIVE)).then_some(NotInService {
        cause,
        is_final,
        year,
    })
}

const YEAR_MS: u64 = 31_556_952_000;
const STATUS_COLUMNS: &str = "status status# state assetstatus equipmentstatus devicestatus \
    lifecycle lifecyclestatus lifecyclestate lifecyclestage installstatus operationalstatus \
    servicestatus inventorystatus currentstatus disposition condition zustand geraetestatus \
    betriebsstatus statut état estado stato status* assetstatus* equipmentstatus* devicestatus*";
const ACTIVE_COLUMNS: &str = "active isactive inservice inuse aktiv inbetrieb";
const DISPOSED_COLUMNS: &str = "disposed retired decommissioned datedisposed dateretired \
    disposedon retiredon disposeddate retireddate ausgemustert ausgemustertam disposaldate \
    dateofdisposal";
const DISPOSED: &str = "disposed retired revoked scrap decommissioned sold donated tradedin \
    salvaged discarded destroyed condemned writtenoff removed deleted archived lost stolen \
    ausgemustert ausgesondert ausgeschieden verschrottet entsorgt stillgelegt verkauft réformé \
    baja dadodebaja dismesso deinstalled misaurebut afgevoerd zlikwidowan списан 廃棄";
const INACTIVE: &str = "inactive outofservice notinservice notinuse decommissioning disposal \
    returnedtovendor surplus inaktiv ausserbetrieb ausserdienst horsservice fueradeservicio";
