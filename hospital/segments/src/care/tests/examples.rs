//! One way to lose traffic in each test.

use collector_api::v1::{HostConnection, HostTraffic};
use common::time::DAY_MS;
use inventory::testing::{NOW_MS, Site, stored};
use kms_client::documents::Port;
use kms_client::model::ContainLevel::{self, Isolate, Restrict, Revoke};
use kms_client::model::{Route, Service};

use super::hospital::{
    EDGE, Hospital, POOL, STATION, address, alarms, causes, images, reverse_route, route,
};
use crate::care::change::Change;
use crate::care::loss::Cause;
use crate::care::sightings::Sightings;
use crate::entry::Transport;
use crate::rules::Connection;

/// With `ecg` at host 1 and `vent` at host 2, which were added after the segment was enforced.
fn enforced() -> Hospital {
    let mut hospital = Hospital::new();
    hospital.enforce(&[]).unwrap();
    hospital.add("ecg", "10.3.0.1", "diagnostic");
    hospital.add("vent", "10.3.0.2", "life-support");
    hospital
}

/// In audit mode. `vent` has got the address that the route of `ecg` names.
fn after_dhcp() -> Hospital {
    let mut hospital = Hospital::new();
    hospital.add("ecg", "10.3.0.1", "diagnostic");
    hospital.add("vent", POOL, "life-support");
    hospital.see("vent", 1);
    hospital
}

/// What a sensor has seen of a host for so many days: a connection with the station, or none.
fn observe(hospital: &mut Hospital, host: u8, days: u64, is_used: bool) {
    let connection = HostConnection {
        transport: "tcp".into(),
        peer: STATION.into(),
        port: alarms(host).port.into(),
        last_seen_ms: NOW_MS,
        answered_ms: NOW_MS,
        ..HostConnection::default()
    };
    let traffic = HostTraffic {
        address: address(host).to_string(),
        connections: Vec::from_iter(is_used.then_some(connection)),
        observed_since_ms: NOW_MS - days * DAY_MS,
        observed_until_ms: NOW_MS,
        ..HostTraffic::default()
    };
    hospital.sightings.traffic.insert(address(host), traffic);
}

#[test]
fn life_support_keeps_its_address_without_a_route_until_it_is_retired() {
    let mut hospital = enforced();

    hospital.remove_route("vent").unwrap();
    hospital.enforce(&[]).unwrap();
    assert!(hospital.sends_alarms(2));

    hospital.change(Change::Retire(&["vent".into()])).unwrap();
    assert!(!hospital.sends_alarms(2));
}

#[test]
fn the_pool_of_life_support_is_left_out_except_for_other_devices() {
    let mut hospital = enforced();
    hospital.put_route(route("vent", POOL)).unwrap();

    assert!(hospital.warnings[0].contains(POOL));
    assert_eq!(
        [1, 2, 9, 16].map(|host| hospital.sends_alarms(host)),
        [false, true, true, false]
    );

    let plan = hospital.plan();
    let rules = &plan.segments[0];
    for member in (0..=20).map(address) {
        let exported = rules
            .unfiltered()
            .filter(|network| network.contains(&member));
        assert_eq!(
            exported.count(),
            usize::from(!rules.filters(member)),
            "{member}"
        );
    }

    hospital.put_route(route("vent", "10.3.0.2")).unwrap();
    assert!(!hospital.sends_alarms(9));
}

#[test]
fn a_new_device_opens_no_pool_and_gets_a_warning() {
    let mut hospital = enforced();
    hospital.put_route(route("new", POOL)).unwrap();

    assert!(!hospital.sends_alarms(9));
    assert!(hospital.warnings[0].contains("filters new"));
}

#[test]
fn a_corrected_class_ends_the_filtering_at_routers_and_boxes() {
    let mut hospital = enforced();
    hospital.add("mon", "10.3.0.3", "");
    hospital
        .sightings
        .classes
        .insert("mon".into(), "diagnostic".into());
    hospital
        .edit_segment(|segment| segment.less_critical.push("mon".into()))
        .unwrap();

    let port = Port {
        device: "mon".into(),
        ..Port::default()
    };
    hospital
        .declarations
        .documents
        .ports
        .insert("edge-1".into(), stored(port));
    assert!(!hospital.sends_alarms(3));

    let corrected = Change::CriticalClass {
        devices: &["mon"],
        criticality: "life-support",
    };
    hospital.change(corrected).unwrap();

    assert!(hospital.sends_alarms(3));
    assert!(
        hospital.declarations.documents.ports["edge-1"]
            .value
            .is_left_out
    );
}

