//! Which column of a file is which field, and what people have said that its values mean. A mapping
//! is kept for the header that it was made for.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use common::document::DocumentKind;
use common::error::Error;
use kms_client::Client;
use kms_client::documents::ColumnMapping;
use ring::digest::{SHA256, digest};
use spreadsheet::{Row, Sheet};

use super::criticality::{is_mark_column, is_negated_column};
use super::meaning::{Meaning, value_key};
use super::names::{self, DEVICE, PHONE, SUBLOCATION, column_rank, normal};
use super::rivals;
use super::status::StatusColumn;
use super::topic::Topic;
use crate::day::DateOrder;
use crate::declared::Stored;
use crate::edit::put;
use crate::field::Field;
use crate::limits::COLUMNS_MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The device's id in Ward.
    Device,
    /// A declared field. Several columns of a location, a contact, other names or an operating
    /// system are joined.
    Field(Field),
    /// A mark of life support, whatever the column is called.
    LifeSupport,
    /// Whether the device is in service, whatever the column is called.
    Status,
    /// No field. Its name may still make it a mark or a status.
    Ignored,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mapping {
    columns: Vec<(String, Target)>,
    /// The columns about which a person has decided.
    stated: BTreeSet<usize>,
    /// As [`ColumnMapping::values`]. The meanings are text, so that those of later versions stay.
    answers: BTreeMap<String, String>,
    /// What a person has stated about this file. It is not stored.
    pub date_order: Option<DateOrder>,
}

#[derive(Debug, Clone, Default)]
pub struct StoredMappings(BTreeMap<String, Stored<ColumnMapping>>);

impl Mapping {
    /// Proposes a mapping from the names of the columns. Empty names become `column 3` and so on.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for more than 512 columns.
    pub fn propose(header: &[String]) -> Result<Self, Error> {
        let named = header.iter().rposition(|name| !name.is_empty());
        let header = &header[..named.map_or(0, |last| last + 1)];
        if header.len() > COLUMNS_MAX {
            return Err(Error::invalid(format!(
                "it has more than {COLUMNS_MAX} columns, since its header has a cell in column {}: \
                 remove the columns that are not read",
                spreadsheet::cell::column_letters(header.len() - 1)
            )));
        }
        let mut mapping = Self {
            columns: Vec::new(),
            stated: BTreeSet::new(),
            answers: BTreeMap::new(),
            date_order: None,
        };
        for (index, name) in header.iter().enumerate() {
            let name = name.split_whitespace().collect::<Vec<_>>().join(" ");
            let name = if normal(&name).is_empty() || mapping.position(&name).is_some() {
                format!("{name} column {}", index + 1).trim().to_owned()
            } else {
                name
            };
            mapping.columns.push((name, Target::Ignored));
        }
        for field in Field::ALL {
            mapping.propose_best(field.spec().column_names, Target::Field(field));
        }
        mapping.propose_best(SUBLOCATION, Target::Field(Field::Location));
        mapping.propose_best(PHONE, Target::Field(Field::Contact));
        mapping.propose_best(DEVICE, Target::Device);
        // Elsewhere a name is a description, and an id the number on the device's label.
        let has = |names: &str| {
            names
                .split(' ')
                .any(|name| mapping.position(name).is_some())
        };
        let is_netbox = has("site standort") && has("role devicerole rolle geräterolle");
        let (name, target) = if is_netbox {
            ("name", Target::Device)
        } else {
            ("id", Target::Field(Field::AssetNumber))
        };
        if !mapping.has(target) {
            mapping.propose_best(name, target);
        }
        Ok(mapping)
    }

    /// As [`Mapping::propose`], and also reads the further columns that name the model or its
    /// operating system.
    pub(super) fn of_sheet(sheet: &Sheet) -> Result<Self, Error> {
        let mut mapping = Self::propose(&sheet.header.cells)?;
        if let Some(system) = mapping.column_of(Field::OperatingSystem) {
            for (index, (_, target)) in mapping.columns.iter_mut().enumerate() {
                if rivals::is_system_version(sheet, index, system) {
                    *target = Target::Field(Field::OperatingSystem);
                }
            }
        }

        mapping.propose_further(sheet);
        Ok(mapping)
    }

    /// Also needed after a correction, which may have displaced the column of the model.
    pub(super) fn propose_further(&mut self, sheet: &Sheet) {
        let model = self.column_of(Field::Model);

        for (index, (name, target)) in self.columns.iter_mut().enumerate() {
            // `check_doubles` decides about a second column with the same name.
            let is_double = !Self::is_same_column(name, sheet.header.cell(index));
            if *target != Target::Ignored || self.stated.contains(&index) || is_double {
                continue;
            }

            let is_model = model.is_some_and(|model| rivals::is_other_name(sheet, index, model));
            if is_model || rivals::may_be(name, Field::OtherNames) {
                *target = Target::Field(Field::OtherNames);
            } else if rivals::may_be(name, Field::OperatingSystem) {
                *target = Target::Field(Field::OperatingSystem);
            }
        }
    }

