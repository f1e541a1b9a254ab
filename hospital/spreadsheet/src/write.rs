//! Writes CSV that a spreadsheet opens safely.

/// Excel reads CSV as UTF-8 only if it begins with this.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Rows as CSV (RFC 4180), in which [no cell is a formula](mark_as_text).
pub fn table(rows: impl Iterator<Item = Vec<String>>) -> String {
    let cell = |cell: &String| {
        let text = mark_as_text(cell);
        // Spreadsheets of some countries also split at semicolons and tabs.
        if text.contains([',', ';', '\t', '"', '\r', '\n']) {
            format!("\"{}\"", text.replace('"', "\"\""))
        } else {
            text
        }
    };
    let line = |row: Vec<String>| row.iter().map(cell).collect::<Vec<_>>().join(",") + "\n";
    rows.map(line).collect()
}

/// Puts `'` before what a spreadsheet would run as a formula, or an import would read differently.
/// A spreadsheet that expects another separator ignores the quotation marks around a cell, so a
/// formula can also begin after each separator and line break inside of it.
#[must_use]
pub fn mark_as_text(cell: &str) -> String {
    let mut text = String::from(if cell.starts_with(['\t', '\r']) {
        "'"
    } else {
        ""
    });
    for part in cell.split_inclusive(CELL_ENDS) {
        if needs_mark(part) {
            text.push('\'');
        }
        text.push_str(part);
    }
    text
}

/// Undoes [`mark_as_text`]. People also put `'` before a cell that needs none.
#[must_use]
pub fn without_text_marks(cell: &str) -> String {
    let parts = cell
        .split_inclusive(CELL_ENDS)
        .enumerate()
        .map(|(position, part)| {
            let unmarked = part.strip_prefix('\'');
            unmarked
                .filter(|rest| position == 0 || needs_mark(rest))
                .unwrap_or(part)
        });
    parts.collect()
}

fn needs_mark(part: &str) -> bool {
    part.trim_start()
        .starts_with(['=', '+', '-', '@', '\'', '"'])
}

const CELL_ENDS: [char; 4] = [';', '\t', '\r', '\n'];
