//! How answers look to people: tables without lines, times in UTC.

use comfy_table::presets::NOTHING;
use sys::talk::visible_value;

/// A table with a heading; columns are as wide as their content.
pub(crate) struct Table(comfy_table::Table);

impl Table {
    /// Begins a table.
    pub(crate) fn new(heading: &[&str]) -> Self {
        let mut table = comfy_table::Table::new();
        table.load_preset(NOTHING).set_header(heading);
        Self(table)
    }

    /// Adds a row.
    pub(crate) fn row<const N: usize>(&mut self, cells: [String; N]) {
        self.0.add_row(cells.iter().map(|cell| visible_value(cell)));
    }

    /// The table, a line a row, without blanks at the ends.
    pub(crate) fn text(mut self) -> String {
        for column in self.0.column_iter_mut() {
            column.set_padding((0, BLANKS_BETWEEN));
        }
        self.0
            .lines()
            .map(|line| format!("{}\n", line.trim_end()))
            .collect()
    }
}

const BLANKS_BETWEEN: u16 = 2;

/// Milliseconds since 1970-01-01 UTC as RFC 3339, to the millisecond.
pub(crate) fn time(ms: u64) -> String {
    common::time::rfc3339(ms).unwrap_or_else(|| "unknown".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_hide_a_row_or_add_one() {
        let mut table = Table::new(&["A", "B"]);
        table.row(["\rx".into(), "one\ntwo".into()]);
        let text = table.text();
        assert_eq!(text.lines().count(), 2, "{text}");
        assert!(!text.contains('\r'), "{text}");
    }

    #[test]
    fn tables_have_no_trailing_blanks() {
        let mut table = Table::new(&["A", "B"]);
        table.row(["long value".into(), "1".into()]);
        for line in table.text().lines() {
            assert_eq!(line, line.trim_end());
        }
    }
}
