//! Fits a table to the width of a terminal. Lines are broken only at blanks, so that an id can
//! always be copied whole.

use unicode_width::UnicodeWidthStr;

use crate::screen;

/// The blanks between two columns.
pub(crate) const GAP: usize = 2;

/// The width of each column, with the widest narrowed first; none if the words alone are too wide.
pub(crate) fn widths(
    heading: &[String],
    rows: &[Vec<String>],
    columns: usize,
) -> Option<Vec<usize>> {
    let mut widths: Vec<_> = heading.iter().map(|name| width(name)).collect();
    let mut minima = widths.clone();
    for row in rows {
        for ((cell, widest), minimum) in row.iter().zip(&mut widths).zip(&mut minima) {
            *widest = width(cell).max(*widest);
            *minimum = pieces(cell)
                .iter()
                .map(|it| width(it))
                .fold(*minimum, usize::max);
        }
    }
    let gaps = GAP * heading.len().saturating_sub(1);
    let excess = (widths.iter().sum::<usize>() + gaps).saturating_sub(columns);
    for _ in 0..excess {
        let columns = widths.iter_mut().zip(&minima);
        let narrowable = columns.filter(|(width, minimum)| **width > **minimum);
        *narrowable.map(|(width, _)| width).max()? -= 1;
    }
    Some(widths)
}

/// A cell with the line breaks that its column needs.
pub(crate) fn broken(cell: &str, columns: usize) -> String {
    if width(cell) <= columns {
        return cell.to_owned();
    }
    wrapped(cell, columns).join("\n")
}

/// The lines of a text that is broken at blanks. A longer word has a line of its own.
pub(crate) fn wrapped(text: &str, columns_max: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for part in pieces(text) {
        match lines.last_mut() {
            Some(line) if width(line) + width(&part) < columns_max => {
                line.extend([" ", &part]);
            }
            Some(_) | None => lines.push(part),
        }
    }
    lines
}

/// Rows with their cells below each other, without blanks at the ends of lines. A cell may have
/// several lines.
pub(crate) fn aligned(rows: &[Vec<String>]) -> String {
    let mut widths = vec![1; rows.iter().map(Vec::len).max().unwrap_or(0)];
    for row in rows {
        for (cell, widest) in row.iter().zip(&mut widths) {
            *widest = cell.lines().map(width).fold(*widest, usize::max);
        }
    }
    let mut text = String::new();
    let mut line = String::new();
    for row in rows {
        let height = row.iter().map(|cell| cell.lines().count());
        for index in 0..height.fold(1, usize::max) {
            line.clear();
            // Added before the next cell, since the last column may be very wide.
            let mut blanks = 0;
            for (cell, widest) in row.iter().zip(&widths) {
                let part = cell.lines().nth(index).unwrap_or_default();
                line.extend([&" ".repeat(blanks), part]);
                blanks = widest - width(part) + GAP;
            }
            text.extend([line.trim_end(), "\n"]);
        }
    }
    text
}

/// Each row as a paragraph with a line for each cell, for a terminal that is too narrow.
pub(crate) fn paragraphs(heading: &[String], rows: &[Vec<String>], columns: usize) -> String {
    let indent = heading.iter().map(|name| width(name)).max().unwrap_or(0) + GAP;
    let mut text = String::new();
    for row in rows {
        for (name, cell) in heading.iter().zip(row) {
            // In capitals, a name such as CONTAINED is not taken for a state.
            let mut name = name.clone();
            for line in wrapped(cell, columns.saturating_sub(indent)) {
                text += &format!("{:indent$}{line}\n", std::mem::take(&mut name));
            }
        }
        text.push('\n');
    }
    text
}

/// The pieces between which a line may break: never within a time or a state, or after `not`.
fn pieces(text: &str) -> Vec<String> {
    if screen::is_state(text) {
        return vec![text.to_owned()];
    }
    let mut pieces = Vec::<String>::new();
    let mut previous = "";
    for part in text.split_whitespace() {
        let is_joined = previous == "not"
            || (has_shape(previous.trim_start_matches('('), "0000-00-00")
                && has_shape(part, "00:00"))
            || (has_shape(previous, "00:00") && (has_shape(part, "AAA") || has_shape(part, "-00")));
        match pieces.last_mut() {
            Some(piece) if is_joined => piece.extend([" ", part]),
            Some(_) | None => pieces.push(part.to_owned()),
        }
        previous = part;
    }
    pieces
}

/// Whether a text begins with a shape, in which 0 is a digit, A a capital, and - either sign.
fn has_shape(text: &str, shape: &str) -> bool {
    let class = |byte: u8| match byte {
        b'0'..=b'9' => b'0',
        b'A'..=b'Z' => b'A',
        b'+' => b'-',
        other => other,
    };
    text.bytes().map(class).take(shape.len()).eq(shape.bytes())
}

/// The columns that a terminal uses for it.
pub(crate) fn width(text: &str) -> usize {
    // Each byte of ASCII has one column, except that CR LF has one in all.
    if text.is_ascii() && !text.contains('\r') {
        return text.len();
    }
    text.width()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_or_a_state_is_never_broken() {
        for whole in [
            "2026-12-24 14:03:05 CET",
            "2026-12-24 14:03 +03",
            "never seen",
            "not healthy",
        ] {
            assert_eq!(wrapped(whole, 4), [whole]);
        }
        let cell = "until 2026-12-24 14:03:05 CET, by ada";
        assert_eq!(
            wrapped(cell, 4),
            ["until", "2026-12-24 14:03:05 CET,", "by", "ada"]
        );
        assert_eq!(widths(&["A".into()], &[vec![cell.into()]], 23), None);
    }

    #[test]
    fn widths_are_columns() {
        assert_eq!(wrapped("病棟 病棟", 8), ["病棟", "病棟"]);
        assert_eq!(wrapped("e\u{301} e\u{301}", 3).len(), 1);
    }
}
