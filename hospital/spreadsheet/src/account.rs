//! What became of each row of a file, and what was assumed to read it.

use std::collections::HashMap;

use serde::Serialize;

use crate::lines::line_list;
use crate::row::Row;

/// The result of an import: `read` is `taken` + `skipped` + `refused`.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Account {
    /// All rows but the header and empty ones.
    pub read: usize,
    /// The rows that were used, also if they changed nothing.
    pub taken: usize,
    /// The rows that were left out and need no correction.
    pub skipped: usize,
    /// The rows that somebody must correct.
    pub refused: usize,
    /// The skipped and the refused rows, by line.
    pub rows: Vec<Entry>,
    /// How the file was read.
    pub assumed: Assumed,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Entry {
    /// The line on which it begins, from 1.
    pub line: usize,
    pub outcome: Outcome,
    /// Why not, and what to do.
    pub reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Taken,
    /// It was not, and needs no correction.
    Skipped,
    /// It was not, and somebody must correct it.
    Refused,
}

/// What a file does not state itself. What does not apply to it is `None`.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Assumed {
    /// The character set of a text file.
    pub charset: Option<&'static str>,
    pub separator: Option<char>,
    pub sheet: Option<String>,
    pub header_line: usize,
    /// `dmy` or `mdy`, where the file has dates that need an order.
    pub date_order: Option<&'static str>,
    /// The columns that have a name.
    pub columns: Vec<Column>,
    /// Further assumptions; sentences for people.
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Column {
    pub name: String,
    /// `None` if it is ignored.
    pub field: Option<String>,
}

impl Account {
    /// A row about which the import has not decided is refused, so that none is lost unnamed.
    pub(crate) fn new(
        data: &[Row],
        mut rows: Vec<Entry>,
        decisions: impl Iterator<Item = Entry>,
        assumed: Assumed,
    ) -> Self {
        let mut decisions: HashMap<_, _> = decisions.map(|entry| (entry.line, entry)).collect();
        rows.extend(data.iter().map(|row| {
            let undecided = || Outcome::Refused.at(row.line, "it was not processed");
            decisions.remove(&row.line).unwrap_or_else(undecided)
        }));
        let read = rows.len();
        let [taken, skipped, refused] = [Outcome::Taken, Outcome::Skipped, Outcome::Refused]
            .map(|outcome| rows.iter().filter(|row| row.outcome == outcome).count());
        rows.retain(|row| row.outcome != Outcome::Taken);
        rows.sort_by_key(|row| row.line);
        Self {
            read,
            taken,
            skipped,
            refused,
            rows,
            assumed,
        }
    }

    /// The account for people, without the rows that the caller has listed. The lines quote the
    /// file: escape them.
    pub fn lines(&self, is_listed: impl Fn(usize) -> bool) -> Vec<String> {
        let mut lines = vec![self.assumed.summary()];
        lines.extend(
            self.assumed
                .notes
                .iter()
                .map(|note| format!("Note: {note}.")),
        );
        for (outcome, label) in [(Outcome::Skipped, "Skipped"), (Outcome::Refused, "Refused")] {
            let rows = self.rows.iter().filter(|row| row.outcome == outcome);
            let rows: Vec<_> = rows.filter(|row| !is_listed(row.line)).collect();
            for group in rows.chunk_by(|one, next| one.reason == next.reason) {
                let numbers: Vec<_> = group.iter().map(|row| row.line).collect();
                lines.push(format!(
                    "{label} {}: {}",
                    line_list(&numbers),
                    group[0].reason
                ));
            }
        }
        let noun = if self.read == 1 { "row" } else { "rows" };
        lines.push(format!(
            "{} {noun} read: {} taken, {} skipped, {} refused",
            self.read, self.taken, self.skipped, self.refused
        ));
        lines
    }
}

impl Outcome {
    /// This outcome for the row that begins on a line.
    pub fn at(self, line: usize, reason: impl Into<String>) -> Entry {
        Entry {
            line,
            outcome: self,
            reason: reason.into(),
        }
    }
}

impl Assumed {
    fn summary(&self) -> String {
        let mut read = Vec::new();
        let mut ignored = Vec::new();
        for Column { name, field } in &self.columns {
            match field {
                Some(field) if field == name => read.push(name.clone()),
                Some(field) => read.push(format!("{name} as {field}")),
                None => ignored.push(name.as_str()),
            }
        }
        let parts = [
            self.sheet.as_ref().map(|name| format!("sheet \"{name}\"")),
            self.charset.map(|name| format!("character set {name}")),
            self.separator
                .map(|separator| format!("separator {separator:?}")),
            self.date_order.map(|order| format!("date order {order}")),
            Some(format!("columns {}", read.join(", "))),
            (!ignored.is_empty()).then(|| format!("ignored {}", ignored.join(", "))),
        ];
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        format!("Assumed: {}.", parts.join("; "))
    }
}
