//! Reads the sheets of an .xlsx file as text: numbers with the zeros that their format shows, and
//! dates as `YYYY-MM-DD`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, BufReader, Cursor, Read};

use calamine::{DataRef, Reader, SheetType, SheetVisible, Xlsx};

use crate::cell;
use crate::error::Error;
use crate::limits::{CELLS_MAX, ROWS_MAX, TEXT_BYTES_MAX, UNPACKED_BYTES_MAX};
use crate::markup::Markup;
use crate::row::Row;

/// One sheet, without its empty rows.
pub(crate) struct Worksheet {
    pub(crate) name: String,
    pub(crate) is_hidden: bool,
    pub(crate) rows: Vec<Row>,
}

type Workbook<'a> = Xlsx<Cursor<&'a [u8]>>;

/// The cells of the sheet that is being read.
#[derive(Default)]
struct Grid {
    rows: BTreeMap<u32, Row>,
    /// Of all sheets so far: a small file can repeat a long text, or have cells far to the right.
    size: Size,
    markup: Markup,
}

#[derive(Default)]
struct Size {
    rows: usize,
    half_cells: usize,
    last_column: usize,
    text_bytes: usize,
}

/// Whether it is a ZIP file, or a compound file such as .xls.
pub(crate) fn is_workbook(bytes: &[u8]) -> bool {
    bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0")
}

pub(crate) fn read(bytes: &[u8]) -> Result<Vec<Worksheet>, Error> {
    let markup = unpack(bytes)?;
    if markup.has_wrong_index {
        return Err(unreadable("a cell refers to a text that does not exist"));
    }
    let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(unreadable)?;
    let mut listed = workbook.sheets_metadata().to_vec();
    listed.retain(|sheet| sheet.typ == SheetType::WorkSheet);
    let mut grid = Grid {
        markup,
        ..Grid::default()
    };
    let mut sheets = Vec::new();
    for sheet in listed {
        grid.read_values(&mut workbook, &sheet.name)?;
        grid.mark_uncomputed(&mut workbook, &sheet.name)?;
        grid.rows.retain(|_, row| row.filled().next().is_some());
        grid.fill_merged(&mut workbook, &sheet.name)?;
        sheets.push(Worksheet {
            is_hidden: sheet.visible != SheetVisible::Visible,
            name: sheet.name,
            rows: std::mem::take(&mut grid.rows).into_values().collect(),
        });
    }
    Ok(sheets)
}

/// Unpacks every part, since the stated sizes may be wrong. That also verifies their checksums.
fn unpack(bytes: &[u8]) -> Result<Markup, Error> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(unreadable)?;
    let mut left = UNPACKED_BYTES_MAX;
    let mut markup = Markup::default();
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(unreadable)?;
        left -= io::copy(&mut part.take(left), &mut io::sink()).map_err(unreadable)?;
        if left == 0 {
            return Err(Error::WorkbookTooLarge);
        }
        // Unpacked again, so that no part is in memory as a whole.
        markup.read(BufReader::new(archive.by_index(index).map_err(unreadable)?));
    }
    Ok(markup)
}

impl Grid {
    fn read_values(&mut self, workbook: &mut Workbook<'_>, name: &str) -> Result<(), Error> {
        let mut cells = workbook.worksheet_cells_reader(name).map_err(unreadable)?;
        let mut struck_out = BTreeMap::new();
        while let Some((cell, style)) = cells.next_cell_with_style_id().map_err(unreadable)? {
            let style = cells.styles().get(style);
            let format = style.and_then(|style| style.number_format.as_ref());
            let text = text(
                cell.get_value(),
                format.map_or("", |format| &format.format_code),
            );
            if text.is_empty() {
                continue;
            }
            let (index, column) = cell.get_position();
            let font = style.and_then(|style| style.font.as_ref());
            let is_struck = font.is_some_and(|font| font.strikethrough);
            *struck_out.entry(index).or_insert(true) &= is_struck;
            let struck = (is_struck || self.markup.is_struck(&text)).then(|| cell::quoted(&text));
            let row = self.set((index, column), text)?;
            if let Some(text) = struck {
                row.refuse(format!(
                    "{text} has struck-through text: remove that text, or the format"
                ));
            }
            if matches!(cell.get_value(), DataRef::Float(number) if number.fract() != 0.0) {
                row.decimal_columns.push(column as usize);
            }
        }
        for (index, row) in &mut self.rows {
            if struck_out.get(index) == Some(&true) {
                row.problem = Some("it is struck through: remove the row, or that format".into());
            }
        }
        Ok(())
    }

