//! The verbs and options of `ward model`.

use std::path::PathBuf;

use clap::{ArgGroup, ArgMatches, Args, Command, FromArgMatches, Subcommand};
use inventory::edit::Changes;
use inventory::import::Target;
use inventory::{FIELDS, Field};

use crate::field_options::{given, option};
use crate::table_file::{DateArguments, ReadArguments, WriteArguments, assignment};

/// What to do with models.
#[derive(Debug, Subcommand)]
pub(crate) enum ModelVerb {
    /// List the models of all devices, with what is declared of them.
    List,
    /// Show what is declared of a model, and its devices.
    Show(ModelName),
    /// Declare something of all devices of a model, also of those that come later.
    ///
    /// Only the options that are given change, and '' empties one. What is declared of a device
    /// itself comes first.
    #[command(alias = "add", alias = "set")]
    Edit(EditArguments),
    /// Remove all that is declared of a model. Its devices stay.
    Remove(ModelName),
    /// Write a CSV file with one row for each model, to fill in and import.
    Export(WriteArguments),
    /// Read a list with one row for each model. An empty cell changes nothing, and names are added.
    Import(ImportArguments),
}

/// Which model.
#[derive(Args, Debug)]
pub(crate) struct ModelName {
    /// Its name as its devices have it, or one of its other names.
    pub(super) model: String,
    /// Its manufacturer [default: that of its devices].
    #[arg(long, alias = "manufacturer")]
    pub(super) vendor: Option<String>,
}

/// Which model, and what changes.
#[derive(Args, Debug)]
pub(crate) struct EditArguments {
    #[command(flatten)]
    pub(super) name: ModelName,
    #[command(flatten)]
    pub(super) values: FieldArguments,
}

/// Which file.
#[derive(Args, Debug)]
pub(crate) struct ImportArguments {
    /// The CSV or .xlsx file; `-` is standard input.
    pub(super) file: PathBuf,
    /// Only show what would change.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Read a column as one that `ward model export` writes, such as 'Platform=operating_system';
    /// may be repeated.
    #[arg(long, value_name = "COLUMN=FIELD", value_parser = assignment)]
    pub(super) map: Vec<(String, Target)>,
    #[command(flatten)]
    pub(super) dates: DateArguments,
    #[command(flatten)]
    pub(super) read: ReadArguments,
}

/// An option for each field of a model, of which one is required.
#[derive(Debug)]
pub(super) struct FieldArguments(pub(super) Changes);

impl Args for FieldArguments {
    fn augment_args(command: Command) -> Command {
        let rows = FIELDS
            .iter()
            .filter(|row| Field::OF_MODEL.contains(&row.field));
        let group = ArgGroup::new("fields").multiple(true).required(true);
        command
            .args(rows.map(option))
            .group(group.args(Field::OF_MODEL.map(Field::as_str)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for FieldArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(given(matches, &Field::OF_MODEL)))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.extend(given(matches, &Field::OF_MODEL));
        Ok(())
    }
}
