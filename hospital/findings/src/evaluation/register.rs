//! All findings as they are stored, and the update of one evaluation.

use std::collections::BTreeMap;

use collector_api::finding::ChangeKind;
use collector_api::v1::{Finding, FindingTotals, Occurrence};

/// All findings, resolved ones too.
#[derive(Clone, Debug, Default)]
pub struct Register {
    /// By number.
    pub entries: BTreeMap<u64, Entry>,
    /// The highest number that was ever given.
    pub last_number: u64,
    /// Of the last evaluation.
    pub totals: FindingTotals,
    /// Detections of the last evaluation that did not fit.
    pub dropped: usize,
}

#[derive(Clone, Debug, Default)]
pub struct Entry {
    /// Without what depends on the states of its devices.
    pub finding: Finding,
    /// By device id.
    pub occurrences: BTreeMap<String, Occurrence>,
}

/// What an evaluation changes. It is stored as a whole, and then applied.
#[derive(Debug, Default)]
pub struct Update {
    /// New and changed ones.
    pub findings: Vec<Finding>,
    /// New and changed ones, with the number of their finding.
    pub occurrences: Vec<(u64, Occurrence)>,
    pub changes: Vec<Change>,
    /// Devices that were resolved a year ago, with the number of their finding.
    pub expired: Vec<(u64, String)>,
    /// Detections that did not fit.
    pub dropped: usize,
}

/// A step of the history that has no id yet.
#[derive(Debug)]
pub struct Change {
    pub number: u64,
    pub kind: ChangeKind,
    pub message: String,
    pub occurrence: Occurrence,
}

impl Register {
    /// Makes a stored update visible.
    pub fn apply(&mut self, update: Update) {
        for finding in update.findings {
            let number = finding.number;
            self.last_number = self.last_number.max(number);
            self.entries.entry(number).or_default().finding = finding;
        }
        for (number, occurrence) in update.occurrences {
            if let Some(entry) = self.entries.get_mut(&number) {
                entry
                    .occurrences
                    .insert(occurrence.device_id.clone(), occurrence);
            }
        }
        for (number, device_id) in update.expired {
            if let Some(entry) = self.entries.get_mut(&number) {
                entry.occurrences.remove(&device_id);
            }
        }
        self.entries
            .retain(|_, entry| !entry.occurrences.is_empty());
        self.dropped = update.dropped;
    }
}

impl Update {
    pub fn is_empty(&self) -> bool {
        self.findings.is_empty() && self.occurrences.is_empty() && self.expired.is_empty()
    }
}