    /// Names the columns that may bear on the end of support, though their names do not settle it.
    pub(super) fn notes_on_support(&self) -> Vec<String> {
        let system = Target::Field(Field::OperatingSystem);
        let end = Target::Field(Field::EndOfSupport);

        let mut notes = Vec::new();
        for (index, (name, target)) in self.columns.iter().enumerate() {
            let is_among = |known: &str| names::rank(known, &normal(name)).is_some();
            if is_among(names::SYSTEM_PART) && self.has(system) && *target != system {
                notes.push(format!(
                    "if {name} is that of the operating system, use --map '{name}={system}'"
                ));
            } else if self.has(system) && self.is_unconfirmed_version(index) {
                notes.push(format!(
                    "{name} is not read as that of the operating system; if it is, use \
                     --map '{name}={system}'"
                ));
            } else if is_among(names::EOL_DATE) && !self.has(end) {
                notes.push(format!(
                    "if {name} is the end of the maker's support, use --map '{name}={end}'"
                ));
            }
        }
        notes
    }

    /// Whether a column is called only `Version`, and nobody has said of what.
    fn is_unconfirmed_version(&self, index: usize) -> bool {
        let (name, target) = &self.columns[index];
        normal(name) == "version"
            && *target != Target::Field(Field::OperatingSystem)
            && !self.stated.contains(&index)
    }

    pub(super) fn column_of(&self, field: Field) -> Option<usize> {
        self.columns
            .iter()
            .position(|it| it.1 == Target::Field(field))
    }

    fn propose_best(&mut self, names: &str, target: Target) {
        let free = self.columns.iter_mut().filter(|it| it.1 == Target::Ignored);
        let is_version = target == Target::Field(Field::SoftwareVersion);
        let ranked = free.filter_map(|it| Some((column_rank(names, &it.0, is_version)?, it)));
        if let Some((_, best)) = ranked.min_by_key(|(rank, _)| *rank) {
            best.1 = target;
        }
    }

    #[must_use]
    pub fn columns(&self) -> &[(String, Target)] {
        &self.columns
    }

    #[must_use]
    pub fn has(&self, target: Target) -> bool {
        self.columns.iter().any(|column| column.1 == target)
    }

    #[must_use]
    pub fn is_same_column(one: &str, other: &str) -> bool {
        normal(one) == normal(other)
    }

    /// Whether all columns have the names of Ward's own export, so that nobody needs to be asked.
    #[must_use]
    pub fn is_literal(&self) -> bool {
        self.columns.iter().all(|(name, target)| match target {
            Target::Ignored => names::is_derived(name),
            Target::LifeSupport | Target::Status => false,
            Target::Device | Target::Field(_) => normal(name) == normal(&target.to_string()),
        })
    }

    /// Gives a column a target, which another column then loses, unless it can be joined.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` if there is no such column.
    pub fn set(&mut self, column: &str, target: Target) -> Result<(), Error> {
        let Some(at) = self.position(column) else {
            return Err(self.missing(column));
        };
        if !target.has_several_columns() {
            let others = self.columns.iter_mut().filter(|it| it.1 == target);
            others.for_each(|other| other.1 = Target::Ignored);
        }
        self.columns[at].1 = target;
        self.stated.insert(at);
        Ok(())
    }

    /// Records what a value of a column means. That overrules what Ward knows of the value.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` if the column is missing, or its values cannot have this meaning.
    pub fn answer(&mut self, column: &str, value: &str, meaning: Meaning) -> Result<(), Error> {
        let Some(index) = self.position(column) else {
            return Err(self.missing(column));
        };
        let Some(topic) = self.topic(index) else {
            return Err(Error::invalid(format!(
                "the values of {column} have no meaning for Ward; first say what the column is, \
                 as with --map '{column}=life_support' or --map '{column}=status'"
            )));
        };
        if value_key(value).is_empty() {
            return Err(Error::invalid(format!(
                "an empty cell changes nothing; name a value of {column}"
            )));
        }

        let key = answer_key(column, value);
        if meaning == Meaning::Unknown {
            self.answers.remove(&key);
        } else if topic.meanings().contains(&meaning) {
            self.answers.insert(key, meaning.as_str().to_owned());
        } else {
            return Err(Error::invalid(format!(
                "a value of {column} cannot mean {}; use {}",
                meaning.as_str(),
                Meaning::alternatives(topic.meanings())
            )));
        }

        Ok(())
    }

    /// What a person has said that a value means.
    pub(super) fn meaning_of(&self, column: &str, value: &str) -> Option<Meaning> {
        self.answers.get(&answer_key(column, value))?.parse().ok()
    }

