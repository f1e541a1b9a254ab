//! Tests of the assessment, on answers as a node makes them.

use std::time::Duration;

use common::released_text::health::NO_AUTOMATIC_SEAL;
use common::status::Status;
use routes::FIREWALL_UNCONFIRMED;

use super::{Health, Problem, Severity, Subject, UnassignedAddresses, gateway_runs, holders};
use crate::v1::{self, Ailment, GatewayHealth, GetClusterStatusResponse};

const NOW_MS: u64 = 1_800_000_000_000;
const LEASE_MS: u64 = 10_000;

/// Three healthy nodes, of which the first has led for a minute, and the gateway `edge`.
fn cluster(edge: Option<GatewayHealth>) -> GetClusterStatusResponse {
    let node = |node_id| v1::NodeStatus {
        node_id,
        voter: true,
        steady_ms: (node_id != 1).then_some(60_000),
        ..v1::NodeStatus::default()
    };
    GetClusterStatusResponse {
        nodes: (1..=3).map(node).collect(),
        health: Some(v1::ClusterHealth {
            healthy: true,
            failure_tolerance: 1,
            steady_needed_ms: 5_000,
            told_by: 1,
        }),
        gateways: vec![v1::GatewayStatus {
            gateway_id: "edge".to_owned(),
            health: edge,
            ..v1::GatewayStatus::default()
        }],
        ..GetClusterStatusResponse::default()
    }
}

/// Each fault is a reason and an effect.
fn report(age_ms: u64, ready: bool, faults: &[[&str; 2]]) -> GatewayHealth {
    let fault = |&[reason, effect]: &[&str; 2]| v1::GatewayFault {
        reason: reason.to_owned(),
        effect: effect.to_owned(),
        devices: 3,
        for_ms: 12_000,
    };
    GatewayHealth {
        heard_ms: age_ms,
        lease_ms: LEASE_MS,
        condition: Some(v1::GatewayCondition {
            ready,
            devices: 40,
            faults: faults.iter().map(fault).collect(),
            archive_without_store: false,
            devices_without_payloads: Vec::new(),
            disks: Vec::new(),
            ledger: 0,
            program: None,
            rules_program: None,
            floating: Vec::new(),
        }),
    }
}

fn problem(status: &GetClusterStatusResponse, subject: &Subject) -> Option<Problem> {
    let health = Health::assess(status, NOW_MS);
    health.verdict(subject).unwrap().problem().cloned()
}

fn edge_problem(status: &GetClusterStatusResponse) -> Problem {
    problem(status, &Subject::Gateway("edge".to_owned())).unwrap()
}

fn fail(node: &mut v1::NodeStatus, last_contact_ms: Option<u64>) {
    node.ailments = vec![Ailment::Unreachable.into(), Ailment::Silent.into()];
    node.steady_ms = None;
    node.last_contact_ms = last_contact_ms;
}

#[test]
fn a_node_is_healthy_only_if_a_leader_confirms_it() {
    let second = Subject::Node(2);
    let mut status = cluster(None);
    assert_eq!(problem(&status, &second), None);
    assert_eq!(problem(&status, &Subject::Nodes), None);

    status.nodes[1].voter = false;
    let learner = Problem::NodeCatchingUp {
        caught_up: Some(Duration::from_secs(60)),
        needed: Duration::from_secs(5),
    };
    assert_eq!(problem(&status, &second), Some(learner));

    status.health = Some(v1::ClusterHealth::default());
    let no_leader = Problem::NoLeader { failing: vec![] };
    assert_eq!(problem(&status, &second), Some(Problem::NodeUnconfirmed));
    assert_eq!(problem(&status, &Subject::Nodes), Some(no_leader));
}

#[test]
fn a_leader_without_a_quorum_or_an_unsealed_node_serves_nothing() {
    for (silent, sealed, expected) in [(1, 0, false), (2, 0, true), (0, 2, false), (1, 2, true)] {
        let mut status = cluster(None);
        status.health.as_mut().unwrap().healthy = false;
        for node in status.nodes.iter_mut().rev().take(silent) {
            fail(node, Some(5_000));
        }
        for node in status.nodes.iter_mut().take(sealed) {
            node.push_ailments(Ailment::Sealed);
        }

        let found = problem(&status, &Subject::Nodes).unwrap();
        let has_stopped = matches!(found, Problem::NotServing { .. });
        assert_eq!(has_stopped, expected, "{silent} silent, {sealed} sealed");
    }
}

