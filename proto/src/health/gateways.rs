//! Judges gateways by their last lease and what they reported with it, and edge groups.
//!
//! Whether a containment is complete does not depend on this: the leader waits for
//! acknowledgements, or until every lease must have ended.

use std::collections::BTreeSet;
use std::time::Duration;

use common::status::Status;
use routes::{FIREWALL_UNCONFIRMED, IDENTITY_SHARED};

use super::nodes::leader_report;
use super::problem::{GatewayFault, Problem};
use super::verdict::{Subject, Verdict};
use crate::v1::{
    self, Ailment, GatewayCondition, GatewayHealth, GetClusterStatusResponse, NodeStatus,
};

pub(super) fn assess(status: &GetClusterStatusResponse) -> Vec<(Subject, Verdict)> {
    let stable_ms = cluster_stable_ms(status);

    let gateways = status.gateways.iter().map(|gateway| {
        let verdict = one_gateway(gateway.health.as_ref(), stable_ms);
        (Subject::Gateway(gateway.gateway_id.clone()), verdict)
    });

    // A member that has not started since its enrolment is listed only in its group.
    let announced: BTreeSet<_> = status.gateways.iter().map(|it| &it.gateway_id).collect();
    let members = status.groups.iter().flat_map(|group| &group.gateway_ids);
    let unannounced = members
        .filter(|id| !announced.contains(id))
        .map(|id| (Subject::Gateway(id.clone()), Problem::LeaseUnknown.into()));

    let unserved = status
        .groups
        .iter()
        .filter(|group| group.gateway_ids.is_empty());
    let groups = unserved.map(|group| {
        let verdict = Verdict::Problem(Problem::GroupUnserved);
        (Subject::Group(group.name.clone()), verdict)
    });

    let paths = status.path_fault.clone();
    let paths = paths.map(|fault| (Subject::Paths, Status::from(fault).into()));

    let all = gateways.chain(unannounced).chain(groups).chain(paths);
    all.collect()
}

/// Whether a gateway is known to run, with or without faults: it has a lease, and neither starts
/// nor stops. Routes are in force only at such a gateway.
#[must_use]
pub fn gateway_runs(health: &GatewayHealth) -> bool {
    has_lease(health) && !health.condition.as_ref().is_some_and(starts_or_stops)
}

fn one_gateway(health: Option<&GatewayHealth>, stable_ms: u64) -> Verdict {
    let Some(health) = health else {
        return Problem::LeaseUnknown.into();
    };
    let age = Duration::from_millis(health.heard_ms);
    let lease = Duration::from_millis(health.lease_ms);

    if !has_lease(health) {
        // Only the node that granted a lease knows of it, and only in memory. When that node fails,
        // the others report an older lease until the gateway renews at one of them.
        if stable_ms < health.lease_ms {
            return Problem::LeaseUnconfirmed.into();
        }
        return Problem::LeaseExpired(age - lease).into();
    }

    let Some(condition) = &health.condition else {
        return Problem::ConditionUnreported.into();
    };
    if !condition.faults.is_empty() {
        return reported_faults(condition).into();
    }
    if starts_or_stops(condition) {
        return Problem::GatewayStartsOrStops.into();
    }
    Status::observed("it reports that it serves its devices", Some(age), lease).into()
}

pub(super) fn has_lease(health: &GatewayHealth) -> bool {
    health.heard_ms <= health.lease_ms
}

fn starts_or_stops(condition: &GatewayCondition) -> bool {
    // A mere risk does not explain why it is not ready.
    let is_risk = |fault: &v1::GatewayFault| fault.effect == "at_risk";
    !condition.ready && condition.faults.iter().all(is_risk)
}

fn reported_faults(condition: &GatewayCondition) -> Problem {
    let is_shared = condition
        .faults
        .iter()
        .any(|it| it.reason == IDENTITY_SHARED);

    let fault = |fault: &v1::GatewayFault| GatewayFault {
        reason: fault.reason.clone(),
        effect: fault.effect.clone(),
        affected: fault.devices,
        devices: condition.devices,
        lasts: Duration::from_millis(fault.for_ms),
        // A risk is one whichever host has it.
        may_be_of_copy: is_shared && fault.effect != "at_risk",
    };
    problem_of(condition.faults.iter().map(fault).collect())
}

/// The problem of a gateway with these faults, of which there is at least one.
pub(super) fn problem_of(faults: Vec<GatewayFault>) -> Problem {
    let is_unconfirmed = |fault: &GatewayFault| fault.reason == FIREWALL_UNCONFIRMED;
    if faults.iter().all(is_unconfirmed) {
        Problem::FirewallUnconfirmed(faults)
    } else {
        Problem::GatewayFailing(faults)
    }
}

/// For how long the same node has led, and has seen no other node fail or return.
pub(super) fn cluster_stable_ms(status: &GetClusterStatusResponse) -> u64 {
    let Some(leader) = leader_report(status) else {
        return 0;
    };
    let others = || {
        status
            .nodes
            .iter()
            .filter(|node| node.node_id != leader.told_by)
    };

    // Each leader measures from its election, so no time of another node is longer than its term.
    let shortest_ms = others().filter_map(node_stable_ms).min();
    let is_only_voter = !others().any(|node| node.voter);
    shortest_ms.unwrap_or(if is_only_voter { u64::MAX } else { 0 })
}

/// For how long the leader has seen a node keep up, or has had no answer from it. `None` if it is
/// behind, or has never answered this leader.
fn node_stable_ms(node: &NodeStatus) -> Option<u64> {
    let has = |kind: Ailment| node.ailments().any(|fault| fault == kind);

    if has(Ailment::Silent) {
        node.last_contact_ms
    } else if has(Ailment::Unreachable) {
        // It has only just failed, or it still grants leases that this answer lacks.
        Some(0)
    } else {
        node.steady_ms
    }
}
