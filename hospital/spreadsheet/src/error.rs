//! Why nothing of a file can be read.

use crate::lines::line_list;

/// Its text follows the name of the file, and says what to do.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("it has more than 16 MiB: split it")]
    TooLarge,
    #[error("it has more than {rows_max} rows: split it")]
    TooManyRows { rows_max: usize },
    #[error("it has more than 3 million cells: remove the columns that are not read, or split it")]
    TooManyCells,
    #[error("it is not text, or is cut short: {SAVE_AGAIN}")]
    NotText,
    #[error("it is not text (line {line} has a NUL byte): {SAVE_AGAIN}")]
    NulByte { line: usize },
    #[error("it is no workbook: leave out --sheet")]
    NoWorkbook,
    #[error(
        "it is a workbook of another format, has a password, or is damaged ({cause}): save it as \
         .xlsx without a password, or as CSV"
    )]
    UnreadableWorkbook { cause: String },
    #[error("the workbook has more than 256 MiB when it is unpacked: save the sheet as CSV")]
    WorkbookTooLarge,
    #[error(
        "its sheets have more than 400000 rows or 32 MiB of text: remove the sheets and \
         columns that are not read, or split it"
    )]
    WorkbookTooFull,
    #[error(
        "its sheets have more than 3 million cells, with the empty ones up to column {column}: \
         remove the sheets and columns that are not read, or split it"
    )]
    WorkbookTooManyCells { column: String },
    #[error("it has no sheet {name}, only {names}")]
    NoSuchSheet { name: String, names: String },
    #[error("several of its sheets ({names}) have a table: import each with --sheet NAME")]
    SeveralTables { names: String },
    #[error("the header in line {line}: {problem}")]
    DamagedHeader { line: usize, problem: String },
    #[error("there is no row below the header")]
    NoRows,
    #[error(
        "there is no row below the header, only titles, comments or totals in {}",
        line_list(.lines)
    )]
    OnlySkippedRows { lines: Vec<usize> },
}

const SAVE_AGAIN: &str = "save the sheet as .xlsx, or as CSV in UTF-8";
