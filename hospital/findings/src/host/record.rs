//! All that was seen of one IP address outside of Ward's routes.

use std::collections::BTreeSet;
use std::net::IpAddr;

use advisories::Indicators;
use collector_api::alert::AlertKind;
use collector_api::v1;
use serde::{Deserialize, Serialize};

use super::alert::Alert;
use super::contact::{self, Contact};
use super::peer::{self, Peer, is_network_service};
use super::port::Port;
use super::scan::{Retests, Scan};
use super::sighting::{Sighting, Source};
use super::watched::{Watched, joined};
use crate::limits::{HOST_ALERTS_MAX, HOST_CLIENTS_MAX, HOST_PEERS_MAX, HOST_PORTS_MAX};

/// A host. It is stored as JSON under these names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    pub first_seen_ms: u64,
    pub last_seen_ms: u64,
    /// When the collector last got a sighting; the file may have been much older.
    pub stored_ms: u64,
    pub sources: BTreeSet<Source>,
    pub mac: Option<String>,
    pub hostname: Option<String>,
    pub peers: Vec<Peer>,
    /// By transport and number; also those that a later scan found closed.
    pub open_ports: Vec<Port>,
    #[serde(default)]
    pub alerts: Vec<Alert>,
    /// The latest period in which a log has had all its connections.
    #[serde(default)]
    pub logged_ms: Option<(u64, u64)>,
    #[serde(default)]
    pub watched: Watched,
    /// The latest time of a destination that did not fit, other than a service of the network.
    #[serde(default)]
    pub displaced_peer_ms: u64,
    /// The latest time of an alert that did not fit.
    #[serde(default)]
    pub displaced_alert_ms: u64,
    /// Who has connected to it.
    #[serde(default)]
    pub clients: Vec<Peer>,
    /// The latest period in which a tool has seen the connections from it and to it.
    #[serde(default)]
    pub observed_ms: Option<(u64, u64)>,
    /// The latest time of any destination or client that did not fit, except attempts of clients.
    #[serde(default)]
    pub dropped_ms: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub contacts: Vec<Contact>,
    /// When it last answered nmap, also if none of its ports did.
    #[serde(default)]
    pub probed_ms: u64,
}

impl Host {
    /// The host as one sighting shows it; a time in the future counts as now.
    pub fn sighted(sighting: Sighting, now_ms: u64) -> Self {
        let time_ms = sighting.time_ms.min(now_ms).max(1);
        let peer = |(transport, address)| Peer {
            transport,
            address,
            first_seen_ms: time_ms,
            last_seen_ms: time_ms,
            refused: sighting.source == Source::Route,
            source: Some(sighting.source),
            answered_ms: sighting.answered_ms.min(now_ms),
            unanswered_ms: sighting.unanswered_ms.min(now_ms),
            data_ms: sighting.data_ms.min(now_ms),
        };
        let target = Self {
            stored_ms: now_ms,
            clients: Vec::from_iter(sighting.client.map(peer)),
            observed_ms: sighting.sees_both_directions.then_some((time_ms, time_ms)),
            ..Self::default()
        };
        if sighting.is_only_target {
            return target;
        }
        let mut watched = Watched::default();
        if !sighting.is_failed_scan() {
            watched.add(sighting.source, (time_ms, time_ms));
        }
        let peers = Vec::from_iter(sighting.peer.map(peer));
        let ports = sighting.open_ports.into_iter().map(|port| Port {
            open_ms: time_ms,
            used_ms: if sighting.has_data { time_ms } else { 0 },
            ..port
        });
        let alerts = sighting.alerts.into_iter().map(|alert| Alert {
            first_seen_ms: time_ms,
            last_seen_ms: time_ms,
            stored_ms: now_ms,
            ..alert
        });
        Self {
            first_seen_ms: time_ms,
            last_seen_ms: time_ms,
            sources: [sighting.source].into(),
            mac: sighting.mac,
            hostname: sighting.hostname,
            peers,
            open_ports: ports.collect(),
            alerts: alerts.collect(),
            logged_ms: sighting.is_logged.then_some((time_ms, time_ms)),
            watched,
            probed_ms: if sighting.source == Source::Nmap {
                time_ms
            } else {
                0
            },
            ..target
        }
    }

