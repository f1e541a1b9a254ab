//! What counts as traffic past Ward, what clears it, and when nothing is known.

use collector_api::refusal::RefusalReason;
use collector_api::v1;
use common::time::{DAY_MS, HOUR_MS};
use inventory::Coverage;
use inventory::Protection::{self, AllButLastMetre, NotKnown, PastWard};
use inventory::testing::{NOW_MS, Site, conversation, refusal};
use kms_client::model::{ReverseRoute, StoredReverseRoute};

const SERVER: &str = "10.30.0.7";
const SEEN_MS: u64 = NOW_MS - 60_000;

fn without_box() -> Site {
    let mut site = Site::new();
    site.enroll("mon-1", &[]);
    site.route("mon-1");
    site.see("mon-1", "N");
    site
}

fn behind_box(transfers: &[v1::PortFlow]) -> Site {
    let mut site = without_box();
    site.declared.routes[0].0.profile = Some(routes::INLINE.into());
    edge(&mut site).port = Some(v1::PortStatus {
        devices: vec!["mon-1".into()],
        mode: "audit".into(),
        ..v1::PortStatus::default()
    });
    site.observed.port_audits.push(v1::PortAudit {
        devices: vec!["mon-1".into()],
        flows: transfers.to_vec(),
        transfers: transfers.to_vec(),
        transfers_read_ms: NOW_MS,
        ..v1::PortAudit::default()
    });
    site
}

fn edge(site: &mut Site) -> &mut v1::Reporter {
    &mut site.observed.status.reporters[0]
}

fn audit(site: &mut Site) -> &mut v1::PortAudit {
    &mut site.observed.port_audits[0]
}

fn flow(direction: &str, transport: &str, peer: &str, port: u32) -> v1::PortFlow {
    v1::PortFlow {
        direction: direction.into(),
        transport: transport.into(),
        peer: peer.into(),
        port,
        packets: 1,
        last_seen_ms: SEEN_MS,
        ..v1::PortFlow::default()
    }
}

fn client(address: &str, port: u32) -> v1::DeviceClient {
    v1::DeviceClient {
        device_id: "mon-1".into(),
        address: address.into(),
        transport: "tcp".into(),
        port,
        data_ms: SEEN_MS,
        ..v1::DeviceClient::default()
    }
}

fn add_reverse_route(site: &mut Site) {
    let route = ReverseRoute {
        device: "mon-1".into(),
        service: "serial".into(),
        protocol: "tcp".into(),
        edge: "edge-1".into(),
        target: ([10, 3, 0, 81], 4001).into(),
        listeners: [("core-1".into(), ([10, 30, 0, 5], 11113).into())].into(),
        from: vec![SERVER.into()],
        replay_kib: None,
        tcp_user_timeout_seconds: None,
    };
    let stored = StoredReverseRoute::new(route, site.declared.routes[0].1.clone());
    site.declared.reverse_routes.push(stored);
}

fn use_reverse_route(site: &mut Site, since_ms: u64) {
    let mut used = conversation("serial", since_ms, NOW_MS - 4_000);
    used.id.as_mut().unwrap().reverse = true;
    site.observed.devices[0].conversations.push(used);
}

fn protection(site: &Site) -> Protection {
    site.row("mon-1").protection
}

#[track_caller]
fn assert_diagnosis(site: &Site, part: &str) {
    let diagnosis = site.snapshot().diagnose(&site.row("mon-1"));
    let text = format!("{} {}", diagnosis.why, diagnosis.advice);
    assert!(text.contains(part), "{text}");
}

#[test]
fn data_counts_in_both_directions_until_the_filter_stops_it_and_attempts_do_not() {
    for seen in [
        flow("in", "tcp", SERVER, 4001),
        flow("in", "udp", "fd00::7", 4001),
        flow("out", "udp", "239.1.1.1", 5000),
    ] {
        let mut site = behind_box(&[seen]);
        assert_eq!(protection(&site), PastWard);
        assert_diagnosis(&site, "ward segment enforce");

        audit(&mut site).transfers[0].forbidden_ms = SEEN_MS + 1;
        assert_eq!(protection(&site), AllButLastMetre);
        audit(&mut site).transfers[0].last_seen_ms = NOW_MS;
        assert_eq!(protection(&site), PastWard, "it has passed all the same");

        audit(&mut site).transfers.clear();
        audit(&mut site).overflow_ms = NOW_MS;
        assert_eq!(protection(&site), AllButLastMetre);
    }
}

#[test]
fn a_reverse_route_clears_a_client_that_uses_it_instead() {
    let mut site = behind_box(&[flow("in", "tcp", SERVER, 4001)]);
    assert_diagnosis(&site, "TCP from 10.30.0.7 to its port 4001");
    assert_diagnosis(&site, "ward route add mon-1 --reverse");

    add_reverse_route(&mut site);
    assert_diagnosis(&site, "Point 10.30.0.7 at the reverse route serial");
    use_reverse_route(&mut site, SEEN_MS + 1_000);
    assert_eq!(protection(&site), AllButLastMetre);

    audit(&mut site).transfers[0].last_seen_ms = SEEN_MS + 2_000;
    assert_eq!(protection(&site), PastWard);
    audit(&mut site).transfers[0] = flow("in", "tcp", "10.30.0.8", 4001);
    assert_eq!(protection(&site), PastWard, "the route is not for this one");
}

