//! What changes of routes, services and segments do to restrictions and to reverse routes.

use inventory::testing::NOW_MS;
use kms_client::model::ContainLevel::{self, Isolate, Restrict};
use kms_client::model::{ReverseRoute, Route};

use super::hospital::{
    EDGE, Hospital, POOL, STATION, address, alarms, causes, images, results, reverse_route, route,
    route_at_station,
};
use crate::care::change::Change;
use crate::care::dependents::{changed_edges, dependents};
use crate::care::loss::Cause;
use crate::rules::Connection;
use crate::{csv, nft};

/// `ecg` at host 1 is restricted.
fn restricted() -> Hospital {
    let mut hospital = Hospital::new();
    hospital.add("ecg", "10.3.0.1", "diagnostic");
    hospital.order("ecg", Restrict, &[]);
    hospital
}

/// `vent` at host 2 has only a reverse route. Its edge also has this forward route.
fn with_reverse_route(forward: Route) -> Hospital {
    let mut hospital = Hospital::new();
    hospital.put_route(forward).unwrap();
    hospital
        .change(Change::PutReverseRoute(&reverse_route("vent", 2, "edge-1")))
        .unwrap();
    hospital.declare("vent", "life-support").unwrap();
    hospital
}

#[test]
fn no_later_route_opens_a_server_to_a_restricted_address() {
    let routes = [
        ("ecg", "10.3.0.1"),
        ("new", "10.3.0.1"),
        ("new", "10.3.0.3"),
        ("new", POOL),
        ("new", "any"),
    ];

    for (id, from) in routes {
        for profile in [None, Some("transparent"), Some("inline")] {
            let mut hospital = restricted();
            hospital
                .put_route(route_at_station(id, from, profile))
                .unwrap();

            assert!(!hospital.sends_alarms(1), "{id} {from} {profile:?}");
            assert!(hospital.passes(results(1)));
        }
    }
}

#[test]
fn a_restriction_closes_earlier_transparent_routes_from_its_time_on() {
    for id in ["ecg", "other"] {
        let mut hospital = Hospital::new();
        hospital.add("ecg", "10.3.0.1", "diagnostic");
        hospital
            .put_route(route_at_station(id, POOL, Some("transparent")))
            .unwrap();
        hospital.enforce(&[]).unwrap();
        hospital.order("ecg", Restrict, &[]);
        assert!(!hospital.sends_alarms(1) && hospital.sends_alarms(3));

        let rules = &hospital.plan().segments[0];
        assert!(rules.has_permitted(&alarms(1), NOW_MS));
        assert!(!rules.has_permitted(&alarms(1), hospital.sightings.now_ms));
    }
}

#[test]
fn the_exports_permit_the_routes_of_others_only_to_unrestricted_members() {
    let mut hospital = restricted();
    hospital
        .put_route(route_at_station("new", POOL, None))
        .unwrap();
    let plan = hospital.plan();

    let script = nft::script(&plan, NOW_MS);
    let shared = Vec::from_iter(script.lines().filter(|line| line.contains("@routes4_icu")));
    assert_eq!(shared.len(), 2);
    assert!(shared.iter().all(|line| line.contains("!= 10.3.0.1 ")));

    let table = csv::table(&plan, NOW_MS);
    let shared = table.lines().find(|line| line.contains(STATION)).unwrap();
    assert!(shared.contains("10.3.0.0/32 10.3.0.2/31 "), "{table}");
    assert!(table.contains("10.3.0.1,10.4.0.4,2575"), "{table}");
}

#[test]
fn a_service_that_is_left_open_follows_its_route_with_a_warning() {
    let mut hospital = restricted();
    let moved = Route {
        service: "lab".into(),
        ..route_at_station("ecg", "10.3.0.1", None)
    };
    hospital.put_route(moved).unwrap();

    assert!(hospital.sends_alarms(1) && !hospital.passes(results(1)));
    assert!(hospital.warnings[0].contains("10.8.0.9 on port 24000"));
}

#[test]
fn life_support_that_gets_a_restricted_address_has_its_route_and_loses_it_by_no_edit() {
    let own = Route {
        listen: ([10, 4, 0, 4], 2576).into(),
        ..route("vent", POOL)
    };
    let mut hospital = Hospital::new();
    hospital.add("ecg", "10.3.0.1", "diagnostic");
    hospital.put_route(own.clone()).unwrap();
    hospital.order("ecg", Restrict, &[]);

    hospital.see("vent", 1);
    assert!(hospital.passes(Connection {
        port: 2576,
        ..results(1)
    }));
    assert!(matches!(
        causes(hospital.put_route(own.clone()))[..],
        [Cause::RestrictedRoute { .. }]
    ));

    // The remedy.
    hospital.order("ecg", Restrict, &[]);
    hospital.put_route(own).unwrap();
}

#[test]
fn a_restricted_address_gets_only_its_own_reverse_routes_that_are_left_open() {
    for (id, service, passes) in [
        ("ecg", "images", true),
        ("ecg", "remote", false),
        ("new", "images", false),
    ] {
        let mut hospital = restricted();
        let route = ReverseRoute {
            service: service.into(),
            ..reverse_route(id, 1, "edge-1")
        };
        hospital.change(Change::PutReverseRoute(&route)).unwrap();
        hospital
            .put_route(route_at_station("other", POOL, Some("transparent")))
            .unwrap();

        assert_eq!(hospital.passes(images(1, EDGE)), passes, "{id} {service}");
        assert!(!hospital.passes(images(1, STATION)));
    }
}

