//! The drawing of the overview: devices or their areas, edge gateways, core gateways and servers,
//! with the traffic between them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use inventory::limits::PEER_CURRENT_MS;
use inventory::{Peer, Protection, Row, Snapshot, State};
use kms_client::model::GatewayRole;
use serde::Serialize;

use super::counts::{Counts, area, is_in_use};
use crate::limits::{GRAPH_DEVICES_MAX, GRAPH_NODES_MAX};

#[derive(Default, Serialize)]
pub(super) struct Graph {
    nodes: Vec<Node>,
    links: Vec<Link>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Device,
    Area,
    /// The hosts that are not enrolled.
    Unknown,
    /// The devices that also talk past Ward.
    Bypassing,
    Edge,
    Core,
    /// In place of a core, for traffic that goes past the tunnel.
    NoTunnel,
    Service,
    /// All that is reached past Ward.
    Outside,
}

#[derive(Serialize)]
struct Node {
    kind: Kind,
    /// `None` for the node that stands for all that have none of their own.
    name: Option<String>,
    /// How many it stands for.
    members: usize,
    /// Of a device what it is; of a service its protocol.
    detail: String,
    /// Of a device, its area.
    area: String,
    /// Of the rows whose traffic passes it.
    counts: Counts,
    /// Of a gateway: it does not report, has no lease, or has a fault.
    has_fault: bool,
}

/// One hop of some conversations; `from` and `to` are indexes of nodes.
#[derive(Serialize)]
struct Link {
    from: usize,
    to: usize,
    security: Security,
    conversations: usize,
    bytes_24h: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Security {
    /// The tunnel, or the TLS of a device or server.
    Encrypted,
    /// Plain text between a gateway and the device or server next to it.
    LastMetre,
    /// Plain text across the network.
    Unprotected,
    Refused,
}

type Key<'a> = (Kind, &'a str);

struct Hop<'a> {
    ends: [Key<'a>; 2],
    security: Security,
    bytes_24h: u64,
}

impl Graph {
    pub(super) fn of(snapshot: &Snapshot) -> Self {
        let rows = snapshot.rows.iter().filter(|row| is_in_use(row));
        let is_small = rows.clone().filter(|row| row.is_enrolled()).count() <= GRAPH_DEVICES_MAX;
        let rows = rows.map(|row| (row, source(row, is_small), hops(row, is_small)));
        let rows: Vec<_> = rows.collect();
        let mut weights = BTreeMap::<Key<'_>, Counts>::new();
        for it in snapshot.gateways.iter().map(|it| &it.gateway) {
            weights.entry(gateway_key(it)).or_default();
        }
        for (row, source, hops) in &rows {
            // A server that nobody has reached is drawn too.
            for route in &row.routes {
                weights.entry((Kind::Service, &*route.service)).or_default();
            }
            let keys = hops.iter().flat_map(|hop| hop.ends).chain([*source]);
            for key in keys.collect::<BTreeSet<_>>() {
                weights.entry(key).or_default().add(row);
            }
        }
        let mut graph = Self::default();
        let indexes = graph.add_nodes(weights, snapshot);
        let mut links = BTreeMap::<_, (usize, u64)>::new();
        for (row, source, hops) in &rows {
            let keys = hops.iter().flat_map(|hop| hop.ends).chain([*source]);
            for index in keys.map(|key| indexes[&key]).collect::<BTreeSet<_>>() {
                graph.nodes[index].add(row);
            }
            for hop in hops {
                let key = (hop.ends.map(|key| indexes[&key]), hop.security);
                let (count, bytes) = links.entry(key).or_default();
                (*count, *bytes) = (*count + 1, bytes.saturating_add(hop.bytes_24h));
            }
        }
        for (([from, to], security), (conversations, bytes_24h)) in links {
            graph.links.push(Link {
                from,
                to,
                security,
                conversations,
                bytes_24h,
            });
        }
        graph
    }

    /// Gives a node of their own to those of each kind with problems, then to the largest.
    fn add_nodes<'a>(
        &mut self,
        weights: BTreeMap<Key<'a>, Counts>,
        snapshot: &Snapshot,
    ) -> HashMap<Key<'a>, usize> {
        let has_fault = |key: Key<'_>| {
            let found = snapshot.gateway(key.1);
            let found = found.filter(|it| gateway_key(&it.gateway) == key);
            found.is_some_and(|row| {
                row.gateway.may_lack_lease()
                    || !row.gateway.faults.is_empty()
                    || (row.reporter.is_some() && !row.is_reporting())
            })
        };
        let mut keys: Vec<_> = weights.into_iter().collect();
        keys.sort_by_cached_key(|(key, counts)| {
            let urgent = if key.0 == Kind::Area {
                counts.refused + counts.failing + counts.silent
            } else {
                0
            };
            (key.0, Reverse((has_fault(*key), urgent, counts.devices)))
        });
        let mut indexes = HashMap::new();
        for group in keys.chunk_by(|(a, _), (b, _)| a.0 == b.0) {
            for (rank, (key, _)) in group.iter().enumerate() {
                let is_folded = key.0 != Kind::Device && group.len() > GRAPH_NODES_MAX;
                let is_own = !is_folded || rank < GRAPH_NODES_MAX - 1;
                if is_own || rank == GRAPH_NODES_MAX - 1 {
                    self.nodes.push(Node::new(key.0, is_own.then_some(key.1)));
                }
                let index = self.nodes.len() - 1;
                self.nodes[index].members += 1;
                self.nodes[index].has_fault |= has_fault(*key);
                indexes.insert(*key, index);
            }
        }
        indexes
    }
}