#[test]
fn a_lost_audit_log_is_a_fault_of_the_nodes_as_a_whole() {
    let mut status = cluster(None);
    status.nodes[1].api_address = "second:7400".to_owned();
    status.nodes[1].audit_log_fault = Some(Status::bad("it is missing", "mount it").into());

    let found = problem(&status, &Subject::Nodes).unwrap();
    assert_eq!(found.severity(), Severity::Fault);
    assert!(found.to_string().contains("second:7400"), "{found}");
}

#[test]
fn a_fault_that_only_a_newer_node_knows_is_a_fault() {
    let mut status = cluster(None);
    status.nodes[1].ailments.push(999);

    let found = problem(&status, &Subject::Node(2)).unwrap();
    assert_eq!(found.severity(), Severity::Fault);
}

#[test]
fn a_gateway_is_good_only_with_a_lease_and_without_a_fault() {
    let check = |edge: Option<GatewayHealth>, runs: bool, healthy: Option<bool>| {
        assert_eq!(edge.as_ref().is_some_and(gateway_runs), runs);

        let health = Health::assess(&cluster(edge), NOW_MS);
        assert_eq!(health.gateway("edge").is_healthy(), healthy);
        assert_eq!(health.all_gateways().is_good(), healthy == Some(true));
        assert_eq!(health.all_gateways().is_bad(), healthy == Some(false));
        assert!(!health.gateways(["edge", "unannounced"]).is_good());
    };
    let risk = ["NO_LEASE", "at_risk"];
    let outage = ["CORE_UNREACHABLE", "not_served"];
    let by_hand = [FIREWALL_UNCONFIRMED, "at_risk"];

    check(None, false, None);
    check(Some(report(LEASE_MS, true, &[])), true, Some(true));
    check(Some(report(LEASE_MS + 1, true, &[])), false, Some(false));
    check(Some(report(1, false, &[])), false, None);
    check(Some(report(1, true, &[risk])), true, Some(false));
    check(Some(report(1, false, &[risk])), false, Some(false));
    check(Some(report(1, false, &[outage])), true, Some(false));
    check(Some(report(1, true, &[by_hand])), true, None);
    check(Some(report(1, true, &[by_hand, outage])), true, Some(false));
}

#[test]
fn a_shared_identity_is_bad_and_claims_no_outage() {
    let faults = [
        ["ROUTE_NOT_APPLIED", "not_served"],
        [routes::IDENTITY_SHARED, "at_risk"],
    ];
    let status = cluster(Some(report(1, false, &faults)));

    let Status::Bad { cause, remedy } = Health::assess(&status, NOW_MS).all_gateways() else {
        panic!("a shared identity is a fault");
    };
    assert!(
        cause.contains("ROUTE_NOT_APPLIED at one of its hosts"),
        "{cause}"
    );
    assert!(cause.contains("is not known"), "{cause}");
    assert!(!cause.contains("for 12 s"), "{cause}");

    assert!(remedy.contains("confirm-gateway-off"), "{remedy}");
    assert_eq!(edge_problem(&status).remedy(), remedy);
}

#[test]
fn the_health_of_a_gateway_is_worded() {
    let text = |edge| edge_problem(&cluster(edge)).to_string();

    assert_eq!(text(None), "no node that answers knows of a lease");
    assert_eq!(text(Some(report(1, false, &[]))), "starting or stopping");
    assert_eq!(
        text(Some(report(1, true, &[["CORE_UNREACHABLE", "not_served"]]))),
        "3 of 40 devices not served for 12 s: CORE_UNREACHABLE"
    );
    assert_eq!(
        text(Some(report(45_000, true, &[]))),
        "no lease for 35 s: it is off, or cannot reach the nodes"
    );
}

#[test]
fn a_gateway_is_off_only_once_a_new_leader_has_led_for_a_lease() {
    let mut status = cluster(Some(report(45_000, true, &[])));
    fail(&mut status.nodes[2], None);

    let elected = status.health.replace(v1::ClusterHealth::default());
    assert_eq!(edge_problem(&status), Problem::LeaseUnconfirmed);

    status.health = elected;
    for led_ms in [None, Some(LEASE_MS - 1)] {
        status.nodes[1].steady_ms = led_ms;
        assert_eq!(edge_problem(&status), Problem::LeaseUnconfirmed);
        assert_eq!(edge_problem(&status).severity(), Severity::Unknown);
    }

    status.nodes[1].steady_ms = Some(LEASE_MS);
    assert!(matches!(edge_problem(&status), Problem::LeaseExpired(_)));
}

#[test]
fn a_gateway_is_off_only_once_the_leases_of_a_failed_follower_have_ended() {
    let mut status = cluster(Some(report(45_000, true, &[])));

    status.nodes[2].push_ailments(Ailment::Unreachable);
    assert_eq!(edge_problem(&status), Problem::LeaseUnconfirmed);

    fail(&mut status.nodes[2], Some(LEASE_MS - 1));
    assert_eq!(edge_problem(&status), Problem::LeaseUnconfirmed);

    fail(&mut status.nodes[2], Some(LEASE_MS));
    assert!(matches!(edge_problem(&status), Problem::LeaseExpired(_)));
}

