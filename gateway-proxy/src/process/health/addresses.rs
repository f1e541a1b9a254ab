//! Finds the devices whose listeners are bound to an address that this host no longer has. Such a
//! listener stays open and reports no error. A floating address may be absent: see `floating.rs`.

use std::collections::{HashMap, HashSet};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::atomic::Ordering;

use common::ids::DeviceId;
use routes::EntryName;

use super::{GatewayState, Health};
use crate::admin::FloatingAddress;
use crate::config::{Config, RoleConfig};
use crate::host_address::{is_missing, is_present};

/// The addresses of the listeners, with port 0.
#[derive(Default)]
pub(super) struct ListenAddresses {
    /// For each device, that of each of its routes; `None` where it needs none.
    devices: HashMap<DeviceId, Vec<Option<SocketAddr>>>,
    /// Of an edge's routes. A core's address is not listed: another core may carry its routes.
    routes: Vec<(EntryName, SocketAddr)>,
}

/// What depends on an address that the host lacks.
#[derive(Debug, Default)]
pub(super) struct Lost {
    pub(super) devices: HashMap<DeviceId, Extent>,
    pub(super) routes: Vec<EntryName>,
}

/// How many of a device's routes have a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Extent {
    All,
    Some,
}

impl Health {
    /// A route table of the cluster was applied.
    pub(crate) fn set_has_route_table(&self) {
        if !self.0.has_route_table.swap(true, Ordering::AcqRel) {
            self.0.progress.changed.notify_one();
        }
    }

    /// The state of a gateway that is otherwise ready. `/ready` decides who gets a floating
    /// address, so a gateway with one must first know what it has to serve.
    pub(super) fn floating_state(&self, has_only_unknown_devices: bool) -> GatewayState {
        // A lease is used only once the devices are known.
        let has_devices = self.0.device_table.lease().was_granted();
        if self.0.floating.addresses().is_empty() {
            GatewayState::Ready
        } else if has_only_unknown_devices {
            GatewayState::NotReady
        } else if has_devices && self.0.has_route_table.load(Ordering::Acquire) {
            GatewayState::Ready
        } else {
            GatewayState::Starting
        }
    }

    /// Asks the kernel which of the floating addresses this host has now.
    pub(crate) fn floating_addresses(&self) -> Vec<FloatingAddress> {
        let addresses = self.0.floating.addresses();
        let check = |&address: &IpAddr| FloatingAddress {
            address,
            is_present: is_present(address),
        };
        addresses.iter().map(check).collect()
    }
}

impl ListenAddresses {
    pub(super) fn of(config: &Config) -> Self {
        let mut addresses = Self::default();
        match &config.role {
            RoleConfig::Edge(edge) => {
                for route in &edge.routes {
                    if route.transparent || config.is_floating(route.listen.ip()) {
                        addresses.add(&route.device, None);
                    } else {
                        addresses.add_route(&route.device, route.service.as_str(), route.listen);
                    }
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
                    let service = listener.service.as_str();
                    addresses.add_route(&listener.device, service, listener.listen);
                }
            }
        }
        addresses
    }

    /// Asks the kernel for each address by binding it. Nothing is sent.
    pub(super) fn lost(&self) -> Lost {
        self.lost_where(|address| match UdpSocket::bind(address) {
            Ok(_) => is_missing(address.ip()),
            Err(error) => error.kind() == ErrorKind::AddrNotAvailable,
        })
    }

    fn lost_where(&self, is_lost: impl Fn(SocketAddr) -> bool) -> Lost {
        let mut lost: HashSet<_> = self.devices.values().flatten().flatten().collect();
        lost.retain(|address| is_lost(**address));
        let devices = self.devices.iter().filter_map(|(device, addresses)| {
            let own = addresses.iter().flatten();
            match own.filter(|address| lost.contains(address)).count() {
                0 => None,
                count if count == addresses.len() => Some((device.clone(), Extent::All)),
                _ => Some((device.clone(), Extent::Some)),
            }
        });
        let routes = self.routes.iter();
        let routes = routes.filter(|(_, address)| lost.contains(address));
        Lost {
            devices: devices.collect(),
            routes: routes.map(|(name, _)| name.clone()).collect(),
        }
    }

    fn add_route(&mut self, device: &DeviceId, service: &str, mut address: SocketAddr) {
        address.set_port(0);
        self.add(device, Some(address));
        let device = device.to_string();
        let service = service.to_owned();
        self.routes
            .push((EntryName::Route { device, service }, address));
    }

    fn add(&mut self, device: &DeviceId, mut address: Option<SocketAddr>) {
        if let Some(address) = &mut address {
            address.set_port(0);
        }
        self.devices
            .entry(device.clone())
            .or_default()
            .push(address);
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
        for (device, service, address) in [
            (&one, "lab", removed),
            (&both, "lab", removed),
            (&both, "pacs", there),
            (&other, "lab", there),
        ] {
            addresses.add_route(device, service, address);
        }
        assert!(addresses.lost().devices.is_empty());
        let lost = addresses.lost_where(|address| address.ip() == removed.ip());
        let to_lab = |device: &DeviceId| EntryName::Route {
            device: device.to_string(),
            service: "lab".to_owned(),
        };
        assert_eq!(lost.routes, [to_lab(&one), to_lab(&both)]);
        assert_eq!(
            lost.devices,
            HashMap::from([(one, Extent::All), (both, Extent::Some)])
        );
    }
}
