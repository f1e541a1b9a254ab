//! How answers look to people: tables without lines, and identities.

use std::borrow::Cow;

pub(crate) use common::text::identity;
use sys::terminal::visible_value;

use crate::screen;
use crate::table_layout;

/// A table with a heading. Columns are as wide as their content, unless a screen is narrower.
pub(crate) struct Table {
    heading: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl Table {
    pub(crate) fn new(heading: &[&str]) -> Self {
        Self {
            heading: heading.iter().map(ToString::to_string).collect(),
            rows: Vec::new(),
        }
    }

    pub(crate) fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        let cells = cells.into_iter().map(|cell| match visible_value(&cell) {
            Cow::Borrowed(_) => cell,
            Cow::Owned(escaped) => escaped,
        });
        self.rows.push(cells.collect());
    }

    /// The table, without blanks at the ends of lines.
    pub(crate) fn text(self) -> String {
        self.text_within(screen::get().map_or(usize::MAX, |screen| screen.columns))
    }

    fn text_within(mut self, columns: usize) -> String {
        // Nothing is fitted for a pipe, which may get many rows.
        if columns != usize::MAX {
            let Some(widths) = table_layout::widths(&self.heading, &self.rows, columns) else {
                return table_layout::paragraphs(&self.heading, &self.rows, columns);
            };
            for row in &mut self.rows {
                for (cell, width) in row.iter_mut().zip(&widths) {
                    *cell = table_layout::broken(cell, *width);
                }
            }
        }
        self.rows.insert(0, self.heading);
        table_layout::aligned(&self.rows)
    }
}

/// The beginning of a text: at most so many columns on a screen, and characters in a pipe.
pub(crate) fn beginning(text: &str, length_max: usize) -> &str {
    if screen::get().is_some() {
        return first_columns(text, length_max);
    }
    let end = text.char_indices().nth(length_max);
    end.map_or(text, |(end, _)| &text[..end])
}

fn first_columns(text: &str, columns_max: usize) -> &str {
    let mut letters = text.char_indices();
    let excess = letters
        .find(|(at, letter)| table_layout::width(&text[..at + letter.len_utf8()]) > columns_max);
    excess.map_or(text, |(end, _)| &text[..end])
}

/// An identity as it is typed on a screen, and as its SPIFFE URI in a pipe.
pub(crate) fn shown_identity(uri: &str) -> String {
    screen::choose(identity(uri), uri.to_owned())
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
    fn a_table_fits_a_terminal_and_no_id_is_cut() {
        let text = |columns| {
            let mut table = Table::new(&["ID", "WHY"]);
            table.row(["monitor-17".into(), "it has no route".into()]);
            table.text_within(columns)
        };
        assert_eq!(text(27), "ID          WHY\nmonitor-17  it has no route\n");
        assert_eq!(
            text(21),
            "ID          WHY\nmonitor-17  it has no\n            route\n"
        );
        assert_eq!(text(16), "ID   monitor-17\nWHY  it has no\n     route\n\n");
    }

    #[test]
    fn tables_have_no_trailing_blanks() {
        let mut table = Table::new(&["A", "B"]);
        table.row(["long value".into(), "1".into()]);
        for line in table.text().lines() {
            assert_eq!(line, line.trim_end());
        }
    }

    #[test]
    fn a_text_is_cut_by_columns() {
        assert_eq!(first_columns("病棟病棟", 5), "病棟");
        assert_eq!(first_columns("e\u{301}e\u{301}e", 2), "e\u{301}e\u{301}");
    }
}