#[test]
fn a_single_node_knows_every_lease() {
    let mut status = cluster(Some(report(45_000, true, &[])));
    status.nodes.truncate(1);

    assert!(matches!(edge_problem(&status), Problem::LeaseExpired(_)));
}

#[test]
fn a_group_without_a_gateway_is_a_fault() {
    let mut status = cluster(Some(report(1, true, &[])));
    status.groups.push(v1::EdgeGroup {
        name: "bed-1".to_owned(),
        ..v1::EdgeGroup::default()
    });

    let whole = Health::assess(&status, NOW_MS).all_gateways();
    assert!(whole.is_bad());
    assert!(whole.to_string().contains("bed-1"));
}

#[test]
fn a_member_that_has_never_started_is_not_good() {
    for (member, is_good) in [("edge", true), ("replacement", false)] {
        let mut status = cluster(Some(report(1, true, &[])));
        status.groups.push(v1::EdgeGroup {
            name: "bed-1".to_owned(),
            gateway_ids: vec![member.to_owned()],
            ..v1::EdgeGroup::default()
        });

        let whole = Health::assess(&status, NOW_MS).all_gateways();
        assert_eq!(whole.is_good(), is_good, "{whole}");
    }
}

#[test]
fn backups_are_good_only_if_one_is_verified_complete_and_reachable() {
    let severity = |verified_through_ms, unsaved_changes, failure: &str| {
        let mut status = cluster(None);
        status.backups = Some(v1::BackupStatus {
            verified_through_ms,
            unsaved_changes,
            failure: failure.to_owned(),
            ..v1::BackupStatus::default()
        });
        problem(&status, &Subject::Backups).map(|found| found.severity())
    };

    assert_eq!(severity(1, 0, ""), None);
    assert_eq!(severity(1, 2, ""), Some(Severity::Warning));
    assert_eq!(severity(1, 0, "timeout"), Some(Severity::Unknown));
    assert_eq!(severity(0, 0, ""), Some(Severity::Fault));
}

#[test]
fn the_sentence_about_seals_counts_only_from_a_node_that_sends_no_fact() {
    let needs_people = |fact, text: &str| {
        let mut status = cluster(None);
        status.lacks_automatic_seal = fact;
        status.seal_status = Some(Status::unknown(text).into());
        problem(&status, &Subject::AutomaticSeals) == Some(Problem::NoAutomaticSeal)
    };

    assert!(needs_people(Some(true), "any text"));
    assert!(!needs_people(Some(false), NO_AUTOMATIC_SEAL));
    assert!(needs_people(None, NO_AUTOMATIC_SEAL));
    assert!(!needs_people(None, "any text"));
}

#[test]
fn a_floating_address_that_no_member_has_is_a_fault() {
    let address = std::net::IpAddr::from([10, 20, 0, 4]);
    let member = |age_ms, absent_ms| {
        let mut health = report(age_ms, true, &[]);
        health.condition.as_mut().unwrap().floating = vec![v1::FloatingAddress {
            address: address.to_string(),
            absent_ms,
        }];
        Some(health)
    };

    for (case, other, has_node_failed, is_fault, holder_count) in [
        ("has it", member(0, None), false, false, 1),
        ("lacks it", member(0, Some(1)), false, true, 0),
        ("is off", member(LEASE_MS + 1, None), false, true, 0),
        ("is unknown", None, false, true, 0),
        ("may have a lease", None, true, false, 0),
        ("is older", Some(report(0, true, &[])), false, false, 0),
    ] {
        let mut status = cluster(member(0, Some(5_000)));
        status.gateways.push(v1::GatewayStatus {
            gateway_id: "other".to_owned(),
            health: other,
            ..v1::GatewayStatus::default()
        });
        if has_node_failed {
            fail(&mut status.nodes[2], Some(1_000));
        }
        assert_eq!(holders(&status, address).len(), holder_count, "{case}");

        let in_other_groups = UnassignedAddresses::find(&status, |id| vec![id.to_owned()]);
        assert!(in_other_groups.contains("edge", address), "{case}");

        let found = UnassignedAddresses::find(&status, |_| vec!["edge".into(), "other".into()]);
        found.add_faults(&mut status.gateways);
        let health = Health::assess(&status, NOW_MS);
        assert_eq!(
            health.gateway("edge").is_healthy(),
            Some(!is_fault),
            "{case}"
        );
    }
}
