//! Devices with several MAC addresses, and which device a host is by its MAC address.

use inventory::Field::{Mac, OtherMacs};
use inventory::addresses::{current_addresses, possible_hosts};
use inventory::import::{MappedFile, Overwrite, Plan, StoredMappings};
use inventory::testing::{NOW_MS, Site};
use inventory::{has_unexplained_mac, observed_macs};
use spreadsheet::Options;

const CABLE: &str = "00:11:22:33:44:01";
const WIFI: &str = "00:11:22:33:44:02";
const ADDRESS: &str = "10.7.0.9";

fn site() -> Site {
    let mut site = Site::new();
    site.enroll("pc", &[]);
    site.enroll("vent", &[(Mac, CABLE), (OtherMacs, "00-11-22-33-44-02")]);
    site
}

/// With a host as the collector has matched it.
fn site_with_host(mac: &str, device: &str, confidence: &str) -> Site {
    let mut site = site();
    let host = site.host(ADDRESS);
    host.mac = mac.into();
    host.device_id = device.into();
    host.confidence = confidence.into();
    site
}

fn row_of_host(site: &Site) -> String {
    let mut rows = site.snapshot().rows.into_iter();
    rows.find(|row| !row.hosts.is_empty()).unwrap().id
}

/// The device of a list's only row, and the values that it gets.
fn imported(site: &Site, list: &str) -> Vec<String> {
    let file = MappedFile::read(
        list.as_bytes(),
        &Options::default(),
        StoredMappings::default(),
        &[],
    );
    let file = file.unwrap();
    let plan = Plan::new(
        &site.snapshot(),
        &file.list().unwrap().records,
        Overwrite::default(),
    );
    let row = &plan.rows[0];
    assert!(row.problem.is_empty() && row.left_out.is_empty(), "{row:?}");

    let values = row.changes.iter().map(|change| change.after.clone());
    [row.device.clone()].into_iter().chain(values).collect()
}

#[test]
fn an_import_stores_every_real_address() {
    for cells in [
        format!("\"{CABLE}\n{WIFI}\";"),
        format!("{CABLE}<br>{WIFI}<BR />{CABLE};n/a"),
        format!("20:41:53:59:4E:FF, LAN {CABLE}, WLAN {WIFI};"),
        format!("{CABLE};0011.2233.4402"),
    ] {
        let list = format!("device;MAC;Wi-Fi MAC\nvent;{cells}");

        assert_eq!(imported(&Site::new(), &list), ["vent", CABLE, WIFI]);
        assert_eq!(imported(&site(), &list), ["vent"]);
    }
}

#[test]
fn a_list_with_one_address_or_another_order_loses_none() {
    for cell in [CABLE, WIFI, &format!("{WIFI} {CABLE}")] {
        assert_eq!(
            imported(&site(), &format!("MAC;Room\n{cell};OR")),
            ["vent", "OR"]
        );
    }
}

#[test]
fn each_declared_address_overrules_a_match_by_the_ip_address() {
    for mac in [CABLE, WIFI] {
        for (device, confidence) in [
            ("", ""),
            ("pc", "certain"),
            ("pc", "possible"),
            ("vent", "possible"),
        ] {
            let site = site_with_host(mac, device, confidence);

            assert_eq!(row_of_host(&site), "vent", "{mac} {device} {confidence}");
            assert!(site.snapshot().row("vent").unwrap().differences.is_empty());
        }
    }
}

#[test]
fn an_observed_or_ambiguous_address_leaves_the_match() {
    let mut site = site_with_host(CABLE, "pc", "certain");
    site.see("pc", "N").mac = CABLE.into();
    assert_eq!(row_of_host(&site), "pc");

    for (field, expected) in [(Mac, "pc"), (OtherMacs, "vent")] {
        let mut site = site_with_host(CABLE, "pc", "certain");
        site.enroll("x-ray", &[(field, CABLE)]);
        assert_eq!(row_of_host(&site), expected);
    }
}

#[test]
fn a_forged_address_hides_nothing_from_the_checks_of_a_case() {
    let mut site = site_with_host(CABLE, "pc", "certain");
    site.see("pc", "N").address = ADDRESS.into();
    site.host("10.7.0.10");
    let snapshot = site.snapshot();
    let pc = snapshot.row("pc").unwrap();

    assert!(pc.hosts.is_empty());
    assert_eq!(current_addresses(pc, NOW_MS)[0].to_string(), ADDRESS);
    assert_eq!(possible_hosts(&snapshot.rows, pc, NOW_MS).count(), 1);
}

#[test]
fn all_devices_are_needed_only_if_the_matched_one_lacks_the_address() {
    let seen = "00:11:22:33:44:09";
    for (mac, device, expected) in [
        ("", "pc", false),
        (seen, "pc", false),
        (CABLE, "vent", false),
        (CABLE, "pc", true),
        (WIFI, "", true),
    ] {
        let mut site = site_with_host(mac, device, "certain");
        site.see("pc", "N").mac = seen.into();
        let observed = observed_macs(&site.observed.devices);

        let found = has_unexplained_mac(&site.observed.hosts, &site.declared.devices, &observed);
        assert_eq!(found, expected, "{mac} {device}");
    }
}
