//! Matches the rows of a file with devices, and says what each would change. No I/O.

use std::collections::{BTreeMap, HashMap};

use common::error::Error;
use common::text::counted_ungrouped;
use serde::{Serialize, Serializer};
use spreadsheet::cell;

use super::mapping::Target;
use super::record::{Form, KEYS, Record, comparable, key_text};
use super::replacement::{Overwrite, warning};
use crate::field::{Field, Fields};
use crate::row::Row;
use crate::snapshot::Snapshot;

#[derive(Debug, Clone, Default, Serialize)]
pub struct Plan {
    /// In the order of the file.
    pub rows: Vec<PlannedRow>,
    /// The devices in service that no row is about, or only one that calls them disposed.
    pub not_in_file: Vec<String>,
}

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
    /// Its device has all its values.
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

impl Plan {
    /// Compares the rows of a file with the devices of a snapshot.
    #[must_use]
    pub fn new(snapshot: &Snapshot, records: &[Record], overwrite: Overwrite) -> Self {
        let devices = Devices::new(snapshot);
        let rows = records.iter().map(|record| {
            let mut row = PlannedRow {
                line: record.line,
                ..PlannedRow::default()
            };
            if let Err(problem) = devices.plan(record, overwrite, &mut row) {
                row.refuse(problem.to_string());
            }
            row.changes.shrink_to_fit();
            row
        });
        let mut rows: Vec<_> = rows.collect();
        refuse_doubles(&mut rows, records);
        let mut others = devices.by_id;
        for row in rows.iter().filter(|row| row.outcome != Outcome::Skipped) {
            others.remove(&*row.device);
        }
        let others = others.into_values().filter(|row| row.is_in_service());
        let not_in_file = others.map(|row| row.id.clone()).collect();
        Self { rows, not_in_file }
    }

    pub fn with(&self, outcome: Outcome) -> impl Iterator<Item = &PlannedRow> {
        self.rows.iter().filter(move |row| row.outcome == outcome)
    }

    /// `412 rows: 380 match, 21 new, 9 differ, 2 unreadable (line 17: …)`.
    #[must_use]
    pub fn summary(&self) -> String {
        let count = |outcome| self.with(outcome).count();
        let [same, new, differ] = [Outcome::Match, Outcome::New, Outcome::Differs].map(count);
        let rows = counted_ungrouped(self.rows.len(), "row");
        let mut text = format!("{rows}: {same} match, {new} new, {differ} differ");
        if let skipped @ 1.. = count(Outcome::Skipped) {
            text += &format!(", {skipped} skipped");
        }
        for (outcome, label) in [
            (Outcome::Unreadable, "unreadable"),
            (Outcome::Failed, "failed"),
        ] {
            match self.with(outcome).next() {
                Some(PlannedRow { line, problem, .. }) => {
                    text += &format!(", {} {label} (line {line}: {problem})", count(outcome));
                }
                None if outcome == Outcome::Unreadable => text += ", 0 unreadable",
                None => {}
            }
        }
        text
    }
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
    fn refuse(&mut self, problem: String) {
        (self.outcome, self.problem) = (Outcome::Unreadable, problem);
        self.changes.clear();
        self.not_as_observed.clear();
        self.note.clear();
    }

    /// Refuses it if it would store the key, or else the id, that the row in `line` has too.
    fn refuse_double(&mut self, field: Option<Field>, record: &Record, line: usize) {
        let double = match field {
            Some(field) if self.changes(field) => {
                format!("{} {}", field.as_str(), record.fields.get(field))
            }
            None if matches!(self.outcome, Outcome::New | Outcome::Differs) => {
                format!("device {}", self.device)
            }
            Some(_) | None => return,
        };
        self.refuse(format!("{double} is also in line {line}: correct one"));
    }

    /// Drops the changes that would lose what is known, and notes them and doubtful ones.
    fn retain_known(&mut self, device: &Row, overwrite: Overwrite) {
        let mut notes = Vec::new();
        self.changes.retain(|change| {
            let Some(reason) = overwrite.reason_to_retain(device, change.field, &change.after)
            else {
                notes.extend(warning(device, change.field, &change.after));
                return true;
            };
            notes.push(reason);
            false
        });
        self.note = notes.join("; ");
    }

