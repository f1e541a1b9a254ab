//! What containment orders make of a plan, and what is said of the firewalls.

use crate::{Check, FirewallState, Plan, Segment, addresses_to_stop, containment_effect, nft};
use collector_api::v1::{Firewall, HostConnection, HostTraffic};
use common::time::DAY_MS;
use inventory::testing::{Site, stored};
use inventory::{Row, Snapshot, State};
use kms_client::model::{ContainLevel, Containment};

/// Devices with their order and the `from` of their route; 10.3.0.0/24 is a segment.
fn plan(devices: &[(&str, ContainLevel, &str)]) -> Plan {
    let mut site = Site::new();
    for (id, level, from) in devices {
        site.enroll(id, &[]).containment.level = *level;
        site.route(id);
        site.declared.routes.last_mut().unwrap().0.from = vec![(*from).to_owned()];
    }
    let segment = stored(Segment {
        networks: vec!["10.3.0.0/24".to_owned()],
        ..Segment::default()
    });
    let segments = [("icu".to_owned(), segment)].into();
    Plan::new(&segments, &[].into(), &site.declared).unwrap()
}

#[test]
fn an_order_filters_only_addresses_that_are_the_device_s_alone() {
    use ContainLevel::{Isolate, Observe, Restrict, Revoke};
    let plan = plan(&[
        ("alone", Isolate, "10.3.0.7"),
        ("behind-gateway", Isolate, "10.3.0.1"),
        ("dhcp", Isolate, "10.3.0.80/29"),
        ("outside", Restrict, "10.4.0.7"),
        ("replaced", Revoke, "10.3.0.8"),
        ("replacement", Observe, "10.3.0.8"),
        ("restricted", Restrict, "10.3.0.9"),
    ]);
    let orders = plan.orders.iter();
    let orders =
        orders.map(|it| format!("{}: {}{}", it.device_id, it.addresses.concat(), it.problem));
    let expected = [
        "alone: 10.3.0.7",
        "behind-gateway: 10.3.0.1 is also the address of a gateway",
        "dhcp: no route in the cluster names a single address of it",
        "outside: 10.4.0.7 is in no segment",
        "replaced: 10.3.0.8 is also the address of replacement",
        "restricted: 10.3.0.9",
    ];
    assert_eq!(orders.collect::<Vec<_>>(), expected);
    assert_eq!(
        Vec::from_iter(plan.isolated.iter().map(ToString::to_string)),
        ["10.3.0.7"]
    );
}

#[test]
fn a_firewall_filters_nothing_outside_of_its_bounds() {
    let devices = [
        ("a", ContainLevel::Isolate, "10.3.0.7"),
        ("b", ContainLevel::Restrict, "10.3.0.200"),
    ];
    let within = |bound: &str| {
        let plan = plan(&devices).within(&[bound.parse().unwrap()]);
        let script = nft::script(&plan, 0);
        let listed = plan.orders.iter().map(|it| !it.addresses.is_empty());
        let written = devices.map(|(.., address)| script.contains(address));
        assert_eq!(Vec::from_iter(listed), written);
        written
    };
    assert_eq!(within("10.0.0.0/8"), [true, true]);
    assert_eq!(within("10.3.0.0/25"), [true, false]);
    assert_eq!(within("10.3.0.128/25"), [false, false]);
}

#[test]
fn an_order_is_applied_only_if_every_firewall_for_its_address_has_lately_confirmed_it() {
    use FirewallState::{Applied, NotApplied, Pending, Unknown};
    let confirming = Firewall {
        networks: vec!["10.3.0.0/16".to_owned()],
        reporting: true,
        orders: plan(&[("a", ContainLevel::Isolate, "10.3.0.7")]).orders,
        ..Firewall::default()
    };
    let state = |change: fn(&mut Firewall), level, address: &str| {
        let mut second = confirming.clone();
        change(&mut second);
        let order = Containment {
            level,
            ..Containment::default()
        };
        let device = ("a", &[address.parse().unwrap()][..]);
        containment_effect(&[confirming.clone(), second], device, &order)
            .unwrap()
            .state
    };
    let isolated = |change| state(change, ContainLevel::Isolate, "10.3.0.7");
    assert_eq!(isolated(|_| {}), Applied);
    assert_eq!(isolated(|it| it.orders.clear()), Pending);
    assert_eq!(isolated(|it| it.orders[0].epoch += 1), Pending);
    assert_eq!(isolated(|it| it.reporting = false), Unknown);
    assert_eq!(isolated(|it| it.orders[0].problem.push('x')), NotApplied);
    assert_eq!(isolated(|it| it.orders[0].addresses.clear()), NotApplied);
    assert_eq!(state(|_| {}, ContainLevel::Isolate, "10.4.0.7"), NotApplied);
    assert_eq!(
        state(|it| it.orders.clear(), ContainLevel::None, "10.3.0.7"),
        Pending
    );
}

#[test]
fn a_firewall_with_an_error_confirms_no_release() {
    let state = |error: &str| {
        let firewall = Firewall {
            networks: vec!["10.3.0.0/16".to_owned()],
            reporting: true,
            error: error.to_owned(),
            ..Firewall::default()
        };
        let device = ("a", &["10.3.0.7".parse().unwrap()][..]);
        let effect = containment_effect(&[firewall], device, &Containment::default());
        effect.unwrap().state
    };
    assert_eq!(state(""), FirewallState::Applied);
    assert_eq!(state("nft has refused it"), FirewallState::Pending);
}