    /// What the values of a column are about, if they have a meaning.
    pub(super) fn topic(&self, index: usize) -> Option<Topic> {
        let (name, target) = self.columns.get(index)?;
        let status = StatusColumn::of(name);
        let mark = Topic::LifeSupport {
            is_negated: is_negated_column(name),
        };

        match target {
            Target::Device => None,
            Target::Field(field) => Topic::of_field(*field),
            Target::LifeSupport => Some(mark),
            Target::Status => Some(Topic::Status(status.unwrap_or(StatusColumn::Text))),
            Target::Ignored if is_mark_column(name) => Some(mark),
            Target::Ignored => status.map(Topic::Status),
        }
    }

    /// Refuses a mapping by which no row could be matched with a device.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT`.
    pub fn check(&self) -> Result<(), Error> {
        let keys = [Field::AssetNumber, Field::Serial, Field::Mac].map(Target::Field);
        if self.has(Target::Device) || keys.iter().any(|key| self.has(*key)) {
            return Ok(());
        }
        Err(Error::invalid(
            "no column says which device a row is; name one with --map 'COLUMN=asset_number', or \
             as device, serial or mac",
        ))
    }

    /// Refuses to guess between two columns of one name that have different values, as below a
    /// header of two rows, or in two tables side by side.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT`.
    pub fn check_doubles(&self, sheet: &Sheet) -> Result<(), Error> {
        let guessed = || {
            self.columns
                .iter()
                .enumerate()
                .filter(|(index, _)| !self.stated.contains(index))
        };
        for (first, (name, target)) in
            guessed().filter(|(_, column)| !column.1.has_several_columns())
        {
            for (second, (other, _)) in guessed() {
                let differs = |row: &Row| !["", row.cell(first)].contains(&row.cell(second));
                if Self::is_same_column(name, sheet.header.cell(second))
                    && sheet.rows.iter().any(differs)
                {
                    return Err(Error::invalid(format!(
                        "two columns are called {name}, and their values differ: choose with \
                         --map '{name}={target}' or --map '{other}={target}'; if two tables are \
                         side by side, move one below the other"
                    )));
                }
            }
        }
        Ok(())
    }

    /// Refuses to guess whose version follows the operating system. Taken for the product's, the 10
    /// of Windows would clear a device of most advisories.
    pub(super) fn check_version_after_system(&self, sheet: &Sheet) -> Result<(), Error> {
        let version = self.column_of(Field::SoftwareVersion);
        let next = self.column_of(Field::OperatingSystem).map(|at| at + 1);
        let Some(index) = version.filter(|at| next == Some(*at)) else {
            return Ok(());
        };
        let is_empty = sheet.rows.iter().all(|row| row.cell(index).is_empty());
        if is_empty || !self.is_unconfirmed_version(index) {
            return Ok(());
        }

        let name = &self.columns[index].0;
        let system = &self.columns[index - 1].0;
        Err(Error::invalid(format!(
            "{name} follows {system}, so it may be the system's or the product's: choose with \
             --map '{name}=operating_system' or --map '{name}=software_version'"
        )))
    }

    /// Refuses to guess between two columns that have different versions.
    pub(super) fn check_versions(&self, sheet: &Sheet) -> Result<(), Error> {
        let undecided = self.undecided_versions();
        let Some((&read, others)) = undecided.split_first() else {
            return Ok(());
        };

        for &column in others {
            if let Some(line) = rivals::line_of_other_version(sheet, column, read) {
                let one = &self.columns[read].0;
                let other = &self.columns[column].0;
                return Err(Error::invalid(format!(
                    "both {one} and {other} could be the version, and they differ in line {line}: \
                     choose the one that the makers' advisories name, with \
                     --map '{one}=software_version' or --map '{other}=software_version'"
                )));
            }
        }
        Ok(())
    }

    /// The columns of versions between which nobody has chosen; the one that is read comes first.
    fn undecided_versions(&self) -> Vec<usize> {
        let is_undecided = |index: &usize| !self.stated.contains(index);
        let is_rival = |index: &usize| {
            let (name, target) = &self.columns[*index];
            *target == Target::Ignored && rivals::may_be(name, Field::SoftwareVersion)
        };
        let others = Vec::from_iter(
            (0..self.columns.len())
                .filter(is_undecided)
                .filter(is_rival),
        );

        match self.column_of(Field::SoftwareVersion).filter(is_undecided) {
            Some(read) if !others.is_empty() => [vec![read], others].concat(),
            Some(_) | None => Vec::new(),
        }
    }

    fn missing(&self, column: &str) -> Error {
        let names: Vec<_> = self.columns.iter().map(|(name, _)| &**name).collect();
        let names = names.join(", ");

        Error::invalid(format!("no column is called {column}; there are {names}"))
    }

