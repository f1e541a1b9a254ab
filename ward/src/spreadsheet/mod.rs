//! CSV as spreadsheets save it, for imports and exports of routes and devices: any common charset
//! and separator, a title above the header, empty rows.

mod charset;
pub(crate) mod conversions;

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::error::{Failure, Reason};

/// A table of a file.
#[derive(Debug)]
pub(crate) struct Sheet {
    /// The row that names the columns.
    pub(crate) header: Row,
    /// The rows below it, without empty ones, comments and repeated headers.
    pub(crate) rows: Vec<Row>,
}

/// One row; its cells have no blanks at their ends.
#[derive(Debug)]
pub(crate) struct Row {
    /// The line on which it begins, from 1.
    pub(crate) line: usize,
    pub(crate) cells: Vec<String>,
}

/// Reads a file, or standard input for `-`.
pub(crate) fn read(path: &Path) -> Result<String, Failure> {
    let failed = |error| Failure::io(format!("cannot read {}", path.display()), &error);
    let source: Box<dyn Read> = match path == Path::new("-") {
        true => Box::new(std::io::stdin()),
        false => Box::new(File::open(path).map_err(failed)?),
    };
    let mut bytes = Vec::new();
    let mut source = source.take(FILE_BYTES_MAX + 1);
    source.read_to_end(&mut bytes).map_err(failed)?;
    let text = match source.limit() {
        0 => Err("it has more than 16 MiB: split it"),
        _ => charset::decode(&bytes),
    };
    text.map_err(|problem| Failure::new(Reason::INVALID_ARGUMENT, problem).of(path.display()))
}

impl Sheet {
    /// Finds the table in a text. Its header is the first row with the most known column names,
    /// under any separator; `None` if no row has two.
    ///
    /// # Errors
    /// For a quotation mark that hides the rows below it.
    pub(crate) fn find(
        text: &str,
        is_column: impl Fn(&str) -> bool,
    ) -> Result<Option<Self>, String> {
        Self::find_as(text, is_column, Origin::Ward)
    }

    /// As [`Sheet::find`], for a list of another program. Where no row has two known names, its
    /// header is the first row with the most cells. `#4711` is a value, not a comment.
    pub(crate) fn find_foreign(
        text: &str,
        is_column: impl Fn(&str) -> bool,
    ) -> Result<Option<Self>, String> {
        match Self::find_as(text, is_column, Origin::Foreign)? {
            None => Self::find_as(text, |cell| !cell.is_empty(), Origin::Foreign),
            found => Ok(found),
        }
    }

    fn find_as(
        text: &str,
        is_column: impl Fn(&str) -> bool,
        origin: Origin,
    ) -> Result<Option<Self>, String> {
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        let (mut best, mut most) = (None, 1);
        for separator in SEPARATORS {
            for (index, row) in rows(&text, separator).take(TITLE_ROWS_MAX).enumerate() {
                let known = row.cells.iter().filter(|cell| is_column(cell)).count();
                if known > most {
                    (best, most) = (Some((separator, index)), known);
                }
            }
        }
        let Some((separator, index)) = best else {
            return Ok(None);
        };
        let mut rows = rows(&text, separator).skip(index);
        let Some(header) = rows.next() else {
            return Ok(None);
        };
        let rows = rows.filter(|row| row.has_data(origin) && row.cells != header.cells);
        let rows: Vec<_> = rows.collect();
        if origin == Origin::Foreign {
            most = header.cells.iter().filter(|it| !it.is_empty()).count();
        }
        match rows.iter().find(|row| row.hides_rows(separator, most)) {
            Some(Row { line, .. }) => Err(format!(
                "line {line} has a quotation mark that is not closed, so the lines below it are \
                 part of its cell: close it or remove it"
            )),
            None => Ok(Some(Self { header, rows })),
        }
    }
}

/// Whose columns a table has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Ward,
    Foreign,
}

impl Row {
    fn has_data(&self, origin: Origin) -> bool {
        let Some(first) = self.cells.iter().find(|cell| !cell.is_empty()) else {
            return false;
        };
        let is_comment = self.cells[0].starts_with('#') && !conversions::is_formula_error(first);
        !is_comment || (origin == Origin::Foreign && !first.starts_with("# ") && first != "#")
    }

