//! Derives the status of the seals and the generation from the checks of all nodes. No I/O.
//!
//! Both are part of a node's answer, which `ward_proto::health` then assesses as a whole.

use std::time::Duration;

use common::released_text::health::NO_AUTOMATIC_SEAL;
use common::status::Status;
use ward_proto::v1::{NodeStatus, SealTrial};

use crate::limits::SELF_CHECK_AGE_MAX;

/// Whether each of the `automatic` seals opens at a node, and each node opens one of them.
pub(super) fn seals(automatic: &[String], nodes: &[NodeStatus]) -> Status {
    let of_seal = |seal: &String| {
        let trials = nodes.iter().flat_map(|node| &node.seal_trials);
        let cause = format!("no node can open the seal {seal}");
        any_opened(trials.filter(|trial| trial.seal == *seal), &cause)
    };
    let of_node = |node: &NodeStatus| {
        let cause = format!("the node at {} can open no seal", node.api_address);
        any_opened(node.seal_trials.iter(), &cause)
    };
    let of_seals: Vec<_> = automatic.iter().map(of_seal).collect();
    if automatic.is_empty() {
        return Status::unknown(NO_AUTOMATIC_SEAL);
    }
    if of_seals.iter().all(Status::is_bad) {
        let cause = "no node can open any seal, so the cluster stays sealed after a restart";
        return Status::bad(cause, SEAL_REMEDY);
    }
    let parts = of_seals.into_iter().chain(nodes.iter().map(of_node));
    Status::worst(parts).unwrap_or_else(|| Status::unknown(NOT_TRIED))
}

fn any_opened<'a>(trials: impl Iterator<Item = &'a SealTrial>, cause: &str) -> Status {
    match trials.min_by_key(|trial| (!trial.opened, trial.age_ms)) {
        Some(trial) if trial.opened => {
            let age = Some(Duration::from_millis(trial.age_ms));
            Status::observed("every node opened a seal", age, SELF_CHECK_AGE_MAX)
        }
        Some(_) => Status::bad(cause, SEAL_REMEDY),
        None => Status::unknown(NOT_TRIED),
    }
}

/// Whether this is the only generation in use. One node that sees the backups is enough.
pub(super) fn generation(nodes: &[NodeStatus]) -> Option<Status> {
    let reported = nodes
        .iter()
        .filter_map(|node| node.generation_status.clone());
    reported
        .map(Status::from)
        .max_by_key(|status| (status.is_bad(), status.is_good()))
}

const NOT_TRIED: &str = "not every node has reported whether it can open one";
const SEAL_REMEDY: &str =
    "bring the seal file or the token back, or replace the seal: see `ward seal status`";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seals_are_good_only_if_each_seal_and_each_node_has_opened_recently() {
        let names = ["file", "hsm"].map(str::to_owned);
        let check = |opened: [&[bool]; 2], age_ms, expected: &str| {
            let trial = |(seal, &opened): (&String, &bool)| SealTrial {
                seal: seal.clone(),
                opened,
                age_ms,
            };
            let nodes = opened.map(|opened| NodeStatus {
                seal_trials: names.iter().zip(opened).map(trial).collect(),
                ..NodeStatus::default()
            });
            let status = seals(&names, &nodes);
            assert!(status.to_string().contains(expected), "{status}");
            status.is_good()
        };
        assert!(check(
            [&[true, false], &[false, true]],
            0,
            "every node opened"
        ));
        assert!(!check([&[true, true]; 2], 600_000, "and not since"));
        assert!(!check([&[true, true], &[]], 0, "not every node"));
        assert!(!check(
            [&[true, true], &[false, false]],
            0,
            "can open no seal"
        ));
        assert!(!check(
            [&[true, false]; 2],
            0,
            "no node can open the seal hsm"
        ));
        assert!(!check([&[false, false]; 2], 0, "no node can open any seal"));
    }
}
