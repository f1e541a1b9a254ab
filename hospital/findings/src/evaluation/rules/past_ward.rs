//! An enrolled device that also connects to something directly. Over the boundary of its segment,
//! that is a finding only if it bypasses a route.

use std::net::SocketAddr;

use collector_api::v1::Evidence;
use inventory::{Peer, Row};

use super::evidence::{detection, recent_peers};
use super::members::Member;
use crate::evaluation::detection::{Detection, Input};
use crate::host::{is_network_service, port_class};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut detections = Vec::new();
    for row in input.devices().filter(|row| !row.hosts.is_empty()) {
        let peers = recent_peers(input, row).into_iter();
        let members = Member::of(input, row);
        let direct = peers.filter(|it| it.conversation.is_none());
        detections.extend(direct.filter_map(|peer| {
            let (subject, severity) = rate(row, peer, &members)?;
            let why = format!("{} to {}", peer.protocol.to_uppercase(), peer.name);
            Some(Detection {
                subject,
                since_ms: peer.first_seen_ms,
                evidence: Some(Evidence::of_connection(&peer.protocol, &peer.name)),
                ..detection(row, severity, (TITLE, REMEDY), why)
            })
        }));
    }
    detections
}

/// The subject is the bypassed service, or else the port: destinations are too many.
fn rate(row: &Row, peer: &Peer, members: &[Member<'_>]) -> Option<(String, Severity)> {
    let address = peer.name.parse::<SocketAddr>().ok()?;
    let transport = &*peer.protocol;
    let routed = row.routes.iter().map(|it| (&it.service, &it.server));
    let seen = row.peers.iter();
    let seen = seen.filter_map(|it| Some((&it.name, &it.conversation.as_ref()?.server)));
    let bypassed = routed.chain(seen).find(|(_, server)| **server == peer.name);
    let severity = if transport == "tcp" {
        Severity::Medium
    } else {
        Severity::Low
    };
    match (bypassed, port_class(address.port())) {
        (Some((service, _)), _) => Some((service.clone(), Severity::High)),
        (None, _) if is_network_service(address) => None,
        (None, _) if members.iter().any(|it| !it.rules.contains(address.ip())) => None,
        (None, Some(port)) => Some((format!("{transport}/{port}"), severity)),
        (None, None) => Some((format!("{transport}/other"), severity)),
    }
}

const TITLE: &str = "a device talks past Ward";
const REMEDY: &str = "If the device needs the connection, add a route with `ward route add` and \
    point the device at it. Then block the direct path in the firewall.";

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
}
