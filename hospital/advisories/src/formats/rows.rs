//! Accounts for the rows of KEV and EPSS files.

use crate::limits::NAMED_MAX;
use crate::model::{ParseError, Rows};

#[derive(Clone, Copy)]
pub(super) enum Row {
    Taken,
    Repeated,
    Damaged,
}

/// The rows so far, by their numbers.
#[derive(Default)]
pub(super) struct Tally {
    taken: usize,
    repeated: Vec<u64>,
    damaged: Vec<u64>,
}

impl Tally {
    pub(super) fn add(&mut self, number: u64, row: Row) {
        match row {
            Row::Taken => self.taken += 1,
            Row::Repeated => self.repeated.push(number),
            Row::Damaged => self.damaged.push(number),
        }
    }

    /// A file with a damaged row is refused, since it would replace a complete one. `unit` is what
    /// the numbers count, and `expected` what a row of this `file` has.
    pub(super) fn finish(self, unit: &str, file: &str, expected: &str) -> Result<Rows, ParseError> {
        let read = self.taken + self.repeated.len() + self.damaged.len();
        if read == 0 {
            return Err(ParseError(format!(
                "the {file} has no rows; download it again"
            )));
        }
        if !self.damaged.is_empty() {
            return Err(ParseError(format!(
                "{unit} {} of the {file}: expected {expected}. The whole file is refused (rows: \
                 {read} read, 0 taken, {read} refused); download it again",
                enumerated(&self.damaged)
            )));
        }
        let note = || {
            format!(
                "skipped {unit} {}: the CVE number is repeated",
                enumerated(&self.repeated)
            )
        };
        Ok(Rows {
            taken: self.taken as u64,
            skipped: self.repeated.len() as u64,
            notes: Vec::from_iter((!self.repeated.is_empty()).then(note)),
        })
    }
}

/// Such as `3, 7` or `3, 7, … and 12 more`.
pub(super) fn enumerated(all: &[impl ToString]) -> String {
    let first: Vec<_> = all
        .iter()
        .take(NAMED_MAX)
        .map(ToString::to_string)
        .collect();
    match all.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
