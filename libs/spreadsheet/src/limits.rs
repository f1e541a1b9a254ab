//! The limits of a table.

/// The size of a file.
pub const FILE_BYTES_MAX: u64 = 16 << 20;
/// The size of a workbook's parts when they are unpacked, and of the cells made of them.
pub(crate) const UNPACKED_BYTES_MAX: u64 = 256 << 20;
/// The header is one of so many rows at the top.
pub(crate) const TITLE_ROWS_MAX: usize = 50;
/// Of a row or a cell that a message quotes.
pub(crate) const QUOTED_LETTERS_MAX: usize = 40;