#[test]
fn a_successor_is_not_filtered_by_the_name_of_its_predecessor() {
    let mut hospital = enforced();
    hospital.enforce(&["vent"]).unwrap();
    assert!(!hospital.sends_alarms(2));

    hospital
        .change(Change::EnrollAgain {
            device: "vent",
            criticality: "",
        })
        .unwrap();
    assert!(hospital.sends_alarms(2));
}

#[test]
fn an_entry_of_restricted_life_support_ends_only_if_it_is_replaced_or_seen_to_be_unused() {
    let mut hospital = Hospital::new();
    hospital.add("vent", "10.3.0.2", "life-support");
    hospital.allow(&["vent"]).unwrap();
    hospital.allow(&[]).unwrap();
    hospital.order("vent", Restrict, &[]);

    hospital.disallow().unwrap();
    assert_eq!(causes(hospital.disallow()), [Cause::Entry { number: 1 }]);

    for (days, is_used, may_end) in [(3, false, false), (20, true, false), (20, false, true)] {
        observe(&mut hospital, 2, days, is_used);
        assert_eq!(hospital.disallow().is_ok(), may_end, "{days} {is_used}");
    }
}

#[test]
fn an_entry_or_gateway_of_life_support_behind_a_filtering_box_does_not_end() {
    let mut hospital = after_dhcp();
    hospital.allow(&[]).unwrap();
    hospital
        .edit_segment(|segment| segment.gateways.push(EDGE.into()))
        .unwrap();

    let port = Port {
        segment: "icu".into(),
        device: "vent".into(),
        is_included: true,
        ..Port::default()
    };
    hospital
        .declarations
        .documents
        .ports
        .insert("edge-1".into(), stored(port));

    assert!(hospital.disallow().is_err());
    assert!(
        hospital
            .edit_segment(|segment| segment.gateways.clear())
            .is_err()
    );
}

#[test]
fn the_peer_of_life_support_is_filtered_only_when_the_segment_is_enforced_again() {
    let mut hospital = enforced();
    hospital.add("remote-vent", STATION, "life-support");
    hospital.add("viewer", "10.3.0.3", "");
    observe(&mut hospital, 3, 1, true);

    hospital.declare("viewer", "diagnostic").unwrap();
    assert!(hospital.sends_alarms(3));
    assert!(hospital.warnings[0].contains("remote-vent"));

    assert!(matches!(
        causes(hospital.enforce(&[]))[..],
        [Cause::Peer { .. }]
    ));
    hospital.allow(&[]).unwrap();
    hospital.enforce(&[]).unwrap();
}

#[test]
fn an_order_spares_the_address_that_life_support_has_taken_over_unless_that_is_named() {
    for level in [Restrict, Isolate, Revoke] {
        let mut hospital = after_dhcp();

        hospital.order("ecg", level, &[]);
        assert!(hospital.sends_alarms(1));
        assert!(hospital.plan().orders[0].problem.contains("vent"));

        hospital.order("ecg", level, &["vent"]);
        assert!(!hospital.sends_alarms(1));

        hospital.order("ecg", Revoke, &[]);
        assert!(!hospital.sends_alarms(1) && hospital.cut_off().is_empty());
    }
}

#[test]
fn an_order_filters_a_declared_address_of_another_device_only_by_its_name() {
    let mut hospital = after_dhcp();
    hospital.put_route(route("vent", "10.3.0.1")).unwrap();

    hospital.order("ecg", Isolate, &[]);
    hospital.remove_route("vent").unwrap();
    assert!(hospital.sends_alarms(1));

    hospital.put_route(route("vent", "10.3.0.1")).unwrap();
    hospital.order("ecg", Isolate, &["vent"]);
    assert!(!hospital.sends_alarms(1));
}

#[test]
fn a_later_overlap_weakens_no_order_and_is_reported() {
    let overlaps: [fn(&mut Hospital); 2] = [
        |hospital| hospital.see("vent", 1),
        |hospital| hospital.put_route(route("vent", "10.3.0.1")).unwrap(),
    ];

    for overlap in overlaps {
        let mut hospital = after_dhcp();
        hospital.see("vent", 5);
        hospital.order("ecg", Isolate, &[]);
        assert!(hospital.cut_off().is_empty());

        overlap(&mut hospital);
        hospital.remove_route("ecg").unwrap();
        assert!(!hospital.sends_alarms(1));
        assert_eq!(hospital.cut_off(), ["vent"]);

        // The remedy that the finding names.
        hospital.order("ecg", Isolate, &[]);
        assert!(hospital.sends_alarms(1));
    }
}

