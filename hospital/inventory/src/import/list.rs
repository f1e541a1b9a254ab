//! A list of devices as a whole: what only the other rows show about a row, and the account.

use std::collections::{BTreeSet, HashMap, HashSet};

use common::text::first_of;
use spreadsheet::cell::{has_digit, quoted, shape};
use spreadsheet::{Account, Sheet, line_list};

use super::criticality::{is_affirmed, is_most_critical};
use super::mapping::{Mapping, Target};
use super::names::normal;
use super::plan::{Outcome, Plan, PlannedRow};
use super::record::{Form, Record};
use super::status;
use crate::field::{Field, MOST_CRITICAL};

/// The rows of a table, read by a mapping.
#[derive(Debug)]
pub struct DeviceList<'a> {
    sheet: &'a Sheet,
    mapping: &'a Mapping,
    status_columns: Vec<usize>,
    pub records: Vec<Record>,
}

impl<'a> DeviceList<'a> {
    #[must_use]
    pub fn read(sheet: &'a Sheet, mapping: &'a Mapping) -> Self {
        let columns = mapping.columns();
        let ignored_with = |has_name: fn(&str) -> bool| -> Vec<usize> {
            let ignored = (0..columns.len()).filter(|index| columns[*index].1 == Target::Ignored);
            ignored
                .filter(|index| has_name(&columns[*index].0))
                .collect()
        };
        let status_columns = ignored_with(status::is_status_column);
        let critical_columns = ignored_with(is_most_critical);
        let records = sheet.rows.iter().map(|row| {
            let read = |index: &usize| status::read(&columns[*index].0, row.cell(*index));
            let mut record = Record::read(mapping, row);
            record.not_in_service = status_columns.iter().filter_map(read).collect();
            if critical_columns
                .iter()
                .any(|index| is_affirmed(row.cell(*index)))
            {
                record.fields.set(Field::Criticality, MOST_CRITICAL);
            }
            record
        });
        let mut records: Vec<_> = records.collect();
        drop_made_up_serials(&mut records);
        mark_headings(&mut records);
        Self {
            sheet,
            mapping,
            status_columns,
            records,
        }
    }

    /// What became of each row in a plan; `takes_new` says whether rows of new devices are used.
    #[must_use]
    pub fn account(&self, plan: &Plan, takes_new: bool) -> Account {
        use spreadsheet::Outcome::{Refused, Skipped, Taken};
        let decision = |row: &PlannedRow| match row.outcome {
            Outcome::New if !takes_new => {
                Skipped.at(row.line, "it matches no device (--no-enroll)")
            }
            Outcome::Match | Outcome::New | Outcome::Differs => Taken.at(row.line, ""),
            Outcome::Skipped => Skipped.at(row.line, &row.note),
            Outcome::Unreadable | Outcome::Failed => Refused.at(row.line, &row.problem),
        };
        let field_of = |index: usize| match self.mapping.columns().get(index)?.1 {
            Target::Ignored => implied_field(self.sheet.header.cell(index)).map(str::to_owned),
            target @ (Target::Device | Target::Field(_)) => Some(target.to_string()),
        };
        let mut account = self.sheet.account(plan.rows.iter().map(decision), field_of);
        let noted = plan
            .rows
            .iter()
            .filter(|row| !row.note.is_empty() && row.outcome != Outcome::Skipped);
        let notes = &mut account.assumed.notes;
        notes.extend(self.notes_on_columns());
        notes.extend(self.notes_on_values());
        notes.extend(noted.map(|row| format!("line {}: {}", row.line, row.note)));
        account
    }

    fn notes_on_columns(&self) -> Vec<String> {
        let proposed = Mapping::propose(&self.sheet.header.cells);
        let proposed = proposed.iter().flat_map(Mapping::columns);
        // Findings depend on these, and a stored mapping may be of an earlier version.
        let matched = [
            Field::Vendor,
            Field::Model,
            Field::SoftwareVersion,
            Field::EncryptionAtRest,
            Field::SecondFactor,
        ]
        .map(Target::Field);
        let mut notes = Vec::new();
        for (index, ((name, target), (_, usual))) in
            self.mapping.columns().iter().zip(proposed).enumerate()
        {
            if *target == Target::Field(Field::SoftwareVersion) {
                notes.extend(self.sheet.note_on_versions(index));
            } else if *target == Target::Ignored && matched.contains(usual) {
                notes.push(format!(
                    "{name} is ignored; --map '{name}={usual}' reads it"
                ));
            } else if *target == Target::Ignored && implied_field(name).is_none() {
                notes.extend(self.note_on_ignored(index, name));
            }
        }
        notes
    }

