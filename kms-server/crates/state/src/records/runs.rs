//! The runs of a gateway, by which the cluster notices several hosts with one identity
//! (docs/adr/0105-cloned-gateways.md).

use core::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The time in which one process acknowledges a gateway's orders.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayRun {
    /// Drawn at random by the process.
    pub id: u64,
    /// Where its report came from, so that an operator finds the host.
    pub address: Option<IpAddr>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayRuns {
    /// Previous plus one whenever `runs` begins again.
    pub revision: u64,
    /// Those that were alive together when this revision began.
    pub runs: Vec<GatewayRun>,
    /// The most runs that any revision has had since the last statement. A host that no longer
    /// reports may be cut off and still forward, so it stays counted.
    pub hosts: usize,
    /// The operator who began this revision by stating that only one host is left.
    pub stated_by: Option<String>,
}

impl GatewayRuns {
    pub fn is_cloned(&self) -> bool {
        self.hosts > 1
    }

    /// Whether these runs include one of every host.
    pub(crate) fn are_all_in(&self, run_ids: &[u64]) -> bool {
        // A full list may lack further hosts.
        let is_complete = self.runs.len() >= self.hosts.max(1) && self.hosts < RUNS_MAX;

        is_complete && self.runs.iter().all(|run| run_ids.contains(&run.id))
    }
}

/// The runs of one gateway that have acknowledged an epoch of a device's containment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunAcknowledgements {
    pub epoch: u64,
    /// The oldest first.
    pub run_ids: Vec<u64>,
}

/// The most runs that are listed for one gateway.
pub(crate) const RUNS_MAX: usize = 16;
