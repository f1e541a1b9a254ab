//! Decides what counts as a device's traffic past Ward, in both directions, from boxes and sensors.

use std::net::{IpAddr, SocketAddr};

use collector_api::v1::{DeviceClient, HostPeer, PortAudit, PortFlow};
use common::networks::parse_network;
use common::time::{DAY_MS, HOUR_MS, MINUTE_MS};

use crate::coverage::{Coverage, has_transfers};
use crate::diagnose::Diagnoser;
use crate::limits::REPORT_AGE_MAX_MS;
use crate::row::{Cleared, Peer, Protection, Row, RowReverseRoute};

/// What was seen of one device outside of its routes, besides the hosts of its row.
#[derive(Default)]
pub(crate) struct Direct<'a> {
    /// Those of its boxes.
    pub(crate) audits: Vec<&'a PortAudit>,
    pub(crate) clients: Vec<&'a DeviceClient>,
    /// Whether a route shows that it has a box, even if none reports.
    pub(crate) has_inline_route: bool,
}

/// A peer, with the reason if it does not count.
type Judged = (Peer, Option<Cleared>);

impl Direct<'_> {
    /// Adds the peers past Ward and the coverage to a row that has its conversations and routes.
    pub(crate) fn add_to(&self, row: &mut Row, diagnoser: &Diagnoser<'_>) {
        row.coverage = self.coverage(row, diagnoser);
        let mut seen = self.of_sensors(row, diagnoser);

        for audit in &self.audits {
            let counted = of_box(row, audit);
            if audit.devices.len() == 1 {
                seen.extend(counted);
                row.audited_ms = row.audited_ms.max(audit.observed_ms);
            } else if counted.iter().any(|(_, cleared)| cleared.is_none()) {
                row.coverage = Coverage::SharedPort;
            }
        }

        seen.retain(|(peer, _)| peer.last_seen_ms >= row.history_start_ms);
        for (peer, cleared) in seen {
            match cleared {
                Some(reason) => row.cleared_peers.push((peer, reason)),
                None => merge(&mut row.peers, peer),
            }
        }
    }

    fn coverage(&self, row: &Row, diagnoser: &Diagnoser<'_>) -> Coverage {
        let mut has_box = self.has_inline_route;
        let mut is_confirmed = false;

        for reporter in diagnoser.group_reporters(&row.gateway) {
            let Some(port) = &reporter.port else {
                continue;
            };
            let age_ms = diagnoser.now_ms.saturating_sub(reporter.last_report_ms);
            let is_reporting = reporter.reporting && age_ms <= REPORT_AGE_MAX_MS;

            has_box = true;
            is_confirmed |= is_reporting && !port.mode.is_empty();
        }

        if !has_box {
            Coverage::Sensors
        } else if is_confirmed && diagnoser.is_observed {
            Coverage::of_audits(&self.audits, diagnoser.now_ms)
        } else {
            Coverage::NotReported
        }
    }

    fn of_sensors(&self, row: &Row, diagnoser: &Diagnoser<'_>) -> Vec<Judged> {
        let mut seen = Vec::new();

        for destination in row.hosts.iter().flat_map(|host| &host.peers) {
            let is_route = row.routes.iter().any(|it| it.listen == destination.address);
            if !destination.refused && !is_route {
                let peer = host_peer(destination, Protection::PastWard);
                let cleared = self.is_forbidden(&peer).then_some(Cleared::Filtered);
                seen.push((peer, cleared));
            }
        }

        for client in &self.clients {
            let peer = client_peer(client);
            let is_brief = client.data_ms.saturating_sub(client.first_seen_ms) < MINUTE_MS;
            let is_scan =
                client.tried_ports as usize >= SCAN_PORTS_MIN && is_probe(row, &peer, is_brief);

            let cleared = first([
                (is_own_edge(row, &peer, diagnoser), Cleared::OwnEdge),
                (self.is_forbidden(&peer), Cleared::Filtered),
                (has_moved_to_reverse_route(row, &peer), Cleared::Routed),
                (is_scan, Cleared::Scan),
            ]);
            seen.push((peer, cleared));
        }
        seen
    }

    /// A sensor also sees what the box then drops. If any of it passes, the box reports that.
    fn is_forbidden(&self, peer: &Peer) -> bool {
        let audits = self.audits.iter();
        let flows = audits.flat_map(|audit| audit.flows.iter().chain(&audit.transfers));
        let forbidden = flows.filter(|flow| flow.forbidden_ms != 0);
        forbidden
            .filter_map(port_peer)
            .any(|other| is_same(&other, peer))
    }
}

