//! An enrolled device that also has direct connections, in either direction. What sensors see over
//! the boundary of its segment is a finding only if it bypasses a route: another rule judges it.

use inventory::{Peer, Row};

use super::evidence::{detection, direct_connection, recent_peers};
use super::members::Member;
use crate::evaluation::detection::{Detection, Input};
use crate::host::{is_network_service, port_class};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut detections = Vec::new();
    let is_direct = |peer: &Peer| peer.conversation.is_none();

    for row in input
        .devices()
        .filter(|row| row.peers.iter().any(is_direct))
    {
        let members = Member::of(input, row);
        let peers = recent_peers(input, row).into_iter();

        for peer in peers.filter(|peer| is_direct(peer)) {
            detections.extend(of_peer(row, peer, &members));
        }
    }
    detections
}

fn of_peer<'a>(row: &'a Row, peer: &Peer, members: &[Member<'_>]) -> Option<Detection<'a>> {
    let (subject, severity) = rate(row, peer, members)?;
    let transport = peer.protocol.to_uppercase();
    let name = &peer.name;

    let (texts, why) = match peer.device_port {
        Some(port) => (
            (INBOUND_TITLE, INBOUND_REMEDY),
            format!("{transport} from {name} to its port {port}"),
        ),
        None => ((TITLE, REMEDY), format!("{transport} to {name}")),
    };

    Some(Detection {
        subject,
        since_ms: peer.first_seen_ms,
        evidence: Some(direct_connection(peer)),
        ..detection(row, severity, texts, why)
    })
}

/// The subject is the bypassed service, or else the port: destinations are too many.
fn rate(row: &Row, peer: &Peer, members: &[Member<'_>]) -> Option<(String, Severity)> {
    let address = peer.direct_address()?;
    let direction = peer.device_port.map_or("", |_| "in/");
    if let Some(service) = bypassed_service(row, peer) {
        return Some((format!("{direction}{service}"), Severity::High));
    }

    let is_beyond_segment = members.iter().any(|it| !it.rules.contains(address.ip()));
    if is_network_service(address) || (is_beyond_segment && !peer.is_seen_by_box) {
        return None;
    }

    let transport = &*peer.protocol;
    let severity = if transport == "tcp" {
        Severity::Medium
    } else {
        Severity::Low
    };
    let port = port_class(address.port()).map_or("other".to_owned(), |port| port.to_string());
    Some((format!("{direction}{transport}/{port}"), severity))
}

fn bypassed_service<'a>(row: &'a Row, peer: &Peer) -> Option<&'a String> {
    if peer.device_port.is_some() {
        return row.reverse_route_for(peer).map(|it| &it.route.service);
    }

    let routed = row.routes.iter().map(|it| (&it.service, &it.server));
    let seen = row.peers.iter();
    let seen = seen.filter_map(|it| Some((&it.name, &it.conversation.as_ref()?.server)));
    let (service, _) = routed
        .chain(seen)
        .find(|(_, server)| **server == peer.name)?;
    Some(service)
}

const TITLE: &str = "a device talks past Ward";
const REMEDY: &str = "If the device needs the connection, add a route with `ward route add` and \
    point the device at it. Then block the direct path in the firewall.";

const INBOUND_TITLE: &str = "a host reaches a device past Ward";
const INBOUND_REMEDY: &str = "If the host needs the connection, add a reverse route with `ward \
    route add --reverse` and point the host at the core. Then block the direct path: on a box with \
    `ward segment enforce --box`, otherwise in the router or switch.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn direct_traffic_is_grouped_by_service_or_port_without_that_of_the_network_itself() {
        let mut row = talking(|_| {});
        row.hosts.push(v1::Host::default());
        row.peers.extend([
            direct("tcp", "10.8.0.1:104", TODAY),
            direct("tcp", "192.0.2.7:443", TODAY),
            direct("udp", "192.0.2.8:40000", TODAY),
            direct("tcp", "192.0.2.9:80", TODAY - 30),
            direct("udp", "10.8.0.2:123", TODAY),
            direct("udp", "224.0.0.251:5353", TODAY),
        ]);
        let expected = [
            "ct-1 pacs high: a device talks past Ward: TCP to 10.8.0.1:104",
            "ct-1 tcp/443 medium: a device talks past Ward: TCP to 192.0.2.7:443",
            "ct-1 udp/other low: a device talks past Ward: UDP to 192.0.2.8:40000",
        ];
        check(Rule::PastWard, [row], &expected);
    }

    #[test]
    fn a_client_of_the_device_is_a_finding_unless_it_uses_a_service_of_the_network() {
        let mut row = talking(|_| {});
        for (transport, port) in [("tcp", 104), ("udp", 123)] {
            let mut client = direct(transport, "10.8.0.1", TODAY);
            client.device_port = Some(port);
            row.peers.push(client);
        }

        let expected = "ct-1 in/tcp/104 medium: a host reaches a device past Ward: TCP from \
                        10.8.0.1 to its port 104";
        check(Rule::PastWard, [row], &[expected]);
    }
}