/// An enforced segment. On day 20 a sensor has last seen it, and a connection that is now stopped.
fn check(networks: &[&str], day: u64, add: impl FnOnce(&mut Snapshot)) -> Check {
    let segment = stored(Segment {
        networks: networks.iter().map(|it| (*it).to_owned()).collect(),
        enforced_ms: 19 * DAY_MS,
        ..Segment::default()
    });
    let plan = Plan::of_segments(&[("icu".to_owned(), segment)].into()).unwrap();
    let stopped = HostConnection {
        transport: "tcp".to_owned(),
        peer: "10.8.0.1".to_owned(),
        port: 445,
        last_seen_ms: 20 * DAY_MS,
        answered_ms: DAY_MS,
        unanswered_ms: 20 * DAY_MS,
        ..HostConnection::default()
    };
    let host = HostTraffic {
        address: "10.3.0.7".to_owned(),
        connections: vec![stopped],
        observed_since_ms: DAY_MS,
        observed_until_ms: 20 * DAY_MS,
        ..HostTraffic::default()
    };
    let mut snapshot = Snapshot {
        now_ms: day * DAY_MS,
        ..Snapshot::default()
    };
    add(&mut snapshot);
    Check::of(&plan, &plan.segments[0], &snapshot, &[host])
}

#[test]
fn a_firewall_holds_only_while_a_sensor_sees_each_network() {
    let seen = check(&["10.3.0.0/24"], 20, |_| {});
    assert_eq!((seen.firewall, seen.observed_days), ("holds", 19));
    assert!(seen.warnings.is_empty(), "{:?}", seen.warnings);
    assert_eq!(check(&["10.3.0.0/24"], 25, |_| {}).firewall, "unknown");
    let half = check(&["10.3.0.0/24", "fd00:3::/64"], 20, |_| {});
    assert_eq!((half.firewall, half.observed_days), ("unknown", 0));
    assert!(half.warnings[0].contains("fd00:3::/64"));
    let without_it = Firewall {
        networks: vec!["10.3.0.0/25".to_owned()],
        reporting: true,
        ..Firewall::default()
    };
    let unloaded = check(&["10.3.0.0/24"], 20, |it| it.firewalls.push(without_it));
    assert_eq!(unloaded.firewall, "unknown");
}

#[test]
fn life_support_that_is_filtered_for_lack_of_a_route_is_a_warning() {
    let row = Row {
        id: "vent".to_owned(),
        state: State::Idle,
        address: "10.3.0.7".to_owned(),
        criticality: "life-support".to_owned(),
        ..Row::default()
    };
    let warnings = check(&["10.3.0.0/24"], 20, |it| it.rows.push(row)).warnings;
    assert!(
        warnings[0].starts_with("vent is at 10.3.0.7, which the segment icu filters"),
        "{warnings:?}"
    );
}

#[test]
fn an_unknown_host_with_a_device_s_mac_address_must_be_stopped_too() {
    let mut site = Site::new();
    site.enroll("pump", &[]);
    for (address, mac) in [("10.3.0.7", "a"), ("10.3.0.8", "a"), ("10.3.0.9", "b")] {
        site.host(address).mac = mac.to_owned();
    }
    let own = &mut site.observed.hosts[0];
    (own.device_id, own.confidence) = ("pump".to_owned(), "certain".to_owned());
    let addresses = addresses_to_stop(&site.snapshot()).remove("pump");
    assert_eq!(format!("{addresses:?}"), "Some([10.3.0.7, 10.3.0.8])");
}

#[test]
fn a_device_that_may_be_life_support_is_filtered_only_if_it_is_named() {
    let is_filtered = |criticality: &str, change: fn(&mut Segment)| {
        let mut site = Site::new();
        site.enroll("d", &[(inventory::Field::Criticality, criticality)]);
        site.route("d");
        site.declared.routes[0].0.from = vec!["10.3.0.7".to_owned()];
        let mut segment = Segment {
            networks: vec!["10.3.0.0/24".to_owned()],
            enforced_ms: 1,
            ..Segment::default()
        };
        change(&mut segment);
        let segments = [("icu".to_owned(), stored(segment))].into();
        let plan = Plan::new(&segments, &[].into(), &site.declared);
        plan.unwrap().segments[0].filters([10, 3, 0, 7].into())
    };
    for criticality in ["life-support", "", "High"] {
        assert!(!is_filtered(criticality, |_| {}), "{criticality}");
        assert!(is_filtered(criticality, |it| it.included.push("d".into())));
    }
    assert!(is_filtered("diagnostic", |_| {}));
    assert!(!is_filtered("diagnostic", |it| it
        .left_out
        .push("d".into())));
    let by_class = |it: &mut Segment| it.less_critical.push("d".into());
    assert!(is_filtered("", by_class) && !is_filtered("life-support", by_class));
}

#[test]
fn a_segment_is_loaded_only_if_each_of_its_firewalls_reports_its_last_change() {
    let plan = plan(&[]);
    let rules = plan.segment("icu").unwrap();
    let revision = rules.document.revision;
    let firewall = |reporting, loaded: u64, error: &str| Firewall {
        reporting,
        segments: [("icu".to_owned(), loaded)].into(),
        error: error.to_owned(),
        ..Firewall::default()
    };
    let with_a_good_one =
        |other| crate::loaded_status(rules, &[firewall(true, revision, ""), other]);

    assert!(with_a_good_one(firewall(true, revision, "")).is_good());
    assert!(with_a_good_one(firewall(true, revision + 1, "")).is_bad());
    assert!(with_a_good_one(firewall(true, revision, "nft failed")).is_bad());
    assert!(!with_a_good_one(firewall(false, revision, "")).is_good());
    assert!(!crate::loaded_status(rules, &[]).is_good());
}
