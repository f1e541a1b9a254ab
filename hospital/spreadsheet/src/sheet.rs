//! Finds the table in a file: its sheet or separator, and its header.

use std::cmp::Reverse;

use crate::account::{Account, Assumed, Column, Entry, Outcome};
use crate::cell::quoted;
use crate::charset::{self, Charset};
use crate::error::Error;
use crate::layout::{self, Layout, Origin};
use crate::limits::{FILE_BYTES_MAX, TITLE_ROWS_MAX};
use crate::lines::line_list;
use crate::row::{Row, collect_limited};
use crate::{delimited, workbook};

#[derive(Debug)]
pub struct Sheet {
    pub header: Row,
    /// The rows about which an import must decide.
    pub rows: Vec<Row>,
    /// Titles, comments, totals and the like.
    skipped: Vec<Entry>,
    assumed: Assumed,
}

/// What a person has stated about a file.
#[derive(Debug, Clone, Default)]
pub struct Options {
    pub charset: Option<Charset>,
    pub sheet: Option<String>,
}

struct Finder<'a> {
    origin: Origin,
    is_column: &'a dyn Fn(&str) -> bool,
    rows_max: usize,
}

/// How well a row names columns; the greater the better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Score {
    Cells(usize),
    KnownNames(usize),
}

impl Sheet {
    /// Reads CSV or .xlsx. The header is the first row with the most known column names, at least
    /// two, or else in a foreign table that with the most cells. `None` if there is no header.
    /// A table with more than `rows_max` other rows, titles and totals included, is refused.
    pub fn read(
        bytes: &[u8],
        options: &Options,
        origin: Origin,
        is_column: &dyn Fn(&str) -> bool,
        rows_max: usize,
    ) -> Result<Option<Self>, Error> {
        if bytes.len() as u64 > FILE_BYTES_MAX {
            return Err(Error::TooLarge);
        }
        let finder = Finder {
            origin,
            is_column,
            rows_max,
        };
        let sheet = if workbook::is_workbook(bytes) {
            finder.in_workbook(bytes, options.sheet.as_deref())?
        } else if options.sheet.is_some() {
            return Err(Error::NoWorkbook);
        } else {
            finder.in_text(bytes, options.charset)?
        };
        match sheet.as_ref().map(|sheet| &sheet.header) {
            Some(Row {
                line,
                problem: Some(problem),
                ..
            }) => Err(Error::DamagedHeader {
                line: *line,
                problem: problem.clone(),
            }),
            _ => Ok(sheet),
        }
    }

    pub fn check_not_empty(&self) -> Result<(), Error> {
        let lines: Vec<_> = self.skipped.iter().map(|entry| entry.line).collect();
        if !self.rows.is_empty() {
            Ok(())
        } else if lines.is_empty() {
            Err(Error::NoRows)
        } else {
            Err(Error::OnlySkippedRows { lines })
        }
    }

    /// Skips the readable rows for which `reason`, given the header and the row, returns one.
    pub fn skip(&mut self, reason: impl Fn(&Row, &Row) -> Option<String>) {
        self.rows.retain(|row| {
            let Some(reason) = reason(&self.header, row).filter(|_| row.problem.is_none()) else {
                return true;
            };
            self.skipped.push(Outcome::Skipped.at(row.line, reason));
            false
        });
    }

    /// Adds up what an import has decided about [`Sheet::rows`]; of two decisions about a row the
    /// later counts. `field_of` says as what it has read a column.
    pub fn account(
        &self,
        decisions: impl Iterator<Item = Entry>,
        field_of: impl Fn(usize) -> Option<String>,
    ) -> Account {
        let names = self.header.cells.iter().cloned().enumerate();
        let columns = names.map(|(index, name)| Column {
            name,
            field: field_of(index),
        });
        let assumed = Assumed {
            columns: columns.filter(|column| !column.name.is_empty()).collect(),
            ..self.assumed.clone()
        };
        Account::new(&self.rows, self.skipped.clone(), decisions, assumed)
    }

    /// A note if a workbook has numbers with decimals in this column of versions.
    #[must_use]
    pub fn note_on_versions(&self, column: usize) -> Option<String> {
        let rows = self
            .rows
            .iter()
            .filter(|row| row.decimal_columns.contains(&column));
        let lines: Vec<_> = rows.map(|row| row.line).collect();
        (!lines.is_empty()).then(|| {
            format!(
                "{} is a number in {}, and a number does not distinguish 2.10 from 2.1: check \
                 these versions, and format the column as text",
                self.header.cell(column),
                line_list(&lines)
            )
        })
    }
}