impl Row {
    /// The reverse route to the port that this peer connects to directly.
    #[must_use]
    pub fn reverse_route_for(&self, peer: &Peer) -> Option<&RowReverseRoute> {
        self.reverse_routes.iter().find(|reverse| {
            let route = &reverse.route;
            let is_same_transport = (route.protocol == "udp") == (peer.protocol == "udp");
            is_same_transport && peer.device_port == Some(route.target.port())
        })
    }
}

/// As for a sensor, the peers are those of TCP and UDP, with DNS and NTP. A box does not count
/// DHCP, and does not know when a flow was first seen.
fn of_box(row: &Row, audit: &PortAudit) -> Vec<Judged> {
    let judge = |flow: &PortFlow| {
        let peer = port_peer(flow)?;
        let is_routed = has_moved_to_route(row, flow) || has_moved_to_reverse_route(row, &peer);

        let is_brief = flow.packets <= PROBE_PACKETS_MAX;
        let is_scan = is_probe(row, &peer, is_brief) && tried_ports(audit, flow) >= SCAN_PORTS_MIN;

        let cleared = first([
            (flow.forbidden_ms >= flow.last_seen_ms, Cleared::Filtered),
            (is_routed, Cleared::Routed),
            (is_scan, Cleared::Scan),
        ]);
        Some((peer, cleared))
    };

    if has_transfers(audit) {
        return audit.transfers.iter().filter_map(judge).collect();
    }
    let outbound = audit.flows.iter().filter(|flow| flow.direction == "out");
    outbound.filter_map(judge).collect()
}

/// How many of the device's ports the peer of this flow has tried.
fn tried_ports(audit: &PortAudit, flow: &PortFlow) -> usize {
    let is_alike = |other: &&PortFlow| {
        other.direction == "in" && other.peer == flow.peer && other.transport == flow.transport
    };
    let count = |flows: &[PortFlow]| flows.iter().filter(is_alike).count();

    // An earlier scan may have filled the flows.
    count(&audit.flows).max(count(&audit.transfers))
}

/// Whether a box has counted the flow before its route began. A server can still send packets
/// past the tunnel afterwards, from the route's own address and port.
fn has_moved_to_route(row: &Row, flow: &PortFlow) -> bool {
    let Some(route) = row.routes.iter().find(|route| route.takes(flow)) else {
        return false;
    };

    let used = row.peers.iter().find(|peer| peer.name == route.service);
    let began_ms = route.changed_ms.max(used.map_or(0, |it| it.first_seen_ms));
    flow.last_seen_ms <= began_ms + IN_FLIGHT_MS
        || used.is_some_and(|used| has_outlasted(used, flow.last_seen_ms))
}

/// Adding a reverse route changes nothing: the client must use it, and no longer connect directly.
fn has_moved_to_reverse_route(row: &Row, client: &Peer) -> bool {
    let Some(RowReverseRoute { route, .. }) = row.reverse_route_for(client) else {
        return false;
    };
    let Some(used) = reverse_conversations(row).find(|peer| peer.name == route.service) else {
        return false;
    };

    let mut networks = route
        .from
        .iter()
        .filter_map(|text| parse_network(text).ok());
    let address = client.name.parse::<IpAddr>();
    let is_permitted = address.is_ok_and(|address| networks.any(|it| it.contains(&address)));

    (is_permitted && client.last_seen_ms <= used.first_seen_ms)
        || has_outlasted(used, client.last_seen_ms)
}

fn has_outlasted(conversation: &Peer, direct_ms: u64) -> bool {
    conversation.last_seen_ms.saturating_sub(direct_ms) >= REPLACED_MS
}

