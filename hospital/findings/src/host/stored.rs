//! All that is stored of hosts, also what has ended and what lists leave out. It is the evidence by
//! which findings are resolved.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use advisories::Indicators;
use collector_api::v1::HostTraffic;
use inventory::{Row, State};
use ipnet::IpNet;

use super::contact::Contact;
use super::peer::Peer;
use super::record::Host;
use super::scanned::Scans;

/// A copy, so that no report waits for an evaluation.
#[derive(Default)]
pub struct StoredHosts {
    pub by_address: BTreeMap<IpAddr, StoredHost>,
    pub scans: Arc<Scans>,
    by_device: HashMap<String, Vec<IpAddr>>,
    /// For hosts with contacts that are no device: the inventory has no row for a server.
    pub(crate) plain_rows: Vec<Row>,
}

pub struct StoredHost {
    pub host: Host,
    /// The device that it certainly is.
    pub device_id: Option<String>,
    /// Its destinations that a gateway forwards.
    pub forwarded: Vec<SocketAddr>,
    /// Whether it is a gateway, or the server of a service.
    pub is_infrastructure: bool,
}

impl StoredHosts {
    pub fn insert(&mut self, address: IpAddr, host: StoredHost) {
        if let Some(id) = &host.device_id {
            self.by_device.entry(id.clone()).or_default().push(address);
        }
        self.by_address.insert(address, host);
    }

    /// Adds their contacts to all hosts, and returns those of the hosts that have changed.
    pub fn match_indicators(
        &mut self,
        indicators: &Indicators,
        now_ms: u64,
    ) -> Vec<(IpAddr, Vec<Contact>)> {
        let mut changed = Vec::new();
        self.plain_rows.clear();
        for (address, stored) in &mut self.by_address {
            if stored.host.match_indicators(*address, indicators, now_ms) {
                changed.push((*address, stored.host.contacts.clone()));
            }
            if stored.device_id.is_none() && !stored.host.contacts.is_empty() {
                self.plain_rows.push(Row {
                    id: format!("?{address}"),
                    state: State::Unknown,
                    address: address.to_string(),
                    ..Row::default()
                });
            }
        }
        changed
    }

    /// The hosts of a device, or the one with an id such as `?10.7.0.9`.
    pub fn of_row(&self, id: &str) -> Vec<&StoredHost> {
        let own = self.by_device.get(id).into_iter().flatten().copied();
        let addresses = own.chain(unknown_address(id));
        addresses
            .filter_map(|address| self.by_address.get(&address))
            .collect()
    }

    pub fn within(&self, networks: &[IpNet]) -> impl Iterator<Item = (&IpAddr, &StoredHost)> {
        let ranges = networks.iter().map(|it| it.network()..=it.broadcast());
        ranges.flat_map(|range| self.by_address.range(range))
    }

    pub fn traffic(&self, address: IpAddr) -> Option<HostTraffic> {
        let stored = self.by_address.get(&address)?;
        let is_forwarded = |peer: &Peer| stored.forwarded.contains(&peer.address);
        Some(stored.host.traffic(address, is_forwarded))
    }

    /// The hosts in the /24 or /64 of an unknown host, with itself.
    pub fn neighbours(&self, id: &str) -> Vec<&StoredHost> {
        let network = unknown_address(id)
            .and_then(|address| IpNet::new(address, if address.is_ipv4() { 24 } else { 64 }).ok());
        let hosts = network
            .iter()
            .flat_map(|net| self.by_address.range(net.network()..=net.broadcast()));
        hosts.take(NEIGHBOURS_MAX).map(|(_, host)| host).collect()
    }
}

fn unknown_address(id: &str) -> Option<IpAddr> {
    id.strip_prefix('?')?.parse().ok()
}

const NEIGHBOURS_MAX: usize = 256;