#[test]
fn datagrams_from_the_server_of_a_route_count_once_the_route_has_begun() {
    let mut site = behind_box(&[flow("out", "udp", "10.3.0.1", 2575)]);
    site.declared.routes[0].0.protocol = "udp".into();
    assert_eq!(protection(&site), PastWard);
    assert_diagnosis(&site, "without passing a core");

    site.declared.routes[0].1.changed_ms = SEEN_MS;
    assert_eq!(protection(&site), AllButLastMetre);
}

#[test]
fn segments_outside_a_route_count_once_the_route_has_begun() {
    let mut site = behind_box(&[flow("out", "tcp", "10.3.0.1", 2575)]);
    assert_eq!(protection(&site), PastWard);
    assert_diagnosis(&site, "outside its route");

    site.declared.routes[0].1.changed_ms = SEEN_MS;
    assert_eq!(protection(&site), AllButLastMetre);
}

#[test]
fn a_scan_does_not_count_and_hides_no_other_data_of_the_scanner() {
    let probes = Vec::from_iter((1..=20).map(|port| flow("in", "udp", SERVER, port)));
    let mut site = behind_box(&probes);
    audit(&mut site).flows.clear();
    assert_eq!(protection(&site), AllButLastMetre);
    audit(&mut site).transfers[0].packets = 100;
    assert_eq!(protection(&site), PastWard);

    for (tried_ports, scanned_ms, expected) in [
        (20, NOW_MS, AllButLastMetre),
        (20, NOW_MS - HOUR_MS, PastWard),
        (1, NOW_MS, PastWard),
    ] {
        let mut site = without_box();
        site.observed.clients.push(v1::DeviceClient {
            tried_ports,
            ..client(SERVER, 80)
        });
        site.observed.hosts.push(v1::Host {
            device_id: "mon-1".into(),
            confidence: "certain".into(),
            scanned_ms,
            ..v1::Host::default()
        });
        assert_eq!(protection(&site), expected);
    }
}

#[test]
fn a_sensor_sees_clients_and_the_edge_is_none() {
    for (reported, address, port, expected) in [
        (Some("10.3.0.2"), "10.3.0.2", 4001, AllButLastMetre),
        (Some("10.3.0.2"), "10.3.0.9", 4001, PastWard),
        (None, "10.3.0.2", 4001, AllButLastMetre),
        (None, "10.3.0.2", 23, PastWard),
        (None, SERVER, 4001, PastWard),
    ] {
        let mut site = without_box();
        add_reverse_route(&mut site);
        use_reverse_route(&mut site, NOW_MS - DAY_MS);
        edge(&mut site)
            .source_addresses
            .extend(reported.map(str::to_owned));
        site.observed.clients.push(client(address, port));

        assert_eq!(protection(&site), expected, "{address} to {port}");
        if expected == PastWard {
            assert_diagnosis(&site, "Ward cannot close");
        }
    }
}

#[test]
fn an_incomplete_audit_shows_no_protection() {
    let check = |expected, change: fn(&mut Site)| {
        let mut site = behind_box(&[]);
        assert_eq!(protection(&site), AllButLastMetre);

        change(&mut site);
        let row = site.row("mon-1");
        assert_eq!((row.protection, row.coverage), (NotKnown, expected));
    };

    check(Coverage::NotReported, |site| edge(site).reporting = false);
    check(Coverage::NotReported, |site| edge(site).port = None);
    check(Coverage::NotReported, |site| {
        site.observed.port_audits.clear()
    });
    check(Coverage::NotReported, |site| {
        audit(site).transfers_read_ms -= DAY_MS
    });
    check(Coverage::Overflow, |site| {
        audit(site).transfers_overflow_ms = NOW_MS
    });
    check(Coverage::OldVersion, |site| {
        audit(site).transfers_read_ms = 0;
        audit(site).flows.push(flow("in", "tcp", SERVER, 4001));
    });
    check(Coverage::SharedPort, |site| {
        audit(site).devices.push("mon-2".into());
        audit(site).transfers.push(flow("in", "tcp", SERVER, 4001));
    });
}

#[test]
fn a_target_that_a_box_does_not_reach_may_have_left_its_port() {
    let mut site = behind_box(&[]);
    add_reverse_route(&mut site);
    let mut event = refusal(1, "mon-1", RefusalReason::DeviceUnreachable);
    event.refused.as_mut().unwrap().service = "serial".into();
    site.observed.refusals.push(event.clone());
    site.observed.devices[0].last_refusal = Some(event.into());

    assert!(site.snapshot().diagnose(&site.row("mon-1")).status.is_bad());
    assert_diagnosis(&site, "only by the device's port");
}
