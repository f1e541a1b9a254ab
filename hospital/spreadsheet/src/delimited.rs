//! Splits CSV into rows. Unlike the `csv` crate, which accepts any text, it reports a quotation
//! mark that is not closed, and continues with the next line.

use crate::cell;
use crate::error::Error;
use crate::limits::{PADDED_CELLS_MAX, ROW_CELLS_MAX};
use crate::row::{Patterns, Row, collect_limited};

/// The rows of a text whose lines end with LF, without empty ones.
pub(crate) struct Rows<'a> {
    rest: &'a str,
    line: usize,
    separator: char,
    /// By these, lines within a cell are recognised as rows.
    patterns: Patterns,
}

/// Reads all rows. Two stray quotation marks, such as `"spare` and a later `19"`, make a valid cell
/// of the rows between them, so a text with cells of several lines is read a second time.
pub(crate) fn read(text: &str, separator: char, rows_max: usize) -> Result<Vec<Row>, Error> {
    let rows = collect_limited(Rows::new(text, separator), rows_max)?;
    if rows.iter().all(|row| row.line == row.last_line) {
        return Ok(rows);
    }
    let mut again = Rows::new(text, separator);
    again.patterns = Patterns::of(rows.iter());
    drop(rows);
    collect_limited(again, rows_max)
}

impl<'a> Rows<'a> {
    pub(crate) fn new(text: &'a str, separator: char) -> Self {
        Self {
            rest: text,
            line: 1,
            separator,
            patterns: Patterns::default(),
        }
    }

    fn row(&mut self) -> Row {
        let mut row = Row {
            line: self.line,
            ..Row::default()
        };
        loop {
            let text = self.quoted(&mut row).unwrap_or_else(|| self.unquoted());
            if row.cells.len() < ROW_CELLS_MAX {
                row.cells.push(cell::clean(&text));
            } else {
                row.refuse(TOO_WIDE);
            }
            match self.rest.strip_prefix(self.separator) {
                Some(rest) => self.rest = rest,
                None => break,
            }
        }
        // A spreadsheet pads every row up to the last column that has a format.
        while row.cells.len() > PADDED_CELLS_MAX && row.cells.last().is_some_and(String::is_empty) {
            row.cells.pop();
            row.padding += 1;
        }
        self.rest = self.rest.strip_prefix('\n').unwrap_or(self.rest);
        row.last_line = self.line;
        self.line += 1;
        row
    }

    fn unquoted(&mut self) -> String {
        let end = self.rest.find([self.separator, '\n']);
        let (text, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        text.to_owned()
    }

    /// Takes the next cell if it is within quotation marks.
    fn quoted(&mut self, row: &mut Row) -> Option<String> {
        let opened = self
            .rest
            .trim_start_matches([' ', '\u{feff}'])
            .strip_prefix('"')?;
        let Some(end) = closing_mark(opened).filter(|_| row.problem.is_none()) else {
            row.refuse(NOT_CLOSED);
            return None;
        };
        let inner = &opened[..end];
        let rest = opened[end + 1..].trim_start_matches([' ', '\u{1a}']);
        let ends = [self.separator, '\n'];
        if !(rest.is_empty() || rest.starts_with(ends)) || self.hides_rows(inner) {
            // Otherwise the marks are part of the text: `"Old" wing`.
            if inner.contains(ends) {
                row.refuse(NOT_CLOSED);
            }
            return None;
        }
        self.rest = rest;
        self.line += inner.matches('\n').count();
        Some(inner.replace("\"\"", "\""))
    }

    fn hides_rows(&self, cell: &str) -> bool {
        let is_row = |line: &str| {
            // In prose a blank follows the comma.
            let begins_as_row = line
                .split_once(self.separator)
                .is_some_and(|(first, rest)| {
                    self.patterns.fits(0, first) && !rest.starts_with(' ')
                });
            begins_as_row || self.patterns.count(line.split(self.separator)) >= 2
        };
        cell.contains('\n') && cell.lines().any(is_row)
    }
}

impl Iterator for Rows<'_> {
    type Item = Row;

    fn next(&mut self) -> Option<Row> {
        while !self.rest.is_empty() {
            let row = self.row();
            if row.filled().next().is_some() || row.problem.is_some() {
                return Some(row);
            }
        }
        None
    }
}

/// The position of the first quotation mark that is not doubled.
fn closing_mark(text: &str) -> Option<usize> {
    let mut position = 0;
    loop {
        position += text[position..].find('"')?;
        if !text[position + 1..].starts_with('"') {
            return Some(position);
        }
        position += 2;
    }
}

const NOT_CLOSED: &str = "it has a quotation mark that is not closed: close it or remove it";
const TOO_WIDE: &str = "it has more than 16384 cells: put each row on a line of its own";
