//! A list with one row for each model.

use std::collections::BTreeMap;

use common::error::Error;
use serde::Serialize;
use spreadsheet::{Account, Options, Outcome, line_list};

use super::file::MappedFile;
use super::list::DeviceList;
use super::mapping::{Mapping, StoredMappings, Target};
use super::names::{normal, rank};
use super::planned_row::Change;
use super::record::Record;
use crate::day::DateOrder;
use crate::edit::Changes;
use crate::field::{Field, with_names};
use crate::model;
use crate::profile::{Profile, Profiles};
use crate::row::Row;

/// What a list of models changes.
#[derive(Debug)]
pub struct ModelPlan {
    /// The new and the changed profiles.
    pub changed: Vec<Profile>,
    /// The values that they lose.
    pub replaced: Vec<Replaced>,
    pub account: Account,
}

/// A value of a model, and that which a list gives it instead.
#[derive(Debug, Serialize)]
pub struct Replaced {
    /// Its vendor and name.
    pub model: String,
    #[serde(flatten)]
    pub change: Change,
}

/// The rows about one model.
#[derive(Default)]
struct Group {
    before: Profile,
    changes: Changes,
    lines: Vec<usize>,
    contradicted: Option<Field>,
}

impl ModelPlan {
    /// Reads a list. `corrections` are as in [`MappedFile::read`].
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a file without a column of models, or without anything about them.
    pub fn read_file(
        bytes: &[u8],
        options: &Options,
        corrections: &[(String, Target)],
        date_order: Option<DateOrder>,
    ) -> Result<MappedFile, Error> {
        let mut file = MappedFile::read(bytes, options, StoredMappings::default(), corrections)?;
        let mapping = &mut file.mapping;
        mapping.date_order = date_order;

        let proposed = mapping.columns().to_vec();
        for (column, target) in proposed {
            let is_corrected = corrections
                .iter()
                .any(|it| Mapping::is_same_column(&it.0, &column));
            if !is_corrected && rank(ORDER_NUMBERS, &normal(&column)).is_some() {
                mapping.set(&column, Target::Field(Field::OtherNames))?;
            } else if target != Target::Ignored && !is_read(target) {
                mapping.set(&column, Target::Ignored)?;
            }
        }

        let has = |field| mapping.has(Target::Field(field));
        if !has(Field::Model) || !Field::OF_MODEL.into_iter().any(has) {
            return Err(Error::invalid(format!(
                "it needs the column model and one of {}; name them with --map 'COLUMN=FIELD'",
                Field::OF_MODEL.map(Field::as_str).join(", ")
            )));
        }

        mapping.check_doubles(&file.sheet)?;
        Ok(file)
    }

    /// Compares a list with what is declared. An empty cell changes nothing, and names are only
    /// added.
    #[must_use]
    pub fn new(file: &MappedFile, profiles: &Profiles, rows: &[Row]) -> Self {
        let list = DeviceList::read(&file.sheet, &file.mapping);
        let mut profiles = profiles.clone();
        let mut groups = BTreeMap::new();
        let mut decisions = Vec::new();
        for record in &list.records {
            decisions.push(match add(record, &mut groups, &mut profiles, rows) {
                Ok(()) => Outcome::Taken.at(record.line, ""),
                Err(error) => Outcome::Refused.at(record.line, error.message()),
            });
        }

        let mut changed = Vec::new();
        let mut replaced = Vec::new();
        for group in groups.values() {
            match group.after() {
                Ok(after) if after == group.before => {}
                Ok(after) => {
                    replaced.extend(replacements(&group.before, &after));
                    changed.push(after);
                }
                Err(error) => {
                    let refuse = |line: &usize| Outcome::Refused.at(*line, error.message());
                    decisions.extend(group.lines.iter().map(refuse));
                }
            }
        }
        changed.sort_by_cached_key(model::title);
        replaced.sort_by(|one, other| one.model.cmp(&other.model));

        let field_of = |index: usize| {
            let (_, target) = file.mapping.columns().get(index)?;
            is_read(*target).then(|| target.to_string())
        };
        let mut account = file.sheet.account(decisions.into_iter(), field_of);
        if let Some(days) = &list.days {
            days.add_to(&mut account);
        }
        account
            .assumed
            .notes
            .extend(file.mapping.notes_on_support());

        Self {
            changed,
            replaced,
            account,
        }
    }
}

impl Group {
    fn after(&self) -> Result<Profile, Error> {
        match self.contradicted {
            None => model::changed(&self.before, &self.changes),
            Some(field) => Err(Error::invalid(format!(
                "{} are about one model, and differ in {}: make them one row",
                line_list(&self.lines),
                field.as_str()
            ))),
        }
    }
}

/// Adds a row to the group of its model, which is known by the name of its document.
fn add(
    record: &Record,
    groups: &mut BTreeMap<String, Group>,
    profiles: &mut Profiles,
    rows: &[Row],
) -> Result<(), Error> {
    if let Some(problem) = problem(record) {
        return Err(Error::invalid(problem.clone()));
    }

    let cell = |field| record.fields.get(field);
    let before = model::find(profiles, rows, cell(Field::Vendor), cell(Field::Model))?;
    let group = groups.entry(before.name.clone()).or_insert_with(|| {
        // A later row may spell the vendor of a new model otherwise.
        profiles.insert(before.clone());
        Group {
            before,
            ..Group::default()
        }
    });

    group.lines.push(record.line);
    for field in Field::OF_MODEL
        .into_iter()
        .filter(|field| !cell(*field).is_empty())
    {
        if field == Field::OtherNames {
            let known = group.before.get(field).to_owned();
            let names = group.changes.entry(field).or_insert(known);
            *names = with_names(names, cell(field));
            continue;
        }

        let earlier = group.changes.insert(field, cell(field).to_owned());
        if earlier.is_some_and(|earlier| earlier != cell(field)) {
            group.contradicted = Some(field);
        }
    }
    Ok(())
}

fn replacements(before: &Profile, after: &Profile) -> impl Iterator<Item = Replaced> {
    let is_replaced = |field: &Field| {
        *field != Field::OtherNames && !["", after.get(*field)].contains(&before.get(*field))
    };
    let fields = Field::OF_MODEL.into_iter().filter(is_replaced);
    fields.map(|field| Replaced {
        model: model::title(after),
        change: Change {
            field,
            before: before.get(field).to_owned(),
            after: after.get(field).to_owned(),
        },
    })
}

/// The first reason why a row cannot be taken whole.
fn problem(record: &Record) -> Option<&String> {
    let suspect = record.suspects.iter().find(|it| is_read(it.target));
    let unusable = record
        .unusable
        .iter()
        .find(|it| is_read(Target::Field(it.0)));

    record
        .problem
        .as_ref()
        .or(suspect.map(|it| &it.problem))
        .or(unusable.map(|it| &it.1))
}

fn is_read(target: Target) -> bool {
    let mut fields = [Field::Vendor, Field::Model]
        .into_iter()
        .chain(Field::OF_MODEL);
    fields.any(|field| target == Target::Field(field))
}

const ORDER_NUMBERS: &str = "order# ordernumbers bestell# bestellnummern";
