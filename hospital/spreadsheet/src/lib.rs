//! Tables as people and spreadsheets save them, for every import and export (ADR 0073). No I/O.
//!
//! [`Sheet::read`] finds the table in a CSV file or a workbook. An import decides about each of its
//! rows, and [`Sheet::account`] adds these decisions up against the rows that were read.
//!
//! # Where to change what
//!
//! * Reading CSV: `delimited.rs`
//! * Writing CSV: `write.rs`
//! * Reading .xlsx files: `workbook.rs`
//! * Which column is which field: `columns.rs`
//! * Which rows are not data: `layout.rs`
//! * An import's account of its rows: `account.rs`

mod account;
pub mod cell;
mod charset;
mod columns;
pub mod conversions;
mod delimited;
mod error;
mod layout;
mod limits;
mod lines;
mod markup;
mod row;
mod sheet;
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
mod workbook;
pub mod write;

pub use account::{Account, Assumed, Column, Entry, Outcome};
pub use charset::{Charset, UnknownCharset};
pub use columns::{Columns, DoubledColumn};
pub use error::Error;
pub use layout::Origin;
pub use limits::{FILE_BYTES_MAX, ROWS_MAX};
pub use lines::line_list;
pub use row::Row;
pub use sheet::{Options, Sheet};
