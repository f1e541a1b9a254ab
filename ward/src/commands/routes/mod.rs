//! `ward route …` and `ward service …`: the routes and services that the cluster stores.

mod all_origins;
mod boxes;
pub(super) mod delivery;
mod edit;
mod enforce;
mod import;
mod list;
mod other_origin;
mod outcome;
mod reverse;
mod service_check;
pub(super) mod services;
mod status;

use clap::Subcommand;

use self::outcome::Editor;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::file_routes::AllRoutesOption;
use crate::table_file::WriteArguments;

/// What to do with routes.
#[derive(Debug, Subcommand)]
pub(crate) enum RouteVerb {
    /// Connect a device to a service; enrols the device if it is new.
    ///
    /// The service comes first: `ward service add`. Exits with 1 if a gateway cannot apply the
    /// route. No connection of another route is touched.
    ///
    /// With --reverse, servers connect to the device instead, as for DICOM C-MOVE.
    Add(edit::AddArguments),
    /// Add and change many routes from a CSV file, all or nothing.
    ///
    /// The columns are device, protocol, edge, listen, from and service, in any order. Optional:
    /// profile, allow_hl7 and the other rules, allow_mode, replay_kib, tcp_user_timeout_seconds,
    /// and upstream, which adds a service that is missing. Routes that are not in the file stay as
    /// they are.
    ///
    /// Separate several addresses in `from` by blanks. `protocol` and `edge` may be missing.
    /// `upstream` never changes a service. Other columns are ignored and named. A missing optional
    /// column leaves that option as it is.
    Import(import::ImportArguments),
    /// List routes, and whether the gateways have applied them.
    ///
    /// A terminal also gets the routes of `ward up --route` and of gateway.toml. They have no state
    /// that --state selects.
    List {
        #[command(flatten)]
        filter: list::ListArguments,
        #[command(flatten)]
        all: AllRoutesOption,
    },
    /// Show the routes of one device.
    Show(edit::RouteName),
    /// Change a route; only the fields that are given change.
    Edit(edit::EditArguments),
    /// Remove a route; the device stays enrolled, and its archive stays.
    Remove(edit::RemoveArguments),
    /// Write routes as CSV that `import` reads.
    ///
    /// Reverse routes are not in the file, and an import leaves them as they are.
    Export {
        #[command(flatten)]
        filter: list::ListArguments,
        /// Propose rules in audit mode, from what the devices of each model have sent.
        ///
        /// Enforced rules stay as they are. Read the column `review` before you import the file.
        #[arg(long)]
        learned: bool,
        #[command(flatten)]
        write: WriteArguments,
    },
}

pub(super) async fn run(global: &GlobalOptions, verb: RouteVerb) -> Result<(), Failure> {
    let client = &client(global)?;
    let format = global.format();
    let editor = &Editor { client, format };
    match verb {
        RouteVerb::Add(arguments) => edit::add(editor, arguments).await,
        RouteVerb::Import(arguments) => import::run(client, format, &arguments).await,
        RouteVerb::List { filter, all } if all.applies() => {
            all_origins::list(client, format, &filter, all).await
        }
        RouteVerb::List { filter, .. } => {
            list::list(client, format, &filter).await?;
            all_origins::note_unlisted(client, &filter).await;
            Ok(())
        }
        RouteVerb::Show(name) => list::show(client, format, &name).await,
        RouteVerb::Edit(arguments) => edit::edit(editor, arguments).await,
        RouteVerb::Remove(arguments) => edit::remove(editor, arguments).await,
        RouteVerb::Export {
            filter,
            learned,
            write,
        } => {
            list::export(client, &filter, learned, &write).await?;
            all_origins::note_unexported(client, &filter).await;
            Ok(())
        }
    }
}
