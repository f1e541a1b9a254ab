//! Columns that could be the model or the version, beside the one that is read as such. An advisory
//! may name the value of either.

use spreadsheet::Sheet;
use spreadsheet::cell::has_digit;

use super::names::{column_rank, normal, rank};
use crate::field::{Field, same_model};
use crate::software_version::same_version;

/// Whether a column names the model too. `model` is the column that is read as the model.
pub(super) fn is_other_name(sheet: &Sheet, column: usize, model: usize) -> bool {
    let name = sheet.header.cell(column);
    let mut differing = sheet.rows.iter().filter(|row| {
        !row.cell(column).is_empty() && !same_model(row.cell(column), row.cell(model))
    });

    if rank(TYPES, &normal(name)).is_some() {
        differing.any(|row| has_digit(row.cell(column)) || is_order_number(row.cell(model)))
    } else if rank(DESCRIPTIONS, &normal(name)).is_some() {
        differing.any(|row| is_order_number(row.cell(model)))
    } else {
        may_be(name, Field::Model)
    }
}

/// The first line in which a column has a version that the column `read` has not.
pub(super) fn line_of_other_version(sheet: &Sheet, column: usize, read: usize) -> Option<usize> {
    if !may_be(sheet.header.cell(column), Field::SoftwareVersion) {
        return None;
    }

    let differing = sheet
        .rows
        .iter()
        .find(|row| has_digit(row.cell(column)) && !same_version(row.cell(column), row.cell(read)));
    differing.map(|row| row.line)
}

/// Whether a column called only `Version` has the updates of the Windows in column `system`.
pub(super) fn is_system_version(sheet: &Sheet, column: usize, system: usize) -> bool {
    let mut of_windows = sheet
        .rows
        .iter()
        .filter(|row| normal(row.cell(system)).contains("win") && has_digit(row.cell(column)))
        .peekable();

    column > system
        && normal(sheet.header.cell(column)) == "version"
        && of_windows.peek().is_some()
        && of_windows.all(|row| is_windows_update(row.cell(column)))
}

/// Such as `1809` or `22H2`.
fn is_windows_update(text: &str) -> bool {
    matches!(
        text.as_bytes(),
        [b'2', b'0'..=b'9', b'H' | b'h', b'1' | b'2']
    ) || NUMBERED_UPDATES.split(' ').any(|update| update == text)
}

/// Whether lists use this name for a column of the field.
pub(super) fn may_be(column: &str, field: Field) -> bool {
    let is_version = field == Field::SoftwareVersion;
    column_rank(field.spec().column_names, column, is_version).is_some()
}

/// Such as `866062` or `M8105A`, but not `MX450`.
fn is_order_number(text: &str) -> bool {
    let digits = text.chars().filter(char::is_ascii_digit).count();
    let letters = text.chars().filter(|letter| letter.is_alphabetic()).count();
    digits >= 4 && letters < digits
}

const NUMBERED_UPDATES: &str = "1507 1511 1607 1703 1709 1803 1809 1903 1909 2004 2009";

/// Beside a model, these mostly have the kind of device.
const TYPES: &str = "type typ devicetype geraetetyp";

const DESCRIPTIONS: &str = "description devicedescription equipmentdescription assetdescription \
    devicename equipmentname assetname bezeichnung geraetebezeichnung";