    /// False if it has only been connected to.
    pub fn was_seen(&self) -> bool {
        !self.sources.is_empty()
    }

    /// When a client last exchanged data with it, or 0.
    pub fn client_data_ms(&self) -> u64 {
        let times = self.clients.iter().map(|client| client.data_ms);
        times.max().unwrap_or(0)
    }

    /// The time of its latest scan, or 0.
    pub fn scanned_ms(&self) -> u64 {
        let periods = self.watched.0.iter();
        let scans = periods.filter(|(source, _)| **source == Source::Nmap || source.is_scanner());
        scans.map(|(_, (_, end_ms))| *end_ms).max().unwrap_or(0)
    }

    /// Then it is the device that their reports were matched to, whoever has its address now.
    pub fn is_only_of_scanners(&self) -> bool {
        self.was_seen() && self.sources.iter().all(|source| source.is_scanner())
    }

    /// What a segment's check reads.
    pub fn traffic(
        &self,
        address: IpAddr,
        is_forwarded: impl Fn(&Peer) -> bool,
    ) -> v1::HostTraffic {
        let outbound = self.peers.iter();
        let outbound = outbound.map(|peer| peer.to_wire(false, is_forwarded(peer)));
        let inbound = self.clients.iter().map(|it| it.to_wire(true, false));
        let (observed_since_ms, observed_until_ms) = self.observed_ms.unwrap_or_default();
        v1::HostTraffic {
            address: address.to_string(),
            connections: outbound.chain(inbound).collect(),
            observed_since_ms,
            observed_until_ms,
            dropped_ms: self.dropped_ms.max(self.displaced_peer_ms),
            scanned_ms: self.scanned_ms(),
        }
    }

    /// Adds all that another record of the same address has. Adding it again changes nothing, and
    /// an older one replaces nothing.
    pub fn merge(&mut self, other: Self) {
        let is_latest = other.last_seen_ms >= self.last_seen_ms;
        if other.was_seen() && (!self.was_seen() || other.first_seen_ms < self.first_seen_ms) {
            self.first_seen_ms = other.first_seen_ms;
        }
        self.last_seen_ms = self.last_seen_ms.max(other.last_seen_ms);
        self.stored_ms = self.stored_ms.max(other.stored_ms);
        self.probed_ms = self.probed_ms.max(other.probed_ms);
        self.sources.extend(other.sources);
        self.watched.merge(other.watched);
        self.displaced_peer_ms = self.displaced_peer_ms.max(other.displaced_peer_ms);
        self.displaced_alert_ms = self.displaced_alert_ms.max(other.displaced_alert_ms);
        for (known, seen) in [
            (&mut self.mac, other.mac),
            (&mut self.hostname, other.hostname),
        ] {
            if seen.is_some() && (is_latest || known.is_none()) {
                *known = seen;
            }
        }
        for port in other.open_ports {
            self.add_port(port);
        }
        for alert in other.alerts {
            self.add_alert(alert);
        }
        for (known, period) in [
            (&mut self.logged_ms, other.logged_ms),
            (&mut self.observed_ms, other.observed_ms),
        ] {
            *known = known.iter().copied().chain(period).reduce(joined);
        }
        self.dropped_ms = self.dropped_ms.max(other.dropped_ms);
        for peer in other.peers {
            self.add_peer(peer);
        }
        for client in other.clients {
            self.add_client(client);
        }
        contact::merge(&mut self.contacts, other.contacts);
    }

    /// Adds the contacts among its connections, and returns whether that has changed anything.
    pub fn match_indicators(&mut self, own: IpAddr, indicators: &Indicators, now_ms: u64) -> bool {
        let found = Contact::among((own, &self.peers, &self.clients), indicators, now_ms);
        if found.is_empty() {
            return false;
        }
        let before = self.contacts.clone();
        contact::merge(&mut self.contacts, found);
        self.contacts != before
    }

