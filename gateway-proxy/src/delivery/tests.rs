//! Tests the verdicts that follow from flows and probes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use protocols::protocol::Protocol;
use routes::delivery::DeliveryState::{Delivering, Failing, Ready, Unknown};

use super::evidence::{Destination, Evidence};
use super::failure::Cause;
use super::{EVIDENCE_AGE_MAX, PathUse, Reach, RouteTracker};
use crate::admission::refusal::RejectReason;

fn clock() -> impl Fn(u64) -> Instant {
    let start = sys::clock::monotonic();
    move |seconds| start + Duration::from_secs(seconds)
}

fn tracker(protocol: Protocol) -> Arc<RouteTracker> {
    let device = "vent-1".parse().unwrap();
    let service = "lab".parse().unwrap();
    let cores = ["core-1", "core-2"].map(|id| id.parse().unwrap());
    RouteTracker::new(&device, &service, protocol, cores.into())
}

fn refused() -> Cause {
    RejectReason::UpstreamRefused.into()
}

#[test]
fn a_route_fails_when_no_success_follows_its_failures() {
    let at = clock();
    let mut route = Evidence::new(1);
    assert_eq!(route.verdict(at(0)).state, Unknown);

    route.reached(0, at(0));
    assert_eq!(route.verdict(at(1)).state, Delivering);

    route.failed(refused(), at(2), at(2));
    assert_eq!(route.verdict(at(3)).state, Unknown);
    route.failed(refused(), at(11), at(11));
    assert_eq!(route.verdict(at(12)).state, Failing);
    assert_eq!(route.verdict(at(12)).reason, "UPSTREAM_REFUSED");

    route.reached(0, at(13));
    assert_eq!(route.verdict(at(13)).state, Delivering);
    assert_eq!(route.verdict(at(13) + EVIDENCE_AGE_MAX).state, Unknown);
}

#[test]
fn a_probe_ends_only_the_failures_that_it_would_have_met() {
    let at = clock();
    let state_after_probe = |cause: Cause| {
        let mut route = Evidence::new(1);
        route.failed(cause, at(0), at(0));
        route.probe_passed(0, Destination::Unknown, at(20));
        route.verdict(at(20)).state
    };

    assert_eq!(state_after_probe(RejectReason::Denied.into()), Ready);
    assert_eq!(
        state_after_probe(RejectReason::CoreUnreachable.into()),
        Ready
    );
    assert_eq!(state_after_probe(refused()), Failing);
    assert_eq!(state_after_probe(RejectReason::DeviceTls.into()), Failing);
    assert_eq!(state_after_probe(Cause::REFUSED_BY_RULES), Failing);
}

#[test]
fn a_connection_does_not_end_a_failure_by_the_rules() {
    let at = clock();
    let mut route = Evidence::new(1);
    for second in [0, 6, 12] {
        route.reached(0, at(second));
        route.forwarded(at(second));
        route.expire(at(second));
        route.failed(Cause::REFUSED_BY_RULES, at(second), at(second));
    }
    assert_eq!(route.verdict(at(13)).state, Failing);

    // However long after the last one it comes.
    route.reached(0, at(60));
    route.forwarded(at(60));
    route.expire(at(61));
    assert_eq!(route.verdict(at(61)).state, Failing);

    route.expire(at(70));
    assert_eq!(route.verdict(at(70)).state, Delivering);
}

#[test]
fn one_dropped_flow_fails_no_route_whose_next_flow_forwards() {
    let at = clock();
    let mut route = Evidence::new(2);
    route.failed(Cause::UPSTREAM_CLOSED, at(0), at(0));
    route.reached(1, at(3));
    route.forwarded(at(3));

    for second in 4..=13 {
        route.expire(at(second));
        assert_ne!(route.verdict(at(second)).state, Failing, "{second}");
    }
    assert_eq!(route.verdict(at(13)).state, Delivering);
}

#[test]
fn a_core_whose_connections_the_server_closes_comes_last() {
    let at = clock();
    let mut route = Evidence::new(2);
    let avoided = |route: &Evidence| [0, 1].map(|path| route.is_avoided(path, false, at(100)));

    route.closed_by_destination(0, at(0));
    route.probe_passed(0, Destination::Reached(at(0)), at(5));
    route.served(1);
    assert_eq!(avoided(&route), [true, false]);

    route.closed_by_destination(1, at(10));
    assert_eq!(avoided(&route), [false, true]);

    route.served(0);
    assert_eq!(avoided(&route), [false, false]);
}