#[test]
fn a_kept_address_outlasts_a_stricter_order_and_ends_with_the_release() {
    let mut hospital = Hospital::new();
    hospital.add("ecg", "10.3.0.1", "diagnostic");
    hospital.order("ecg", Restrict, &[]);
    hospital.remove_route("ecg").unwrap();

    hospital.order("ecg", Isolate, &[]);
    assert_eq!(hospital.plan().isolated, [address(1)].into());

    hospital.order("ecg", ContainLevel::None, &[]);
    hospital.order("ecg", Isolate, &[]);
    assert!(hospital.sends_alarms(1));
}

#[test]
fn a_route_is_permitted_by_its_own_transport_also_from_any_address() {
    for from in ["10.3.0.1", POOL, "any"] {
        let mut hospital = Hospital::new();
        hospital
            .put_route(Route {
                protocol: "udp".into(),
                ..route("ecg", from)
            })
            .unwrap();

        let is_permitted = |transport| {
            let peer = EDGE.parse().unwrap();
            let connection = Connection {
                transport,
                peer,
                port: 2575,
                ..alarms(1)
            };
            hospital.plan().segments[0].permits(&connection, NOW_MS)
        };
        assert!(
            is_permitted(Transport::Udp) && !is_permitted(Transport::Tcp),
            "{from}"
        );
    }
}

fn gets_images(hospital: &Hospital, from: &str) -> bool {
    hospital.passes(images(2, from))
}

#[test]
fn a_reverse_route_passes_from_its_edge_and_moves_only_to_a_known_address() {
    let mut hospital = enforced();
    hospital
        .change(Change::PutReverseRoute(&reverse_route("vent", 2, "edge-1")))
        .unwrap();
    hospital.enforce(&["vent"]).unwrap();
    assert!(gets_images(&hospital, EDGE) && !gets_images(&hospital, STATION));

    hospital
        .edit_segment(|segment| segment.gateways.push(EDGE.into()))
        .unwrap();
    let moved = Change::Move {
        device: "vent",
        edge: "edge-2",
    };
    assert!(matches!(
        causes(hospital.change(moved))[..],
        [Cause::Route { .. }]
    ));

    hospital
        .edit_segment(|segment| segment.gateways.push("10.4.0.5".into()))
        .unwrap();
    hospital.change(moved).unwrap();
}

#[test]
fn a_restriction_keeps_a_reverse_route_open_until_its_edge_is_declared() {
    let mut hospital = Hospital::new();
    hospital.add("vent", "10.3.0.2", "life-support");
    hospital
        .change(Change::PutReverseRoute(&reverse_route("vent", 2, "edge-2")))
        .unwrap();
    hospital.order("vent", Restrict, &[]);

    for (gateway, is_open_to_all) in [(EDGE, true), ("10.4.0.12", false)] {
        hospital
            .edit_segment(|segment| segment.gateways.push(gateway.into()))
            .unwrap();

        assert!(gets_images(&hospital, "10.4.0.12"));
        assert_eq!(gets_images(&hospital, STATION), is_open_to_all);
        assert_eq!(
            hospital.plan().orders[0].problem.is_empty(),
            !is_open_to_all
        );
    }
}

#[test]
fn a_device_has_left_an_address_at_which_another_was_active_much_later() {
    for (age_ms, is_there) in [(60_000, true), (DAY_MS, false)] {
        let mut site = Site::new();
        for (id, last_seen_ms) in [("ecg", NOW_MS), ("vent", NOW_MS - age_ms)] {
            site.enroll(id, &[]);
            let observed = site.see(id, "MONITOR");
            observed.address = "10.3.0.1".into();
            observed.last_seen_ms = last_seen_ms;
        }

        let sightings = Sightings::of(&site.snapshot(), Vec::new());
        assert_eq!(sightings.addresses["vent"].contains(&address(1)), is_there);
    }
}