    #[must_use]
    pub fn position(&self, column: &str) -> Option<usize> {
        let mut names = self.columns.iter();
        names.position(|(name, _)| Self::is_same_column(name, column))
    }

    /// The name of its document, which does not depend on the order of the columns.
    fn name(&self) -> String {
        let mut names: Vec<_> = self.columns.iter().map(|(name, _)| normal(name)).collect();
        names.sort();
        hex::encode(&digest(&SHA256, names.join("\n").as_bytes()).as_ref()[..8])
    }

    fn body(&self) -> ColumnMapping {
        // Versions that agree in this file may differ in the next, and a person must then choose.
        let undecided = self.undecided_versions();
        let columns = self.columns.iter().enumerate();
        let columns = columns.filter(|(index, _)| !undecided.contains(index));
        let columns = columns.map(|(_, (name, target))| (normal(name), target.to_string()));
        ColumnMapping {
            columns: columns.collect(),
            values: self.answers.clone(),
        }
    }
}

impl StoredMappings {
    /// Reads all of them.
    ///
    /// # Errors
    ///
    /// As [`Client::list_documents`].
    pub async fn load(client: &Client) -> Result<Self, Error> {
        let documents = client.list_documents(DocumentKind::Mapping).await?;
        let stored = documents.into_iter().map(|document| {
            let unreadable = Stored {
                revision: document.revision,
                ..Stored::default()
            };
            let stored = Stored::parse(&document).unwrap_or(unreadable);
            (document.name, stored)
        });
        Ok(Self(stored.collect()))
    }

    /// Whether any of them has a target for this column.
    #[must_use]
    pub fn knows(&self, column: &str) -> bool {
        let column = normal(column);
        let mut all = self.0.values();
        all.any(|stored| stored.value.columns.contains_key(&column))
    }

    /// Replaces a proposal by the mapping that is kept for its header, and returns whether there
    /// is one. Otherwise it takes what applies of the one that shares most of its columns.
    pub fn restore(&self, mapping: &mut Mapping) -> bool {
        let shared = |stored: &&Stored<ColumnMapping>| {
            let columns = stored.value.columns.keys();
            columns.filter(|it| mapping.position(it).is_some()).count()
        };
        let own = self.0.get(&mapping.name());
        let own = own.filter(|stored| !stored.value.columns.is_empty());
        let similar = self.0.values().max_by_key(shared);
        let similar = similar.filter(|stored| 2 * shared(stored) > mapping.columns.len());
        for (column, target) in own.or(similar).iter().flat_map(|it| &it.value.columns) {
            if let Ok(target) = target.parse() {
                // A similar header lacks some columns.
                let _ = mapping.set(column, target);
            }
        }

        // A similar header may be of another system, in which the same code means something else.
        match own {
            Some(stored) => mapping.answers.clone_from(&stored.value.values),
            None => mapping.stated.clear(),
        }

        own.is_some()
    }

    /// Keeps a mapping for its header, unless it is kept already.
    ///
    /// # Errors
    ///
    /// As [`Client::put_document`].
    pub async fn store(&self, client: &Client, mapping: &Mapping) -> Result<(), Error> {
        let name = mapping.name();
        let body = mapping.body();
        let stored = self.0.get(&name);
        if stored.is_some_and(|stored| stored.value == body) {
            return Ok(());
        }
        let revision = stored.map_or(0, |stored| stored.revision);
        put(client, DocumentKind::Mapping, &name, &body, revision).await?;
        Ok(())
    }
}

impl Target {
    fn has_several_columns(self) -> bool {
        match self {
            Self::Device => false,
            Self::Field(field) => matches!(
                field,
                Field::Location | Field::Contact | Field::OtherNames | Field::OperatingSystem
            ),
            Self::LifeSupport | Self::Status | Self::Ignored => true,
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Device => "device",
            Self::Field(field) => field.as_str(),
            Self::LifeSupport => "life_support",
            Self::Status => "status",
            Self::Ignored => "ignore",
        })
    }
}

impl FromStr for Target {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let fields = Field::ALL.map(Self::Field);
        let others = [Self::LifeSupport, Self::Status, Self::Ignored];
        let all = [&[Self::Device][..], &fields, &others].concat();
        let name = if text.trim().is_empty() {
            "ignore"
        } else {
            text
        };
        let found = all
            .iter()
            .find(|it| normal(&it.to_string()) == normal(name));
        found.copied().ok_or_else(|| {
            let names: Vec<_> = all.iter().map(Self::to_string).collect();
            Error::invalid(format!(
                "{text} is not a field; use one of {}",
                names.join(", ")
            ))
        })
    }
}

fn answer_key(column: &str, value: &str) -> String {
    format!("{}:{}", normal(column), value_key(value))
}
