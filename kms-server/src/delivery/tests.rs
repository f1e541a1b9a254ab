//! Tests the reports that a node stores, and what it concludes from them.

use std::time::Duration;

use routes::delivery::DeliveryState::{Delivering, Failing, Quiet, Ready};
use routes::delivery::{
    ClusterDelivery, CoreContact, DeliveryQuery, DeliveryReport, DeliveryState, FailingPath,
    REPORT_AGE_MAX, RouteDelivery,
};

use super::received::fair_share;
use super::{Received, ReceivedReports, query_for_pairs, summarize};

fn route(state: DeliveryState) -> RouteDelivery {
    RouteDelivery {
        device: "vent-1".to_owned(),
        service: "lab".to_owned(),
        state,
        reason: if state == Failing { "DENIED" } else { "" }.to_owned(),
        is_used: true,
        ..RouteDelivery::default()
    }
}

fn report(route: RouteDelivery) -> DeliveryReport {
    DeliveryReport {
        routes: vec![route],
        route_count: 1,
        ..DeliveryReport::default()
    }
}

/// The reports are those of `edge-0`, `edge-1` and so on. Each core has its second incarnation.
fn summary<const N: usize>(reports: [DeliveryReport; N]) -> ClusterDelivery {
    let reports = reports.into_iter().enumerate();
    let reports = reports.map(|(number, report)| (format!("edge-{number}"), report));
    summarize(reports.collect(), |_| 2)
}

fn spare_faults(delivery: &ClusterDelivery) -> Vec<String> {
    let faults = delivery.spare_faults.iter();
    faults.map(ToString::to_string).collect()
}

#[test]
fn a_failing_standby_is_no_spare_and_does_not_fail_the_route() {
    let passive = RouteDelivery {
        is_passive: true,
        ..route(Failing)
    };

    let delivery = summary([report(passive), report(route(Delivering))]);
    assert_eq!(delivery.routes[0].state, Delivering);
    assert_eq!(delivery.routes[0].gateway, "edge-1");
    assert_eq!(
        spare_faults(&delivery),
        ["edge-0 is no spare for 1 route, such as vent-1 to lab: DENIED"]
    );
}

#[test]
fn a_route_that_was_never_used_is_no_fault() {
    let unused = RouteDelivery {
        is_used: false,
        ..route(Failing)
    };

    let delivery = summary([report(unused)]);
    assert_eq!(delivery.routes[0].state, Failing);
    assert_eq!(delivery.faults().count(), 0);
    assert_eq!(delivery.spare_faults, []);
    assert_eq!(summary([report(route(Failing))]).faults().count(), 1);
}

#[test]
fn life_support_is_quiet_only_if_no_member_gets_its_traffic() {
    let former_holder = RouteDelivery {
        is_passive: true,
        is_life_support: true,
        quiet_for: Some(Duration::from_secs(60)),
        usual_pause: Some(Duration::from_secs(1)),
        ..route(Ready)
    };
    let state_with = |quiet_for| {
        let holder = RouteDelivery {
            quiet_for,
            is_used: quiet_for.is_some(),
            ..route(Ready)
        };
        let delivery = summary([report(former_holder.clone()), report(holder)]);
        (delivery.routes[0].state, delivery.faults().count())
    };

    assert_eq!(state_with(None), (Quiet, 1));
    assert_eq!(state_with(Some(Duration::from_secs(30))), (Quiet, 1));
    assert_eq!(state_with(Some(Duration::from_secs(2))), (Ready, 0));
}

#[test]
fn the_pause_of_another_device_is_no_fault_and_needs_the_reports_of_all_its_gateways() {
    let paused = RouteDelivery {
        quiet_for: Some(Duration::from_secs(60)),
        usual_pause: Some(Duration::from_secs(1)),
        ..route(Ready)
    };
    assert_eq!(summary([report(paused.clone())]).faults().count(), 0);

    let query = DeliveryQuery {
        with_pauses: true,
        ..DeliveryQuery::default()
    };
    assert!(query.includes(&paused) && !DeliveryQuery::default().includes(&paused));
    let received = [Received {
        gateway: "edge-1".to_owned(),
        age: Duration::ZERO,
        report: report(paused),
    }];
    let wider = query_for_pairs(&query, &received);
    assert_eq!(wider.unwrap().devices, ["vent-1"]);
    assert_eq!(query_for_pairs(&DeliveryQuery::default(), &received), None);
}

#[test]
fn quiet_life_support_on_a_path_that_has_just_failed_is_not_blamed() {
    let waiting = RouteDelivery {
        reason: "CORE_UNREACHABLE".to_owned(),
        is_life_support: true,
        quiet_for: Some(Duration::from_secs(16)),
        usual_pause: Some(Duration::from_secs(1)),
        ..route(DeliveryState::Unknown)
    };

    let delivery = summary([report(waiting)]);
    let text = delivery.routes[0].text();
    assert_eq!(text, "has failed for 16 s: CORE_UNREACHABLE");
}

#[test]
fn each_core_that_does_not_work_is_named_once() {
    let path = |core: &str, reason: &str| FailingPath {
        core: core.to_owned(),
        reason: reason.to_owned(),
    };
    let contact = |core: &str, is_unreachable, incarnation| CoreContact {
        core: core.to_owned(),
        is_unreachable,
        incarnation,
    };

    let mut edge = report(RouteDelivery {
        failing_paths: vec![
            path("away", "CORE_UNREACHABLE"),
            path("blind", "UPSTREAM_UNREACHABLE"),
        ],
        ..route(Delivering)
    });
    edge.cores = vec![
        contact("away", true, 2),
        contact("blind", false, 2),
        contact("new", false, 0),
        contact("replaced", false, 1),
    ];

    assert_eq!(
        spare_faults(&summary([edge])),
        [
            "edge-0 does not reach away",
            "blind is no spare for 1 route of edge-0, such as vent-1 to lab: UPSTREAM_UNREACHABLE",
            "edge-0 uses a former host of replaced",
        ]
    );
}

#[test]
fn a_node_returns_recent_and_well_formed_verdicts() {
    let received = ReceivedReports::default();
    let now = sys::clock::monotonic();
    let mut edge = report(route(Delivering));
    edge.routes.push(route(Failing));
    edge.routes.push(RouteDelivery {
        reason: "\x1b[2J".to_owned(),
        ..route(Failing)
    });
    received.store("edge-1", edge, now);

    let all = DeliveryQuery {
        all_routes: true,
        ..DeliveryQuery::default()
    };
    let routes = |query| received.recent(query, now).remove(0).report.routes;
    assert_eq!(routes(&all), [route(Delivering), route(Failing)]);
    assert_eq!(routes(&DeliveryQuery::default()), [route(Failing)]);
    assert!(received.recent(&all, now + REPORT_AGE_MAX).is_empty());
}

#[test]
fn a_large_report_does_not_displace_a_small_one() {
    assert_eq!(fair_share(vec![1_000, 2, 1_000], 100), 49);
    assert_eq!(fair_share(vec![60, 40], 100), usize::MAX);
}
