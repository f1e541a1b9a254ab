//! A list of devices as a whole: what only the other rows show about a row, and the account.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use spreadsheet::cell::{has_digit, quoted, shape};
use spreadsheet::{Account, Row, Sheet, line_list};

use super::criticality::{is_mark_column, is_most_critical};
use super::days::DayColumn;
use super::mapping::{Mapping, Target};
use super::names::{is_derived, normal};
use super::plan::Plan;
use super::planned_row::{Outcome, PlannedRow};
use super::record::{Form, Record};
use super::values::{ColumnValues, ListedValue};
use super::{rivals, status};
use crate::field::Field;

/// The rows of a table, read by a mapping.
#[derive(Debug)]
pub struct DeviceList<'a> {
    sheet: &'a Sheet,
    mapping: &'a Mapping,
    interpreted: Vec<ColumnValues<'a>>,
    pub(super) days: Option<DayColumn<'a>>,
    pub records: Vec<Record>,
}

impl<'a> DeviceList<'a> {
    #[must_use]
    pub fn read(sheet: &'a Sheet, mapping: &'a Mapping) -> Self {
        let read = |index| ColumnValues::read(sheet, mapping, index);
        let mut interpreted: Vec<_> = (0..mapping.columns().len()).filter_map(read).collect();
        interpreted.sort_by_key(ColumnValues::is_mark);
        let other_categories = other_categories(mapping);
        let days = DayColumn::read(sheet, mapping);

        let records = sheet.rows.iter().map(|row| {
            let mut record = Record::read(mapping, row);
            for column in &interpreted {
                column.apply(row, &mut record);
            }
            if let Some(days) = &days {
                days.apply(row, &mut record);
            }
            check_category(&mut record, row, &other_categories);
            record
        });

        let mut records: Vec<_> = records.collect();
        drop_made_up_serials(&mut records);
        mark_headings(&mut records);
        Self {
            sheet,
            mapping,
            interpreted,
            days,
            records,
        }
    }

    /// The values that Ward does not know, and those whose meaning a person has given.
    pub fn questions(&self) -> impl Iterator<Item = &ListedValue> {
        self.interpreted.iter().flat_map(ColumnValues::questions)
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
            target @ (Target::Device | Target::Field(_) | Target::LifeSupport | Target::Status) => {
                Some(target.to_string())
            }
        };
        let mut account = self.sheet.account(plan.rows.iter().map(decision), field_of);
        if let Some(days) = &self.days {
            days.add_to(&mut account);
        }
        let noted = plan
            .rows
            .iter()
            .filter(|row| !row.note.is_empty() && row.outcome != Outcome::Skipped);
        let notes = &mut account.assumed.notes;
        notes.extend(self.notes_on_columns());
        notes.extend(self.mapping.notes_on_support());
        notes.extend(self.notes_on_values());
        notes.extend(noted.map(|row| format!("line {}: {}", row.line, row.note)));
        notes.extend(notes_on_cells(plan));
        account
    }

    fn notes_on_columns(&self) -> Vec<String> {
        let proposed = Mapping::of_sheet(self.sheet);
        let proposed = proposed.iter().flat_map(Mapping::columns);
        // Findings depend on these, and a stored mapping may be of an earlier version.
        let matched = [
            Field::Vendor,
            Field::Model,
            Field::SoftwareVersion,
            Field::OtherNames,
            Field::OperatingSystem,
            Field::EndOfSupport,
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
        if let Some(read) = self.mapping.column_of(Field::SoftwareVersion)
            && let Some(line) = rivals::line_of_other_version(self.sheet, index, read)
        {
            return Some(format!(
                "{name} is ignored, and has another version in line {line}; if advisories name \
                 that one, use --map '{name}=software_version'"
            ));
        }

        let cells: BTreeSet<_> = self.sheet.rows.iter().map(|row| row.cell(index)).collect();
        if let Some(cell) = cells.iter().find(|cell| TICKS.contains(cell)) {
            return Some(format!(
                "{name} is ignored, and has {}; if that marks life support, use \
                 --map '{name}=life_support'",
                quoted(cell)
            ));
        }
        if let Some(cell) = cells.into_iter().find(|cell| status::is_disposed(cell)) {
            return Some(format!(
                "{name} is ignored, and has {}; --map '{name}=status' reads it",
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
        notes.extend(self.interpreted.iter().flat_map(ColumnValues::notes));
        notes
    }
}

/// As what a column without a target is read because of its name.
#[must_use]
pub fn implied_field(column: &str) -> Option<&'static str> {
    if status::is_status_column(column) {
        return Some("status");
    }
    is_mark_column(column).then_some(Field::Criticality.as_str())
}

/// Names the cells that are left out, those with one problem together.
fn notes_on_cells(plan: &Plan) -> Vec<String> {
    let mut lines: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for row in &plan.rows {
        for cell in &row.left_out {
            lines
                .entry((cell.field, &cell.problem))
                .or_default()
                .push(row.line);
        }
    }

    let mut groups = Vec::from_iter(lines);
    groups.sort_by_key(|(_, lines)| lines.first().copied());

    let notes = groups.into_iter().map(|((field, problem), lines)| {
        format!(
            "{}: {} is left out; {problem}",
            line_list(&lines),
            field.as_str()
        )
    });
    notes.collect()
}

/// The columns that classify devices and are not read as the criticality, such as `Risk Group`.
fn other_categories(mapping: &Mapping) -> Vec<(usize, &str)> {
    let mut columns = Vec::new();
    for (index, (name, _)) in mapping.columns().iter().enumerate() {
        let is_category = CATEGORY_STEMS
            .split(' ')
            .any(|stem| normal(name).contains(stem));

        if is_category && !is_derived(name) && mapping.topic(index).is_none() {
            columns.push((index, name.as_str()));
        }
    }

    columns
}

/// A low criticality is not stored if another category of the row says life support.
fn check_category(record: &mut Record, row: &Row, others: &[(usize, &str)]) {
    if record.is_uncritical()
        && let Some((index, name)) = others.iter().find(|it| is_most_critical(row.cell(it.0)))
    {
        let problem = "that contradicts the row's criticality; correct one";
        record.suspect(
            Target::Field(Field::Criticality),
            name,
            row.cell(*index),
            problem,
        );
    }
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

const CATEGORY_STEMS: &str = "risk risiko critical kritikal categor kategor class klasse group \
    gruppe function funktion priorit type";
const TICKS: [&str; 6] = ["✓", "✔", "☑", "✅", "x", "X"];
