//! `ward unseal`: undoes `ward seal`, or enters a share at a node that started sealed.

use std::path::{Path, PathBuf};

use clap::Args;
use common::text::counted;
use kms_server::{Config, NodeError};
use serde::Serialize;

use super::manual;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::output::{Output, print};
use crate::{runtime, shares};

/// Which of the two.
#[derive(Args, Debug)]
pub(crate) struct UnsealArguments {
    /// Enter one share, without echo; if standard input is no terminal, a line of it.
    ///
    /// Each holder runs this on the host of any running node, as that node's user. One node
    /// collects the shares for at most ten minutes, in memory, and then unseals all members.
    #[arg(long, requires = "config")]
    shares: bool,
    /// The node.toml of this host's node.
    #[arg(long, value_name = "FILE", requires = "shares")]
    pub(crate) config: Option<PathBuf>,
    /// The member that collects, the same for all holders [default: the lowest id].
    #[arg(long, value_name = "N", requires = "shares",
          value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) at: Option<u64>,
}

/// Undoes `ward seal`.
pub(crate) async fn by_hand(global: &GlobalOptions) -> Result<(), Failure> {
    manual::unseal(global, &client(global)?).await
}

/// Reads one share, and passes it to the node of this host.
pub(crate) fn with_share(
    global: &GlobalOptions,
    config: &Path,
    at: Option<u64>,
) -> Result<(), Failure> {
    let config = Config::load(config).map_err(NodeError::from)?;
    let share = shares::read_one()?;
    let submit = async { Ok(kms_server::node::submit_share(&config, &share, at).await?) };
    let progress = runtime::block_on(submit)?;
    let view = ProgressView {
        collector: progress.collector,
        received: progress.received,
        threshold: progress.threshold,
        expires_s: progress.expires_in.as_secs(),
        unsealed: progress.unsealed,
    };
    print(global.format(), &view)
}

#[derive(Serialize)]
struct ProgressView {
    collector: u64,
    received: u32,
    threshold: u32,
    expires_s: u64,
    /// After the last share: the members that have received the root key.
    unsealed: Vec<u64>,
}

impl Output for ProgressView {
    fn text(&self) -> String {
        let received = self.received;
        let threshold = self.threshold;
        let has = format!(
            "node-{} has {received} of {threshold} shares",
            self.collector
        );
        if received < threshold {
            let missing = counted((threshold - received).into(), "more share");
            return format!("{has}; enter {missing} within {} s\n", self.expires_s);
        }
        let nodes = self.unsealed.iter().map(|id| format!("node-{id}"));
        format!(
            "{has}; unsealed: {}\n",
            nodes.collect::<Vec<_>>().join(", ")
        )
    }
}
