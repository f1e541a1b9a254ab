//! Tests of the verdicts by area: each changes one thing in a site where all is well.

use common::status::Status;

use super::{Area, AreaState, Health};
use crate::v1::{self, GetClusterStatusResponse, LedgerState};

fn program(version: &str, replaced: bool) -> Option<v1::Program> {
    Some(v1::Program {
        version: version.to_owned(),
        replaced: Some(replaced),
    })
}

fn disks(free_gib: u64) -> Vec<v1::DiskSpace> {
    vec![v1::DiskSpace {
        free_bytes: free_gib << 30,
        total_bytes: 100 << 30,
        ..v1::DiskSpace::default()
    }]
}

fn healthy_core() -> v1::GatewayStatus {
    let condition = v1::GatewayCondition {
        ready: true,
        disks: disks(90),
        ledger: LedgerState::Anchored.into(),
        program: program("0.4.0", false),
        ..v1::GatewayCondition::default()
    };
    v1::GatewayStatus {
        gateway_id: "core-1".to_owned(),
        role: "core".to_owned(),
        health: Some(v1::GatewayHealth {
            heard_ms: 1,
            lease_ms: 10_000,
            condition: Some(condition),
        }),
        ..v1::GatewayStatus::default()
    }
}

fn site() -> GetClusterStatusResponse {
    let node = |node_id| v1::NodeStatus {
        node_id,
        voter: true,
        steady_ms: Some(60_000),
        disks: disks(90),
        program: program("0.4.0", false),
        backup_status: Some(Status::observed_now("it wrote").into()),
        kmip_status: Some(Status::observed_now("it serves").into()),
        ..v1::NodeStatus::default()
    };
    GetClusterStatusResponse {
        served_by: 1,
        nodes: (1..=3).map(node).collect(),
        gateways: vec![healthy_core()],
        health: Some(v1::ClusterHealth {
            healthy: true,
            told_by: 1,
            ..v1::ClusterHealth::default()
        }),
        seal_status: Some(Status::observed_now("it opened").into()),
        backups: Some(v1::BackupStatus {
            verified_through_ms: 1,
            target: "/backups".to_owned(),
            ..v1::BackupStatus::default()
        }),
        route_counts: Some(v1::RouteCounts {
            in_force: 2,
            ..v1::RouteCounts::default()
        }),
        delivery: Some(v1::ClusterDelivery {
            has_routes: true,
            ..v1::ClusterDelivery::default()
        }),
        ..GetClusterStatusResponse::default()
    }
}

fn delivery(status: &mut GetClusterStatusResponse) -> &mut v1::ClusterDelivery {
    status.delivery.as_mut().unwrap()
}

fn failing_route() -> v1::RouteDelivery {
    v1::RouteDelivery {
        state: v1::DeliveryState::Failing.into(),
        used: true,
        ..v1::RouteDelivery::default()
    }
}

fn report(status: &mut GetClusterStatusResponse) -> &mut v1::GatewayCondition {
    let health = status.gateways[0].health.as_mut().unwrap();
    health.condition.as_mut().unwrap()
}

/// `expected` lists the areas that are not good after the change.
#[track_caller]
fn check(expected: &str, change: impl FnOnce(&mut GetClusterStatusResponse)) {
    let mut status = site();
    change(&mut status);
    let health = Health::assess(&status, 2);

    let mut found = Vec::new();
    for area in Area::ALL.into_iter().filter(|it| *it != Area::Collector) {
        let state = health.area(area, |id| id.to_string()).state;
        if state != AreaState::Good {
            found.push(format!("{} {}", area.as_str(), state.as_str()));
        }
    }
    assert_eq!(found.join(", "), expected);
}

#[test]
fn each_problem_fails_its_own_area() {
    check("", |_| {});
    check("quorum warning", |status| status.nodes[2].voter = false);
    check("seals bad", |status| {
        status.manual_seal = Some(v1::ManualSeal::default())
    });
    check("routes bad", |status| {
        status.route_counts.as_mut().unwrap().failed = 1
    });
    check("quorum warning", |status| status.nodes.truncate(2));
    check("delivery bad", |status| {
        delivery(status).routes.push(failing_route())
    });
    check("delivery warning", |status| {
        delivery(status)
            .spare_faults
            .push(v1::SpareFault::default())
    });
    check("disks bad", |status| report(status).disks = disks(0));
    check("ledgers bad", |status| {
        report(status).set_ledger(LedgerState::Diverged)
    });
    check("versions warning", |status| {
        status.nodes[1].program = program("0.5.0", false)
    });
    check("versions warning", |status| {
        report(status).rules_program = program("0.4.0", true)
    });
    check("kmip bad", |status| {
        status.nodes[2].kmip_status = Some(Status::bad("a listener is silent", "").into());
    });
    check("backups bad", |status| {
        status.nodes[2].backup_status = Some(Status::bad("it has no [backup]", "").into());
    });
}

