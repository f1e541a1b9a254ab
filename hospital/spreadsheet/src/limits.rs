//! The limits of a table.

/// The size of a file.
pub const FILE_BYTES_MAX: u64 = 16 << 20;
/// The size of a workbook's parts when they are unpacked.
pub(crate) const UNPACKED_BYTES_MAX: u64 = 256 << 20;
/// The rows of all sheets. An import that stores much for each row allows fewer.
pub const ROWS_MAX: usize = 400_000;
/// The cells of all sheets. One with text takes at least 56 bytes of memory; an empty one takes 24,
/// and counts half.
pub(crate) const CELLS_MAX: usize = 3_000_000;
/// The cells of a row of CSV: as many as a spreadsheet has columns.
pub(crate) const ROW_CELLS_MAX: usize = 16_384;
/// Beyond this column, the empty cells at the end of a row of CSV are not stored.
pub(crate) const PADDED_CELLS_MAX: usize = 64;
/// The text of a workbook's cells, which can all refer to the same long text.
pub(crate) const TEXT_BYTES_MAX: usize = 32 << 20;
/// The header is one of so many rows at the top.
pub(crate) const TITLE_ROWS_MAX: usize = 50;
/// Of a row or a cell that a message quotes.
pub(crate) const QUOTED_LETTERS_MAX: usize = 40;
