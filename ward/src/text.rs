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

/// What a table may lose so that each row has one line. Columns are named by their headings; all
/// others stay whole.
pub(crate) struct Compaction {
    /// Columns whose cells may end with `…`.
    pub(crate) shortened: &'static [&'static str],
    /// Columns that are left out, in this order, while shortening is not enough.
    pub(crate) optional: &'static [&'static str],
}

impl Compaction {
    fn may_shorten(&self, heading: &str) -> bool {
        self.shortened.contains(&heading)
    }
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

    /// The table with one line for each row, and a note of what that has cost; for commands with
    /// `--wide`. Rows are still broken if what must stay whole is too wide.
    pub(crate) fn compact_text(mut self, rules: &Compaction, columns: usize) -> String {
        let mut omitted = Vec::new();
        for name in rules.optional {
            let is_too_wide = self.width_with(rules, SHORTENED_COLUMNS_MIN) > columns;
            if is_too_wide && self.remove_column(name) {
                omitted.push(*name);
            }
        }

        if self.shorten_cells(rules, columns) {
            omitted.push("text after …");
        }

        let mut text = self.text_within(columns);
        if !omitted.is_empty() {
            let note = format!("--wide also shows: {}", omitted.join(", "));
            text += &table_layout::broken(&note, columns);
            text.push('\n');
        }
        text
    }

    /// The width of the table if the cells that may be shortened had at most `cell_columns_max`.
    fn width_with(&self, rules: &Compaction, cell_columns_max: usize) -> usize {
        let mut total = table_layout::GAP * self.heading.len().saturating_sub(1);

        for (index, name) in self.heading.iter().enumerate() {
            let cells = self.rows.iter().map(|row| table_layout::width(&row[index]));
            let mut widest = cells.max().unwrap_or(0);
            if rules.may_shorten(name) {
                widest = widest.min(cell_columns_max);
            }
            total += widest.max(table_layout::width(name));
        }
        total
    }

    /// Returns whether the table had it.
    fn remove_column(&mut self, name: &str) -> bool {
        let Some(index) = self.heading.iter().position(|heading| heading == name) else {
            return false;
        };

        self.heading.remove(index);
        for row in &mut self.rows {
            row.remove(index);
        }
        true
    }

    /// Shortens the widest cells as little as needed, and returns whether there were any.
    fn shorten_cells(&mut self, rules: &Compaction, columns: usize) -> bool {
        let fits = |cell_columns_max| self.width_with(rules, cell_columns_max) <= columns;
        if fits(usize::MAX) {
            return false;
        }

        let fitting = (SHORTENED_COLUMNS_MIN..columns).take_while(|limit| fits(*limit));
        let Some(limit) = fitting.max() else {
            // The rows are broken anyway, so they can keep their text.
            return false;
        };

        for row in &mut self.rows {
            for (cell, name) in row.iter_mut().zip(&self.heading) {
                if rules.may_shorten(name) && table_layout::width(cell) > limit {
                    *cell = format!("{}…", first_columns(cell, limit - 1));
                }
            }
        }
        true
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

/// Less says too little of a model or a location.
const SHORTENED_COLUMNS_MIN: usize = 16;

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