#[test]
fn a_gateway_s_fault_fails_the_gateways_unless_it_is_a_risk_of_another_area() {
    for (expected, reason, effect) in [
        ("gateways bad", "IDENTITY_SHARED", "at_risk"),
        ("firewalls unknown", routes::FIREWALL_UNCONFIRMED, "at_risk"),
        ("firewalls bad", routes::NO_BACKSTOP, "at_risk"),
        (
            "gateways bad, firewalls bad",
            routes::HOST_FIREWALL,
            "not_served",
        ),
    ] {
        let fault = v1::GatewayFault {
            reason: reason.to_owned(),
            effect: effect.to_owned(),
            ..v1::GatewayFault::default()
        };
        check(expected, |status| report(status).faults.push(fault));
    }
}

#[test]
fn what_was_not_seen_is_unknown() {
    check("quorum bad, routes unknown", |status| status.health = None);
    check("delivery unknown", |status| status.delivery = None);
    check("delivery unknown", |status| {
        delivery(status).unreported.push("core-1".to_owned())
    });
    check("seals unknown", |status| status.seal_status = None);
    check("routes unknown", |status| status.route_counts = None);
    check("routes unknown", |status| {
        status.route_counts.as_mut().unwrap().pending = 1
    });
    check("backups unknown", |status| {
        status.nodes[2].backup_status = None
    });
    check("ledgers unknown", |status| {
        report(status).set_ledger(LedgerState::Unspecified)
    });
    check(
        "gateways bad, firewalls unknown, disks unknown, ledgers unknown, versions unknown",
        |status| status.gateways[0].health.as_mut().unwrap().heard_ms = 20_000,
    );
}

#[test]
fn what_the_site_does_not_use_passes() {
    check("routes unused", |status| {
        status.route_counts = Some(v1::RouteCounts::default())
    });
    check("delivery unused", |status| {
        delivery(status).has_routes = false
    });
    check("", |status| {
        let absent = v1::RouteDelivery {
            absent: true,
            ..failing_route()
        };
        delivery(status).routes.push(absent);
    });
    check("kmip unused", |status| {
        for node in &mut status.nodes {
            node.kmip_status = None;
        }
    });
    check("ledgers unused", |status| {
        report(status).set_ledger(LedgerState::NoArchive)
    });
    check(
        "gateways unused, firewalls unused, ledgers unused",
        |status| status.gateways.clear(),
    );
    check("", |status| status.lacks_automatic_seal = Some(true));
    check("", |status| {
        status.backups.as_mut().unwrap().archives_without_store = vec!["core-1".to_owned()];
    });
}

#[test]
fn a_summary_of_backups_omits_changes_that_wait_for_the_next() {
    let mut status = site();
    status.backups.as_mut().unwrap().unsaved_changes = 1;
    assert_eq!(Health::assess(&status, 2).backups().state, AreaState::Good);

    status.backups.as_mut().unwrap().failure = "timeout".to_owned();
    assert_eq!(Health::assess(&status, 2).backups().state, AreaState::Bad);
}

#[test]
fn unsaved_changes_pass_only_while_the_leader_keeps_its_schedule() {
    let after_change = |status: &mut GetClusterStatusResponse, is_on_schedule| {
        let backups = status.backups.as_mut().unwrap();
        backups.unsaved_changes = 3;
        backups.unsaved_keys = vec!["device/mon-1".to_owned()];
        status.nodes[0].backups_on_schedule = is_on_schedule;
    };

    check("", |status| after_change(status, true));
    check("backups warning", |status| after_change(status, false));
    check("backups bad", |status| {
        after_change(status, true);
        status.backups.as_mut().unwrap().failure = "the share is away".to_owned();
    });
}
