//! Connections and firmware that indicators list.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use advisories::{Catalog, Document, Indicators};
use common::time::DAY_MS;
use inventory::{Field, Stored};
use serde_json::{Value, json};

use crate::evaluation::testing::{Site, assert_resolved, assert_unresolved, device};
use crate::evaluation::{Entry, Input, own_address_warnings};
use crate::host::{Host, Sighting, Source, StoredHost, StoredHosts, Transport};
use firmware::{Approved, FirmwareImage};
use inventory::documents::Named;

const PUMP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 7, 0, 9));
const LISTED: &str = "[ipv4-addr:value = '203.0.113.0/24']";

fn feed(objects: &Value) -> Arc<Indicators> {
    named_feed("cert", objects)
}

fn named_feed(name: &str, objects: &Value) -> Arc<Indicators> {
    let Document::Indicators(file) = advisories::parse(objects.to_string().as_bytes()).unwrap()
    else {
        panic!("no indicators");
    };
    let mut indicators = Indicators::default();
    indicators.add_feed(name, &[&*file]);
    Arc::new(indicators)
}

fn site_with(pattern: &str) -> Site {
    let mut site = Site {
        indicators: feed(&json!({"type": "indicator", "pattern": pattern})),
        ..Site::default()
    };
    site.snapshot.rows.push(device("pump-1", |_| {}));
    site
}

fn connection(to: SocketAddr, now_ms: u64) -> Host {
    let sighting = Sighting {
        peer: Some((Transport::Tcp, to)),
        answered_ms: now_ms,
        is_logged: true,
        ..Sighting::new(Source::Zeek, PUMP, now_ms)
    };
    Host::sighted(sighting, now_ms)
}

fn stored(host: Host, device_id: Option<&str>) -> StoredHost {
    StoredHost {
        host,
        device_id: device_id.map(str::to_owned),
        forwarded: Vec::new(),
        is_infrastructure: false,
    }
}

/// The pump connects; returns the history.
fn connect(site: &mut Site, to: &str) -> String {
    let seen = connection(to.parse().unwrap(), site.now_ms());
    match site.hosts.by_address.get_mut(&PUMP) {
        Some(known) => known.host.merge(seen),
        None => site.hosts.insert(PUMP, stored(seen, Some("pump-1"))),
    }
    history(site)
}

fn history(site: &mut Site) -> String {
    let now_ms = site.now_ms();
    site.hosts.match_indicators(&site.indicators, now_ms);
    assert!(
        site.hosts
            .match_indicators(&site.indicators, now_ms + 1)
            .is_empty()
    );
    site.history()
}

/// Each as `subject severity`.
fn findings(site: &Site) -> Vec<String> {
    let line = |entry: &Entry| format!("{} {}", entry.finding.subject, entry.finding.severity);
    let entries = site.register.entries.values();
    entries
        .filter(|it| it.finding.rule == "indicator")
        .map(line)
        .collect()
}

#[test]
fn a_contact_outlives_its_destination_and_ends_only_with_evidence() {
    let contacted = || {
        let mut site = site_with(LISTED);
        let found = connect(&mut site, "203.0.113.9:443");
        assert!(
            found.contains("it connected to 203.0.113.9 and was answered"),
            "{found}"
        );
        site.hosts
            .by_address
            .get_mut(&PUMP)
            .unwrap()
            .host
            .peers
            .clear();
        assert_eq!(history(&mut site), "");
        assert_eq!(findings(&site), ["203.0.113.0/24 high"]);
        site
    };
    let after = |indicators: Arc<Indicators>| {
        let mut site = contacted();
        site.indicators = indicators;
        history(&mut site)
    };
    let expired = json!({"type": "indicator", "pattern": LISTED, "valid_until": "2001-01-01"});
    assert_eq!(after(feed(&expired)), "");
    assert_unresolved(&after(feed(&json!({"objects": []}))));
    let revoked = json!({"type": "indicator", "pattern": LISTED, "revoked": true});
    assert_resolved(&after(feed(&revoked)), "revoked");
    let mut of_another = Arc::into_inner(named_feed("other", &revoked)).unwrap();
    of_another.add_feed("cert", &[]);
    assert_unresolved(&after(Arc::new(of_another)));
    assert_resolved(&after(Arc::default()), "The feed cert was removed");

    let mut unwatched = contacted();
    let mut watched = contacted();
    let mut text = String::new();
    unwatched.elapsed_ms += 31 * DAY_MS;
    assert_unresolved(&history(&mut unwatched));
    for _ in 0..31 {
        watched.elapsed_ms += DAY_MS;
        text += &connect(&mut watched, "10.8.0.1:104");
    }
    assert_resolved(&text, "none has this");
}