/// Whether a sensor has seen the last metre of a reverse route.
fn is_own_edge(row: &Row, client: &Peer, diagnoser: &Diagnoser<'_>) -> bool {
    let mut edges = diagnoser.group_reporters(&row.gateway);
    if edges.any(|edge| edge.source_addresses.contains(&client.name)) {
        return true;
    }

    let edge = diagnoser
        .gateway(&row.gateway)
        .and_then(|it| it.reporter.as_ref());
    let has_other_address = edge.is_some_and(|it| !it.source_addresses.is_empty());
    if has_other_address || row.coverage.has_box() {
        return false;
    }

    // A released edge does not report its address. Routes of gateway.toml have no known port.
    let fits_route = match row.reverse_route_for(client) {
        Some(reverse) => {
            let single = parse_network(&client.name).ok();
            let mut servers = reverse.route.from.iter();
            servers.all(|server| parse_network(server).ok() != single)
        }
        None => row.reverse_routes.is_empty(),
    };
    let mut used = reverse_conversations(row);
    fits_route && used.any(|peer| client.last_seen_ms <= peer.last_seen_ms + HOUR_MS)
}

fn reverse_conversations(row: &Row) -> impl Iterator<Item = &Peer> {
    row.peers.iter().filter(|peer| {
        let id = peer.conversation.as_ref().and_then(|it| it.id.as_ref());
        id.is_some_and(|id| id.reverse)
    })
}

/// Whether a client that has tried many ports has only probed this one. Probes of UDP have data.
/// So have those for a service's version, which only the imported scan tells from real use.
fn is_probe(row: &Row, client: &Peer, is_brief: bool) -> bool {
    let is_in_scan = row.hosts.iter().any(|host| {
        let start_ms = host.scanned_ms.saturating_sub(HOUR_MS);
        (start_ms..host.scanned_ms + IN_FLIGHT_MS).contains(&client.last_seen_ms)
    });
    client.device_port.is_some() && (is_in_scan || (client.protocol == "udp" && is_brief))
}

fn first<const N: usize>(reasons: [(bool, Cleared); N]) -> Option<Cleared> {
    let mut reasons = reasons.into_iter();
    reasons.find_map(|(applies, reason)| applies.then_some(reason))
}

fn merge(peers: &mut Vec<Peer>, peer: Peer) {
    let Some(known) = peers.iter_mut().find(|known| is_same(known, &peer)) else {
        peers.push(peer);
        return;
    };
    known.last_seen_ms = known.last_seen_ms.max(peer.last_seen_ms);
    known.is_seen_by_box |= peer.is_seen_by_box;
}

fn is_same(one: &Peer, other: &Peer) -> bool {
    one.name == other.name && one.protocol == other.protocol && one.device_port == other.device_port
}

pub(crate) fn host_peer(peer: &HostPeer, protection: Protection) -> Peer {
    Peer {
        name: peer.address.clone(),
        protocol: peer.transport.clone(),
        first_seen_ms: peer.first_seen_ms,
        last_seen_ms: peer.last_seen_ms,
        protection,
        refused: peer.refused,
        ..Peer::default()
    }
}

fn client_peer(client: &DeviceClient) -> Peer {
    Peer {
        name: client.address.clone(),
        device_port: client.port.try_into().ok(),
        protocol: client.transport.clone(),
        first_seen_ms: client.first_seen_ms,
        last_seen_ms: client.data_ms,
        protection: Protection::PastWard,
        ..Peer::default()
    }
}

fn port_peer(flow: &PortFlow) -> Option<Peer> {
    let address = SocketAddr::new(flow.peer.parse().ok()?, flow.port.try_into().ok()?);
    if flow.port == 0 || flow.packets == 0 {
        return None;
    }

    let is_inbound = flow.direction == "in";
    let name = if is_inbound {
        address.ip().to_string()
    } else {
        address.to_string()
    };

    Some(Peer {
        name,
        device_port: is_inbound.then_some(address.port()),
        is_seen_by_box: true,
        protocol: flow.transport.clone(),
        last_seen_ms: flow.last_seen_ms,
        protection: Protection::PastWard,
        ..Peer::default()
    })
}

/// A client that has tried so many ports of a device may be a scanner.
const SCAN_PORTS_MIN: usize = 10;

/// The datagrams of a few scans of one port, with their answers.
const PROBE_PACKETS_MAX: u64 = 16;

/// Packets arrive so long after the start of a route or the end of a scan, by rounded times.
const IN_FLIGHT_MS: u64 = 2_000;

/// A route has replaced direct traffic once it is used so long after it. A nightly job recurs.
const REPLACED_MS: u64 = 2 * DAY_MS;