#[test]
fn the_server_of_a_route_of_life_support_is_filtered_only_with_an_entry_for_its_port() {
    let mut hospital = Hospital::new();
    hospital.add("vent", "10.5.0.2", "life-support");

    let declared = hospital.declarations.declared.to_mut();
    let status = declared.routes[0].1.clone();
    declared
        .services
        .push((Service::new("lab", "hl7", "10.3.0.9:24000"), status));
    assert!(matches!(
        causes(hospital.enforce(&[]))[..],
        [Cause::Server { .. }]
    ));

    hospital.allow(&[]).unwrap();
    hospital
        .edit_segment(|segment| segment.entries[0].direction = "in".into())
        .unwrap();
    hospital.enforce(&[]).unwrap();
    assert!(hospital.disallow().is_err());
}

#[test]
fn an_entry_whose_peer_is_life_support_does_not_end_without_a_sensor() {
    let mut hospital = enforced();
    hospital.allow(&[]).unwrap();
    hospital.add("remote-vent", STATION, "life-support");

    assert_eq!(causes(hospital.disallow()), [Cause::Entry { number: 1 }]);
}

#[test]
fn no_second_device_opens_the_port_of_a_contained_one() {
    let mut hospital = Hospital::new();
    hospital.add("ecg", "10.3.0.1", "diagnostic");
    let port = Port {
        device: "ecg".into(),
        ..Port::default()
    };
    hospital
        .declarations
        .documents
        .ports
        .insert("edge-1".into(), stored(port));

    hospital.order("ecg", Isolate, &[]);
    assert!(hospital.put_route(route("new", "10.3.0.2")).is_err());

    hospital.order("ecg", ContainLevel::None, &[]);
    hospital.put_route(route("new", "10.3.0.2")).unwrap();
}

#[test]
fn a_station_that_only_receives_needs_a_lasting_entry_for_the_alarms_of_life_support() {
    let mut hospital = Hospital::new();
    hospital.add("remote-vent", STATION, "life-support");
    let destination = (Transport::Tcp, (address(9), alarms(9).port).into(), NOW_MS);
    hospital
        .sightings
        .destinations
        .insert("remote-vent".into(), vec![destination]);
    assert!(matches!(
        causes(hospital.enforce(&[]))[..],
        [Cause::Peer { .. }]
    ));

    hospital.allow(&[]).unwrap();
    for (until_ms, is_accepted) in [(NOW_MS + DAY_MS, false), (0, true)] {
        hospital
            .edit_segment(|segment| {
                segment.entries[0].direction = "in".into();
                segment.entries[0].until_ms = until_ms;
            })
            .unwrap();
        assert_eq!(hospital.enforce(&[]).is_ok(), is_accepted);
    }
    assert!(hospital.cut_off().is_empty());

    hospital.add("station", "10.3.0.9", "diagnostic");
    hospital.order("station", Isolate, &[]);
    assert_eq!(hospital.cut_off(), ["remote-vent"]);
}

#[test]
fn without_the_collector_no_address_in_the_pool_of_life_support_becomes_filtered() {
    for lacks_collector in [false, true] {
        let mut hospital = enforced();
        hospital.put_route(route("vent", POOL)).unwrap();
        hospital.sightings.lacks_collector = lacks_collector;

        hospital.add("cart", "10.3.0.9", "diagnostic");
        assert_eq!(hospital.sends_alarms(9), lacks_collector);
    }
}

#[test]
fn a_change_says_when_life_support_needs_new_rules_or_a_gateway_stays_restricted() {
    let mut hospital = enforced();

    hospital.put_route(route("vent", "10.3.0.7")).unwrap();
    assert!(hospital.warnings[0].contains("needs the new rules"));

    hospital.order("ecg", Restrict, &[]);
    hospital
        .edit_segment(|segment| segment.gateways.push("10.3.0.1".into()))
        .unwrap();
    assert!(hospital.warnings[0].contains("go on filtering 10.3.0.1"));
}

#[test]
fn an_order_does_not_bring_another_into_effect_at_the_address_of_life_support() {
    for first in [Restrict, Isolate] {
        let mut hospital = after_dhcp();
        hospital.add("cart", "10.3.0.1", "diagnostic");

        hospital.order("cart", first, &[]);
        hospital.order("ecg", Isolate, &[]);
        assert!(hospital.sends_alarms(1), "{first}");
    }
}

#[test]
fn life_support_that_has_lost_its_route_under_an_order_is_left_out_after_its_release() {
    let mut hospital = Hospital::new();
    hospital.add("vent", "10.3.0.2", "life-support");
    hospital.order("vent", Isolate, &[]);
    hospital.remove_route("vent").unwrap();
    hospital.enforce(&[]).unwrap();

    hospital.order("vent", ContainLevel::None, &[]);
    assert!(hospital.sends_alarms(2));
}