    /// A program that writes a formula stores no result, or 0. That is not an empty cell.
    fn mark_uncomputed(&mut self, workbook: &mut Workbook<'_>, name: &str) -> Result<(), Error> {
        let mut cells = workbook.worksheet_cells_reader(name).map_err(unreadable)?;
        while let Some(cell) = cells
            .next_cell_with_formula_metadata()
            .map_err(unreadable)?
        {
            let is_default = self.markup.is_uncalculated && text(&cell.value, "") == "0";
            if cell.formula.is_some() && (cell.value == DataRef::Empty || is_default) {
                self.set(cell.pos, "#UNCOMPUTED!".to_owned())?;
            }
        }
        Ok(())
    }

    /// A cell that spans several rows, such as their department, applies to each.
    fn fill_merged(&mut self, workbook: &mut Workbook<'_>, name: &str) -> Result<(), Error> {
        for area in workbook
            .merge_cells_by_sheet_name(name)
            .map_err(unreadable)?
        {
            let (top, column) = area.start;
            let Some(first) = self.rows.get(&top) else {
                continue;
            };
            let text = first.cell(column as usize).to_owned();
            let spanned = self.rows.range(top..=area.end.0.max(top));
            let below: Vec<_> = spanned.skip(1).map(|(index, _)| *index).collect();
            for index in below {
                self.set((index, column), text.clone())?;
            }
        }
        Ok(())
    }

    fn set(&mut self, (index, column): (u32, u32), text: String) -> Result<&mut Row, Error> {
        let row = self.rows.entry(index).or_default();
        let column = column as usize;
        let width = row.cells.len().max(column + 1);
        let size = &mut self.size;
        size.rows += usize::from(row.cells.is_empty());
        size.half_cells += (width - row.cells.len()).max(1) + 1;
        size.text_bytes += text.len();
        size.last_column = size.last_column.max(column);
        if size.half_cells > 2 * CELLS_MAX {
            let column = cell::column_letters(size.last_column);
            return Err(Error::WorkbookTooManyCells { column });
        }
        if size.rows > ROWS_MAX || size.text_bytes > TEXT_BYTES_MAX {
            return Err(Error::WorkbookTooFull);
        }
        row.line = index as usize + 1;
        row.last_line = row.line;
        row.cells.resize(width, String::new());
        row.cells[column] = text;
        Ok(row)
    }
}

fn text(value: &DataRef<'_>, format: &str) -> String {
    match value {
        DataRef::Empty => String::new(),
        DataRef::SharedString(text) => with_literals(cell::clean(text), format),
        DataRef::String(text) => with_literals(cell::clean(text), format),
        DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => cell::clean(text),
        DataRef::Int(value) => number(*value as f64, format),
        DataRef::Float(value) => number(*value, format),
        DataRef::Bool(value) => value.to_string(),
        DataRef::Error(error) => error.to_string(),
        DataRef::DateTime(time) if (1.0..DAYS_MAX).contains(&time.as_f64()) => {
            let (year, month, day, ..) = time.to_ymd_hms_milli();
            format!("{year:04}-{month:02}-{day:02}")
        }
        DataRef::DateTime(_) => "#TIME!".to_owned(),
    }
}

/// Applies a format such as `"DE"@`.
fn with_literals(text: String, format: &str) -> String {
    let prefix = format
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix("\"@"));
    // The format of a column also covers its header, which has no digit.
    match prefix.filter(|prefix| !prefix.contains('"') && cell::has_digit(&text)) {
        Some(prefix) => format!("{}{text}", prefix.trim_start()),
        None => text,
    }
}

