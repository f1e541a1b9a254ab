//! The findings about segments, from their opening to the evidence that ends them.

use std::net::IpAddr;

use collector_api::v1;
use common::time::{DAY_MS, MINUTE_MS};
use inventory::{Field, Row, Source as Origin, State, Stored};
use segments::{Plan, Segment, SegmentEntry};

use crate::evaluation::testing::{Site, assert_resolved, assert_unresolved, device, direct};
use crate::host::{Host, Scan, Sighting, Source, StoredHost, Transport};

/// pump-1 at 10.20.0.7 in `icu`, which was scanned just now.
struct Ward {
    site: Site,
    segment: Segment,
    host: Host,
    isolated_ms: Option<u64>,
}

impl Ward {
    fn new() -> Self {
        let mut site = Site::default();
        let mut row = device("pump-1", |_| {});
        (row.address, row.what_source) = (ADDRESS.to_string(), Origin::Declared);
        row.declared.set(Field::Model, "P3");
        row.criticality = "diagnostic".to_owned();
        site.snapshot.rows.push(row);
        let segment = Segment {
            networks: vec!["10.20.0.0/24".to_owned()],
            scan_every_ms: 90 * DAY_MS,
            ..Segment::default()
        };
        let mut ward = Self {
            site,
            segment,
            host: Host::default(),
            isolated_ms: None,
        };
        ward.scan();
        ward
    }

    fn scan(&mut self) {
        self.see(Sighting {
            scan: Some(Scan::default()),
            ..Sighting::new(Source::Nmap, ADDRESS, self.site.now_ms())
        });
    }

    fn see(&mut self, sighting: Sighting) {
        self.host.merge(Host::sighted(sighting, self.site.now_ms()));
    }

    fn connect(&mut self, peer: &str, is_answered: bool) {
        let now_ms = self.site.now_ms();
        self.see(Sighting {
            peer: Some((Transport::Tcp, peer.parse().unwrap())),
            answered_ms: if is_answered { now_ms } else { 0 },
            unanswered_ms: if is_answered { 0 } else { now_ms },
            sees_both_directions: true,
            ..Sighting::new(Source::Zeek, ADDRESS, now_ms)
        });
    }

    /// Days in which it talks only within its segment.
    fn watch(&mut self, days: u64) {
        for _ in 0..days {
            self.site.elapsed_ms += DAY_MS;
            self.connect("10.20.0.8:104", true);
        }
    }

    fn allow(&mut self, direction: &str, port: &str, until_ms: u64) {
        self.segment.entries.push(SegmentEntry {
            number: 1,
            direction: direction.to_owned(),
            transport: "tcp".to_owned(),
            peer: "10.8.0.1".to_owned(),
            ports: vec![port.to_owned()],
            until_ms,
            added_ms: self.site.now_ms(),
            ..SegmentEntry::default()
        });
    }

    fn history(&mut self) -> String {
        let stored = Stored {
            value: self.segment.clone(),
            ..Stored::default()
        };
        let mut plan = Plan::of_segments(&[("icu".to_owned(), stored)].into()).unwrap();
        plan.segments[0]
            .isolated
            .extend(self.isolated_ms.map(|it| (ADDRESS, it)));
        self.site.controls.segments = Some(plan);
        let host = StoredHost {
            host: self.host.clone(),
            device_id: Some("pump-1".to_owned()),
            forwarded: Vec::new(),
            is_infrastructure: false,
        };
        self.site.hosts = Default::default();
        self.site.hosts.insert(ADDRESS, host);
        self.site.history()
    }

    #[track_caller]
    fn assert_history(&mut self, part: &str) {
        let history = self.history();
        assert!(history.contains(part), "{history}");
    }
}

const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 20, 0, 7));

#[test]
fn a_violation_is_high_only_while_it_is_answered_under_enforcement() {
    let mut ward = Ward::new();
    ward.connect("10.8.0.1:445", true);
    ward.assert_history("opened: Found: icu forbids TCP to 10.8.0.1:445.");
    ward.segment.enforced_ms = ward.site.now_ms();
    ward.connect("10.8.0.1:445", true);
    assert_eq!(
        ward.history(),
        "",
        "the firewall may not have loaded it yet"
    );
    ward.site.elapsed_ms += MINUTE_MS;
    ward.connect("10.8.0.1:445", true);
    ward.assert_history("F-2 pump-1 opened: Found: TCP to 10.8.0.1:445 was answered, although");
    ward.site.elapsed_ms += MINUTE_MS;
    ward.connect("10.8.0.1:445", false);
    ward.assert_history("F-2 pump-1 resolved: Its latest such connection got no answer");
    ward.allow("out", "445", 0);
    assert_resolved(&ward.history(), "icu now permits");
}

