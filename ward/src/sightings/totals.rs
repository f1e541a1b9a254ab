//! What `ward discovery import --follow` prints of a log, and how often.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use collector_api::outcome::REFUSED;
use collector_api::v1::{ImportAccount, ImportSightingsResponse};
use common::text::{grouped, size};
use serde::Serialize;

use super::summary::{counts, general_warnings};
use crate::output::Output;

/// The rows of a log since the start of the command.
#[derive(Default, Serialize)]
pub(super) struct Totals {
    file: String,
    /// Without single rows.
    account: ImportAccount,
    /// How many rows were refused for each reason.
    refusals: BTreeMap<String, u64>,
    /// The latest that the collector has sent since the totals were printed.
    warnings: Vec<String>,
    pub(super) behind_bytes: u64,
    #[serde(skip)]
    printed: Option<Printed>,
}

struct Printed {
    at: Instant,
    read: u64,
    reasons: usize,
    was_behind: bool,
}

impl Totals {
    pub(super) fn new(file: String) -> Self {
        Self {
            file,
            ..Self::default()
        }
    }

    pub(super) fn add(&mut self, answer: ImportSightingsResponse) {
        // The others repeat the refused rows, with their numbers in the part.
        let warnings = general_warnings(&answer);
        if !warnings.is_empty() {
            self.warnings = warnings;
        }

        let account = answer.account.unwrap_or_default();
        self.account.read += account.taken + account.skipped;
        self.account.taken += account.taken;
        self.account.skipped += account.skipped;
        for rows in account.rows.iter().filter(|rows| rows.outcome == REFUSED) {
            self.add_refused(&rows.reason, rows.count);
        }
    }

    pub(super) fn add_refused(&mut self, reason: &str, count: u64) {
        self.account.read += count;
        self.account.refused += count;
        *self.refusals.entry(reason.to_owned()).or_default() += count;
    }

    /// The first rows, a new reason for a refusal, and the end of a backlog are printed at once.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        let is_behind = self.behind_bytes > 0;
        let Some(last) = &self.printed else {
            return self.account.read > 0;
        };
        let interval = if is_behind { INTERVAL_BEHIND } else { INTERVAL };
        self.refusals.len() > last.reasons
            || (last.was_behind && !is_behind)
            || (self.account.read > last.read && now.duration_since(last.at) >= interval)
    }

    pub(super) fn mark_printed(&mut self, now: Instant) {
        self.warnings.clear();
        self.printed = Some(Printed {
            at: now,
            read: self.account.read,
            reasons: self.refusals.len(),
            was_behind: self.behind_bytes > 0,
        });
    }
}

impl Output for Totals {
    fn text(&self) -> String {
        let mut text = format!("{}: {}", self.file, counts(&self.account));
        if self.behind_bytes > 0 {
            text += &format!("; at least {} behind", size(self.behind_bytes));
        }
        for (reason, count) in &self.refusals {
            text += &format!("\n  {} refused: {reason}", grouped(*count));
        }
        for warning in &self.warnings {
            text += &format!("\n  {warning}");
        }
        text + "\n"
    }
}

const INTERVAL: Duration = Duration::from_secs(600);
const INTERVAL_BEHIND: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_reason_is_printed_at_once_and_its_repetitions_are_counted() {
        let mut totals = Totals::new("log".to_owned());
        let now = sys::clock::monotonic();
        for reason in ["cut off", "no time"] {
            totals.add_refused(reason, 1);
            assert!(totals.is_due(now));
            totals.mark_printed(now);
        }
        assert!(!totals.is_due(now + INTERVAL));
        totals.add_refused("cut off", 5);
        assert!(!totals.is_due(now) && totals.is_due(now + INTERVAL));
        let expected = "log: 7 rows read: 0 taken, 0 skipped, 7 refused\n  \
            6 refused: cut off\n  1 refused: no time\n";
        assert_eq!(totals.text(), expected);
    }

    #[test]
    fn warnings_about_rows_are_left_out_in_any_wording() {
        let mut totals = Totals::default();
        totals.add(ImportSightingsResponse {
            warnings: vec!["line ends differ".to_owned(), "row 3 is cut off".to_owned()],
            row_warnings: vec![1],
            ..ImportSightingsResponse::default()
        });

        assert_eq!(totals.warnings, ["line ends differ"]);
    }
}
