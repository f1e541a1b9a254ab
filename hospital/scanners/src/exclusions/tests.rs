//! Which addresses are excluded, and that each format is read as it was written.

use std::collections::BTreeSet;

use common::networks::parse_network;
use inventory::Field;
use inventory::testing::Site;
use ipnet::IpNet;

use super::*;

fn networks(texts: &[&str]) -> BTreeSet<IpNet> {
    texts.iter().map(|it| parse_network(it).unwrap()).collect()
}

fn add(site: &mut Site, id: &str, [criticality, scanning]: [&str; 2], from: &str) {
    let fields = [
        (Field::Criticality, criticality),
        (Field::Scanning, scanning),
    ];
    site.enroll(id, &fields);
    site.route(id);
    site.declared.routes.last_mut().unwrap().0.from = vec![from.to_owned()];
}

#[test]
fn critical_devices_are_excluded_unless_people_have_declared_otherwise() {
    let mut site = Site::new();
    add(&mut site, "vent-1", ["life-support", ""], "10.7.0.1");
    add(&mut site, "new-1", ["", ""], "10.7.0.2");
    add(&mut site, "typo-1", ["diagnostc", "yes"], "10.7.0.3");
    add(&mut site, "ct-1", ["diagnostic", "Never"], "10.7.0.4");
    add(&mut site, "ct-2", ["diagnostic", ""], "10.7.0.5");
    add(&mut site, "vent-2", ["life-support", "allowed"], "10.7.0.6");

    let list = Exclusions::of(&site.snapshot());
    let expected = networks(&["10.7.0.1", "10.7.0.2", "10.7.0.3", "10.7.0.4"]);
    assert_eq!((list.networks, list.devices), (expected, 4));
}

#[test]
fn a_pool_is_excluded_whole_and_a_device_without_an_address_is_named() {
    let mut site = Site::new();
    let critical = ["life-support", ""];
    add(&mut site, "pump-1", critical, "10.8.0.0/24");
    add(&mut site, "ct-1", ["diagnostic", ""], "10.9.0.0/25");
    for (id, address) in [
        ("pump-2", "10.9.0.7"),
        ("pump-3", "10.6.0.7"),
        ("pump-4", "10.5.0.7"),
    ] {
        add(&mut site, id, critical, "any");
        site.see(id, "PUMP").address = address.to_owned();
    }
    site.observed.devices[1].former_addresses = vec!["10.6.0.8".to_owned()];
    site.observed.devices[2].last_seen_ms = 1;
    add(&mut site, "pump-5", critical, "0.0.0.0/0");
    add(&mut site, "pump-6", critical, "fd00::7");

    let list = Exclusions::of(&site.snapshot());
    let all = [
        "10.8.0.0/24",
        "10.9.0.0/25",
        "10.6.0.7",
        "10.6.0.8",
        "10.5.0.7",
        "fd00::7",
    ];
    assert_eq!(list.networks, networks(&all));
    assert_eq!(list.without_address, ["pump-4", "pump-5"]);
    assert_eq!(list.only_observed, ["pump-3"]);
    assert_eq!(list.only_ipv6, ["pump-6"]);
}

#[test]
fn each_scanner_gets_its_own_form() {
    let outer = networks(&["10.7.0.1", "10.8.0.0/24", "fd00::/126"]);
    let all = &outer | &networks(&["10.8.0.0", "10.8.0.9"]);

    for (format, end) in [
        (Format::Nmap, "\n10.7.0.1\n10.8.0.0/24\nfd00::/126\n"),
        (
            Format::Nessus,
            "\nreject 10.7.0.1\nreject 10.8.0.0/24\nreject fd00::/126\n",
        ),
        (
            Format::Greenbone,
            "10.7.0.1,10.8.0.0-10.8.0.255,fd00::-fd00::3\n",
        ),
        (Format::Qualys, "10.7.0.1,10.8.0.0-10.8.0.255\n"),
    ] {
        let text = format.write(&all);
        assert!(text.ends_with(end), "{text}");

        let taken = outer.iter().copied().filter(|it| format.takes(it));
        assert_eq!(format.read(&text), Some(taken.collect()));
        assert_eq!(format.read("reject 10.1.0.1\ndefault accept\n"), None);
        assert_eq!(format.read("10.1.0.2, 10.1.0.1"), None);
    }
}
