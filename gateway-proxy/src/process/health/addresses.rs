//! Finds the devices whose listeners are bound to an address that this host no longer has. Such a
//! listener stays open and reports no error.

use std::collections::{HashMap, HashSet};
use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};

use common::ids::DeviceId;

use crate::config::{Config, RoleConfig};

/// For each device, the address of each of its routes with port 0; `None` where it needs none.
#[derive(Default)]
pub(super) struct ListenAddresses(HashMap<DeviceId, Vec<Option<SocketAddr>>>);

/// How many of a device's routes have a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Extent {
    All,
    Some,
}

impl ListenAddresses {
    pub(super) fn of(config: &Config) -> Self {
        let mut addresses = Self::default();
        match &config.role {
            RoleConfig::Edge(edge) => {
                for route in &edge.routes {
                    addresses.add(&route.device, (!route.transparent).then_some(route.listen));
                }
                for route in &edge.reverse {
                    addresses.add(&route.device, None);
                }
            }
            RoleConfig::Core(core) => {
                for device in core.services.iter().flat_map(|service| &service.devices) {
                    addresses.add(device, Some(core.tunnel_listen));
                }
                for listener in &core.reverse {
                    addresses.add(&listener.device, Some(listener.listen));
                }
            }
        }
        addresses
    }

    /// Asks the kernel for each address by binding it. Nothing is sent.
    pub(super) fn lost(&self) -> HashMap<DeviceId, Extent> {
        self.lost_where(|address| {
            UdpSocket::bind(address).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
        })
    }

    fn lost_where(&self, is_lost: impl Fn(SocketAddr) -> bool) -> HashMap<DeviceId, Extent> {
        let mut lost: HashSet<_> = self.0.values().flatten().flatten().collect();
        lost.retain(|address| is_lost(**address));
        let devices = self.0.iter().filter_map(|(device, addresses)| {
            let own = addresses.iter().flatten();
            match own.filter(|address| lost.contains(address)).count() {
                0 => None,
                count if count == addresses.len() => Some((device.clone(), Extent::All)),
                _ => Some((device.clone(), Extent::Some)),
            }
        });
        devices.collect()
    }

    fn add(&mut self, device: &DeviceId, mut address: Option<SocketAddr>) {
        if let Some(address) = &mut address {
            address.set_port(0);
        }
        self.0.entry(device.clone()).or_default().push(address);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_address_concerns_the_routes_that_listen_on_it() {
        let [one, both, other] = ["one", "both", "other"].map(|id| id.parse::<DeviceId>().unwrap());
        let [removed, there] = [2, 1].map(|host| SocketAddr::from(([127, 0, 0, host], 2575)));
        let mut addresses = ListenAddresses::default();
        for (device, address) in [
            (&one, removed),
            (&both, removed),
            (&both, there),
            (&other, there),
        ] {
            addresses.add(device, Some(address));
        }
        assert!(addresses.lost().is_empty());
        assert_eq!(
            addresses.lost_where(|address| address.ip() == removed.ip()),
            HashMap::from([(one, Extent::All), (both, Extent::Some)])
        );
    }
}