impl Node {
    fn new(kind: Kind, name: Option<&str>) -> Self {
        Self {
            kind,
            name: name.map(str::to_owned),
            members: 0,
            detail: String::new(),
            area: String::new(),
            counts: Counts::default(),
            has_fault: false,
        }
    }

    fn add(&mut self, row: &Row) {
        self.counts.add(row);
        if self.kind == Kind::Device {
            (self.detail, self.area) = (row.what.clone(), area(row).to_owned());
        } else if self.kind == Kind::Service && self.detail.is_empty() {
            let mut peers = row.peers.iter();
            let peer = peers.find(|peer| Some(&peer.name) == self.name.as_ref());
            self.detail = peer.map_or(String::new(), |peer| peer.protocol.clone());
        }
    }
}

fn gateway_key(gateway: &inventory::Gateway) -> Key<'_> {
    match gateway.role {
        GatewayRole::Edge => (Kind::Edge, &gateway.id),
        GatewayRole::Core => (Kind::Core, &gateway.id),
    }
}

fn source(row: &Row, is_small: bool) -> Key<'_> {
    match (row.is_enrolled(), is_small) {
        (false, _) => (Kind::Unknown, ""),
        (true, true) => (Kind::Device, &row.id),
        (true, false) => (Kind::Area, area(row)),
    }
}

fn hops(row: &Row, is_small: bool) -> Vec<Hop<'_>> {
    let source = source(row, is_small);
    let oldest_ms = row.last_seen_ms.saturating_sub(PEER_CURRENT_MS);
    let peers = row.peers.iter().filter(|it| it.last_seen_ms >= oldest_ms);
    let mut hops: Vec<_> = peers
        .flat_map(|it| peer_hops(source, &row.gateway, it))
        .collect();
    if row.state == State::Refused && !row.gateway.is_empty() {
        hops.push(Hop {
            ends: [source, (Kind::Edge, &row.gateway)],
            security: Security::Refused,
            bytes_24h: 0,
        });
    }
    // Of several routes it is not known here which one fails.
    if let [route] = &row.routes[..]
        && row.state == State::Failing
        && hops.is_empty()
        && !row.gateway.is_empty()
    {
        let edge = (Kind::Edge, &*row.gateway);
        let service = (Kind::Service, &*route.service);
        hops.extend([[source, edge], [edge, service]].map(|ends| Hop {
            ends,
            security: Security::Refused,
            bytes_24h: 0,
        }));
    }
    hops
}

fn peer_hops<'a>(source: Key<'a>, gateway: &'a str, peer: &'a Peer) -> Vec<Hop<'a>> {
    let hop = |from, to, security| Hop {
        ends: [from, to],
        security,
        bytes_24h: peer.conversation.as_ref().map_or(0, |it| it.bytes_24h),
    };
    let Some(it) = &peer.conversation else {
        let is_unknown = source.0 == Kind::Unknown;
        let from = if is_unknown {
            source
        } else {
            (Kind::Bypassing, "")
        };
        let outside = hop(from, (Kind::Outside, ""), Security::Unprotected);
        return Vec::from_iter((!peer.refused).then_some(outside));
    };
    let last = |tls: &str| {
        if tls.starts_with("TLS") || peer.protection == Protection::EndToEnd {
            Security::Encrypted
        } else {
            Security::LastMetre
        }
    };
    // The core may report a conversation before the edge does.
    let edge = if it.edge.is_empty() {
        gateway
    } else {
        &it.edge
    };
    let edge = (Kind::Edge, edge);
    let core = (Kind::Core, &*it.core);
    let service = (Kind::Service, &*peer.name);
    let first = hop(source, edge, last(&it.device_tls));
    if peer.protection == Protection::Plaintext {
        let middle = (Kind::NoTunnel, "");
        let plain = |from, to| hop(from, to, Security::Unprotected);
        return vec![first, plain(edge, middle), plain(middle, service)];
    }
    let tunnel = hop(edge, core, Security::Encrypted);
    vec![first, tunnel, hop(core, service, last(&it.server_tls))]
}

#[cfg(test)]
mod tests {
    use collector_api::v1::Conversation;

    use super::*;

    #[test]
    fn a_conversation_that_only_the_core_has_reported_passes_the_device_s_edge() {
        for (reported, drawn) in [("", "assigned"), ("other", "other")] {
            let conversation = Conversation {
                edge: reported.to_owned(),
                ..Conversation::default()
            };
            let peer = Peer {
                conversation: Some(conversation),
                ..Peer::default()
            };
            let row = Row {
                gateway: "assigned".to_owned(),
                peers: vec![peer],
                ..Row::default()
            };
            assert_eq!(hops(&row, true)[0].ends[1].1, drawn);
        }
    }
}
