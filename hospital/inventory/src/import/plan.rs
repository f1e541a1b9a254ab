//! Matches the rows of a file with devices, and says what each would change. No I/O.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use common::error::Error;
use common::text::counted_ungrouped;
use serde::Serialize;
use spreadsheet::cell;

use super::doubles::{resolve_doubles, vendor_stem};
use super::mapping::Target;
use super::planned_row::{Change, MatchedBy, Outcome, PlannedRow};
use super::record::{Form, KEYS, Record, comparable, key_text};
use super::replacement::{Overwrite, are_different_models};
use crate::field::{Field, Fields, macs_in, with_names};
use crate::row::Row;
use crate::snapshot::Snapshot;

#[derive(Debug, Clone, Default, Serialize)]
pub struct Plan {
    /// In the order of the file.
    pub rows: Vec<PlannedRow>,
    /// The devices in service that no row is about, or only one that calls them disposed.
    pub not_in_file: Vec<String>,
}

impl Plan {
    /// Compares the rows of a file with the devices of a snapshot.
    #[must_use]
    pub fn new(snapshot: &Snapshot, records: &[Record], overwrite: Overwrite<'_>) -> Self {
        let devices = Devices::new(snapshot);
        let records: Vec<_> = records
            .iter()
            .map(|it| devices.with_usable_keys(it))
            .collect();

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
        resolve_doubles(&mut rows, &records);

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

    /// The devices that the list would lower from life support, and that nobody has named.
    pub fn not_lowered(&self) -> impl Iterator<Item = &str> {
        self.rows
            .iter()
            .filter(|row| row.lowers_life_support && !row.changes(Field::Criticality))
            .map(|row| row.device.as_str())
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

/// The enrolled devices by their keys.
struct Devices<'a> {
    now_ms: u64,
    are_classes_known: bool,
    by_id: BTreeMap<&'a str, &'a Row>,
    by_key: HashMap<(Field, String), Vec<&'a Row>>,
    by_other_mac: HashMap<String, Vec<&'a Row>>,
    by_observed_mac: HashMap<String, Vec<&'a Row>>,
}

impl<'a> Devices<'a> {
    fn new(snapshot: &'a Snapshot) -> Self {
        let rows = snapshot.rows.iter().filter(|row| row.is_enrolled());
        let mut devices = Self {
            now_ms: snapshot.now_ms,
            are_classes_known: !snapshot.may_lack_critical_class,
            by_id: rows.clone().map(|row| (&*row.id, row)).collect(),
            by_key: HashMap::new(),
            by_other_mac: HashMap::new(),
            by_observed_mac: HashMap::new(),
        };
        for row in rows {
            for key in keys(&row.declared) {
                devices.by_key.entry(key).or_default().push(row);
            }
            if !row.is_in_service() {
                continue;
            }

            for mac in macs_in(row.declared.get(Field::OtherMacs)) {
                devices.by_other_mac.entry(mac).or_default().push(row);
            }
            let mac = comparable(Field::Mac, row.observed_value(Field::Mac));
            if !mac.is_empty() {
                devices.by_observed_mac.entry(mac).or_default().push(row);
            }
        }
        devices
    }

    /// The record with a known MAC address first, and without damaged keys that no device has.
    fn with_usable_keys<'r>(&self, record: &'r Record) -> Cow<'r, Record> {
        let mut usable = Cow::Borrowed(record);
        let is_held =
            |field, value: &str| self.by_key.contains_key(&(field, key_text(field, value)));

        let declared = record.macs.iter().find(|mac| is_held(Field::Mac, mac));
        let observed = record
            .macs
            .iter()
            .find(|mac| self.by_observed_mac.contains_key(*mac));
        if let Some(mac) = declared.or(observed).filter(|_| record.macs.len() > 1) {
            usable.to_mut().choose_mac(mac);
        }

        for suspect in &record.suspects {
            if let Target::Field(field) = suspect.target
                && KEYS.contains(&field)
                && !is_held(field, &suspect.value)
            {
                let usable = usable.to_mut();
                usable.replace(field, "");
                usable.unusable.push((field, suspect.problem.clone()));
            }
        }

        usable
    }