#[test]
fn a_server_for_udp_that_returns_leaves_no_failing_spare() {
    let route = tracker(Protocol::Udp);
    let send = |path, reach| {
        let mut session = PathUse::new(&route, path);
        session.accepted(false);
        session.set_reach(reach);
        session.datagrams_sent();
    };

    send(0, Reach::Failed("UPSTREAM_REFUSED".to_owned()));
    send(1, Reach::Failed("UPSTREAM_REFUSED".to_owned()));
    send(1, Reach::Unknown);
    assert_eq!(route.report(clock()(20)).failing_paths, []);
}

#[test]
fn a_reset_without_an_answer_is_no_delivery() {
    for (protocol, expected) in [(Protocol::Hl7, Failing), (Protocol::Tcp, Unknown)] {
        let route = tracker(protocol);
        let mut flow = PathUse::new(&route, 0);
        flow.accepted(true);
        flow.note_bytes(100, 0);
        flow.reset_by_destination(true);
        drop(flow);

        assert_eq!(route.report(clock()(11)).state, expected);
    }
}

#[test]
fn an_open_connection_fails_when_its_server_stops_answering() {
    let at = clock();
    let route = tracker(Protocol::Hl7);
    let mut flow = PathUse::new(&route, 0);
    flow.accepted(true);

    for second in 1..=30 {
        flow.note_bytes(second, second.min(5));
        route.tick(at(second));
    }
    assert_eq!(route.report(at(30)).reason, "UPSTREAM_SILENT");

    flow.note_bytes(30, 6);
    route.tick(at(31));
    assert_eq!(route.report(at(31)).state, Delivering);
}

/// A route whose server has answered until the fifth second, and its open flow.
fn answered_route(at: &impl Fn(u64) -> Instant) -> (Arc<RouteTracker>, Box<PathUse>) {
    let route = tracker(Protocol::Hl7);
    let mut flow = PathUse::new(&route, 0);
    flow.accepted(true);

    for second in 1..=5 {
        flow.note_bytes(second * 100, second);
        route.tick(at(second));
    }
    (route, flow)
}

#[test]
fn a_silent_server_fails_also_if_its_device_gives_up_and_connects_again() {
    let at = clock();
    let (route, _) = answered_route(&at);

    for second in (6..30).step_by(4) {
        let mut flow = PathUse::new(&route, 0);
        flow.accepted(true);
        flow.note_bytes(100, 0);
        route.tick(at(second));
        flow.closed_by_source(at(second + 3));
        flow.finished();
        route.tick(at(second + 3));
    }
    assert_eq!(route.report(at(30)).reason, "UPSTREAM_SILENT");
}

#[test]
fn a_device_that_closes_at_once_awaits_no_answer_on_any_path() {
    for path in [0, 1] {
        let at = clock();
        let (route, _) = answered_route(&at);

        let mut flow = PathUse::new(&route, path);
        flow.accepted(true);
        flow.note_bytes(100, 0);
        flow.closed_by_source(at(0));
        flow.finished();

        route.tick(at(6));
        assert_eq!(route.report(at(30)).state, Delivering);
    }
}

#[test]
fn bytes_between_messages_await_no_answer() {
    let at = clock();
    let (route, mut flow) = answered_route(&at);

    for second in 6..=40 {
        flow.note_short_read(b"\x0b\x1c\r");
        flow.note_bytes(500 + (second - 5) * 3, 5);
        route.tick(at(second));
    }
    assert_eq!(route.report(at(40)).state, Delivering);
}

#[test]
fn a_core_that_fails_alone_is_avoided_and_named() {
    let at = clock();
    let mut route = Evidence::new(2);
    route.path_failed(0, refused(), at(0), at(0));
    route.reached(1, at(0));

    assert!(route.is_avoided(0, false, at(29)) && route.has_better_path(0));
    assert_eq!(route.verdict(at(29)).state, Delivering);
    assert_eq!(route.lasting_failure(0, at(29)), Some(refused()));

    // A connection tries it again, whatever probes repeat. Datagrams do not.
    route.probe_passed(0, Destination::Failed(refused(), at(0)), at(29));
    assert!(!route.is_avoided(0, false, at(30)));
    assert!(route.is_avoided(0, true, at(30)));
}