    /// Names an ignored column whose name or values suggest that it matters.
    fn note_on_ignored(&self, index: usize, name: &str) -> Option<String> {
        let cells: BTreeSet<_> = self.sheet.rows.iter().map(|row| row.cell(index)).collect();
        if let Some(cell) = cells.into_iter().find(|cell| status::is_disposed(cell)) {
            return Some(format!(
                "{name} is ignored, and has {}; a column named Status is read",
                quoted(cell)
            ));
        }
        let stems = [("manufacturer", Field::Vendor), ("model", Field::Model)];
        let (stem, field) = stems
            .into_iter()
            .find(|(stem, _)| normal(name).contains(stem))?;
        let target = Target::Field(field);
        let mut columns = self.mapping.columns().iter();
        let is_read =
            columns.any(|(other, read_as)| *read_as == target && normal(other).contains(stem));
        (!is_read)
            .then(|| format!("{name} is ignored; if it is the {stem}, use --map '{name}={target}'"))
    }

    fn notes_on_values(&self) -> Vec<String> {
        let mut notes = Vec::new();
        let records = self.records.iter().filter(|record| record.has_placeholder);
        let lines: Vec<_> = records.map(|record| record.line).collect();
        if !lines.is_empty() {
            notes.push(format!(
                "a placeholder such as n/a or 0000 is read as empty in {}",
                line_list(&lines)
            ));
        }
        let rows = self.sheet.rows.iter().zip(&self.records);
        let serving = rows.filter(|(_, record)| record.not_in_service.is_empty());
        let values =
            serving.flat_map(|(row, _)| self.status_columns.iter().map(|index| row.cell(*index)));
        let values: BTreeSet<_> = values
            .filter(|value| !value.is_empty())
            .map(quoted)
            .collect();
        if !values.is_empty() {
            notes.push(format!(
                "a status of {} is read as in service",
                first_of(&Vec::from_iter(values), 100)
            ));
        }
        notes
    }
}

/// As what a column without a target is read because of its name.
#[must_use]
pub fn implied_field(column: &str) -> Option<&'static str> {
    if status::is_status_column(column) {
        return Some("status");
    }
    is_most_critical(column).then_some(Field::Criticality.as_str())
}

/// `123456` or `1111` may be a serial number, but not that of several assets.
fn drop_made_up_serials(records: &mut [Record]) {
    let mut holders: HashMap<String, HashSet<String>> = HashMap::new();
    for record in records.iter() {
        let serial = record.fields.get(Field::Serial);
        let is_uniform = serial.chars().all(|letter| serial.starts_with(letter));
        if serial.len() >= 3 && (is_uniform || "01234567890".contains(serial) || !has_digit(serial))
        {
            holders
                .entry(serial.to_owned())
                .or_default()
                .insert(record.name().to_owned());
        }
    }
    for record in records {
        if holders
            .get(record.fields.get(Field::Serial))
            .is_some_and(|names| names.len() > 1)
        {
            record.fields.set(Field::Serial, "");
            record.has_placeholder = true;
        }
    }
}

/// Finds headings and footers in any language: they have few cells, and no id like the full rows.
fn mark_headings(records: &mut [Record]) {
    let mut counts: Vec<_> = records.iter().map(|record| record.cell_count).collect();
    counts.sort_unstable();
    let usual = counts.get(counts.len() * 9 / 10).copied().unwrap_or(0);
    let is_sparse =
        |record: &Record| record.cell_count < usual && record.cell_count <= (usual / 2).clamp(2, 3);
    let full: Vec<_> = records
        .iter()
        .filter(|record| !is_sparse(record))
        .map(Record::name)
        .collect();
    let are_numbered = 2 * full.iter().filter(|name| has_digit(name)).count() > full.len();
    let shapes: HashSet<_> = full.into_iter().map(shape).collect();
    for record in records {
        let name = record.name();
        let is_id = record.new_id().is_some_and(|id| id == record.device);
        let keys = [
            name,
            record.fields.get(Field::Serial),
            record.fields.get(Field::Mac),
        ];
        let is_text = are_numbered && !keys.into_iter().any(has_digit);
        let is_odd = if is_sparse(record) {
            !shapes.contains(&shape(name))
                && (name.contains([' ', '/', '.'])
                    || !has_digit(name)
                    || name.starts_with(char::is_numeric))
        } else {
            is_text && record.device.is_empty() && name.contains([' ', '(', '['])
        };
        record.form = match record.cell_count {
            1 if is_text && !is_id && !name.is_empty() && !name.contains([',', ';', '|']) => {
                Form::Heading
            }
            1 => Form::SingleCell,
            _ if is_odd && !is_id && !name.is_empty() => Form::Unusual,
            _ => Form::Device,
        };
    }
}