    /// Another serial alone is a correction. With a second difference it is another device.
    fn check_same_device(&self) -> Result<(), Error> {
        let replaces = |field: &Field| {
            self.changes
                .iter()
                .any(|change| change.field == *field && !change.before.is_empty())
        };
        let second = [
            Field::Model,
            Field::Vendor,
            Field::Mac,
            Field::SoftwareVersion,
        ]
        .into_iter()
        .find(replaces);
        match second.filter(|_| self.matched_by != MatchedBy::Id && replaces(&Field::Serial)) {
            Some(field) => Err(Error::invalid(format!(
                "{} has its {}, but another serial and {}: correct one, or use --overwrite",
                self.device,
                self.matched_by.as_str(),
                field.as_str()
            ))),
            None => Ok(()),
        }
    }

    fn changes(&self, field: Field) -> bool {
        self.changes.iter().any(|change| change.field == field)
    }
}

/// The enrolled devices by their keys.
struct Devices<'a> {
    now_ms: u64,
    by_id: BTreeMap<&'a str, &'a Row>,
    by_key: HashMap<(Field, String), Vec<&'a Row>>,
    by_observed_mac: HashMap<String, Vec<&'a Row>>,
}

impl<'a> Devices<'a> {
    fn new(snapshot: &'a Snapshot) -> Self {
        let rows = snapshot.rows.iter().filter(|row| row.is_enrolled());
        let mut devices = Self {
            now_ms: snapshot.now_ms,
            by_id: rows.clone().map(|row| (&*row.id, row)).collect(),
            by_key: HashMap::new(),
            by_observed_mac: HashMap::new(),
        };
        for row in rows {
            for key in keys(&row.declared) {
                devices.by_key.entry(key).or_default().push(row);
            }
            let mac = comparable(Field::Mac, row.observed_value(Field::Mac));
            if !mac.is_empty() && row.is_in_service() {
                devices.by_observed_mac.entry(mac).or_default().push(row);
            }
        }
        devices
    }

    /// Fills `row` as far as it gets, so that an unreadable row still names its device.
    fn plan(
        &self,
        record: &Record,
        overwrite: Overwrite,
        row: &mut PlannedRow,
    ) -> Result<(), Error> {
        let found = self.find(record);
        if let Ok(Some((device, matched_by))) = found {
            (row.device, row.matched_by) = (device.id.clone(), matched_by);
        }
        if let Some(problem) = &record.problem {
            return Err(Error::invalid(problem));
        }
        let device = found.map(|found| found.map(|(device, _)| device));
        let matched = device.as_ref().ok().copied().flatten();
        if let Some(reason) = reason_to_skip(record, matched, self.now_ms) {
            (row.outcome, row.note) = (Outcome::Skipped, reason);
            return Ok(());
        }
        let device = device?;
        let none = Fields::default();
        row.changes = changes(device.map_or(&none, |it| &it.declared), &record.fields);
        if let Some(device) = device {
            row.retain_known(device, overwrite);
        }
        let counts = |(target, _): &&(Target, String)| match target {
            Target::Field(field) => row.changes(*field),
            Target::Device | Target::Ignored => device.is_none(),
        };
        if let Some((_, suspect)) = record.suspects.iter().find(counts) {
            return Err(Error::invalid(suspect));
        }
        self.check_keys(record, row)?;
        let Some(device) = device else {
            (row.device, row.outcome) = (self.new_id(record)?, Outcome::New);
            return Ok(());
        };
        if !overwrite.identity {
            row.check_same_device()?;
        }
        for change in &row.changes {
            overwrite.check(device, change.field, &change.after)?;
        }
        row.not_as_observed = not_as_observed(device, &record.fields);
        if row.changes.is_empty() {
            return Ok(());
        }
        row.outcome = Outcome::Differs;
        if device.is_in_service() {
            Ok(())
        } else {
            Err(Error::invalid(format!(
                "{0} is {1}: remove the row, or use its id again (ward device add {0} --anew)",
                device.id,
                device.state.label()
            )))
        }
    }

