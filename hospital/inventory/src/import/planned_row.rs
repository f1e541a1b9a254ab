//! What an import does with one row: which of its values are stored, and why others are not.

use common::error::Error;
use serde::{Serialize, Serializer};
use spreadsheet::cell::quoted;

use super::mapping::Target;
use super::record::Record;
use super::replacement::{Overwrite, lost_life_support, warning};
use crate::field::Field;
use crate::row::Row;

#[derive(Debug, Clone, Default, Serialize)]
pub struct PlannedRow {
    /// Its line in the file.
    pub line: usize,
    /// The id of its device; empty if that is not known.
    pub device: String,
    pub outcome: Outcome,
    pub matched_by: MatchedBy,
    pub changes: Vec<Change>,
    /// The fields in which the row, `after`, contradicts what was observed, `before`.
    pub not_as_observed: Vec<Change>,
    /// Why it is unreadable or has failed, and what to do.
    pub problem: String,
    /// Why it is skipped, or a value of it is not taken.
    pub note: String,
    /// The cells that cannot be used. The rest of the row is taken.
    pub left_out: Vec<LeftOut>,
    /// Whether it gives life support a lower criticality. `changes` has that only if a person has
    /// chosen it.
    pub lowers_life_support: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LeftOut {
    pub field: Field,
    /// What is wrong with the cell, and what to do.
    pub problem: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MatchedBy {
    #[default]
    Nothing,
    Id,
    /// The asset number, the serial number or the declared MAC address.
    Key(Field),
    ObservedMac,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// Its device has all its values that can be taken.
    #[default]
    Match,
    New,
    /// Its device gets its values.
    Differs,
    /// It is left out.
    Unreadable,
    /// It is a heading, a device that is not in service, or an unknown host of Ward's own export.
    Skipped,
    /// The cluster has refused it.
    Failed,
}

/// A field with two values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Change {
    pub field: Field,
    pub before: String,
    pub after: String,
}

impl MatchedBy {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Nothing => "",
            Self::Id => "device",
            Self::Key(field) => field.as_str(),
            Self::ObservedMac => "observed_mac",
        }
    }
}

impl Serialize for MatchedBy {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl PlannedRow {
    pub(super) fn refuse(&mut self, problem: String) {
        (self.outcome, self.problem) = (Outcome::Unreadable, problem);
        self.changes.clear();
        self.not_as_observed.clear();
        self.note.clear();
        self.left_out.clear();
        self.lowers_life_support = false;
    }

    /// Takes the row without one field.
    pub(super) fn leave_out(&mut self, field: Field, problem: String) {
        self.changes.retain(|change| change.field != field);
        self.left_out.push(LeftOut { field, problem });

        if self.outcome == Outcome::Differs && self.changes.is_empty() {
            self.outcome = Outcome::Match;
        }
    }

    /// Leaves out the cells that are unknown or damaged.
    pub(super) fn leave_out_unusable(&mut self, record: &Record) {
        for (field, problem) in &record.unusable {
            self.leave_out(*field, problem.clone());
        }

        for suspect in &record.suspects {
            let mut changes = self.changes.iter();
            let Some(change) = changes.find(|it| Target::Field(it.field) == suspect.target) else {
                continue;
            };

            let rest = change.without(&suspect.value);
            self.leave_out(change.field, suspect.problem.clone());
            self.changes.extend(rest);
            self.changes.sort_by_key(|change| change.field);
        }
    }

    /// Leaves out a version that does not follow from the device's.
    pub(super) fn leave_out_doubtful(&mut self, device: &Row, overwrite: Overwrite<'_>) {
        for change in self.changes.clone() {
            if let Err(error) = overwrite.check(device, change.field, &change.after) {
                self.leave_out(change.field, error.to_string());
            }
        }
    }

    /// Drops the changes that would lose what is known, and notes them.
    pub(super) fn retain_known(&mut self, device: &Row, overwrite: Overwrite<'_>) {
        for change in std::mem::take(&mut self.changes) {
            match overwrite.reason_to_retain(device, change.field, &change.after) {
                Some(reason) => self.add_note(&reason),
                None => self.changes.push(change),
            }
        }
    }

    /// Lowers life support only if a person has chosen that. Every criticality that an import gives
    /// an enrolled device passes here, whichever cells and answers it comes from.
    pub(super) fn retain_life_support(
        &mut self,
        device: &Row,
        overwrite: Overwrite<'_>,
        are_classes_known: bool,
    ) {
        let Some(change) = self
            .changes
            .iter()
            .find(|it| it.field == Field::Criticality)
        else {
            return;
        };
        let Some(retention) = lost_life_support(device, &change.after, are_classes_known) else {
            return;
        };

        self.lowers_life_support = true;
        if !overwrite.may_lower(device) {
            let id = &device.id;
            let listed = quoted(&change.after);
            self.add_note(&format!(
                "{id} {retention}; --lower {id} takes the list's {listed}"
            ));
            self.changes
                .retain(|change| change.field != Field::Criticality);
        }
    }

    pub(super) fn warn_of_renaming(&mut self, device: &Row) {
        let of_change = |change: &Change| warning(device, change.field, &change.after);
        let warnings: Vec<_> = self.changes.iter().filter_map(of_change).collect();

        for warning in warnings {
            self.add_note(&warning);
        }
    }

    /// Notes where Ward has chosen between several statements of the row.
    pub(super) fn note_choices(&mut self, record: &Record, now_ms: u64) {
        if record.status.is_in_service
            && let Some(status) = record.status.not_in_service(now_ms)
        {
            let cause = &status.cause;
            self.add_note(&format!(
                "{cause}, but another column says that it is in service"
            ));
        }
    }

    fn add_note(&mut self, note: &str) {
        if !self.note.is_empty() {
            self.note.push_str("; ");
        }
        self.note.push_str(note);
    }

    /// Another serial alone is a correction. With a second difference it is another device.
    pub(super) fn check_same_device(&self) -> Result<(), Error> {
        let second = [
            Field::Model,
            Field::Vendor,
            Field::Mac,
            Field::SoftwareVersion,
        ]
        .into_iter()
        .find(|field| self.replaces(*field));
        match second.filter(|_| self.matched_by != MatchedBy::Id && self.replaces(Field::Serial)) {
            Some(field) => Err(Error::invalid(format!(
                "{} has its {}, but another serial and {}: correct one, or use --overwrite",
                self.device,
                self.matched_by.as_str(),
                field.as_str()
            ))),
            None => Ok(()),
        }
    }

    /// Whether it changes a field that has a value.
    pub(super) fn replaces(&self, field: Field) -> bool {
        self.changes
            .iter()
            .any(|change| change.field == field && !change.before.is_empty())
    }

    pub(super) fn changes(&self, field: Field) -> bool {
        self.changes.iter().any(|change| change.field == field)
    }
}

impl Change {
    /// What remains of joined columns without one cell. A part does not replace a whole value.
    fn without(&self, cell: &str) -> Option<Self> {
        let joined = format!(", {}, ", self.after);
        let (front, back) = joined.split_once(&format!(", {cell}, "))?;
        let after = format!("{front}, {back}")
            .trim_matches([',', ' '])
            .to_owned();

        (self.before.is_empty() && !after.is_empty()).then(|| Self {
            after,
            ..self.clone()
        })
    }
}
