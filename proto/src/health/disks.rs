//! Judges the disks of nodes and gateways.
//!
//! They are subjects of their own: a process with little space still serves, and must neither lose
//! its part in the cluster nor make its devices appear unprotected.

use std::collections::BTreeMap;

use common::disk::{DiskLevel, DiskReport};
use common::status::Status;

use super::gateways::has_lease;
use super::problem::{Problem, joined};
use super::verdict::{DiskOwner, Subject, Verdict};
use crate::v1::GetClusterStatusResponse;

/// The disks of every node and gateway; none for one without a recent report.
pub type ClusterDisks = BTreeMap<DiskOwner, Vec<DiskReport>>;

pub(super) fn reported(status: &GetClusterStatusResponse) -> ClusterDisks {
    let nodes = status.nodes.iter().map(|node| {
        let disks = node.disks.iter().map(DiskReport::from);
        (DiskOwner::Node(node.node_id), disks.collect())
    });

    let gateways = status.gateways.iter().map(|gateway| {
        let recent = gateway.health.iter().filter(|health| has_lease(health));
        let condition = recent.flat_map(|health| &health.condition);
        let disks = condition.flat_map(|it| &it.disks).map(DiskReport::from);
        (
            DiskOwner::Gateway(gateway.gateway_id.clone()),
            disks.collect(),
        )
    });

    nodes.chain(gateways).collect()
}

/// There may be thousands of edges, so they have a verdict only while they lack space.
pub(super) fn assess(
    status: &GetClusterStatusResponse,
    disks: &ClusterDisks,
) -> Vec<(Subject, Verdict)> {
    let cores = status.gateways.iter().filter(|it| it.role == "core");
    let cores: Vec<_> = cores.map(|core| &core.gateway_id).collect();

    let judged = disks.iter().filter(|(owner, reports)| {
        let is_edge = matches!(owner, DiskOwner::Gateway(id) if !cores.contains(&id));
        !is_edge || reports.iter().any(|it| it.level() >= DiskLevel::Low)
    });
    judged
        .map(|(owner, reports)| (Subject::Disks(owner.clone()), disk_verdict(reports)))
        .collect()
}

/// The verdict on the disks of one process, which is that on the worst of them.
#[must_use]
pub fn disk_verdict(reports: &[DiskReport]) -> Verdict {
    match reports.iter().map(DiskReport::level).max() {
        None => Status::unknown("it does not report its disks: it is off, or too old").into(),
        Some(DiskLevel::Good) => Status::observed_now(joined(reports, "; ")).into(),
        Some(DiskLevel::Unknown) => Status::unknown(joined(reports, "; ")).into(),
        Some(DiskLevel::Low) => Problem::DiskLow(reports.to_vec()).into(),
        Some(DiskLevel::Full) => Problem::DiskFull(reports.to_vec()).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::problem::Severity;
    use super::*;
    use crate::v1;

    /// The severity of each verdict on one gateway, whose lease lasts 10 s.
    fn severities(role: &str, free_percent: u64, age_ms: u64) -> Vec<Option<Severity>> {
        let disk = v1::DiskSpace {
            free_bytes: free_percent << 20,
            total_bytes: 100 << 20,
            ..v1::DiskSpace::default()
        };
        let health = v1::GatewayHealth {
            heard_ms: age_ms,
            lease_ms: 10_000,
            condition: Some(v1::GatewayCondition {
                disks: vec![disk],
                ..v1::GatewayCondition::default()
            }),
        };
        let mut status = GetClusterStatusResponse::default();
        status.gateways.push(v1::GatewayStatus {
            role: role.to_owned(),
            health: Some(health),
            ..v1::GatewayStatus::default()
        });

        let verdicts = assess(&status, &reported(&status));
        verdicts.iter().map(|(_, it)| it.severity()).collect()
    }

    #[test]
    fn the_disk_of_a_core_is_good_only_by_a_recent_report() {
        assert_eq!(severities("core", 50, 0), [None]);
        assert_eq!(severities("core", 50, 10_001), [Some(Severity::Unknown)]);
        assert_eq!(severities("core", 15, 0), [Some(Severity::Warning)]);
        assert_eq!(severities("core", 1, 0), [Some(Severity::Fault)]);
    }

    #[test]
    fn an_edge_is_listed_only_while_it_lacks_space() {
        assert!(severities("edge", 50, 0).is_empty());
        assert_eq!(severities("edge", 15, 0), [Some(Severity::Warning)]);
    }
}
