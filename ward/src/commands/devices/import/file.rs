//! A list of devices in a file, and the mapping of its columns.

use std::path::Path;

use clap::Args;
use common::error::Error;
use inventory::Field;
use inventory::import::{DeviceList, MappedFile, StoredMappings, Target, implied_field};
use kms_client::Client;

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
    pub(crate) mapped: MappedFile,
}

impl DeviceFile {
    /// Reads a file, and prints its mapping unless that is the kept one.
    pub(crate) async fn read(
        client: &Client,
        path: &Path,
        MapArguments { map }: &MapArguments,
        read: &ReadArguments,
    ) -> Result<Self, Failure> {
        let name = path.display().to_string();
        let bytes = table_file::read(path)?;
        let stored = StoredMappings::load(client).await.unwrap_or_else(|error| {
            print_plain(format!("kept mappings are not read: {error}"));
            StoredMappings::default()
        });
        let mapped = MappedFile::read(&bytes, &read.options(), stored, map);
        let mapped = mapped.map_err(|error| Failure::from(error).of(&name))?;
        let file = Self { name, mapped };
        if file.mapped.has_new_mapping {
            file.print_mapping();
        }
        Ok(file)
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
