//! The status that this node reports of itself, to clients and peers.

use common::version::ProgramReport;
use ward_proto::v1::{Ailment, NodeRole, NodeStatus};

use crate::api::backup_schedule;
use crate::api::context::NodeContext;
use crate::api::{kmip_status, unseal};
use crate::raft::ReplicaRole;

/// This node's status, without what only the membership and the leader know.
pub(crate) fn own(node: &NodeContext) -> NodeStatus {
    let status = node.replica.status();
    let secrets = node.checks.folder_secrets();

    NodeStatus {
        node_id: node.id.0,
        api_address: node.addresses.api.clone(),
        role: role(status.role).into(),
        sealed: node.is_sealed(),
        applied_index: status.applied_index,
        pid: std::process::id(),
        program: Some(ProgramReport::own().into()),
        join_address: node.addresses.join.clone(),
        format_known: node.replica.format_known(),
        backup_failure: backup_schedule::failure(node),
        backups_on_schedule: node.leads() && node.backups.is_on_schedule(),
        backup_status: backup_schedule::status(node).map(Into::into),
        kmip_status: kmip_status::status(node).map(Into::into),
        disks: node.disks.reports().iter().map(Into::into).collect(),
        postponed: node.retention.postponed(),
        pending_deletions: node.retention.pending_deletions(),
        audit_log_fault: audit_fault(node).map(Into::into),
        seal_trials: node.checks.seal_trials(),
        generation_status: Some(node.checks.generation_status(node.generation()).into()),
        data_folder: secrets.map(|it| node.replica.read(|index| it.message(index))),
        seal_hint: match (node.crypto.is_sealed(), node.check_manual_seal()) {
            (true, _) => unseal::hint(node),
            (false, Err(sealed)) => sealed.message,
            (false, Ok(())) => String::new(),
        },
        ailments: ailments(node).into_iter().map(i32::from).collect(),
        ..NodeStatus::default()
    }
}

/// What is wrong with this node, as far as it knows.
fn ailments(node: &NodeContext) -> Vec<Ailment> {
    let checks = [
        (node.is_sealed(), Ailment::Sealed),
        (!node.audit.is_available(), Ailment::AuditUnavailable),
        (!node.replica.has_space(), Ailment::StorageFull),
        (!node.replica.may_vote(), Ailment::LogTorn),
        (node.replica.is_stopping(), Ailment::Stopping),
    ];
    let found = checks.into_iter().filter(|(is_so, _)| *is_so);
    found
        .map(|(_, problem)| problem)
        .chain(node.clock_problem())
        .collect()
}

fn role(role: ReplicaRole) -> NodeRole {
    match role {
        ReplicaRole::Leader => NodeRole::Leader,
        ReplicaRole::Follower => NodeRole::Follower,
        ReplicaRole::Learner => NodeRole::Learner,
        ReplicaRole::Candidate => NodeRole::Candidate,
        // It still responds, but takes no part in Raft.
        ReplicaRole::Stopped => NodeRole::Unreachable,
    }
}

fn audit_fault(node: &NodeContext) -> Option<common::status::Status> {
    let checks = &node.checks;
    checks.audit_log_fault().or(checks.audit_copy_fault())
}
