//! The counts of patients that a case has recorded. They have numbers, and no identifier.
//!
//! A count is stored as a note with a result, since releases warn of an action that they lack.

use std::collections::BTreeSet;
use std::ops::Range;

use common::error::Error;
use kms_client::Client;
use kms_client::documents::{CaseEntry, StepResult};

use crate::case::Case;
use crate::entry::{Action, Entry};
use crate::store;

/// A count of the patients of all devices that a case had then.
#[derive(Debug)]
pub struct RecordedCount<'a> {
    /// Its text is the result.
    pub entry: &'a Entry,
    /// Begins at 0 if it has no start.
    pub period_ms: Range<u64>,
    /// Whether devices were added or removed since.
    pub is_outdated: bool,
}

/// The counts of a case, the latest first.
pub fn counts(case: &Case) -> impl Iterator<Item = RecordedCount<'_>> {
    let changes = case
        .entries_of(Action::Added)
        .chain(case.entries_of(Action::Removed));
    let changes = changes.filter(|entry| !entry.body.devices.is_empty());
    let last_change = changes.map(|entry| entry.number).max().unwrap_or(0);

    let notes = case.entries_of(Action::Noted).rev();
    notes.filter_map(move |entry| {
        Some(RecordedCount {
            entry,
            period_ms: period_of(&entry.body)?,
            is_outdated: entry.number < last_change,
        })
    })
}

/// The entry of a count whose result is `text`. Its period is stored as numbers, so that a report
/// shows it in its own time zone.
#[must_use]
pub fn body(text: &str, period_ms: Range<u64>) -> CaseEntry {
    let period = StepResult {
        step: SUBJECT.to_owned(),
        evidence: vec![period_ms.start.to_string(), period_ms.end.to_string()],
        ..StepResult::default()
    };
    CaseEntry {
        results: vec![period],
        ..Action::Noted.body(SUBJECT, text)
    }
}

/// Adds the [`body`] of a count of `devices` to a case.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if the case has other devices; otherwise as [`crate::record`].
pub async fn record(
    client: &Client,
    id: &str,
    devices: &BTreeSet<String>,
    body: CaseEntry,
) -> Result<(), Error> {
    let decide = |case: &Case| {
        if case.devices.keys().ne(devices) {
            let sentence = "it has other devices than those counted: count with --case alone";
            return Err(Error::invalid(sentence));
        }
        Ok(body.clone())
    };
    Box::pin(store::record(client, id, decide)).await.map(drop)
}

fn period_of(note: &CaseEntry) -> Option<Range<u64>> {
    let period = note.results.iter().find(|result| result.step == SUBJECT)?;
    let [from_ms, to_ms] = period.evidence.as_slice() else {
        return None;
    };
    Some(from_ms.parse().ok()?..to_ms.parse().ok()?)
}

const SUBJECT: &str = "patients";