    /// Whether a cell continues with a line that has the cells of a whole row.
    fn hides_rows(&self, separator: u8, columns: usize) -> bool {
        let mut further = self.cells.iter().flat_map(|cell| cell.lines().skip(1));
        further.any(|line| line.split(char::from(separator)).count() >= columns)
    }
}

fn rows(text: &str, separator: u8) -> impl Iterator<Item = Row> {
    let mut builder = csv::ReaderBuilder::new();
    builder
        .delimiter(separator)
        .has_headers(false)
        .flexible(true);
    // Text in memory, with rows of any length, has no errors.
    let records = builder.from_reader(text.as_bytes()).into_records();
    records.map_while(Result::ok).map(|record| {
        let (line, at) = record
            .position()
            .map_or((0, 0), |it| (it.line(), it.byte()));
        // The position is that of the empty lines before the row.
        let rest = text.as_bytes().get(at as usize..).unwrap_or_default();
        let empty_lines = rest.iter().take_while(|byte| **byte == b'\n').count();
        Row {
            line: line as usize + empty_lines,
            cells: record.iter().map(cell).collect(),
        }
    })
}

/// A cell without blanks, and without the marks that make spreadsheets treat it as text.
fn cell(text: &str) -> String {
    let is_blank = |c: char| c.is_whitespace() || matches!(c, '\u{200b}' | '\u{feff}' | '\u{1a}');
    let text = text.trim_matches(is_blank);
    let between = |begin, end| text.strip_prefix(begin)?.strip_suffix::<&str>(end);
    // Quotation marks are left where a blank follows the separator.
    let inner = between("=\"", "\"").or_else(|| between("\"", "\""));
    let inner = inner.map_or_else(
        || inventory::export::without_text_marks(text),
        str::to_owned,
    );
    inner.trim_matches(is_blank).to_owned()
}

/// Writes rows as CSV. A cell that a spreadsheet would run as a formula is marked as text.
pub(crate) use inventory::export::table as write;

const SEPARATORS: [u8; 4] = *b",;\t|";
/// The header is one of so many rows at the top.
const TITLE_ROWS_MAX: usize = 50;
const FILE_BYTES_MAX: u64 = 16 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    fn find(text: &str) -> Result<Option<Sheet>, String> {
        Sheet::find(text, |cell| ["a", "b"].contains(&cell))
    }

    #[test]
    fn the_table_is_found_and_its_rows_have_their_lines() {
        for (text, line) in [
            ("a,b\n1,2", 2),
            ("a;b\r\n\r\n\r\n1;2\r\n", 4),
            ("a\tb\r\t\r1\t2\r", 3),
            ("sep=;\nDevices, north\n\na;b\n# note\n 1\u{a0};2\na;b\n", 6),
            ("\"Two\nlines\"\na,b\n=\"1\",'2\n", 4),
            ("a, b\n\"1\", \"2\"\n", 2),
        ] {
            let rows = find(text).unwrap().unwrap().rows;
            assert_eq!(rows.len(), 1, "{text:?}");
            assert_eq!(
                (rows[0].line, rows[0].cells.join("+")),
                (line, "1+2".into())
            );
        }
        assert!(find("1,2\n3,4\n").unwrap().is_none());
    }

    #[test]
    fn an_open_quotation_mark_does_not_hide_rows() {
        let refused = find("a,b,note\n1,2,\"19 inch\n3,4,x\n").unwrap_err();
        assert!(refused.starts_with("line 2 "), "{refused}");
        assert!(find("a,b,note\n1,2,\"two\nlines\"\n").is_ok());
    }

    #[test]
    fn formulas_are_written_as_text_and_read_back() {
        let rows = [["a", "b"], ["=1;=1", "+/x, 'y"]].map(|row| row.map(String::from).to_vec());
        let text = write(rows.iter().cloned());
        assert_eq!(text, "a,b\n\"'=1;'=1\",\"'+/x, 'y\"\n");
        assert_eq!(find(&text).unwrap().unwrap().rows[0].cells, rows[1]);
    }
}
