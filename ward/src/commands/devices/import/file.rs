//! A list of devices in a file, and the mapping of its columns.

use std::path::Path;

use clap::Args;
use common::error::Error;
use inventory::import::{
    DeviceList, Mapping, StoredMappings, Target, implied_field, is_known_column,
};
use inventory::{Declared, Field};
use kms_client::Client;
use spreadsheet::{Origin, Sheet};

use crate::error::{Failure, Reason};
use crate::notices::print_plain;
use crate::output::{print_note, prompt};
use crate::table_file::{self, ReadArguments};
use crate::text::Table;

/// Corrections of the mapping.
#[derive(Args, Debug)]
pub(crate) struct MapArguments {
    #[arg(long, value_name = "COLUMN=FIELD", value_parser = assignment, help = map_help())]
    #[arg(long_help = format!("{}\n\n{JOINED_HELP}", map_help()))]
    map: Vec<(String, Target)>,
}

/// A table with its mapping.
pub(crate) struct DeviceFile {
    name: String,
    sheet: Sheet,
    stored: StoredMappings,
    pub(super) mapping: Mapping,
    /// Whether a person has stated the mapping, or there is nothing to decide.
    pub(super) is_confirmed: bool,
}

impl DeviceFile {
    /// Reads a file, and prints its mapping unless that is the kept one.
    pub(crate) async fn read(
        client: &Client,
        path: &Path,
        MapArguments { map }: &MapArguments,
        read: &ReadArguments,
    ) -> Result<Self, Failure> {
        let (name, bytes) = (path.display().to_string(), table_file::read(path)?);
        let stored = StoredMappings::load(client).await.unwrap_or_else(|error| {
            print_plain(format!("kept mappings are not read: {error}"));
            StoredMappings::default()
        });
        let is_column = |cell: &str| {
            let is_given = |(column, _): &(String, _)| Mapping::is_same_column(column, cell);
            is_known_column(cell) || stored.knows(cell) || map.iter().any(is_given)
        };
        let invalid = |problem: &str| Failure::new(Reason::INVALID_ARGUMENT, problem).of(&name);
        let sheet = Sheet::read(&bytes, &read.options(), Origin::Foreign, &is_column);
        let sheet = sheet.map_err(|error| invalid(&error.to_string()))?;
        let sheet = sheet.ok_or_else(|| invalid("no line names two or more columns"))?;
        sheet
            .check_not_empty()
            .map_err(|error| invalid(&error.to_string()))?;
        let mut mapping =
            Mapping::propose(&sheet.header.cells).map_err(|it| invalid(it.message()))?;
        let is_settled = stored.restore(&mut mapping) || mapping.is_literal();
        let before = mapping.clone();
        for (column, target) in map {
            mapping
                .set(column, *target)
                .map_err(|it| invalid(it.message()))?;
        }
        let is_news = !is_settled || mapping != before;
        let file = Self {
            is_confirmed: is_settled || !map.is_empty(),
            name,
            sheet,
            stored,
            mapping,
        };
        if is_news {
            file.print_mapping();
        }
        Ok(file)
    }

    fn print_mapping(&self) {
        let mut table = Table::new(&["COLUMN", "IS READ AS", "FOR EXAMPLE"]);
        for (index, (name, target)) in self.mapping.columns().iter().enumerate() {
            let mut cells = self
                .sheet
                .rows
                .iter()
                .filter_map(|row| row.cells.get(index));
            let example = cells.find(|cell| !cell.is_empty()).map_or("", |cell| cell);
            let example = example.chars().take(EXAMPLE_LETTERS_MAX).collect();
            let implied = implied_field(name).filter(|_| *target == Target::Ignored);
            let field = implied.map_or_else(|| target.to_string(), str::to_owned);
            table.row([name.clone(), field, example]);
        }
        print_note(table.text());
    }

    /// Lets a person correct the mapping until it is confirmed.
    pub(super) fn confirm(&mut self) -> Result<(), Failure> {
        loop {
            let answer = prompt("Import with this mapping? [y/N, or COLUMN=FIELD to correct it] ")?;
            let corrected = match &*answer.trim().to_lowercase() {
                "y" | "yes" => return Ok(()),
                "" | "n" | "no" => {
                    return Err(Failure::new(Reason::INTERRUPTED, "nothing was changed"));
                }
                _ => assignment(answer.trim()).and_then(|(column, target)| {
                    let set = self.mapping.set(&column, target);
                    set.map_err(|error| Error::invalid(error.to_string()))
                }),
            };
            match corrected {
                Ok(()) => self.print_mapping(),
                Err(problem) => print_plain(problem.to_string()),
            }
        }
    }

    pub(crate) fn list(&self) -> Result<DeviceList<'_>, Failure> {
        let checked = self
            .mapping
            .check()
            .and_then(|()| self.mapping.check_doubles(&self.sheet));
        checked.map_err(|error| Failure::from(error).of(&self.name))?;
        Ok(DeviceList::read(&self.sheet, &self.mapping))
    }

    /// Refuses to match rows by asset numbers that are not known: all would seem new.
    pub(crate) fn check_readable(&self, declared: &Declared) -> Result<(), Failure> {
        let has = |field| self.mapping.has(Target::Field(field));
        let mut in_document = Field::ALL.into_iter().filter(|it| it.is_in_document());
        if declared.lacks_documents && in_document.any(has) {
            let sentence = "nothing was changed: the devices' asset numbers and contacts could not \
                            be read; leave those columns out with --map 'COLUMN=ignore'";
            return Err(Failure::new(Reason::UNAVAILABLE, sentence));
        }
        Ok(())
    }

    /// Keeps the mapping for the next file with this header.
    pub(super) async fn store(&self, client: &Client) -> Result<(), common::error::Error> {
        self.stored.store(client, &self.mapping).await
    }
}

fn map_help() -> String {
    format!(
        "Read a column as a field, such as 'Tag No=asset_number'; may be repeated. The fields are \
         device, {}, and ignore. Others are read as proposed",
        Field::ALL.map(Field::as_str).join(", ")
    )
}

fn assignment(text: &str) -> Result<(String, Target), Error> {
    let (column, target) = text
        .rsplit_once('=')
        .ok_or_else(|| Error::invalid("write COLUMN=FIELD"))?;
    let target = target
        .parse::<Target>()
        .map_err(|it| Error::invalid(it.to_string()))?;
    Ok((column.trim().to_owned(), target))
}

const JOINED_HELP: &str = "Several columns for location or contact are joined. Two columns of one \
                           name with different values need this option.";

const EXAMPLE_LETTERS_MAX: usize = 40;
