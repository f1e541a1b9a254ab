//! The hosts that a gateway may not describe: those that may be a device which it does not serve.

use std::collections::HashSet;
use std::net::IpAddr;

use common::ids::GatewayId;
use inventory::Declared;
use kms_client::model::GatewayRole;

use super::matching;
use crate::cluster::view::ClusterView;
use crate::model::Observations;

/// By every address that `matching` uses.
pub(crate) struct ForeignHosts {
    pub(crate) addresses: HashSet<IpAddr>,
    macs: HashSet<String>,
}

impl ForeignHosts {
    /// A core knows only the server's side of a device, so all devices are foreign to it.
    pub(crate) fn of(
        observations: &Observations,
        view: &ClusterView,
        declared: &Declared,
        gateway: &GatewayId,
    ) -> Self {
        let is_edge = view.routes.roles.get(gateway.as_str()) == Some(&GatewayRole::Edge);
        let is_foreign =
            |id: &str| view.is_in_service(id) && !(is_edge && view.is_assigned(id, gateway));
        let foreign = declared.devices.iter().filter(|it| is_foreign(&it.id));
        let macs = foreign.flat_map(|device| declared.macs(device));
        let mut addresses = HashSet::<IpAddr>::new();
        let mut macs = macs.collect::<HashSet<_>>();
        let devices = matching::candidates(observations, view);
        for device in devices.iter().filter(|it| is_foreign(it.device_id)) {
            addresses.extend(device.address.iter().chain(device.routed));
            macs.extend(device.mac.map(str::to_owned));
        }
        for (address, host) in &observations.hosts {
            if host.mac.as_ref().is_some_and(|mac| macs.contains(mac)) {
                addresses.insert(*address);
            }
        }
        Self { addresses, macs }
    }

    pub(crate) fn contains(&self, address: IpAddr, mac: Option<&str>) -> bool {
        self.addresses.contains(&address) || mac.is_some_and(|mac| self.macs.contains(mac))
    }
}
