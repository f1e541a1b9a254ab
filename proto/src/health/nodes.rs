//! Judges the nodes, each and as a whole, by what they and their leader report.

use std::collections::BTreeSet;
use std::time::Duration;

use common::status::Status;
use common::text::counted;

use super::problem::{FailingNode, NodeFault, Problem};
use super::verdict::{Subject, Verdict};
use crate::v1::{
    Ailment, ClusterHealth, FormerArchive, GetClusterStatusResponse, NodeRole, NodeStatus,
};

pub(super) fn assess(status: &GetClusterStatusResponse) -> Vec<(Subject, Verdict)> {
    let leader = leader_report(status);

    let mut verdicts = vec![(Subject::Nodes, all_nodes(&status.nodes, leader))];
    for node in &status.nodes {
        verdicts.push((Subject::Node(node.node_id), one_node(node, leader)));
    }

    let postponed = status.nodes.iter().flat_map(|node| &node.postponed);
    let postponed: BTreeSet<_> = postponed.cloned().collect();
    if !postponed.is_empty() {
        let problem = Problem::DeletionsPostponed(postponed);
        verdicts.push((Subject::Deletions, problem.into()));
    }

    if !status.former_archives.is_empty() {
        let describe = |archive: &FormerArchive| match archive.location.as_str() {
            "" => archive.name.clone(),
            location => format!("{} ({location})", archive.name),
        };
        let problem =
            Problem::FormerArchives(status.former_archives.iter().map(describe).collect());
        verdicts.push((Subject::FormerArchives, problem.into()));
    }
    verdicts
}

/// `None` if no leader has answered.
pub(super) fn leader_report(status: &GetClusterStatusResponse) -> Option<ClusterHealth> {
    status.health.filter(|health| health.told_by != 0)
}

fn all_nodes(nodes: &[NodeStatus], leader: Option<ClusterHealth>) -> Verdict {
    let failing = nodes.iter().filter_map(failing_node).collect();
    let Some(leader) = leader else {
        return Problem::NoLeader { failing }.into();
    };

    if !leader.healthy && !can_serve(nodes) {
        return Problem::NotServing { failing }.into();
    }

    let failure_tolerance = leader.failure_tolerance;
    if !leader.healthy {
        return Verdict::Problem(Problem::NodesFailing {
            failing,
            failure_tolerance,
        });
    }

    // The leader does not count this: such a node still serves and votes.
    let without_log = nodes.iter().filter(|node| node.audit_log_fault.is_some());
    let addresses: Vec<_> = without_log.map(|node| node.api_address.as_str()).collect();
    if !addresses.is_empty() {
        let addresses = addresses.join(", ");
        let cause = format!("the audit log or its copy has a fault at {addresses}");
        return Status::bad(cause, "see the fault of that node").into();
    }

    let tolerance = match failure_tolerance {
        0 => "stops if one node fails".to_owned(),
        spare => format!("tolerates the failure of {}", counted(spare.into(), "node")),
    };
    let seen = format!("the leader and all nodes answered; the cluster {tolerance}");
    Status::observed_now(seen).into()
}

/// A failure tolerance of 0 does not say whether the cluster has stopped already.
fn can_serve(nodes: &[NodeStatus]) -> bool {
    let has = |node: &NodeStatus, kind: Ailment| node.ailments().any(|fault| fault == kind);
    let responding = || nodes.iter().filter(|node| !has(node, Ailment::Silent));

    let voters = nodes.iter().filter(|node| node.voter).count();
    let has_quorum = responding().filter(|node| node.voter).count() > voters / 2;
    has_quorum && responding().any(|node| !has(node, Ailment::Sealed))
}

fn one_node(node: &NodeStatus, leader: Option<ClusterHealth>) -> Verdict {
    if let Some(failing) = failing_node(node) {
        return Problem::NodeFailing(failing).into();
    }
    if let Some(fault) = node.audit_log_fault.clone() {
        return Status::from(fault).into();
    }
    let Some(leader) = leader else {
        return Problem::NodeUnconfirmed.into();
    };
    if !node.voter {
        return Verdict::Problem(Problem::NodeCatchingUp {
            caught_up: node.steady_ms.map(Duration::from_millis),
            needed: Duration::from_millis(leader.steady_needed_ms),
        });
    }

    let role = match node.role() {
        NodeRole::Leader => "leader",
        NodeRole::Follower => "follower",
        NodeRole::Learner => "learner",
        NodeRole::Candidate => "candidate",
        NodeRole::Unreachable | NodeRole::Unspecified => "node",
    };
    Status::observed_now(format!("{role} at {}", node.api_address)).into()
}

fn failing_node(node: &NodeStatus) -> Option<FailingNode> {
    if node.ailments.is_empty() {
        return None;
    }

    // The generated accessor would skip the faults that only a newer version knows.
    let fault = |number: &i32| NodeFault {
        kind: Ailment::try_from(*number).unwrap_or(Ailment::Unspecified),
        last_contact: node.last_contact_ms.map(Duration::from_millis),
    };
    Some(FailingNode {
        id: node.node_id,
        address: node.api_address.clone(),
        faults: node.ailments.iter().map(fault).collect(),
    })
}
