//! Fits a table to the width of a terminal. Lines are broken only at blanks, so that an id can
//! always be copied whole.

pub(crate) const GAP: u16 = 2;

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
            *minimum = cell.split(' ').map(width).fold(*minimum, usize::max);
        }
    }
    let gaps = usize::from(GAP) * heading.len().saturating_sub(1);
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
    for part in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + part.chars().count() < columns_max => {
                line.extend([" ", part]);
            }
            Some(_) | None => lines.push(part.to_owned()),
        }
    }
    lines
}

/// Each row as a paragraph with a line for each cell, for a terminal that is too narrow.
pub(crate) fn paragraphs(heading: &[String], rows: &[Vec<String>], columns: usize) -> String {
    let indent = heading.iter().map(|name| width(name)).max().unwrap_or(0) + usize::from(GAP);
    let mut text = String::new();
    for row in rows {
        for (name, cell) in heading.iter().zip(row) {
            let mut name = name.to_lowercase();
            for line in wrapped(cell, columns.saturating_sub(indent)) {
                text += &format!("{:indent$}{line}\n", std::mem::take(&mut name));
            }
        }
        text.push('\n');
    }
    text
}

fn width(text: &str) -> usize {
    text.chars().count()
}
