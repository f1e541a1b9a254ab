//! A list of devices in a file, and the mapping of its columns.

use std::path::Path;

use clap::Args;
use common::error::Error;
use common::text::counted_ungrouped;
use inventory::Field;
use inventory::import::{
    DeviceList, ListedValue, MappedFile, Meaning, StoredMappings, Target, implied_field,
};
use kms_client::Client;
use spreadsheet::cell::quoted;

use crate::error::{Failure, Reason};
use crate::notices::print_plain;
use crate::output::{print_note, prompt};
use crate::table_file::{self, DateArguments, ReadArguments, assignment};
use crate::text::Table;

/// Corrections of the mapping.
#[derive(Args, Debug)]
pub(crate) struct MapArguments {
    #[arg(long, value_name = "COLUMN=FIELD", value_parser = assignment, help = map_help())]
    #[arg(long_help = format!("{}\n\n{JOINED_HELP}", map_help()))]
    map: Vec<(String, Target)>,
    /// Say what a value means, such as 'Life Support:LS=yes'; may be repeated.
    ///
    /// An import lists the values that Ward does not know with their possible answers, and keeps
    /// the answers with the mapping. The answer `unknown` removes a kept one.
    #[arg(long, value_name = "COLUMN:VALUE=ANSWER", value_parser = value_answer)]
    value: Vec<(String, Meaning)>,
}

/// A table with its mapping.
pub(crate) struct DeviceFile {
    name: String,
    pub(crate) mapped: MappedFile,
}

impl DeviceFile {
    /// Reads a file, and prints its mapping unless that is the kept one.
    pub(crate) async fn read(
        client: &Client,
        path: &Path,
        MapArguments { map, value }: &MapArguments,
        read: &ReadArguments,
        dates: &DateArguments,
    ) -> Result<Self, Failure> {
        let name = path.display().to_string();
        let bytes = table_file::read(path)?;
        let stored = StoredMappings::load(client).await.unwrap_or_else(|error| {
            print_plain(format!("kept mappings are not read: {error}"));
            StoredMappings::default()
        });
        let mapped = MappedFile::read(&bytes, &read.options(), stored, map);
        let mapped = mapped.map_err(|error| Failure::from(error).of(&name))?;
        let mut file = Self { name, mapped };
        file.mapped.mapping.date_order = dates.order();
        if file.mapped.has_new_mapping {
            file.print_mapping();
        }

        for (cell, meaning) in value {
            let answered = file.answer(cell, *meaning);
            answered.map_err(|error| Failure::from(error).of(&file.name))?;
        }

        Ok(file)
    }

    /// Gives `COLUMN:VALUE` a meaning. Both parts may have colons of their own.
    fn answer(&mut self, cell: &str, meaning: Meaning) -> Result<(), Error> {
        let mapping = &mut self.mapped.mapping;
        let colons = cell.rmatch_indices(':');
        let mut splits = colons.map(|(at, _)| (&cell[..at], &cell[at + 1..]));

        let (column, value) = splits
            .find(|(column, _)| mapping.position(column).is_some())
            .or_else(|| cell.split_once(':'))
            .ok_or_else(|| Error::invalid(VALUE_FORM))?;

        mapping.answer(column, value, meaning)
    }

    /// Lets a person say what the unknown values mean.
    pub(super) fn request_meanings(&mut self) -> Result<(), Failure> {
        let values = unknown_values(&self.list()?);

        for value in values {
            let Some(meaning) = request_meaning(&value)? else {
                break;
            };
            self.mapped
                .mapping
                .answer(&value.column, &value.value, meaning)?;
        }

        Ok(())
    }

    fn print_mapping(&self) {
        let mut table = Table::new(&["COLUMN", "IS READ AS", "FOR EXAMPLE"]);
        for (index, (name, target)) in self.mapped.mapping.columns().iter().enumerate() {
            let implied = implied_field(name).filter(|_| *target == Target::Ignored);
            let field = implied.map_or_else(|| target.to_string(), str::to_owned);
            table.row([name.clone(), field, self.mapped.example(index)]);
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
                    let set = self.mapped.mapping.set(&column, target);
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
        let list = self.mapped.list();
        list.map_err(|error| Failure::from(error).of(&self.name))
    }
}

pub(super) fn unknown_values(list: &DeviceList<'_>) -> Vec<ListedValue> {
    let unknown = list
        .questions()
        .filter(|value| value.meaning == Meaning::Unknown);

    unknown.cloned().collect()
}

/// `None` if the person wants no further question.
fn request_meaning(value: &ListedValue) -> Result<Option<Meaning>, Failure> {
    print_plain(format!(
        "{} is {} in {}, first in line {}. {}",
        value.column,
        quoted(&value.value),
        counted_ungrouped(value.rows, "row"),
        value.first_line,
        value.question
    ));

    let meanings = Meaning::alternatives(value.meanings);
    loop {
        let typed = prompt(&format!("Type {meanings} [Enter skips it, q skips all]: "))?;
        if typed.is_empty() || typed.trim() == "q" {
            return Ok(None);
        }
        if typed.trim().is_empty() {
            return Ok(Some(Meaning::Unknown));
        }
        if let Ok(meaning) = typed.parse::<Meaning>()
            && value.meanings.contains(&meaning)
        {
            return Ok(Some(meaning));
        }
    }
}

fn value_answer(text: &str) -> Result<(String, Meaning), Error> {
    let (cell, meaning) = text
        .rsplit_once('=')
        .ok_or_else(|| Error::invalid(VALUE_FORM))?;

    Ok((cell.to_owned(), meaning.parse()?))
}

fn map_help() -> String {
    format!(
        "Read a column as a field, such as 'Tag No=asset_number'; may be repeated. The fields are \
         device, {}, life_support, status, and ignore. Others are read as proposed",
        Field::ALL.map(Field::as_str).join(", ")
    )
}

const VALUE_FORM: &str = "write COLUMN:VALUE=ANSWER, such as 'Life Support:LS=yes'";
const JOINED_HELP: &str = "Several columns for location, contact, other_names or operating_system \
    are joined. Two columns of one name, or of versions, need this option if their values differ.";
