//! Names a device's traffic past Ward, and what closes each path.

use common::text::first_of;

use super::diagnosis::{Cause, Diagnosis};
use crate::limits::PEER_CURRENT_MS;
use crate::row::{Peer, Row};

pub(super) fn with_paths(mut diagnosis: Diagnosis, row: &Row) -> Diagnosis {
    let oldest_ms = row.last_seen_ms.saturating_sub(PEER_CURRENT_MS);
    let is_direct = |peer: &&Peer| peer.conversation.is_none() && peer.last_seen_ms >= oldest_ms;

    // These diagnoses are already about where the device itself connects to.
    let is_unconnected = matches!(diagnosis.cause, Cause::NeverSeen | Cause::NoRoute);
    let mut peers: Vec<_> = row.peers.iter().filter(is_direct).collect();
    peers.retain(|peer| peer.device_port.is_some() || !is_unconnected);

    if peers.is_empty() {
        if row.coverage.is_incomplete() && diagnosis.status.is_good() {
            return diagnosis.with_note("Its protection is not known.", row.coverage.note());
        }
        return diagnosis;
    }

    // In a fixed order, so that the sentence does not change with each packet.
    peers.sort_by_key(|peer| (peer.device_port.is_none(), &peer.name, peer.device_port));
    let mut remedies: Vec<_> = peers
        .iter()
        .take(PATHS_NAMED)
        .map(|peer| remedy(row, peer))
        .collect();
    remedies.dedup();
    for remedy in remedies {
        diagnosis = diagnosis.with_advice(remedy);
    }

    let paths: Vec<_> = peers.into_iter().map(path).collect();
    let note = format!("Past Ward: {}.", first_of(&paths, PATHS_NAMED));
    diagnosis.with_note(&note, blocking(row))
}

fn path(peer: &Peer) -> String {
    let transport = peer.protocol.to_uppercase();
    match peer.device_port {
        Some(port) => format!("{transport} from {} to its port {port}", peer.name),
        None => format!("{transport} with {}", peer.name),
    }
}

fn remedy(row: &Row, peer: &Peer) -> String {
    let id = &row.id;
    let name = &peer.name;

    if let Some(reverse) = row.reverse_route_for(peer) {
        let service = &reverse.route.service;
        let listeners = reverse.route.listeners_text();
        return format!("Point {name} at the reverse route {service} ({listeners}).");
    }

    if peer.device_port.is_some() {
        return format!(
            "If {name} must reach it, add a reverse route (ward route add {id} --reverse \
             --help), and point it at the core."
        );
    }

    let is_udp = peer.protocol == "udp";
    let mut routes = row
        .routes
        .iter()
        .filter(|it| (it.protocol == "udp") == is_udp);
    match routes.find(|route| route.listen == *name || route.server == *name) {
        Some(route) if route.listen == *name && !is_udp => format!(
            "Data has passed outside its route to {name}: look for events about missing firewall \
             rules at its box and at the core (docs/reference/firewalls.md)."
        ),
        Some(route) if route.listen == *name => format!(
            "{name} sends to it without passing a core, so Ward cannot encrypt that: let it send \
             through one (docs/reference/routes.md)."
        ),
        Some(route) => format!("Set {} as the device's server.", route.listen),
        None => {
            format!("Add routes for the connections that it needs (ward route add {id} --help).")
        }
    }
}

fn blocking(row: &Row) -> &'static str {
    if row.is_port_filtered {
        "Its box drops what its segment does not permit (ward segment disallow --help)."
    } else if row.coverage.has_box() {
        "The filter of its box closes direct paths (ward segment enforce SEGMENT --box EDGE)."
    } else {
        "Without a box, Ward cannot close a direct path: block it in the router or switch."
    }
}

const PATHS_NAMED: usize = 3;
