//! `ward patch …`: the state of each advisory's fix on each device.

mod answers;
mod list;

use clap::Subcommand;
use findings::patch::WorkList;
use kms_client::Client;

use self::answers::{ImportArguments, SetArguments};
use self::list::Filter;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::output::print_note;
use crate::table_file::WriteArguments;

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum PatchVerb {
    /// List each advisory on each affected device with the state of its fix, the worst first.
    List(Filter),
    /// Record the state of a fix; it applies until the device has another version.
    #[command(alias = "set")]
    Edit(SetArguments),
    /// Write the same list as CSV, for the maintenance system.
    Export {
        #[command(flatten)]
        filter: Filter,
        #[command(flatten)]
        write: WriteArguments,
    },
    /// Read such a list back, with its columns state, due, work_order, note and new_version.
    ///
    /// Rows that nobody has edited change nothing, and an empty cell erases nothing. Rows that
    /// cannot be used are left out, and the exit status is then 1.
    ///
    /// A row names its device by `device` or `asset_number`, and its fix by `advisory` or
    /// `finding`. As a state, scheduled, patched, done and completed are also read.
    Import(ImportArguments),
}

pub(crate) async fn run(global: &GlobalOptions, verb: PatchVerb) -> Result<(), Failure> {
    let client = client(global)?;
    let format = global.format();
    match verb {
        PatchVerb::List(filter) => list::list(format, load(&client).await?, &filter),
        PatchVerb::Export { filter, write } => {
            list::export(format, load(&client).await?, &filter, &write)
        }
        PatchVerb::Edit(arguments) => {
            let list = Box::pin(WorkList::load(&client)).await?;
            answers::set(&client, format, &list, &arguments).await
        }
        PatchVerb::Import(arguments) => {
            let list = Box::pin(WorkList::load(&client)).await?;
            answers::import(&client, format, &list, &arguments).await
        }
    }
}

/// Loads the list for a reader, who must know what it may lack. A change repeats no such warning.
async fn load(client: &Client) -> Result<WorkList, Failure> {
    let list = Box::pin(WorkList::load(client)).await?;
    for warning in &list.warnings {
        print_note(format_args!("warning: {warning}"));
    }
    Ok(list)
}