    /// Closes what a scan has looked for and not found. What it has found is merged before.
    pub fn close_missing(&mut self, scan: &Scan, time_ms: u64) {
        let mut closed = Vec::new();
        for port in &mut self.open_ports {
            if port.open_ms < time_ms && scan.can_close(port.key()) {
                port.closed_ms = port.closed_ms.max(time_ms);
                closed.push(port.key());
            }
        }
        for alert in self.alerts.iter_mut().filter(|it| it.is_of_scan()) {
            let is_closed = alert.port.is_some_and(|port| closed.contains(&port));
            if alert.last_seen_ms < time_ms && (is_closed || scan.has_repeated(alert)) {
                alert.closed_ms = alert.closed_ms.max(time_ms);
            }
        }
    }

    /// Notes what a scan has not found of that which findings wait for.
    pub fn add_retests(&mut self, retests: &Retests, scan: &Scan, closed_ms: u64) {
        for &(transport, number) in retests.ports.iter().filter(|port| scan.can_close(**port)) {
            self.add_port(Port {
                closed_ms,
                ..Port::new(transport, number)
            });
        }
        for (id, port) in &retests.scripts {
            let alert = Alert {
                kind: AlertKind::Vulnerability.to_string(),
                id: id.clone(),
                port: *port,
                closed_ms,
                ..Alert::default()
            };
            let is_known = self.alerts.iter().any(|known| known.is_same(&alert));
            if !is_known && scan.has_repeated(&alert) {
                self.add_alert(Alert {
                    first_seen_ms: closed_ms,
                    ..alert
                });
            }
        }
    }

    fn add_port(&mut self, port: Port) {
        let ports = &mut self.open_ports;
        match ports.binary_search_by_key(&port.key(), Port::key) {
            Ok(at) => ports[at].merge(port),
            Err(at) => ports.insert(at, port),
        }
        limit(ports, HOST_PORTS_MAX, Port::rank);
    }

    fn add_alert(&mut self, alert: Alert) {
        match self.alerts.iter_mut().find(|it| it.is_same(&alert)) {
            Some(known) => known.merge(alert),
            None => self.alerts.push(alert),
        }
        let now_ms = self.stored_ms;
        if let Some(alert) = limit(&mut self.alerts, HOST_ALERTS_MAX, |alert| {
            alert.rank(now_ms)
        }) {
            self.displaced_alert_ms = self.displaced_alert_ms.max(alert.last_seen_ms);
        }
    }

    fn add_peer(&mut self, peer: Peer) {
        merge_into(&mut self.peers, peer);
        if self.peers.len() <= HOST_PEERS_MAX {
            return;
        }
        let rank = peer::ranking(&self.peers, self.last_seen_ms);
        if let Some(peer) = limit(&mut self.peers, HOST_PEERS_MAX, rank) {
            self.dropped_ms = self.dropped_ms.max(peer.last_seen_ms);
            if !is_network_service(peer.address) {
                self.displaced_peer_ms = self.displaced_peer_ms.max(peer.last_seen_ms);
            }
        }
    }

    /// A scan tries many ports, and displaces no client that has got through.
    fn add_client(&mut self, client: Peer) {
        let latest_ms = client.last_seen_ms.max(self.last_seen_ms);
        merge_into(&mut self.clients, client);
        if self.clients.len() <= HOST_CLIENTS_MAX {
            return;
        }
        let rank = peer::ranking(&self.clients, latest_ms);
        let rank = |client: &Peer| (client.data_ms != 0, !client.is_only_attempt(), rank(client));
        if let Some(client) = limit(&mut self.clients, HOST_CLIENTS_MAX, rank)
            && !client.is_only_attempt()
        {
            self.dropped_ms = self.dropped_ms.max(client.last_seen_ms);
        }
    }
}

fn merge_into(peers: &mut Vec<Peer>, peer: Peer) {
    let key = |peer: &Peer| (peer.transport, peer.address);
    match peers.iter_mut().find(|known| key(known) == key(&peer)) {
        Some(known) => known.merge(&peer),
        None => peers.push(peer),
    }
}

/// Removes the item of the lowest rank if there is one too many; of equal ones, the last.
fn limit<T, R: Ord>(items: &mut Vec<T>, max: usize, rank: impl Fn(&T) -> R) -> Option<T> {
    if items.len() <= max {
        return None;
    }
    let lowest = (0..items.len()).rev().min_by_key(|at| rank(&items[*at]))?;
    Some(items.remove(lowest))
}
