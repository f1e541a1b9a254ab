//! Separates the rows of a table from what surrounds them: titles, headings, totals, footers,
//! comments and further tables.

use std::collections::{HashMap, HashSet};

use crate::account::{Entry, Outcome};
use crate::cell::{has_digit, is_digits, quoted};
use crate::conversions::is_formula_error;
use crate::row::{Patterns, Row};

/// Whose columns a table has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// Ward's. A row that begins with `#` is a comment.
    Ward,
    /// Another program's. `#4711` is a value, and the header need not have known names.
    Foreign,
}

/// What the rows of a file are compared with.
pub(crate) struct Layout<'a> {
    pub(crate) header: &'a Row,
    pub(crate) origin: Origin,
    pub(crate) is_column: &'a dyn Fn(&str) -> bool,
}

impl Layout<'_> {
    /// Returns the rows of the table, some with a problem, and an entry for each other row.
    pub(crate) fn split(&self, rows: Vec<Row>) -> (Vec<Row>, Vec<Entry>) {
        let patterns = Patterns::of(rows.iter().filter(|row| row.line > self.header.line));
        let mut data = Vec::new();
        let mut skipped = Vec::new();
        let mut other_header = None;
        let subtotals = subtotals(&rows);
        for mut row in rows {
            let is_above = row.line < self.header.line;
            let mut kind = self.decoration(&row);
            if self.repeats_header(&row) {
                (kind, other_header) = (Some("the header again"), None);
            } else if is_above && patterns.count(row.cells.iter().map(String::as_str)) < 2 {
                kind = Some("above the header");
            } else if is_above {
                row.refuse("it is above the header: move it below");
            } else if kind.is_none() && self.is_header(&row) {
                kind = Some("a further header");
                other_header = (!data.is_empty()).then_some(row.line);
            }
            match subtotals.get(&row.line) {
                Some(Subtotal::Certain) => kind = kind.or(Some("a subtotal")),
                Some(Subtotal::Probable) => row.refuse(
                    "it has only a name and a count, like a subtotal: remove it, or complete it",
                ),
                None => {}
            }
            if let Some(kind) = kind {
                let text = quoted(&row.filled().collect::<Vec<_>>().join(" "));
                skipped.push(Outcome::Skipped.at(row.line, format!("{text} is {kind}")));
                continue;
            }
            if let Some(line) = other_header {
                row.refuse(format!(
                    "line {line} begins a table with other columns: import it as a file of its own"
                ));
            }
            data.push(row);
        }
        (data, skipped)
    }

    fn repeats_header(&self, row: &Row) -> bool {
        let mut columns = 0..row.cells.len().max(self.header.cells.len());
        columns.all(|column| {
            row.cell(column)
                .eq_ignore_ascii_case(self.header.cell(column))
        })
    }

    fn is_header(&self, row: &Row) -> bool {
        let count = row.filled().count();
        let is_mostly_text = 4 * row.filled().filter(|cell| has_digit(cell)).count() < count;
        let known = || row.filled().filter(|cell| (self.is_column)(cell)).count();
        count >= 2 && is_mostly_text && !row.filled().take(1).any(has_digit) && 2 * known() > count
    }

    /// What a row is if it is certainly no data.
    fn decoration(&self, row: &Row) -> Option<&'static str> {
        let first = row.cell(0);
        let is_comment = match self.origin {
            Origin::Ward => first.starts_with('#') && !is_formula_error(first),
            Origin::Foreign => first == "#" || first.starts_with("# "),
        };
        if is_comment {
            Some("a comment")
        } else if first.starts_with("```")
            || !row
                .filled()
                .any(|cell| cell.contains(char::is_alphanumeric))
        {
            Some("a dividing line")
        } else {
            self.is_report_line(row)
                .then_some("a heading, total or footer")
        }
    }

    /// Whether it has labels, such as `Department:` or `Total`, each with at most one text.
    fn is_report_line(&self, row: &Row) -> bool {
        let texts = row.filled().filter(|cell| !is_figure(cell));
        let texts: Vec<_> = texts.map(str::to_lowercase).collect();
        let first = row.filled().next().unwrap_or_default().to_lowercase();
        if is_label(&first) || (!has_digit(&first) && texts.iter().any(|text| is_page_number(text)))
        {
            return texts.len() <= 2 * texts.iter().filter(|text| is_label(text)).count();
        }
        // "Total Cardiology" could also be a product's name, so the row must be nearly empty.
        let is_sparse = 2 * row.filled().count() <= self.header.filled().count();
        let is_total = first.split_once(' ').is_some_and(|(one, rest)| {
            is_label(one)
                || (is_digits(one) && COUNTED.split('|').any(|noun| rest.starts_with(noun)))
        });
        is_sparse && is_total && texts.len() == 1 && !first.contains([',', ';', '\t', '|'])
    }
}

