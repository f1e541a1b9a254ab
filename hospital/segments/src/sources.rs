//! Where the routes say that each device is.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use common::networks::parse_network;
use inventory::Declared;
use ipnet::IpNet;
use kms_client::model::Route;
use routes::FROM_ANY;

/// By device: the `from` of its routes, and the targets of its reverse routes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sources(BTreeMap<String, BTreeSet<IpNet>>);

impl Sources {
    pub(crate) fn of(declared: &Declared) -> Self {
        let mut sources = BTreeMap::<_, BTreeSet<_>>::new();

        for (route, _) in &declared.routes {
            let networks = route
                .from
                .iter()
                .filter_map(|from| parse_network(from).ok());
            sources
                .entry(route.device.clone())
                .or_default()
                .extend(networks);
        }
        for stored in &declared.reverse_routes {
            let target = stored.route.target.ip().to_canonical();
            sources
                .entry(stored.route.device.clone())
                .or_default()
                .insert(target.into());
        }

        Self(sources)
    }

    /// A device's single addresses and its networks.
    pub(crate) fn all(&self, device_id: &str) -> impl Iterator<Item = IpNet> + use<'_> {
        self.0.get(device_id).into_iter().flatten().copied()
    }

    pub(crate) fn addresses(&self, device_id: &str) -> impl Iterator<Item = IpAddr> + use<'_> {
        self.all(device_id).filter_map(single)
    }
}

/// Whether a host with this address can use a route.
pub(crate) fn accepts(route: &Route, address: IpAddr) -> bool {
    let has_address = |from: &String| {
        from == FROM_ANY || parse_network(from).is_ok_and(|network| network.contains(&address))
    };

    route.listen.is_ipv4() == address.is_ipv4() && route.from.iter().any(has_address)
}

/// The address of a network that has only one.
pub(crate) fn single(network: IpNet) -> Option<IpAddr> {
    (network.prefix_len() == network.max_prefix_len()).then(|| network.addr())
}

/// A network as people write it: a single address has no prefix.
pub(crate) fn network_name(network: IpNet) -> String {
    single(network).map_or_else(|| network.to_string(), |address| address.to_string())
}

pub(crate) fn overlap(one: &IpNet, other: &IpNet) -> bool {
    one.contains(other) || other.contains(one)
}