impl Finder<'_> {
    fn in_text(&self, bytes: &[u8], stated: Option<Charset>) -> Result<Option<Sheet>, Error> {
        let decoded = charset::decode(bytes, stated)?;
        let score = |separator: &char| {
            let top = delimited::Rows::new(&decoded.text, *separator).take(TITLE_ROWS_MAX);
            Reverse(
                self.header(&top.collect::<Vec<_>>())
                    .map(|(score, _)| score),
            )
        };
        let separator = [',', ';', '\t', '|']
            .into_iter()
            .min_by_key(score)
            .unwrap_or(',');
        let mut rows = delimited::read(&decoded.text, separator, self.rows_max)?;
        let charset = decoded.charset.name();
        let mut notes = Vec::new();
        let example = rows
            .iter()
            .rev()
            .flat_map(Row::filled)
            .find(|cell| !cell.is_ascii());
        if let Some(example) = example.filter(|_| decoded.is_guessed) {
            notes.push(format!(
                "the character set {charset} is a guess; if {} is garbled, name the right one \
                 with --encoding",
                quoted(example)
            ));
        }
        notes.extend(note_on_joined_lines(&rows));
        for row in &mut rows {
            if decoded
                .damaged
                .range(row.line..=row.last_line)
                .next()
                .is_some()
            {
                row.refuse(format!(
                    "it has bytes that are not {charset}: type its accents again, or name their \
                     character set with --encoding"
                ));
            }
        }
        let assumed = Assumed {
            charset: Some(charset),
            separator: Some(separator),
            notes,
            ..Assumed::default()
        };
        let mut sheet = self.table(rows, assumed);
        if let Some(sheet) = &mut sheet {
            layout::refuse_shifted(&sheet.header, &mut sheet.rows);
        }
        Ok(sheet)
    }

    fn in_workbook(&self, bytes: &[u8], name: Option<&str>) -> Result<Option<Sheet>, Error> {
        let mut sheets = workbook::read(bytes)?;
        let Some(index) = self.choose(&sheets, name)? else {
            return Ok(None);
        };
        let mut chosen = sheets.remove(index);
        chosen.rows = collect_limited(chosen.rows.into_iter(), self.rows_max)?;
        // A workbook stores no empty cells, and a column need not have a name.
        let width = chosen
            .rows
            .iter()
            .map(|row| row.cells.len())
            .max()
            .unwrap_or(0);
        if let Some((_, index)) = self.header(&chosen.rows) {
            chosen.rows[index].cells.resize(width, String::new());
        }
        let others = sheets.iter().filter(|sheet| !sheet.rows.is_empty());
        let notes = others.map(|sheet| {
            format!(
                "the sheet {} is not read; --sheet chooses it",
                quoted(&sheet.name)
            )
        });
        let assumed = Assumed {
            sheet: Some(chosen.name),
            notes: notes.collect(),
            ..Assumed::default()
        };
        Ok(self.table(chosen.rows, assumed))
    }

    /// The named sheet, or else the only visible one that has such a table.
    fn choose(
        &self,
        sheets: &[workbook::Worksheet],
        name: Option<&str>,
    ) -> Result<Option<usize>, Error> {
        let names: Vec<_> = sheets.iter().map(|sheet| quoted(&sheet.name)).collect();
        let names = names.join(", ");
        if let Some(name) = name {
            let index = sheets
                .iter()
                .position(|sheet| sheet.name.trim().to_lowercase() == name.trim().to_lowercase());
            return index.map(Some).ok_or_else(|| Error::NoSuchSheet {
                name: quoted(name),
                names,
            });
        }
        let visible = sheets
            .iter()
            .enumerate()
            .filter(|(_, sheet)| !sheet.is_hidden);
        let scores =
            visible.filter_map(|(index, sheet)| Some((self.header(&sheet.rows)?.0, index)));
        let mut scores: Vec<_> = scores.collect();
        scores.sort();
        let is_ambiguous = match scores[..] {
            [
                ..,
                (Score::KnownNames(second), _),
                (Score::KnownNames(best), _),
            ] => 2 * second > best,
            [.., _, (Score::Cells(_), _)] => true,
            _ => false,
        };
        if is_ambiguous {
            return Err(Error::SeveralTables { names });
        }
        Ok(scores.last().map(|(_, index)| *index))
    }

    /// The score and the index of the header.
    fn header(&self, rows: &[Row]) -> Option<(Score, usize)> {
        let score = |row: &Row| {
            let known = row.filled().filter(|cell| (self.is_column)(cell)).count();
            match (known, row.filled().count(), self.origin) {
                (2.., _, _) => Some(Score::KnownNames(known)),
                (_, cells @ 2.., Origin::Foreign) => Some(Score::Cells(cells)),
                _ => None,
            }
        };
        let top = rows.iter().take(TITLE_ROWS_MAX).enumerate();
        top.filter_map(|(index, row)| Some((score(row)?, index)))
            .min_by_key(|(score, _)| Reverse(*score))
    }

    fn table(&self, mut rows: Vec<Row>, mut assumed: Assumed) -> Option<Sheet> {
        let (_, index) = self.header(&rows)?;
        let mut header = rows.remove(index);
        let width = header.width();
        header.cells.resize(width, String::new());
        header.padding = 0;
        let layout = Layout {
            header: &header,
            origin: self.origin,
            is_column: self.is_column,
        };
        let (rows, skipped) = layout.split(rows);
        assumed.header_line = header.line;
        for (column, name) in header.cells.iter().enumerate() {
            if name.is_empty() && rows.iter().any(|row| !row.cell(column).is_empty()) {
                assumed
                    .notes
                    .push(format!("column {} has values, but no name", column + 1));
            }
        }
        Some(Sheet {
            header,
            rows,
            skipped,
            assumed,
        })
    }
}

/// No rule recognises every row between two stray quotation marks, so all such lines are named.
fn note_on_joined_lines(rows: &[Row]) -> Option<String> {
    let lines: Vec<_> = rows
        .iter()
        .flat_map(|row| row.line + 1..=row.last_line)
        .collect();
    (!lines.is_empty()).then(|| {
        format!(
            "a cell in quotation marks continues in {}",
            line_list(&lines)
        )
    })
}
