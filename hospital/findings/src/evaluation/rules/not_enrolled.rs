//! Hosts that behave like medical devices and are not enrolled. They are one finding, and other
//! unknown hosts are none: a network has thousands.

use std::collections::HashSet;

use collector_api::v1::Evidence;
use inventory::Row;

use super::evidence::{detection, is_recent, open_port, port, recent_peers};
use crate::evaluation::detection::{Detection, Input};
use crate::limits::MEDICAL_PORTS;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let routes = input.devices().flat_map(|row| &row.routes);
    let peers = input.devices().flat_map(|row| &row.peers);
    let seen = peers.filter_map(|it| Some(&*it.conversation.as_ref()?.server));
    let servers: HashSet<&str> = routes.map(|it| &*it.server).chain(seen).collect();
    let hosts = input.snapshot.rows.iter();
    let hosts = hosts.filter(|row| !row.is_enrolled() && is_recent(input, row.last_seen_ms));
    let detections = hosts.filter_map(|row| {
        let (severity, why, evidence) = behaviour(input, row, &servers)?;
        Some(Detection {
            since_ms: row.first_seen_ms,
            evidence: Some(evidence),
            ..detection(row, severity, (TITLE, REMEDY), why)
        })
    });
    detections.collect()
}

/// The strongest sign that the host is a medical device.
fn behaviour(
    input: &Input<'_>,
    row: &Row,
    servers: &HashSet<&str>,
) -> Option<(Severity, String, Evidence)> {
    let is_medical = |port: u16| MEDICAL_PORTS.contains(&port);
    let peers = recent_peers(input, row);
    let mut direct = peers
        .iter()
        .filter(|it| !it.refused && it.protocol == "tcp");
    if let Some(peer) =
        direct.find(|it| servers.contains(&*it.name) || port(&it.name).is_some_and(is_medical))
    {
        let why = format!("it connects to {}", peer.name);
        let evidence = Evidence::of_connection("tcp", &peer.name);
        return Some((Severity::Medium, why, evidence));
    }

    if let Some(peer) = peers.iter().find(|it| it.refused) {
        let why = format!("it was refused at {}", peer.name);
        let evidence = Evidence::of_connection("tcp", &peer.name);
        return Some((Severity::Low, why, evidence));
    }

    let mut open = row.hosts.iter().flat_map(|it| &it.open_ports);
    let number = |name: &str| name.strip_prefix("tcp/")?.parse().ok();
    let open = open.find(|it| number(it).is_some_and(is_medical))?;
    Some((
        Severity::Low,
        format!("it listens on {open}"),
        open_port(open),
    ))
}

const TITLE: &str = "a host is not enrolled";
const REMEDY: &str = "Find out what it is; `ward discovery list` has its maker and its peers. If \
    it is a device, connect it with `ward route add`.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;
    use super::*;

    #[test]
    fn only_hosts_that_behave_like_devices_count() {
        let host = |id: &str, peer: Peer| Row {
            id: id.to_owned(),
            state: State::Unknown,
            last_seen_ms: peer.last_seen_ms,
            peers: vec![peer],
            ..Row::default()
        };
        let mut refused = host("?refused", direct("tcp", "10.7.0.1:4000", TODAY));
        refused.peers[0].refused = true;
        let mut viewer = host("?viewer", direct("tcp", "192.0.2.7:443", TODAY));
        viewer.hosts = imported(|it| it.open_ports = vec!["tcp/104".to_owned()]).hosts;
        let rows = [
            talking(|it| "10.8.0.1:6000".clone_into(&mut it.server)),
            host("?to-server", direct("tcp", "10.8.0.1:6000", TODAY)),
            host("?hl7", direct("tcp", "10.8.0.2:2575", TODAY)),
            host("?removed", direct("tcp", "10.8.0.2:2575", TODAY - 30)),
            host("?laptop", direct("tcp", "192.0.2.7:443", TODAY)),
            refused,
            viewer,
        ];
        let expected = [
            "?to-server  medium: a host is not enrolled: it connects to 10.8.0.1:6000",
            "?hl7  medium: a host is not enrolled: it connects to 10.8.0.2:2575",
            "?refused  low: a host is not enrolled: it was refused at 10.7.0.1:4000",
            "?viewer  low: a host is not enrolled: it listens on tcp/104",
        ];
        check(Rule::NotEnrolled, rows, &expected);
    }
}
