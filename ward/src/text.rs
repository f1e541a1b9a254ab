//! How answers look to people: tables without lines, numbers, sizes.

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

/// Milliseconds since 1970-01-01 UTC as RFC 3339, to the millisecond.
pub(crate) fn time(ms: u64) -> String {
    common::time::rfc3339(ms).unwrap_or_else(|| "unknown".to_owned())
}

/// An identity as it is typed, `operator:alice`, from its SPIFFE URI.
pub(crate) fn identity(uri: &str) -> String {
    match *uri.splitn(5, '/').collect::<Vec<_>>() {
        ["spiffe:", "", _, role, id] => format!("{role}:{id}"),
        _ => uri.to_owned(),
    }
}

/// A number in groups of three digits: `48 211`.
pub(crate) fn grouped(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{} {:03}", grouped(number / 1_000), number % 1_000),
    }
}

/// A number with a noun whose plural is regular: `1 key`, `1 204 keys`, `2 identities`.
pub(crate) fn counted(number: u64, noun: &str) -> String {
    let stem = noun.strip_suffix('y');
    match (
        number,
        stem.filter(|it| !it.ends_with(['a', 'e', 'o', 'u'])),
    ) {
        (1, _) => format!("1 {noun}"),
        (_, Some(stem)) => format!("{} {stem}ies", grouped(number)),
        (_, None) => format!("{} {noun}s", grouped(number)),
    }
}

/// A size in decimal units: `3.1 MB`.
pub(crate) fn size(bytes: u64) -> String {
    let units = [(1_000_000_000, "GB"), (1_000_000, "MB"), (1_000, "kB")];
    match units.iter().find(|(unit_bytes, _)| bytes >= *unit_bytes) {
        Some((unit_bytes, unit)) => {
            let tenths = bytes / (unit_bytes / 10);
            format!("{}.{} {unit}", tenths / 10, tenths % 10)
        }
        None => counted(bytes, "byte"),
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
    fn numbers_are_grouped_and_sizes_have_a_unit() {
        assert_eq!(
            [999, 48_211, 1_000_005].map(grouped),
            ["999", "48 211", "1 000 005"]
        );
        assert_eq!(
            [1, 1_204].map(|it| counted(it, "key")),
            ["1 key", "1 204 keys"]
        );
        assert_eq!(
            [12, 1_000, 3_190_000].map(size),
            ["12 bytes", "1.0 kB", "3.1 MB"]
        );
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