enum Subtotal {
    Certain,
    Probable,
}

/// Finds rows such as `ICU Count,,,2` in any language, by line: they have few cells, figures, and
/// one text, which is a value of another row with one more term.
fn subtotals(rows: &[Row]) -> HashMap<usize, Subtotal> {
    let values: HashSet<_> = rows
        .iter()
        .flat_map(Row::filled)
        .filter(|cell| !is_figure(cell))
        .collect();
    let is_count = |cell: &&str| cell.parse().is_ok_and(|count: usize| count <= rows.len());
    let mut found = HashMap::new();
    let mut last_columns = Vec::new();
    let mut width = 0;
    for row in rows {
        let (figures, texts): (Vec<_>, Vec<_>) = row.filled().partition(|cell| is_figure(cell));
        width = row.filled().count().max(width);
        let ([text], [_, ..]) = (&texts[..], &figures[..]) else {
            continue;
        };
        if row.filled().count() == width {
            continue;
        }
        let last = text.rsplit_once(' ').map(|(group, term)| (term, group));
        let splits = text.split_once(' ').into_iter().chain(last);
        let added: Vec<_> = splits
            .filter(|(term, group)| {
                !has_digit(term) && (values.contains(group) || *group == "Grand")
            })
            .map(|(term, _)| term.to_lowercase())
            .collect();
        let columns: Vec<_> = row.cells.iter().map(String::is_empty).collect();
        // The grand total names no group, and has the columns of the subtotals.
        let is_alike = !added.is_empty() || columns == last_columns;
        let subtotal = if added.iter().any(|term| is_label(term)) {
            Subtotal::Certain
        } else if is_alike && figures.iter().any(is_count) {
            Subtotal::Probable
        } else {
            continue;
        };
        found.insert(row.line, subtotal);
        last_columns = columns;
    }
    found
}

fn is_figure(cell: &str) -> bool {
    cell.chars()
        .all(|letter| "0123456789.,/- %€$".contains(letter))
}

/// Refuses the rows of a text file in which a separator too many or too few has moved the cells.
pub(crate) fn refuse_shifted(header: &Row, rows: &mut [Row]) {
    let width = header.width();
    let patterns = Patterns::of(rows.iter().filter(|row| row.width() == width));
    for row in rows.iter_mut().filter(|row| row.width() != width) {
        let length = row.width();
        let is_moved = |column: &usize| {
            let cell = row.cell(*column);
            let origin = (column + width).checked_sub(length);
            !patterns.fits(*column, cell)
                && origin.is_some_and(|origin| patterns.fits(origin, cell))
        };
        let moved = (0..length).filter(is_moved).count();
        let has_surplus = (width..length).any(|column| !row.cell(column).is_empty());
        if has_surplus || (length > width && moved > 0) {
            row.refuse(
                "it has more cells than the header: put quotation marks around a \
                 cell that has the separator",
            );
        } else if length + 1 == width && moved > 1 {
            row.refuse(
                "it has a cell less than the header, and values in wrong columns: \
                 add the separator",
            );
        }
    }
}

fn is_label(text: &str) -> bool {
    let is_listed = |list: &str, text: &str| list.split('|').any(|name| name == text);
    let begins = |phrase: &str| {
        text.strip_prefix(phrase)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with([' ', ':']))
    };
    (text.ends_with(':') && !has_digit(text))
        || is_listed(TOTALS, text)
        || FOOTERS.split('|').any(begins)
        || is_page_number(text)
}

fn is_page_number(text: &str) -> bool {
    let mut parts = text.split([' ', '/']);
    matches!(
        parts.next(),
        Some("page" | "seite" | "página" | "pagina" | "strona")
    ) && parts.next().is_some_and(is_digits)
}

const TOTALS: &str = "total|totals|subtotal|sub-total|grand total|sum|count|summe|zwischensumme|\
                      gesamt|gesamtsumme|insgesamt|anzahl|ergebnis|gesamtergebnis|totale|totaal|\
                      razem|итого|合計";
const FOOTERS: &str = "printed|generated|exported|created by|created on|report generated|\
                       end of report|end of list|gedruckt|erstellt|druckdatum";
const COUNTED: &str = "rows|records|items|devices|assets|routes|geräte|datensätze|einträge";