#[test]
fn a_listed_server_of_the_hospital_is_a_warning_and_no_high_finding() {
    let mut site = site_with(LISTED);
    site.controls.upstreams = vec![("pacs".to_owned(), "203.0.113.5:104".to_owned())];
    connect(&mut site, "203.0.113.5:104");
    assert_eq!(findings(&site), ["own:203.0.113.0/24 low"]);
    let warnings = own_address_warnings(&Input {
        snapshot: &site.snapshot,
        catalog: &Catalog::default().with_indicators(Arc::clone(&site.indicators)),
        identities: &Default::default(),
        decisions: &Default::default(),
        refused: &[],
        is_refused_current: true,
        disks: &Default::default(),
        hosts: &site.hosts,
        sessions: &Default::default(),
        controls: &site.controls,
        now_ms: site.now_ms(),
    });
    assert!(warnings.concat().contains("the server of the service pacs"));

    let mut site = site_with(LISTED);
    let listener = "203.0.113.4:104".parse().unwrap();
    let mut pump = stored(connection(listener, site.now_ms()), Some("pump-1"));
    pump.forwarded.push(listener);
    site.hosts.insert(PUMP, pump);
    history(&mut site);
    assert_eq!(findings(&site), [""; 0]);
}

#[test]
fn a_refused_source_is_a_finding_without_a_row_in_the_inventory() {
    let mut site = site_with(LISTED);
    let source = IpAddr::from([203, 0, 113, 9]);
    let sighting = Sighting {
        peer: Some((Transport::Tcp, "10.7.0.1:104".parse().unwrap())),
        ..Sighting::new(Source::Route, source, site.now_ms())
    };
    let host = Host::sighted(sighting, site.now_ms());
    site.hosts.insert(source, stored(host, None));
    let found = history(&mut site);
    assert!(
        found.contains("?203.0.113.9 opened: Found: it was refused at 10.7.0.1:104"),
        "{found}"
    );
    site.indicators = Arc::default();
    assert_resolved(&history(&mut site), "was removed");
}

#[test]
fn a_listed_image_concerns_the_devices_with_its_version_until_that_changes() {
    let digest = "ab".repeat(32);
    let mut site = site_with(&format!("[file:hashes.'SHA-256' = '{digest}']"));
    let image = FirmwareImage {
        models: vec!["P3".to_owned()],
        version: "4.2".to_owned(),
        ..FirmwareImage::default()
    };
    let stored = Stored {
        value: firmware::Entry::Image(Box::new(image)),
        revision: 1,
        written_ms: 1,
        author: "eve".to_owned(),
    };
    let name = digest.clone();
    site.controls.firmware = Some(Approved::of([Named { name, stored }]));
    let pump = site.row("pump-1");
    pump.declared.set(Field::Model, "P3");
    pump.declared.set(Field::SoftwareVersion, "4.2");
    (pump.what, pump.what_source) = ("P3".to_owned(), inventory::Source::Declared);
    site.history();
    assert_eq!(findings(&site), [format!("{digest} high")]);
    site.controls.firmware = Some(Approved::default());
    assert_unresolved(&site.history());
    site.row("pump-1")
        .declared
        .set(Field::SoftwareVersion, "4.3");
    assert_resolved(&site.history(), "no longer has the version 4.2");
}

#[test]
#[ignore = "release-check: measurement"]
fn a_hundred_thousand_indicators_are_matched_with_ten_thousand_hosts() {
    // Networks of 17 lengths, each within a /64 of its own.
    let address =
        |number: u32| Ipv6Addr::from((0x2001_0db8_u128 << 96) | (u128::from(number) << 64));
    let object = |number: u32| {
        let pattern = format!(
            "[ipv6-addr:value = '{}/{}']",
            address(number),
            128 - number % 17
        );
        json!({"type": "indicator", "pattern": pattern})
    };
    let indicators = feed(&Value::Array((0..100_000).map(object).collect()));
    let mut hosts = StoredHosts::default();
    for number in 0..10_000 {
        let mut host = Host::default();
        for peer in 0..64 {
            host.merge(connection(
                (address(number + peer * 100_000), 443).into(),
                DAY_MS,
            ));
        }
        hosts.insert(
            Ipv4Addr::from((10_u32 << 24) + number).into(),
            stored(host, None),
        );
    }
    let began = sys::clock::monotonic();
    assert_eq!(hosts.match_indicators(&indicators, DAY_MS).len(), 10_000);
    println!(
        "100 000 indicators, 10 000 hosts with 64 destinations: {:?}",
        began.elapsed()
    );
}
