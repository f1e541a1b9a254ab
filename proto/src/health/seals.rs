//! Judges what is sealed now, and whether the nodes can unseal after a restart.

use common::released_text;
use common::status::Status;

use super::problem::Problem;
use super::verdict::{Subject, Verdict};
use crate::v1::GetClusterStatusResponse;

pub(super) fn assess(status: &GetClusterStatusResponse) -> Vec<(Subject, Verdict)> {
    let mut verdicts = vec![(Subject::AutomaticSeals, automatic_seals(status))];

    if let Some(seal) = &status.manual_seal {
        let problem = Problem::SealedByHand {
            by: seal.by.clone(),
            sealed_ms: seal.sealed_ms,
        };
        verdicts.push((Subject::ManualSeal, problem.into()));
    }

    for node in &status.nodes {
        if !node.seal_hint.is_empty() {
            let hint = node.seal_hint.clone();
            let problem = Problem::NodeSealed { hint };
            verdicts.push((Subject::NodeSeal(node.node_id), problem.into()));
        }
    }
    verdicts
}

/// The node has compared the trials of all nodes with the key ring, which clients do not have.
fn automatic_seals(status: &GetClusterStatusResponse) -> Verdict {
    let Some(reported) = &status.seal_status else {
        return Problem::SealsUnreported.into();
    };

    let needs_people = status
        .lacks_automatic_seal
        .unwrap_or_else(|| released_text::health::lacks_automatic_seal(&reported.text));
    if needs_people {
        return Problem::NoAutomaticSeal.into();
    }
    Status::from(reported.clone()).into()
}