#[test]
fn an_outage_of_the_server_is_not_blamed_on_the_core_that_has_not_tried_since() {
    let at = clock();
    let mut route = Evidence::new(2);
    route.path_failed(0, refused(), at(0), at(0));
    route.path_failed(1, refused(), at(0), at(0));
    assert!(!route.has_better_path(0));
    assert_eq!(route.verdict(at(10)).state, Failing);

    route.reached(0, at(20));
    route.probe_passed(1, Destination::Failed(refused(), at(19)), at(21));
    assert_eq!(route.lasting_failure(1, at(40)), None);

    // An attempt that was under way when the server returned.
    route.probe_passed(1, Destination::Failed(refused(), at(25)), at(26));
    assert_eq!(route.lasting_failure(1, at(40)), None);

    route.probe_passed(1, Destination::Failed(refused(), at(41)), at(42));
    route.probe_passed(1, Destination::Failed(refused(), at(41)), at(200));
    assert_eq!(route.lasting_failure(1, at(200)), Some(refused()));

    let mut restarted = Evidence::new(2);
    restarted.probe_passed(1, Destination::Failed(refused(), at(19)), at(200));
    assert_eq!(restarted.lasting_failure(1, at(220)), None);
}

#[test]
fn a_failure_from_before_the_start_is_not_blamed_on_a_core_while_flows_pass() {
    let at = clock();
    let mut route = Evidence::new(2);
    route.began = Some(at(20));

    // A session of UDP hears of it, and moves.
    route.path_failed(0, refused(), at(21), at(21));
    route.accepted(1, at(22));

    route.probe_passed(0, Destination::Failed(refused(), at(10)), at(26));
    assert_eq!(route.lasting_failure(0, at(40)), None);

    route.probe_passed(0, Destination::Failed(refused(), at(41)), at(42));
    assert_eq!(route.lasting_failure(0, at(60)), Some(refused()));
}

#[test]
fn a_refusal_by_a_policy_moves_no_flow() {
    let at = clock();
    let mut route = Evidence::new(2);
    route.path_failed(0, Cause::of_refusal("DENIED", false), at(0), at(0));

    assert!(!route.is_avoided(0, true, at(1)) && !route.has_better_path(0));
    assert_eq!(route.verdict(at(10)).state, Failing);

    route.path_failed(0, Cause::of_refusal("DENIED", true), at(11), at(11));
    assert!(route.is_avoided(0, false, at(12)));
}

#[test]
fn a_contained_device_has_no_failure_even_after_its_release() {
    let at = clock();
    let mut route = Evidence::new(1);
    let contained = Cause::from(RejectReason::DeviceContained);
    route.set_refusal(Some(contained), at(0));
    route.failed(contained, at(0), at(0));
    route.expire(at(1));
    assert_eq!(route.verdict(at(20)).state, Unknown);

    route.set_refusal(None, at(21));
    assert_eq!(route.verdict(at(21)).state, Unknown);
}

#[test]
fn a_blocked_port_fails_a_route_unless_its_device_gets_through() {
    let at = clock();
    let mut route = Evidence::new(1);
    route.port_reached(at(0));
    route.set_port_obstacle(Some(Cause::PORT_BLOCKED), at(0));
    route.probe_passed(0, Destination::Unknown, at(5));
    assert_eq!(route.verdict(at(10)).state, Failing);

    route.port_reached(at(10));
    route.set_port_obstacle(Some(Cause::PORT_BLOCKED), at(11));
    assert_eq!(route.verdict(at(11)).state, Ready);

    assert!(!route.has_filtered_probes(at(11)) && route.has_filtered_probes(at(20)));

    route.set_port_obstacle(None, at(12));
    route.set_port_obstacle(Some(Cause::PORT_BLOCKED), at(13));
    assert_eq!(route.verdict(at(23)).reason, "PORT_BLOCKED");
}

#[test]
fn only_critical_or_failing_paths_without_a_flow_are_probed() {
    let at = clock();
    let mut route = Evidence::new(2);
    let due = |route: &Evidence, is_critical| {
        [0, 1].map(|path| route.probe_due(path, is_critical, at(60)).is_some())
    };
    assert_eq!(due(&route, false), [false, false]);

    *route.open_flows(0) += 1;
    assert_eq!(due(&route, true), [false, true]);

    route.path_failed(1, refused(), at(0), at(0));
    assert_eq!(due(&route, false), [false, true]);
}
