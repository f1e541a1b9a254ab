//! How answers look to people: tables without lines, and identities.

use comfy_table::presets::NOTHING;
use sys::terminal::visible_value;

/// A table with a heading; columns are as wide as their content.
pub(crate) struct Table(comfy_table::Table);

impl Table {
    pub(crate) fn new(heading: &[&str]) -> Self {
        let mut table = comfy_table::Table::new();
        // Otherwise it asks the terminal about every cell.
        table.force_no_tty();
        table.load_preset(NOTHING).set_header(heading);
        Self(table)
    }

    pub(crate) fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        let cells = cells.into_iter();
        self.0
            .add_row(cells.map(|cell| visible_value(&cell).into_owned()));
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

/// The lines of a text that is broken at blanks. A longer word has a line of its own.
pub(crate) fn wrapped(text: &str, columns_max: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < columns_max => {
                line.extend([" ", word]);
            }
            Some(_) | None => lines.push(word.to_owned()),
        }
    }
    lines
}

/// An identity as it is typed, `operator:alice`, from its SPIFFE URI.
pub(crate) fn identity(uri: &str) -> String {
    match *uri.splitn(5, '/').collect::<Vec<_>>() {
        ["spiffe:", "", _, role, id] => format!("{role}:{id}"),
        _ => uri.to_owned(),
    }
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
