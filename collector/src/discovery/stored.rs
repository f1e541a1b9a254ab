//! All that is stored of hosts, also what has ended and what lists leave out. It is the evidence by
//! which findings are resolved.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};

use kms_client::model::Device;

use super::list::identify;
use super::routed::Routed;
use crate::cluster::view::ClusterView;
use crate::model::{Host, Observations};

/// A copy, so that no report waits for an evaluation.
#[derive(Default)]
pub(crate) struct StoredHosts {
    pub(crate) by_address: BTreeMap<IpAddr, StoredHost>,
    by_device: HashMap<String, Vec<IpAddr>>,
}

pub(crate) struct StoredHost {
    pub(crate) host: Host,
    /// The device that it certainly is.
    pub(crate) device_id: Option<String>,
    /// Its destinations that a gateway forwards.
    pub(crate) forwarded: Vec<SocketAddr>,
    /// Whether it is a gateway, or the server of a service.
    pub(crate) is_infrastructure: bool,
}

impl StoredHosts {
    pub(crate) fn of(observations: &Observations, view: &ClusterView, declared: &[Device]) -> Self {
        let mut stored = Self::default();
        if observations.hosts.is_empty() {
            return stored;
        }
        let routed = Routed::of(observations);
        let mut identities = identify(observations, view, observations.hosts.keys().copied());
        inventory::match_declared_macs(&mut identities, declared);
        for ((address, host), identity) in observations.hosts.iter().zip(identities) {
            let forwarded = host
                .peers
                .iter()
                .filter(|peer| routed.forwards(*address, peer));
            let host = StoredHost {
                host: host.clone(),
                device_id: (identity.confidence == "certain").then_some(identity.device_id),
                forwarded: forwarded.map(|peer| peer.address).collect(),
                is_infrastructure: routed.infrastructure.contains(address),
            };
            stored.insert(*address, host);
        }
        stored
    }

    pub(crate) fn insert(&mut self, address: IpAddr, host: StoredHost) {
        if let Some(id) = &host.device_id {
            self.by_device.entry(id.clone()).or_default().push(address);
        }
        self.by_address.insert(address, host);
    }

    /// The hosts of a device, or the one with an id such as `?10.7.0.9`.
    pub(crate) fn of_row(&self, id: &str) -> Vec<&StoredHost> {
        let own = self.by_device.get(id).into_iter().flatten().copied();
        let addresses = own.chain(unknown_address(id));
        addresses
            .filter_map(|address| self.by_address.get(&address))
            .collect()
    }

    /// The hosts in the /24 or /64 of an unknown host, with itself.
    pub(crate) fn neighbours(&self, id: &str) -> Vec<&StoredHost> {
        let network = unknown_address(id).and_then(|address| {
            ipnet::IpNet::new(address, if address.is_ipv4() { 24 } else { 64 }).ok()
        });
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