/// Applies formats such as `0.00`, `000000` and `"MT-"0000`, but never rounds.
fn number(value: f64, format: &str) -> String {
    // A spreadsheet has 15 digits. In this notation, imports refuse an id that had more.
    if value.abs() >= 1e15 {
        return format!("{value:E}").replace('E', "E+");
    }
    let plain = format!("{value:.14e}").parse().unwrap_or(value).to_string();
    let (prefix, digits) = format.split_at(format.find('0').unwrap_or(0));
    let (zeros, decimal_zeros) = digits.split_once('.').unwrap_or((digits, ""));
    let is_simple = zeros
        .chars()
        .chain(decimal_zeros.chars())
        .all(|digit| digit == '0')
        && (prefix.is_empty() || prefix.starts_with(['"', '\\']) && !prefix.contains('#'));
    if !is_simple || value < 0.0 {
        return grouped(&plain, format).unwrap_or(plain);
    }
    let (whole, decimals) = plain.split_once('.').unwrap_or((&plain, ""));
    let leading = zeros.get(whole.len()..).unwrap_or_default();
    let trailing = decimal_zeros.get(decimals.len()..).unwrap_or_default();
    let text = format!(
        "{}{leading}{whole}.{decimals}{trailing}",
        prefix.replace(['"', '\\'], "")
    );
    text.trim_end_matches('.').to_owned()
}

/// A whole number in a format such as `000-0000` or `00"/"000`.
fn grouped(plain: &str, format: &str) -> Option<String> {
    // The text before the first digit, and after each.
    let mut literals = vec![String::new()];
    let mut letters = format.chars();
    while let Some(letter) = letters.next() {
        let literal = literals.last_mut()?;
        match letter {
            '0' => literals.push(String::new()),
            '"' => literal.extend(letters.by_ref().take_while(|next| *next != '"')),
            '\\' => literal.extend(letters.next()),
            '-' | ' ' | '(' | ')' => literal.push(letter),
            _ => return None,
        }
    }
    let width = literals.len() - 1;
    // After a single digit, the text is a unit.
    if width < 2 || !cell::is_digits(plain) {
        return None;
    }
    let padded = format!("{plain:0>width$}");
    let (excess, digits) = padded.split_at(padded.len() - width);
    let mut shown = literals.remove(0) + excess;
    for (digit, literal) in digits.chars().zip(&literals) {
        shown.push(digit);
        shown.push_str(literal);
    }
    Some(shown.trim().to_owned())
}

fn unreadable(cause: impl Display) -> Error {
    let cause = cause.to_string();
    Error::UnreadableWorkbook { cause }
}

/// The end of the year 9999.
const DAYS_MAX: f64 = 2_958_466.0;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_has_the_zeros_that_are_shown_and_loses_no_digit() {
        for (value, format, expected) in [
            (10412.0, "General", "10412"),
            (10412.0, "#,##0", "10412"),
            (2.1, "0.00", "2.10"),
            (2.15, "0.0", "2.15"),
            (0.1 + 0.2, "", "0.3"),
            (1_234_567.0, "000-0000", "123-4567"),
            (815.0, "00\\-000\"A\"", "00-815A"),
            (815.0, "000000", "000815"),
            (7.0, "\"MT-\"000", "MT-007"),
            (123_456_789_012.0, "0.00E+00", "123456789012"),
            (1.25e17, "0", "1.25E+17"),
        ] {
            assert_eq!(number(value, format), expected);
        }
    }

    #[test]
    fn a_text_has_the_prefix_that_is_shown() {
        for (value, format, expected) in [
            ("77a", "\"DE\"@", "DE77a"),
            ("Serial", "\"DE\"@", "Serial"),
            ("77a", "@", "77a"),
        ] {
            assert_eq!(text(&DataRef::SharedString(value), format), expected);
        }
    }

    #[test]
    fn too_many_cells_name_the_most_distant_column() {
        let mut grid = Grid::default();
        assert!(grid.set((0, 15_311), "x".to_owned()).is_ok());
        grid.size.half_cells = 2 * CELLS_MAX;
        let column = "VPX".to_owned();
        let error = grid.set((1, 0), "x".to_owned()).err();
        assert_eq!(error, Some(Error::WorkbookTooManyCells { column }));
    }
}
