//! Answers ListHosts.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};

use collector_api::{fact, v1};

use super::matching::{Candidate, Confidence, Matcher};
use crate::cluster::view::ClusterView;
use crate::model::{Host, Observations, Peer, Source};
use crate::vendors::Vendors;

/// The hosts by address, without the traffic that passes Ward and without servers and gateways.
pub(crate) fn list(
    observations: &Observations,
    view: &ClusterView,
    vendors: &Vendors,
) -> Vec<v1::Host> {
    if observations.hosts.is_empty() {
        return Vec::new();
    }
    let devices = observations
        .devices
        .iter()
        .filter(|(id, _)| view.is_in_service(id));
    let devices = devices.map(|(device_id, device)| Candidate {
        device_id,
        address: device.fact(fact::ADDRESS).and_then(|it| it.parse().ok()),
        mac: device.fact(fact::MAC),
        last_seen_ms: device.last_seen_ms,
    });
    let devices: Vec<_> = devices.collect();
    let list = List {
        matcher: Matcher::new(&devices, observations.hosts.iter()),
        routed: Routed::of(observations),
        vendors,
    };
    let hosts = observations.hosts.iter();
    hosts
        .filter_map(|(address, host)| list.host(*address, host))
        .collect()
}

struct List<'a> {
    matcher: Matcher<'a>,
    routed: Routed,
    vendors: &'a Vendors,
}

/// The addresses of the conversations that pass Ward.
#[derive(Default)]
struct Routed {
    /// Each device's address with where it connects to, and when it last did.
    flows: HashMap<(IpAddr, SocketAddr), u64>,
    /// Of listeners and servers.
    infrastructure: HashSet<IpAddr>,
}

impl Routed {
    fn of(observations: &Observations) -> Self {
        let mut routed = Self::default();
        for device in observations.devices.values() {
            let addresses = device.facts.iter().filter(|it| it.name == fact::ADDRESS);
            let addresses: Vec<IpAddr> = addresses.filter_map(|it| it.value.parse().ok()).collect();
            for conversation in &device.conversations {
                let [listen, server] = [&conversation.listen, &conversation.server]
                    .map(|it| it.parse::<SocketAddr>().ok());
                routed
                    .infrastructure
                    .extend(listen.into_iter().chain(server).map(|it| it.ip()));
                let flows = addresses
                    .iter()
                    .filter_map(|address| Some((*address, listen?)));
                routed
                    .flows
                    .extend(flows.map(|flow| (flow, conversation.last_seen_ms)));
            }
        }
        routed
    }

    /// Whether a gateway forwards this connection; if it refused it, whether it has done so since.
    fn forwards(&self, address: IpAddr, peer: &Peer) -> bool {
        let on_every_address = [IpAddr::from([0; 4]), IpAddr::from([0; 16])];
        let mut listeners = [peer.address.ip()].into_iter().chain(on_every_address);
        let last_ms =
            listeners.find_map(|ip| self.flows.get(&(address, (ip, peer.address.port()).into())));
        last_ms.is_some_and(|last_ms| !peer.refused || *last_ms >= peer.first_seen_ms)
    }
}

impl List<'_> {
    fn host(&self, address: IpAddr, host: &Host) -> Option<v1::Host> {
        let peers = host
            .peers
            .iter()
            .filter(|peer| !self.routed.forwards(address, peer));
        let mut peers: Vec<_> = peers.map(peer).collect();
        let is_refused = peers.iter().any(|peer| peer.refused);
        let is_scanned = host.sources.contains(&Source::Nmap) || !host.open_ports.is_empty();
        let passes_ward = peers.is_empty() && !host.peers.is_empty() && !is_scanned;
        if passes_ward || (self.routed.infrastructure.contains(&address) && !is_refused) {
            return None;
        }
        peers.sort_by_key(|peer| Reverse(peer.last_seen_ms));
        let mac = self.matcher.own_mac(host).unwrap_or_default();
        let found = self.matcher.find(address, host);
        let (device_id, confidence) = match found.device {
            Some((id, Confidence::Certain)) => (id, "certain"),
            Some((id, Confidence::Possible)) => (id, "possible"),
            None => ("", ""),
        };
        let ports = host.open_ports.iter();
        Some(v1::Host {
            address: address.to_string(),
            mac: mac.to_owned(),
            hardware_vendor: self.vendors.of(mac).unwrap_or_default().to_owned(),
            hostname: host.hostname.clone().unwrap_or_default(),
            sources: host
                .sources
                .iter()
                .map(|it| it.as_str().to_owned())
                .collect(),
            first_seen_ms: host.first_seen_ms,
            last_seen_ms: host.last_seen_ms,
            peers,
            open_ports: ports
                .map(|(by, port)| format!("{}/{port}", by.as_str()))
                .collect(),
            device_id: device_id.to_owned(),
            confidence: confidence.to_owned(),
            evidence: found.evidence,
        })
    }
}

fn peer(peer: &Peer) -> v1::HostPeer {
    v1::HostPeer {
        address: peer.address.to_string(),
        transport: peer.transport.as_str().to_owned(),
        first_seen_ms: peer.first_seen_ms,
        last_seen_ms: peer.last_seen_ms,
        refused: peer.refused,
    }
}
