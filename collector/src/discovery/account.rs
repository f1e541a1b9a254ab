//! What became of each row of a file: read = taken + skipped + refused. No text here repeats the
//! file's content, so there are few different ones.

use std::collections::{BTreeMap, BTreeSet};

use collector_api::outcome::{REFUSED, SKIPPED};
use collector_api::v1::{ImportAccount, ImportAssumptions, ImportRows, ImportSightingsResponse};
use common::released_text::discovery::row_warning;

use crate::limits::{ACCOUNT_RANGES_MAX, ACCOUNT_SINGLE_ROWS_MAX, IMPORT_WARNINGS_MAX};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Omission {
    /// It was understood, and has nothing to store.
    Skipped(&'static str),
    /// It could not be read or stored.
    Refused(&'static str),
    /// It is refused as an entry of the log of Zeek with this name.
    OtherLog(&'static str),
}

#[derive(Debug, Default)]
pub(super) struct Account {
    omitted: BTreeMap<Omission, Vec<ImportRows>>,
    assumed: BTreeSet<&'static str>,
    warnings: BTreeSet<String>,
}

impl Account {
    /// Rows with one reason are added in the order of their lines.
    pub(super) fn omit(&mut self, line: u64, omission: Omission) {
        let ranges = self.omitted.entry(omission).or_default();
        let listed = ranges.len();
        if let Some(last) = ranges.last_mut()
            && listed > ACCOUNT_SINGLE_ROWS_MAX
            && (line.saturating_sub(last.last_line) <= 1 || listed == ACCOUNT_RANGES_MAX)
        {
            last.last_line = line;
            last.count += 1;
            return;
        }
        let (outcome, reason) = match omission {
            Omission::Skipped(reason) => (SKIPPED, reason.to_owned()),
            Omission::Refused(reason) => (REFUSED, reason.to_owned()),
            Omission::OtherLog(name) => (
                REFUSED,
                format!("it is from Zeek's {name}.log: import conn.log or notice.log"),
            ),
        };
        ranges.push(ImportRows {
            line,
            outcome: outcome.to_owned(),
            reason,
            last_line: line,
            count: 1,
            host: String::new(),
        });
    }

    pub(super) fn assume(&mut self, assumption: &'static str) {
        self.assumed.insert(assumption);
    }

    pub(super) fn warn(&mut self, warning: String) {
        self.warnings.insert(warning);
    }

    /// An answer that has only the account and the warnings.
    pub(super) fn into_response(self, taken: u64) -> ImportSightingsResponse {
        let mut rows: Vec<_> = self.omitted.into_values().flatten().collect();
        rows.sort_by_key(|range| range.line);
        let with = |outcome| rows.iter().filter(move |range| range.outcome == outcome);
        let [skipped, refused]: [u64; 2] =
            [SKIPPED, REFUSED].map(|outcome| with(outcome).map(|range| range.count).sum());

        let mut warnings = Vec::from_iter(self.warnings);
        let mut row_warnings = Vec::new();
        for row in with(REFUSED).take(IMPORT_WARNINGS_MAX) {
            row_warnings.push(warnings.len() as u64);
            warnings.push(row_warning(row.line, &row.reason));
        }

        ImportSightingsResponse {
            unreadable: refused,
            warnings,
            row_warnings,
            account: Some(ImportAccount {
                read: taken + skipped + refused,
                taken,
                skipped,
                refused,
                rows,
                assumed: Some(ImportAssumptions {
                    charset: "UTF-8".to_owned(),
                    notes: self.assumed.into_iter().map(str::to_owned).collect(),
                }),
            }),
            ..ImportSightingsResponse::default()
        }
    }
}
