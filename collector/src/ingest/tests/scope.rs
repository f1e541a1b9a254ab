//! What a gateway may report about.

use std::net::{IpAddr, Ipv4Addr};

use collector_api::fact;
use collector_api::refusal::RefusalReason;
use collector_api::v1::Refused;
use findings::host::Host;

use super::*;
use crate::limits::{HOSTS_MAX, MOVE_COUNTERS_MS, MOVE_OVERLAP_MS};

#[test]
fn an_edge_cannot_report_about_the_device_of_another() {
    let mut site = Site::new();
    let tally = site.report("edge-2", &[seen(1, START_MS, "192.0.2.9")]);
    assert!(tally.has_unserved);
    assert!(site.observations.devices.is_empty());
}

#[test]
fn a_former_edge_delivers_its_backlog_and_nothing_later() {
    let mut site = Site::new();
    site.assign("edge-2");
    site.now_ms += MOVE_COUNTERS_MS + 1;
    let after_ms = START_MS + MOVE_OVERLAP_MS + 1;
    let tally = site.report(
        "edge-1",
        &[counted(1, START_MS, 1), counted(2, after_ms, 10)],
    );
    assert_eq!(tally.ignored, 1);
    // That report had no backlog left, so it cannot date anything back any more.
    let tally = site.report("edge-1", &[counted(3, START_MS, 100)]);
    assert_eq!(tally.ignored, 1);
    assert_eq!(site.flows(), [(START_MS, 1)]);
}

#[test]
fn a_core_names_the_server_and_neither_the_device_s_address_nor_its_traffic() {
    let mut site = Site::new();
    site.report("edge-1", &[seen(1, START_MS, "192.0.2.7")]);
    let sent = [
        seen(1, START_MS, "198.51.100.1:2575"),
        counted(2, START_MS, 5),
    ];
    assert_eq!(site.report("core-1", &sent).ignored, 1);
    let site = site.restart();
    assert_eq!(site.pump().fact(fact::ADDRESS), Some("192.0.2.7"));
    assert_eq!(site.pump().conversations[0].server, "198.51.100.1:2575");
    assert_eq!(site.flows(), []);
}

#[test]
fn a_reported_text_is_bounded_and_has_no_control_characters() {
    let mut site = Site::new();
    let server = format!("a\n{}", "é".repeat(1_000));
    site.report("core-1", &[seen(1, START_MS, &server)]);
    let expected = format!("a?{}", "é".repeat(127));
    assert_eq!(site.pump().conversations[0].server, expected);
}

// Mutation: the hosts of other edges' devices are not looked for when the list is full.
#[test]
fn refused_sources_of_another_edge_do_not_displace_a_device() {
    let mut site = Site::new();
    let address = |number: usize| IpAddr::from(Ipv4Addr::from(0x0a00_0000 + number as u32));
    site.report("edge-1", &[seen(1, START_MS, &address(0).to_string())]);
    for number in 0..HOSTS_MAX - 1 {
        let host = Host {
            stored_ms: number as u64,
            ..Host::default()
        };
        site.observations.hosts.insert(address(number), host);
    }
    let refusals = [1, 2].map(|sequence| {
        let refused = Refused {
            reason: RefusalReason::SourceNotPermitted.to_string(),
            source: format!("192.0.2.{sequence}"),
            ..Refused::default()
        };
        record(sequence, START_MS, Content::Refused(refused))
    });
    site.report("edge-2", &refusals);
    let hosts = &site.observations.hosts;
    assert_eq!(hosts.len(), HOSTS_MAX);
    assert!(hosts.contains_key(&address(0)) && !hosts.contains_key(&address(1)));
}
