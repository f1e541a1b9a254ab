//! Rows of one file that have the same key or device.

use std::borrow::Cow;

use super::planned_row::{Outcome, PlannedRow};
use super::record::{Record, key_text};
use super::replacement::are_different_models;
use crate::field::{Field, Fields};

/// Stores nothing that another row has too: nobody can tell which is right.
pub(super) fn resolve_doubles(rows: &mut [PlannedRow], records: &[Cow<'_, Record>]) {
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
            let group: Vec<_> = [*first].into_iter().chain(rivals.map(|it| it.2)).collect();
            rest = &rest[group.len()..];

            for &index in &group {
                if let Some(other) = rival(field, index, &group, records) {
                    resolve(
                        &mut rows[index],
                        field,
                        &records[index],
                        records[other].line,
                    );
                }
            }
        }
    }
}

pub(super) fn vendor_stem(fields: &Fields) -> String {
    let mut phrases = fields.get(Field::Vendor).split_whitespace();
    super::names::normal(phrases.next().unwrap_or_default())
}

/// Another row of a group with one key. A maker may number the devices of each model from one.
fn rival(
    field: Option<Field>,
    index: usize,
    group: &[usize],
    records: &[Cow<'_, Record>],
) -> Option<usize> {
    let model = |index: usize| records[index].fields.get(Field::Model);
    let depends_on_model =
        field == Some(Field::Serial) && group.len() <= MODELS_WITH_ONE_SERIAL_MAX;

    let mut others = group.iter().copied().filter(|other| *other != index);
    others.find(|other| !depends_on_model || !are_different_models(model(index), model(*other)))
}

/// Leaves out a key that the row in `line` has too, or the row if nothing else identifies it.
fn resolve(row: &mut PlannedRow, field: Option<Field>, record: &Record, line: usize) {
    let problem =
        |name: &str, value: &str| format!("{name} {value} is also in line {line}: correct one");

    match field {
        Some(field) if row.changes(field) => {
            let value = record.fields.get(field);
            let problem = problem(field.as_str(), value);

            if row.outcome == Outcome::New && record.name() == value {
                row.refuse(problem);
            } else {
                row.leave_out(field, problem);
            }
        }
        None if matches!(row.outcome, Outcome::New | Outcome::Differs) => {
            row.refuse(problem("device", &row.device));
        }
        Some(_) | None => {}
    }
}

/// Of identical rows the first counts. Returns the indexes of the rows that count.
fn refuse_repeats(rows: &mut [PlannedRow], records: &[Cow<'_, Record>]) -> Vec<usize> {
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

/// A serial that more rows have is a filler. This also bounds the comparisons of models.
const MODELS_WITH_ONE_SERIAL_MAX: usize = 16;