#[test]
fn permitted_traffic_of_an_isolated_device_is_a_finding_if_it_is_answered() {
    let mut ward = Ward::new();
    ward.allow("out", "443", 0);
    ward.connect("10.8.0.1:443", true);
    ward.isolated_ms = Some(ward.site.now_ms());
    assert_eq!(ward.history(), "");
    ward.site.elapsed_ms += MINUTE_MS;
    ward.connect("10.8.0.1:443", true);
    ward.assert_history("was answered, although it is isolated");
    ward.site.elapsed_ms += MINUTE_MS;
    ward.connect("10.8.0.1:443", false);
    assert_resolved(&ward.history(), "got no answer");
}

#[test]
fn a_violation_ends_only_while_a_sensor_sees_the_device() {
    let mut ward = Ward::new();
    ward.connect("10.8.0.1:445", true);
    ward.history();
    ward.site.elapsed_ms += 31 * DAY_MS;
    assert_unresolved(&ward.history());
    ward.watch(32);
    assert_resolved(&ward.history(), "A sensor has seen it");
}

#[test]
fn an_entry_that_has_ended_makes_no_finding_of_what_it_permitted() {
    let mut ward = Ward::new();
    ward.segment.enforced_ms = 1;
    ward.allow("out", "445", ward.site.now_ms() + MINUTE_MS);
    ward.connect("10.8.0.1:445", true);
    ward.site.elapsed_ms += DAY_MS;
    assert_eq!(ward.history(), "");
    ward.connect("10.8.0.1:445", false);
    ward.assert_history("which got no answer");
}

#[test]
fn a_segment_takes_the_place_of_past_ward_and_its_findings_wait_while_it_is_unreadable() {
    let mut ward = Ward::new();
    let today = ward.site.now_ms() / DAY_MS;
    let row = &mut ward.site.snapshot.rows[0];
    row.hosts.push(v1::Host::default());
    row.peers.push(direct("tcp", "10.8.0.1:445", today));
    assert!(ward.site.history().contains("Found: TCP to 10.8.0.1:445"));
    ward.connect("10.8.0.1:445", true);
    assert_resolved(&ward.history(), "The segment icu now decides");
    ward.site.controls.segments = None;
    assert_unresolved(&ward.site.history());
}

#[test]
fn an_unused_entry_an_old_scan_and_a_port_without_an_entry_are_findings() {
    let mut ward = Ward::new();
    let declared = &mut ward.site.snapshot.rows[0].declared;
    declared.set(Field::Scanning, "allowed");
    ward.allow("out", "443", 0);
    ward.watch(30);
    assert_eq!(ward.history(), "");
    ward.watch(1);
    ward.assert_history("no traffic for entry 1 of icu");
    ward.connect("10.8.0.1:443", true);
    assert_resolved(&ward.history(), "The entry was used");
    ward.segment.scan_every_ms = 30 * DAY_MS;
    ward.assert_history("the last scan of icu is of");
    ward.see(Sighting::new(Source::Nmap, ADDRESS, ward.site.now_ms()));
    assert_eq!(ward.history(), "");
    ward.scan();
    assert_resolved(&ward.history(), "is recent enough");

    let port = v1::ScannedPort {
        transport: "tcp".to_owned(),
        number: 8080,
        ..v1::ScannedPort::default()
    };
    ward.site.snapshot.rows[0].hosts.push(v1::Host {
        address: ADDRESS.to_string(),
        scanned_ports: vec![port],
        ..v1::Host::default()
    });
    ward.assert_history("no entry of icu permits tcp/8080 and its rules do not block it yet");
    ward.allow("in", "8080", 0);
    assert_resolved(&ward.history(), "An entry of icu permits");
}

#[test]
fn a_device_outside_of_its_segment_and_an_unknown_host_inside_are_findings() {
    let mut ward = Ward::new();
    ward.segment.models.push("p 3".to_owned());
    assert_eq!(ward.history(), "");
    "10.30.0.7".clone_into(&mut ward.site.snapshot.rows[0].address);
    ward.assert_history("its address 10.30.0.7 is outside of icu");
    ward.site.snapshot.rows[0].address.clear();
    assert_unresolved(&ward.history());
    ward.site.snapshot.rows[0].address = ADDRESS.to_string();
    assert_resolved(&ward.history(), "Its address 10.20.0.7 is in icu");

    ward.site.snapshot.rows.push(Row {
        id: "?10.20.0.9".to_owned(),
        state: State::Unknown,
        last_seen_ms: ward.site.now_ms(),
        ..Row::default()
    });
    ward.assert_history("?10.20.0.9 opened");
    ward.site.snapshot.rows.pop();
    assert_unresolved(&ward.history());
    ward.watch(32);
    assert_resolved(&ward.history(), "30 days without it");
}

#[test]
fn life_support_at_a_filtered_address_is_a_finding_until_it_is_included() {
    let mut ward = Ward::new();
    ward.site.snapshot.rows[0].criticality = "life-support".to_owned();
    assert_eq!(ward.history(), "");

    ward.segment.enforced_ms = ward.site.now_ms();
    assert!(
        ward.history()
            .contains("opened: Found: pump-1 is at 10.20.0.7")
    );

    ward.segment.included.push("pump-1".to_owned());
    assert!(ward.history().contains("resolved"));
}