    fn find(&self, record: &Record) -> Result<Option<(&'a Row, MatchedBy)>, Error> {
        let by_id = record.new_id().and_then(|id| self.by_id.get(&*id).copied());
        let is_named = !record.device.is_empty();
        if let Some(device) = by_id.filter(|_| is_named) {
            return Ok(Some((device, MatchedBy::Id)));
        }
        for key in keys(&record.fields) {
            let field = key.0;
            let holders = self.holders(&key, record);
            let serving = holders.iter().filter(|it| it.is_in_service());
            match (&serving.collect::<Vec<_>>()[..], holders.first()) {
                ([one, other, ..], _) => {
                    let name = field.as_str();
                    let one = &one.id;
                    let other = &other.id;
                    return Err(Error::invalid(format!(
                        "{one} and {other} both have its {name}: correct one"
                    )));
                }
                ([device], _) if field == Field::Serial && contradicts(device, record) => {
                    return Err(Error::invalid(format!(
                        "{} has its serial, but another asset number: correct one, or name the \
                         device in a column `device`",
                        device.id
                    )));
                }
                ([device], _) if field != Field::Mac || !contradicts(device, record) => {
                    return Ok(Some((**device, MatchedBy::Key(field))));
                }
                ([], Some(former)) if !is_named && !contradicts(former, record) => {
                    return Ok(Some((*former, MatchedBy::Key(field))));
                }
                _ => {}
            }
        }
        let observed = self.by_observed_mac.get(record.fields.get(Field::Mac));
        let observed = observed.filter(|all| all.len() == 1).map(|all| all[0]);
        // An import that was interrupted has enrolled a device without its asset number.
        let weak = [(by_id, MatchedBy::Id), (observed, MatchedBy::ObservedMac)].into_iter();
        let mut weak = weak.filter_map(|(device, matched_by)| Some((device?, matched_by)));
        Ok(weak.find(|(device, _)| !contradicts(device, record)))
    }

    /// The devices that have a key of the record. Serial numbers are unique only for one vendor.
    fn holders(&self, key: &(Field, String), record: &Record) -> Vec<&'a Row> {
        let holders = self.by_key.get(key).into_iter().flatten().copied();
        let counts =
            |it: &&Row| key.0 != Field::Serial || may_share_vendor(&it.declared, &record.fields);
        holders.filter(counts).collect()
    }

    /// Refuses to give a device a key of another one.
    fn check_keys(&self, record: &Record, row: &PlannedRow) -> Result<(), Error> {
        for key in keys(&record.fields).filter(|key| row.changes(key.0)) {
            let mut others = self.holders(&key, record).into_iter();
            if let Some(other) = others.find(|it| it.is_in_service() && it.id != row.device) {
                let name = key.0.as_str();
                let value = record.fields.get(key.0);
                let other = &other.id;
                return Err(Error::invalid(format!(
                    "{name} {value} is that of {other}: correct one"
                )));
            }
        }
        Ok(())
    }

    fn new_id(&self, record: &Record) -> Result<String, Error> {
        if record.form == Form::Unusual {
            return Err(Error::invalid(format!(
                "{} is unlike the other ids, as in a heading or a footer: remove the row, or \
                 complete it",
                cell::quoted(record.name())
            )));
        }
        if record.form == Form::SingleCell {
            return Err(Error::invalid(
                "it has only one cell, like a heading or a sum: remove it",
            ));
        }
        let Some(id) = record.new_id() else {
            let problem = "it has no device, asset number, serial or MAC address that can be an id";
            return Err(Error::invalid(problem));
        };
        if self.by_id.contains_key(&*id) {
            Err(Error::invalid(format!(
                "the id {id} is another device's: add a column `device`"
            )))
        } else {
            Ok(id)
        }
    }
}

/// Why a row, which matches this device or none, is left out without being wrong.
fn reason_to_skip(record: &Record, device: Option<&Row>, now_ms: u64) -> Option<String> {
    if record.device.starts_with('?') {
        return Some("it is an unknown host of Ward's export".to_owned());
    }
    if record.form == Form::Heading && device.is_none() {
        return Some(format!("{} is a heading", cell::quoted(record.name())));
    }
    let statuses = record
        .not_in_service
        .iter()
        .filter(|status| status.has_begun(now_ms));
    let status = statuses.max_by_key(|status| status.is_final)?;
    match device {
        None => Some(format!("{}, so it is not enrolled", status.cause)),
        Some(device) if !device.is_in_service() => {
            let differs = !changes(&device.declared, &record.fields).is_empty();
            differs.then(|| status.cause.clone())
        }
        Some(Row { id, .. }) => status.is_final.then(|| {
            format!(
                "{}, but {id} is in service in Ward: see `ward device retire`",
                status.cause
            )
        }),
    }
}

/// The keys that are not empty, as they are compared.
fn keys(fields: &Fields) -> impl Iterator<Item = (Field, String)> {
    let key = |field| (field, key_text(field, fields.get(field)));
    KEYS.map(key).into_iter().filter(|key| !key.1.is_empty())
}

