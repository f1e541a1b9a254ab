//! Values of routes, services and roles. Backups have these bytes too.

use common::operator_role::OperatorRole;

use super::{check, key, text};
use crate::state::commands::*;
use crate::state::*;

#[test]
fn roles_keep_their_bits() {
    let each = OperatorRole::ALL.map(|role| OperatorRoles::from_iter([role]));
    check("OperatorRoles", &each);
    let bits = each.map(|roles| postcard::to_vec(&roles).unwrap()[0]);
    assert_eq!(bits, [1, 2, 4, 8, 16]);
}

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::RoutesRevision,
        RecordId::RouteEntry(route_key()),
        RecordId::RouteReport(text("edge")),
        RecordId::OperatorRoles(text("ops")),
        RecordId::TokenRoles([1; 16]),
        RecordId::RouteProgress(text("edge")),
        RecordId::FlowEndOrders,
        RecordId::ReverseRoute(route_key()),
    ]
}

pub(super) fn records() -> Vec<Record> {
    let entry = EntryRecord {
        edge: text("edge"),
        message: b"message".to_vec(),
        revision: 1,
        changed_ms: 2,
        by: text("by"),
    };
    vec![
        Record::RoutesRevision(1),
        Record::RouteEntry(Box::new(entry.clone())),
        Record::ReverseRoute(Box::new(entry)),
        Record::RouteReport(Box::new(report())),
        Record::OperatorRoles(OperatorRoles::ADMINISTRATOR),
        Record::RouteProgress(Box::new(progress())),
        Record::FlowEndOrders(vec![(route_key(), 1)]),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    let roles = OperatorRoles::ADMINISTRATOR;
    let device_id = text("mon-1");
    let token = CreateJoinToken {
        secret_sha256: [1; 32],
        role: Role::Operator,
        id: text("ops"),
        replaces: None,
        expires_ms: 2,
    };
    vec![
        Command::ChangeRoutes(Box::new(change())),
        Command::ReportRoutes(Box::new(ReportRoutes {
            gateway_id: text("edge"),
            report: report(),
        })),
        Command::ReportRouteProgress(Box::new(ReportRouteProgress {
            routes: ReportRoutes {
                gateway_id: text("edge"),
                report: report(),
            },
            progress: progress(),
        })),
        Command::EndOutdatedFlows(EndOutdatedFlows {
            entries: vec![route_key()],
        }),
        Command::ChangeReverseRoute(Box::new(ChangeReverseRoute {
            checked_revision: 1,
            entry: change().entries.remove(0),
            enroll: change().enroll.pop(),
            by: text("by"),
        })),
        Command::UpdateDevice(UpdateDevice {
            device_id: device_id.clone(),
            sealed_inventory: b"sealed".to_vec(),
        }),
        Command::RetireDevice(RetireDevice {
            device_id,
            expected_epoch: 1,
            by: text("by"),
        }),
        Command::InviteOperator(InviteOperator { token, roles }),
        Command::SetOperatorRoles(SetOperatorRoles {
            id: text("ops"),
            roles,
        }),
        Command::RevokeIdentity(RevokeIdentity {
            role: Role::App,
            id: text("portal"),
        }),
    ]
}

pub(super) fn report() -> RouteReportRecord {
    RouteReportRecord {
        revision: 1,
        bounds: vec![text("bound")],
        errors: vec![ReportedError {
            entry: route_key(),
            message: text("message"),
        }],
        more_errors: true,
    }
}

pub(super) fn progress() -> RouteProgressRecord {
    RouteProgressRecord {
        revision: 1,
        waiting: vec![route_key()],
        outdated_flows: vec![(route_key(), 2)],
    }
}

fn change() -> ChangeRoutes {
    ChangeRoutes {
        checked_revision: 1,
        entries: vec![ChangedEntry {
            key: route_key(),
            edge: text("edge"),
            message: b"message".to_vec(),
        }],
        enroll: vec![EnrollDevice {
            device_id: text("mon-1"),
            gateway: text("edge"),
            sealed_inventory: b"inventory".to_vec(),
            key: CreateKey {
                key_id: key(2),
                name: text("device/mon-1"),
                sealed: b"sealed".to_vec(),
            },
            offline_allowance_s: 3,
        }],
        moves: vec![MoveDevice {
            device_id: text("mon-2"),
            gateway: text("edge"),
        }],
        by: text("by"),
    }
}

fn route_key() -> RouteKey {
    RouteKey {
        device_id: text("mon-1"),
        service: text("lab"),
    }
}