    /// Fills `row` as far as it gets, so that an unreadable row still names its device.
    fn plan(
        &self,
        record: &Record,
        overwrite: Overwrite<'_>,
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
        row.note_choices(record, self.now_ms);

        let Some(device) = device else {
            row.leave_out_unusable(record);
            self.check_keys(record, row)?;
            (row.device, row.outcome) = (self.new_id(record)?, Outcome::New);
            return Ok(());
        };

        row.retain_life_support(device, overwrite, self.are_classes_known);
        row.retain_known(device, overwrite);
        row.leave_out_unusable(record);
        row.warn_of_renaming(device);
        if !overwrite.identity {
            row.check_same_device()?;
        }
        self.check_keys(record, row)?;
        row.leave_out_doubtful(device, overwrite);

        let mut contradictions = not_as_observed(device, &record.fields);
        contradictions.retain(|change| row.left_out.iter().all(|cell| cell.field != change.field));
        row.not_as_observed = contradictions;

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

        let [other, observed] = [&self.by_other_mac, &self.by_observed_mac].map(|by_mac| {
            let holders = by_mac.get(record.fields.get(Field::Mac));
            holders.filter(|all| all.len() == 1).map(|all| all[0])
        });
        // An import that was interrupted has enrolled a device without its asset number.
        let weak = [
            (by_id, MatchedBy::Id),
            (other, MatchedBy::Key(Field::OtherMacs)),
            (observed, MatchedBy::ObservedMac),
        ]
        .into_iter();
        let mut weak = weak.filter_map(|(device, matched_by)| Some((device?, matched_by)));
        Ok(weak.find(|(device, _)| !contradicts(device, record)))
    }

    /// The devices that have a key of the record. Serial numbers are unique only for one model.
    fn holders(&self, key: &(Field, String), record: &Record) -> Vec<&'a Row> {
        let holders = self.by_key.get(key).into_iter().flatten().copied();
        let counts = |it: &&Row| key.0 != Field::Serial || may_share_serials(it, record);
        holders.filter(counts).collect()
    }

    /// Gives no device a key of another one.
    fn check_keys(&self, record: &Record, row: &mut PlannedRow) -> Result<(), Error> {
        for key in keys(&record.fields) {
            let field = key.0;
            if !row.changes(field) {
                continue;
            }

            let mut others = self.holders(&key, record).into_iter();
            let Some(other) = others.find(|it| it.is_in_service() && it.id != row.device) else {
                continue;
            };
            let name = field.as_str();
            let value = record.fields.get(field);
            let problem = format!("{name} {value} is that of {}: correct one", other.id);

            // The row may be about either device. A network card, however, can move between them.
            if field != Field::Mac && row.replaces(field) {
                return Err(Error::invalid(problem));
            }
            row.leave_out(field, problem);
        }

        Ok(())
    }

    fn new_id(&self, record: &Record) -> Result<String, Error> {
        if let Some(suspect) = record
            .suspects
            .iter()
            .find(|it| it.target == Target::Device)
        {
            return Err(Error::invalid(&suspect.problem));
        }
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
            let damaged = record
                .unusable
                .iter()
                .find(|(field, _)| KEYS.contains(field));
            return Err(Error::invalid(
                damaged.map_or(problem, |(_, damage)| damage.as_str()),
            ));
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
    if record.status.is_in_service {
        return None;
    }

    let status = record.status.not_in_service(now_ms)?;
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

/// Whether an equal serial means that the record is about this device. Another model alone may be
/// a correction, so the record must also have a name of its own.
fn may_share_serials(device: &Row, record: &Record) -> bool {
    let both = [&device.declared, &record.fields];
    let [vendor, listed_vendor] = both.map(vendor_stem);
    let [model, listed_model] = both.map(|fields| fields.get(Field::Model));

    let may_share_vendor = vendor.starts_with(&listed_vendor) || listed_vendor.starts_with(&vendor);
    let has_own_name = !record.device.is_empty() || contradicts(device, record);

    may_share_vendor && !(has_own_name && are_different_models(model, listed_model))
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

/// An empty cell changes nothing, and names are only added.
fn changes(declared: &Fields, listed: &Fields) -> Vec<Change> {
    let differs = |field: &Field| {
        let before = declared.get(*field);
        let after = listed.get(*field);
        if after.is_empty() || before == after {
            return false;
        }

        if *field == Field::OtherNames {
            return with_names(before, after) != before;
        }

        // A list of the wireless network knows only one of a device's interfaces.
        let names_one_mac = *field == Field::Mac && listed.get(Field::OtherMacs).is_empty();
        if names_one_mac && declared.has_other_mac(after) {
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
        after: if field == Field::OtherNames {
            with_names(declared.get(field), listed.get(field))
        } else {
            listed.get(field).to_owned()
        },
    };
    Field::ALL.into_iter().filter(differs).map(change).collect()
}

fn not_as_observed(device: &Row, listed: &Fields) -> Vec<Change> {
    let compared = [Field::SoftwareVersion, Field::Mac].map(|field| Change {
        field,
        before: device.observed_value(field).to_owned(),
        after: listed.get(field).to_owned(),
    });
    let differs =
        |it: &Change| device.contradicts(it.field, &it.after) && !listed.has_other_mac(&it.before);
    compared.into_iter().filter(differs).collect()
}
