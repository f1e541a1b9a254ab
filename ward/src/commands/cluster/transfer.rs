//! `ward cluster transfer-leadership`.

use clap::Args;
use net::identity::NodeId;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::node_names::NodeNames;
use crate::output::{Output, print};

/// The new leader.
#[derive(Args, Debug)]
pub(crate) struct TransferArguments {
    /// The N of node-N in `ward cluster status` [default: the most suitable node].
    #[arg(long, alias = "to", value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) new_leader: Option<u64>,
}

pub(crate) async fn run(global: &GlobalOptions, whom: TransferArguments) -> Result<(), Failure> {
    let names = NodeNames::load(&global.data_dir)?;
    let to = whom
        .new_leader
        .map(|number| names.id_of(number))
        .transpose()?;
    let transfer = client(global)?.transfer_leadership(to.map(NodeId)).await?;
    let leads = LeaderView {
        leader: names.number_of(transfer.leader.0),
        node_id: transfer.leader.0,
        moved: transfer.moved(),
    };
    print(global.format(), &leads)
}

/// Who leads now, as shown.
#[derive(Serialize)]
struct LeaderView {
    /// The N of `node-N`.
    leader: Option<u64>,
    /// What the cluster knows it by.
    node_id: u64,
    /// Whether another one did before.
    moved: bool,
}

impl Output for LeaderView {
    fn text(&self) -> String {
        let who = match self.leader {
            Some(number) => format!("node-{number}"),
            None => format!("member {}", self.node_id),
        };
        if self.moved {
            format!("{who} leads now\n")
        } else {
            format!("{who} leads already; nothing was changed\n")
        }
    }
}