fn may_share_vendor(one: &Fields, other: &Fields) -> bool {
    let [one, other] = [one, other].map(vendor_stem);
    one.starts_with(&other) || other.starts_with(&one)
}

fn vendor_stem(fields: &Fields) -> String {
    let mut phrases = fields.get(Field::Vendor).split_whitespace();
    super::names::normal(phrases.next().unwrap_or_default())
}

/// Whether the device is known to have another asset number or serial than the record.
fn contradicts(device: &Row, record: &Record) -> bool {
    [Field::AssetNumber, Field::Serial].iter().any(|field| {
        let declared = device.declared.get(*field);
        let listed = record.fields.get(*field);
        !declared.is_empty()
            && !listed.is_empty()
            && key_text(*field, declared) != key_text(*field, listed)
    })
}

/// An empty cell changes nothing.
fn changes(declared: &Fields, listed: &Fields) -> Vec<Change> {
    let differs = |field: &Field| {
        let before = declared.get(*field);
        let after = listed.get(*field);
        if after.is_empty() || before == after {
            return false;
        }
        if KEYS.contains(field) && !before.is_empty() {
            key_text(*field, before) != key_text(*field, after)
        } else {
            comparable(*field, before) != after
        }
    };
    let change = |field| Change {
        field,
        before: declared.get(field).to_owned(),
        after: listed.get(field).to_owned(),
    };
    Field::ALL.into_iter().filter(differs).map(change).collect()
}

fn not_as_observed(device: &Row, listed: &Fields) -> Vec<Change> {
    let compared = [Field::SoftwareVersion, Field::Mac].map(|field| Change {
        field,
        before: device.observed_value(field).to_owned(),
        after: listed.get(field).to_owned(),
    });
    let differs = |it: &Change| device.contradicts(it.field, &it.after);
    compared.into_iter().filter(differs).collect()
}

/// Refuses rows that would store what another row has too: nobody can tell which is right.
fn refuse_doubles(rows: &mut [PlannedRow], records: &[Record]) {
    let distinct = refuse_repeats(rows, records);
    // Keys first: a doubled serial says more than the id that was made of it.
    let keys = [Field::AssetNumber, Field::Mac, Field::Serial].map(Some);
    for field in keys.into_iter().chain([None]) {
        let entry = |&index: &usize| {
            let fields = &records[index].fields;
            let (key, vendor) = match field {
                Some(it @ Field::Serial) => (key_text(it, fields.get(it)), vendor_stem(fields)),
                Some(it) => (key_text(it, fields.get(it)), String::new()),
                None => (rows[index].device.clone(), String::new()),
            };
            (!key.is_empty()).then_some((key, vendor, index))
        };
        let mut entries: Vec<_> = distinct.iter().filter_map(entry).collect();
        // In this order a row is followed by all that have its key and may share its vendor.
        entries.sort_unstable();
        let mut rest = entries.as_slice();
        while let Some(((key, vendor, first), later)) = rest.split_first() {
            let rivals = later
                .iter()
                .take_while(|it| it.0 == *key && it.1.starts_with(vendor.as_str()));
            let rivals: Vec<usize> = rivals.map(|it| it.2).collect();
            rest = &later[rivals.len()..];
            if let Some(&second) = rivals.first() {
                rows[*first].refuse_double(field, &records[*first], records[second].line);
            }
            for index in rivals {
                rows[index].refuse_double(field, &records[index], records[*first].line);
            }
        }
    }
}

/// Of identical rows the first counts. Returns the indexes of the rows that count.
fn refuse_repeats(rows: &mut [PlannedRow], records: &[Record]) -> Vec<usize> {
    let values = |index: usize| {
        let record = &records[index];
        (&record.device, Field::ALL.map(|it| record.fields.get(it)))
    };
    let is_left_out =
        |row: &PlannedRow| matches!(row.outcome, Outcome::Unreadable | Outcome::Skipped);
    let mut distinct: Vec<_> = (0..rows.len())
        .filter(|index| !is_left_out(&rows[*index]))
        .collect();
    distinct.sort_by_key(|index| values(*index));
    distinct.dedup_by(|later, first| {
        let is_repeated = values(*later) == values(*first);
        if is_repeated {
            let line = records[*first].line;
            rows[*later].refuse(format!("it repeats line {line}: remove it"));
        }
        is_repeated
    });
    distinct
}
