//! Whether a list says that a device is not in service. Ward stores no such column.

use spreadsheet::cell::{has_digit, quoted};

use super::names::{normal, rank};

/// What a row says of a device that is not in service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NotInService {
    /// The column and its value.
    pub(super) cause: String,
    /// Whether it will not return, unlike one in repair or storage.
    pub(super) is_final: bool,
}

/// Whether a column says if devices are in service.
#[must_use]
pub fn is_status_column(column: &str) -> bool {
    let column = normal(column);
    [STATUS_COLUMNS, ACTIVE_COLUMNS, DISPOSED_COLUMNS]
        .iter()
        .any(|names| rank(names, &column).is_some())
}

/// Reads a cell of such a column.
pub(super) fn read(column: &str, cell: &str) -> Option<NotInService> {
    let (name, value) = (normal(column), normal(cell));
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
        && (is_one_of("yes y true ja j wahr x") || has_digit(&value.replace('0', "")));
    let is_inactive =
        rank(ACTIVE_COLUMNS, &name).is_some() && is_one_of("no n false nein falsch 0");
    let is_final = is_marked || begins_with(DISPOSED);
    let cause = format!("{column} is {}", quoted(cell));
    (is_final || is_inactive || begins_with(INACTIVE)).then_some(NotInService { cause, is_final })
}

const STATUS_COLUMNS: &str = "status status# state assetstatus equipmentstatus devicestatus \
    lifecycle lifecyclestatus lifecyclestate lifecyclestage installstatus operationalstatus \
    servicestatus inventorystatus currentstatus disposition condition zustand geraetestatus \
    betriebsstatus statut état estado stato";
const ACTIVE_COLUMNS: &str = "active isactive inservice inuse aktiv inbetrieb";
const DISPOSED_COLUMNS: &str = "disposed retired decommissioned datedisposed dateretired \
    disposedon retiredon disposeddate retireddate ausgemustert ausgemustertam";
const DISPOSED: &str = "disposed retired revoked scrap decommissioned sold donated tradedin \
    salvaged discarded destroyed condemned writtenoff removed deleted archived lost stolen \
    ausgemustert ausgesondert ausgeschieden verschrottet entsorgt stillgelegt verkauft réformé \
    baja dadodebaja dismesso";
const INACTIVE: &str = "inactive outofservice notinservice notinuse decommissioning disposal \
    returnedtovendor surplus inaktiv ausserbetrieb ausserdienst horsservice fueradeservicio";