#[test]
fn an_address_that_is_declared_a_gateway_stays_under_its_order() {
    for level in [Restrict, Isolate] {
        let mut hospital = restricted();
        hospital.order("ecg", level, &[]);
        hospital
            .edit_segment(|segment| segment.gateways.push("10.3.0.1".into()))
            .unwrap();
        hospital.order("ecg", level, &[]);
        assert!(!hospital.sends_alarms(1));

        let plan = hospital.plan();
        assert!(plan.isolated.contains(&address(1)) || plan.segments[0].unfiltered().count() == 0);

        hospital.order("ecg", ContainLevel::None, &[]);
        assert!(hospital.sends_alarms(1));
    }
}

#[test]
fn a_segment_does_not_shrink_away_from_a_restricted_address() {
    let mut hospital = restricted();
    let shrink = |hospital: &mut Hospital, network: &str| {
        hospital.edit_segment(|segment| segment.networks = vec![network.into()])
    };

    shrink(&mut hospital, "10.3.0.0/25").unwrap();
    shrink(&mut hospital, "10.3.0.64/26").unwrap_err();

    hospital.order("ecg", Isolate, &[]);
    shrink(&mut hospital, "10.3.0.64/26").unwrap();
}

#[test]
fn a_reverse_route_outlasts_the_last_route_that_shows_its_edge() {
    let filters: [fn(&mut Hospital); 2] = [
        |hospital| hospital.enforce(&["vent"]).unwrap(),
        |hospital| hospital.order("vent", Restrict, &[]),
    ];
    let changes: [fn(&mut Hospital); 4] = [
        |hospital| hospital.remove_route("ecg").unwrap(),
        |hospital| hospital.change(Change::Retire(&["ecg".into()])).unwrap(),
        |hospital| hospital.put_service("10.4.0.4:2575").unwrap(),
        |hospital| {
            let moved = Route {
                edge: "edge-2".into(),
                ..route("ecg", "10.3.0.1")
            };
            hospital.put_route(moved).unwrap();
        },
    ];

    for filter in filters {
        for change in changes {
            let mut hospital = with_reverse_route(route("ecg", "10.3.0.1"));
            // Another gateway must not pass for this edge.
            hospital
                .edit_segment(|segment| segment.gateways.push("10.4.0.9".into()))
                .unwrap();
            filter(&mut hospital);

            change(&mut hospital);
            hospital.allow(&[]).unwrap();
            assert!(hospital.passes(images(2, EDGE)) && !hospital.passes(images(2, STATION)));

            hospital.change(Change::Retire(&["vent".into()])).unwrap();
            hospital.allow(&[]).unwrap();
            assert!(
                hospital.plan().segments[0]
                    .document
                    .value
                    .edge_addresses
                    .is_empty()
            );
        }
    }
}

#[test]
fn a_former_server_does_not_replace_the_unknown_address_of_an_edge() {
    let mut hospital = with_reverse_route(route_at_station("ecg", "10.3.0.1", Some("transparent")));
    hospital.put_service("10.8.0.9:24000").unwrap();
    hospital.order("vent", Restrict, &[]);

    hospital.put_service("lab.example:24000").unwrap();
    assert!(hospital.passes(images(2, EDGE)));
}

#[test]
fn the_gateway_of_an_edge_that_loses_its_routes_is_not_taken_for_another_edge() {
    let mut hospital = with_reverse_route(Route {
        edge: "edge-2".into(),
        ..route("ecg", "10.3.0.1")
    });
    hospital
        .edit_segment(|segment| segment.gateways.push(EDGE.into()))
        .unwrap();
    hospital.order("vent", Restrict, &[]);
    assert!(matches!(
        causes(hospital.remove_route("ecg"))[..],
        [Cause::Route { .. }]
    ));

    hospital
        .edit_segment(|segment| segment.gateways.push("10.4.0.5".into()))
        .unwrap();
    hospital.remove_route("ecg").unwrap();
}

#[test]
fn a_service_of_life_support_does_not_move_to_a_filtered_server() {
    let mut hospital = Hospital::new();
    hospital.put_service("lab.example:24000").unwrap();
    hospital.add("vent", "10.5.0.2", "life-support");
    hospital.add("cart", "10.6.0.1", "diagnostic");
    hospital.order("cart", Isolate, &[]);
    hospital.enforce(&[]).unwrap();

    assert!(matches!(
        causes(hospital.put_service("10.6.0.1:24000"))[..],
        [Cause::IsolatedPeer { .. }]
    ));
    assert!(matches!(
        causes(hospital.put_service("10.3.0.9:24000"))[..],
        [Cause::NewServer { .. }]
    ));

    hospital.allow(&[]).unwrap();
    hospital
        .edit_segment(|segment| segment.entries[0].direction = "in".into())
        .unwrap();
    hospital.put_service("10.3.0.9:24000").unwrap();
}

#[test]
fn a_change_at_an_edge_reads_its_filtered_reverse_routes_and_one_other_listener() {
    let mut hospital = Hospital::new();
    for (id, host) in [("a", 1), ("b", 2), ("named", 3)] {
        hospital.add(id, &format!("10.3.0.{host}"), "diagnostic");
    }
    for (id, host) in [("vent", 4), ("left-out", 5)] {
        hospital
            .change(Change::PutReverseRoute(&reverse_route(id, host, "edge-1")))
            .unwrap();
    }
    hospital.enforce(&["vent"]).unwrap();

    let before = &hospital.declarations.declared;
    let after = hospital
        .declarations
        .after(Change::Retire(&["named".into()]))
        .declared;
    assert!(changed_edges(before, before).is_empty());
    assert_eq!(changed_edges(before, &after), ["edge-1".to_owned()].into());

    let ids = dependents(&hospital.plan(), before, &["named"].into());
    assert_eq!(ids, ["b", "vent"].into());
}
