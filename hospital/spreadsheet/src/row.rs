//! A row of a file, and whether its cells resemble those of other rows.

use std::collections::HashSet;

use crate::cell;
use crate::error::Error;
use crate::limits::CELLS_MAX;

/// One row; its cells have no blanks at their ends.
#[derive(Debug, Clone, Default)]
pub struct Row {
    /// The line on which it begins, from 1; in a workbook, the number of the row.
    pub line: usize,
    pub last_line: usize,
    /// It may have fewer than the header.
    pub cells: Vec<String>,
    /// How many empty cells follow `cells` in a text file.
    pub(crate) padding: usize,
    /// The columns in which a workbook has a number with decimals, which has lost any last zeros.
    pub decimal_columns: Vec<usize>,
    /// Why its cells cannot be trusted, and what to do. An import must refuse such a row.
    pub problem: Option<String>,
}

/// The kinds of value that each column has.
#[derive(Default)]
pub(crate) struct Patterns(HashSet<(usize, String)>);

impl Row {
    /// The cell of a column, or the empty text.
    #[must_use]
    pub fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", String::as_str)
    }

    /// The cells that are not empty.
    pub fn filled(&self) -> impl Iterator<Item = &str> {
        self.cells
            .iter()
            .map(String::as_str)
            .filter(|cell| !cell.is_empty())
    }

    /// How many cells it has in its file.
    pub(crate) fn width(&self) -> usize {
        self.cells.len() + self.padding
    }

    /// The first problem counts.
    pub(crate) fn refuse(&mut self, problem: impl Into<String>) {
        self.problem.get_or_insert_with(|| problem.into());
    }
}

impl Patterns {
    pub(crate) fn of<'a>(rows: impl Iterator<Item = &'a Row>) -> Self {
        let cells = rows.flat_map(|row| row.cells.iter().enumerate());
        let filled = cells.filter(|(_, cell)| !cell.is_empty());
        Self(
            filled
                .map(|(column, cell)| (column, pattern(cell)))
                .collect(),
        )
    }

    /// Whether the column has such a value.
    pub(crate) fn fits(&self, column: usize, cell: &str) -> bool {
        self.0.contains(&(column, pattern(cell)))
    }

    /// How many of a row's cells fit their columns.
    pub(crate) fn count<'a>(&self, cells: impl Iterator<Item = &'a str>) -> usize {
        cells
            .enumerate()
            .filter(|(column, cell)| self.fits(*column, cell.trim()))
            .count()
    }
}

/// Collects a header and up to `rows_max` other rows. It reads nothing beyond a limit.
pub(crate) fn collect_limited(
    rows: impl Iterator<Item = Row>,
    rows_max: usize,
) -> Result<Vec<Row>, Error> {
    let mut collected = Vec::new();
    let mut half_cells = 0;
    for mut row in rows {
        half_cells += row.cells.len() + row.filled().count();
        if collected.len() > rows_max {
            return Err(Error::TooManyRows { rows_max });
        }
        if half_cells > 2 * CELLS_MAX {
            return Err(Error::TooManyCells);
        }
        row.cells.shrink_to_fit();
        collected.push(row);
    }
    Ok(collected)
}

/// A number resembles those of its length, an id those of its shape, and other text only itself.
fn pattern(text: &str) -> String {
    if cell::is_digits(text) {
        "9".repeat(text.len())
    } else if cell::has_digit(text) {
        cell::shape(text)
    } else {
        text.to_owned()
    }
}
