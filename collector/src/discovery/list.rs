//! Answers ListHosts, ListHostTraffic and DescribeNetworks.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::IpAddr;

use collector_api::{fact, v1};
use common::error::Error;
use common::networks::parse_network;
use findings::host::{Host, Peer, Port, Source};
use inventory::{Declared, match_declared_macs};
use ipnet::IpNet;
use prost::Message;

use super::matching::{self, Confidence, Matcher};
use super::reports;
use super::routed::Routed;
use crate::cluster::view::ClusterView;
use crate::limits::LISTED_ALERTS_BYTES_MAX;
use crate::model::Observations;
use crate::vendors::Vendors;

/// The hosts by address, without the traffic that passes Ward and without servers and gateways.
pub(crate) fn list(
    observations: &Observations,
    view: &ClusterView,
    vendors: &Vendors,
    now_ms: u64,
) -> Vec<v1::Host> {
    select(observations, view, vendors, now_ms, &|_| true)
}

/// As [`list`], with what a request selects.
pub(crate) fn requested(
    observations: &Observations,
    view: &ClusterView,
    vendors: &Vendors,
    request: &v1::ListHostsRequest,
) -> Result<Vec<v1::Host>, Error> {
    let networks = parse_networks(&request.networks)?;
    let is_selected =
        |address| networks.is_empty() || networks.iter().any(|it| it.contains(&address));

    let mut hosts = select(
        observations,
        view,
        vendors,
        sys::clock::wall_ms(),
        &is_selected,
    );
    if request.with_scan_results {
        reports::list::add_results(&mut hosts, &observations.scans);
    }
    Ok(hosts)
}

/// Who is in some networks, or a peer of one of their hosts.
pub(crate) fn describe(
    observations: &Observations,
    view: &ClusterView,
    vendors: &Vendors,
    networks: &[String],
) -> Result<v1::DescribeNetworksResponse, Error> {
    let traffic = traffic(observations, networks)?;
    let networks = parse_networks(networks)?;

    let is_inside = |address: IpAddr| networks.iter().any(|network| network.contains(&address));
    let mut peers: BTreeSet<IpAddr> = traffic
        .iter()
        .flat_map(|host| &host.connections)
        .filter_map(|connection| connection.peer.parse().ok())
        .collect();

    // A server that never connects by itself is known only from the records of its clients.
    for (address, host) in observations.hosts.iter() {
        if host.peers.iter().any(|peer| is_inside(peer.address.ip())) {
            peers.insert(*address);
        }
    }
    let is_selected = |address: IpAddr| peers.contains(&address) || is_inside(address);

    let devices = observations.devices.iter();
    let devices = devices.filter(|(_, device)| {
        let address = device.fact(fact::ADDRESS).unwrap_or_default();
        address.parse().is_ok_and(is_selected)
    });
    let now_ms = sys::clock::wall_ms();

    Ok(v1::DescribeNetworksResponse {
        device_ids: devices.map(|(id, _)| id.clone()).collect(),
        hosts: select(observations, view, vendors, now_ms, &is_selected),
        traffic,
        now_ms,
    })
}

fn select(
    observations: &Observations,
    view: &ClusterView,
    vendors: &Vendors,
    now_ms: u64,
    is_selected: &dyn Fn(IpAddr) -> bool,
) -> Vec<v1::Host> {
    if !observations
        .hosts
        .iter()
        .any(|(address, _)| is_selected(*address))
    {
        return Vec::new();
    }
    let devices = matching::candidates(observations, view);
    let list = List {
        matcher: Matcher::new(&devices, observations.hosts.iter(), &observations.scans),
        routed: Routed::of(observations),
        vendors,
        now_ms,
    };
    let hosts = observations
        .hosts
        .iter()
        .filter(|(address, host)| host.was_seen() && is_selected(**address));
    let hosts = hosts.filter_map(|(address, host)| list.host(*address, host));
    let mut hosts: Vec<_> = hosts.collect();
    limit_alerts(&mut hosts);
    hosts
}

/// All that is stored of the connections of the hosts in some networks.
pub(crate) fn traffic(
    observations: &Observations,
    networks: &[String],
) -> Result<Vec<v1::HostTraffic>, Error> {
    let networks = parse_networks(networks)?;
    let routed = LazyCell::new(|| Routed::of(observations));
    let ranges = networks.iter().map(|it| it.network()..=it.broadcast());
    let hosts = ranges.flat_map(|range| observations.hosts.range(range));
    let traffic =
        hosts.map(|(address, host)| host.traffic(*address, |it| routed.forwards(*address, it)));
    Ok(traffic.collect())
}

fn parse_networks(texts: &[String]) -> Result<Vec<IpNet>, Error> {
    let networks = texts.iter().map(|text| parse_network(text));
    Ok(IpNet::aggregate(&networks.collect::<Result<_, _>>()?))
}

