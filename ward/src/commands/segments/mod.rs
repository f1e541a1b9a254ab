//! `ward segment …`: subnets, and the firewall rules for their boundaries.

mod check;
mod edit;
mod enforce;
mod entries;
mod export;
mod follow;
mod list;
mod port;
mod site;

use clap::{Args, Subcommand};

use self::edit::{AddArguments, EditArguments, RemoveArguments};
use self::enforce::EnforceArguments;
use self::entries::{AllowArguments, DisallowArguments};
use self::export::ExportArguments;
use self::follow::{FollowArguments, RegisterArguments};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;

/// What to do with segments.
#[derive(Debug, Subcommand)]
pub(crate) enum SegmentVerb {
    /// List the segments, and the subnets with devices that have none.
    List,
    /// Show a segment with its entries.
    Show(SegmentName),
    /// Add a segment, in audit mode: it blocks only by containment orders.
    Add(AddArguments),
    /// Change a segment. An option that is given replaces all its former values.
    Edit(EditArguments),
    /// Remove a segment that is in audit mode.
    Remove(RemoveArguments),
    /// Show which observed traffic it blocks, or would block. Changes nothing.
    ///
    /// Exits with 1 if forbidden traffic has passed the firewall.
    Check(SegmentOrBox),
    /// Permit connections over its boundary.
    Allow(AllowArguments),
    /// End an entry that `allow` has added.
    Disallow(DisallowArguments),
    /// Let firewalls block what it does not permit.
    ///
    /// Devices that are life support or of unknown criticality are left out unless they are
    /// included. `ward segment audit` undoes it.
    Enforce(EnforceArguments),
    /// Return a segment to audit mode, in which it blocks only by containment orders.
    ///
    /// A box in audit mode lets all traffic pass that is not Ward's, whatever is ordered.
    Audit(SegmentOrBox),
    /// Write the firewall rules of the segments and of containment orders.
    Export(ExportArguments),
    /// Load those rules into this router's nftables whenever they change. Needs root.
    ///
    /// It runs until it is stopped, and the rules then stay. So they do without the cluster.
    Follow(FollowArguments),
    /// Permit an application what `follow` and `export` need.
    Register(RegisterArguments),
}

#[derive(Args, Debug)]
pub(crate) struct SegmentName {
    /// The segment's name.
    name: String,
}

#[derive(Args, Debug)]
pub(crate) struct SegmentOrBox {
    /// The segment's name.
    name: String,
    /// Only for the port of this box, named as the edge of its device.
    #[arg(long = "box", value_name = "EDGE")]
    edge: Option<String>,
}

pub(super) async fn run(global: &GlobalOptions, verb: SegmentVerb) -> Result<(), Failure> {
    let client = &client(global)?;
    let format = global.format();
    match verb {
        SegmentVerb::List => list::list(client, format).await,
        SegmentVerb::Show(it) => list::show(client, format, &it.name).await,
        SegmentVerb::Add(arguments) => edit::add(client, format, arguments).await,
        SegmentVerb::Edit(arguments) => edit::edit(client, format, arguments).await,
        SegmentVerb::Remove(arguments) => edit::remove(client, format, &arguments).await,
        SegmentVerb::Check(SegmentOrBox { name, edge }) => match edge {
            Some(edge) => Box::pin(port::check(client, format, &name, &edge)).await,
            None => check::run(client, format, &name).await,
        },
        SegmentVerb::Allow(arguments) => entries::allow(client, format, arguments).await,
        SegmentVerb::Disallow(arguments) => entries::disallow(client, format, &arguments).await,
        SegmentVerb::Enforce(arguments) => enforce::enforce(client, format, &arguments).await,
        SegmentVerb::Audit(SegmentOrBox { name, edge }) => match edge {
            Some(edge) => Box::pin(port::audit(client, format, &name, &edge)).await,
            None => enforce::audit(client, format, &name).await,
        },
        SegmentVerb::Export(arguments) => export::run(client, &arguments).await,
        SegmentVerb::Follow(arguments) => follow::run(client, &arguments).await,
        SegmentVerb::Register(arguments) => follow::register(client, format, &arguments).await,
    }
}
