//! `ward node`: runs one KMS node, as the program `kms-server` does, or removes one.

use clap::{ArgGroup, Args, Subcommand};
use kms_server::NodeError;
use net::identity::NodeId;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::confirm::confirm_by_name;
use crate::error::{Failure, Reason};
use crate::node_names::NodeNames;
use crate::output::{Output, print};
use crate::runtime;
use crate::serve_arguments::ServeArguments;

/// What to do with the cluster's members.
#[derive(Debug, Subcommand)]
pub(crate) enum NodeVerb {
    /// Remove a node from the cluster permanently: its vote, its identity, its member id.
    Remove(RemoveArguments),
}

/// Which node.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("which").required(true).args(["number", "member"]))]
pub(crate) struct RemoveArguments {
    /// The N of node-N in `ward cluster status`.
    #[arg(value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) number: Option<u64>,
    /// Its member id, `node_id` of the status, for one that has no name any more.
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) member: Option<u64>,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

/// Runs a node until it is stopped.
pub(crate) fn serve(arguments: &ServeArguments, warnings: &[String]) -> Result<(), Failure> {
    let _log = common::version::start_log("node", &arguments.log, warnings);
    let config = kms_server::Config::load(&arguments.config).map_err(NodeError::from)?;
    runtime::block_on_threads_within(kms_server::node::BLOCKED_THREADS_TIMEOUT, async move {
        Ok(kms_server::run(config, arguments.supervised).await?)
    })
}

pub(crate) async fn remove(global: &GlobalOptions, which: RemoveArguments) -> Result<(), Failure> {
    let names = NodeNames::load(&global.data_dir)?;
    let node_id = match (which.number, which.member) {
        (Some(number), _) => names.id_of(number)?,
        (None, Some(member)) => member,
        (None, None) => {
            return Err(Failure::new(
                Reason::INVALID_ARGUMENT,
                "name the node by its N, or by --member ID",
            ));
        }
    };
    if !which.yes {
        let typed = which.number.unwrap_or(node_id).to_string();
        let effect = "After this the node is refused permanently. Its host can only join anew.";
        confirm_by_name("remove", &typed, effect)?;
    }

    let voters = client(global)?.remove_node(NodeId(node_id)).await?;
    let removed = Removed {
        id: names.number_of(node_id),
        node_id,
        voters: voters.into_iter().map(|voter| voter.0).collect(),
    };
    print(global.format(), &removed)
}

/// The removed node and the remaining voters, as shown.
#[derive(Serialize)]
struct Removed {
    /// The N of `node-N`; null for a node that has joined again since.
    id: Option<u64>,
    node_id: u64,
    /// The member ids of the voters that remain.
    voters: Vec<u64>,
}

impl Output for Removed {
    fn text(&self) -> String {
        let node_id = self.node_id;
        let voters = self.voters.len();
        let whom = match self.id {
            Some(number) => format!("node-{number} (member {node_id})"),
            None => format!("member {node_id}"),
        };
        format!("{whom} was removed; the cluster has {voters} voter(s) now\n")
    }
}