/// These hosts with only their addresses and devices, whether the list has them or not.
pub(crate) fn identify(
    observations: &Observations,
    view: &ClusterView,
    declared: &Declared,
    addresses: impl Iterator<Item = IpAddr>,
) -> Vec<v1::Host> {
    let devices = matching::candidates(observations, view);
    let matcher = Matcher::new(&devices, observations.hosts.iter(), &observations.scans);
    let host = |address| {
        Some(identity(
            &matcher,
            address,
            observations.hosts.get(&address)?,
        ))
    };
    let mut hosts: Vec<_> = addresses.filter_map(host).collect();

    let observed = devices
        .iter()
        .filter_map(|device| Some((device.device_id, device.mac?)));
    match_declared_macs(&mut hosts, declared, &observed.collect());
    hosts
}

struct List<'a> {
    matcher: Matcher<'a>,
    routed: Routed,
    vendors: &'a Vendors,
    now_ms: u64,
}

impl List<'_> {
    fn host(&self, address: IpAddr, host: &Host) -> Option<v1::Host> {
        let peers = host
            .peers
            .iter()
            .filter(|peer| !self.routed.forwards(address, peer));
        let mut peers: Vec<_> = peers.map(peer).collect();
        let alerts = host.alerts.iter().filter(|it| it.is_current(self.now_ms));
        let alerts: Vec<_> = alerts.map(|it| it.to_wire()).collect();
        let is_refused = peers.iter().any(|peer| peer.refused);
        let is_scan = |source: &Source| *source == Source::Nmap || source.is_scanner();
        let is_scanned = host.sources.iter().any(is_scan) || !host.open_ports.is_empty();
        let is_reported = is_scanned || !alerts.is_empty();
        if peers.is_empty() && !host.peers.is_empty() && !is_reported {
            return None;
        }
        let identity = identity(&self.matcher, address, host);
        if self.routed.infrastructure.contains(&address) && !is_refused {
            // A device may be a server too, and has the findings of its address.
            if identity.confidence != "certain" || !is_reported {
                return None;
            }
            peers.clear();
        }
        peers.sort_by_key(|peer| Reverse(peer.last_seen_ms));
        let ports = || host.open_ports.iter().filter(|it| it.is_open());
        let name = |it: &Port| format!("{}/{}", it.transport.as_str(), it.number);
        let sources = host.sources.iter().map(|it| it.as_str().to_owned());
        let (logged_since_ms, logged_until_ms) = host.logged_ms.unwrap_or_default();
        Some(v1::Host {
            hardware_vendor: self
                .vendors
                .of(&identity.mac)
                .unwrap_or_default()
                .to_owned(),
            hostname: host.hostname.clone().unwrap_or_default(),
            sources: sources.collect(),
            first_seen_ms: host.first_seen_ms,
            last_seen_ms: host.last_seen_ms,
            peers,
            open_ports: ports().map(name).collect(),
            scanned_ports: ports().filter(|it| it.is_scanned).map(scanned).collect(),
            alerts,
            logged_since_ms,
            logged_until_ms,
            scanned_ms: host.scanned_ms(),
            ..identity
        })
    }
}

fn identity(matcher: &Matcher<'_>, address: IpAddr, host: &Host) -> v1::Host {
    let found = matcher.find(address, host);
    let (device_id, confidence) = match found.device {
        Some((id, Confidence::Certain)) => (id, "certain"),
        Some((id, Confidence::Possible)) => (id, "possible"),
        None => ("", ""),
    };
    v1::Host {
        address: address.to_string(),
        mac: matcher.own_mac(host).unwrap_or_default().to_owned(),
        device_id: device_id.to_owned(),
        confidence: confidence.to_owned(),
        evidence: found.evidence,
        match_reason: found.reason,
        ..v1::Host::default()
    }
}

/// Leaves out the ports and alerts that do not fit into an answer, first those of unknown hosts.
fn limit_alerts(hosts: &mut [v1::Host]) {
    let mut hosts: Vec<_> = hosts.iter_mut().collect();
    hosts.sort_by_key(|host| host.confidence != "certain");
    let mut bytes = 0;
    for host in hosts {
        let alerts = host.alerts.iter().map(Message::encoded_len);
        let ports = host.scanned_ports.iter().map(Message::encoded_len);
        bytes += alerts.chain(ports).sum::<usize>();
        if bytes > LISTED_ALERTS_BYTES_MAX {
            (host.alerts, host.scanned_ports) = (Vec::new(), Vec::new());
        }
    }
}

fn scanned(port: &Port) -> v1::ScannedPort {
    v1::ScannedPort {
        transport: port.transport.as_str().to_owned(),
        number: port.number.into(),
        service: port.service.clone(),
        used_ms: port.used_ms,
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
