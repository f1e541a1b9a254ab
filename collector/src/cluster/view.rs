//! What the collector knows of the cluster's devices, routes and gateways at one moment.

use std::collections::HashMap;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

use common::ids::GatewayId;
use common::networks::single_address;
use kms_client::model::{
    ContainLevel, Containment, DeviceState, EdgeGroups, GatewayRole, RouteList,
};

/// Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterView {
    pub(crate) devices: Arc<HashMap<String, Enrolled>>,
    pub(crate) routes: Arc<Routes>,
    /// Grows with each change of `devices`.
    pub(crate) version: u64,
}

/// An enrolled device, without its inventory.
#[derive(Clone, Debug)]
pub(crate) struct Enrolled {
    /// The edge that serves it; empty for any.
    pub(crate) gateway: String,
    /// Also if it is retired.
    pub(crate) is_revoked: bool,
    /// Whether an order stops some or all of its flows.
    pub(crate) is_contained: bool,
    /// When it was last contained, released or enrolled again.
    pub(crate) ordered_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Routes {
    /// The gateways that have announced themselves and are not revoked.
    pub(crate) roles: HashMap<String, GatewayRole>,
    pub(crate) groups: EdgeGroups,
    /// The cores of each service; all if empty.
    cores: HashMap<String, Vec<String>>,
    /// The services of each device.
    services: HashMap<String, Vec<String>>,
    /// The single addresses that the routes of each device permit.
    addresses: HashMap<String, Vec<IpAddr>>,
}

/// The planned absences of each device, in milliseconds since 1970.
pub(crate) type Absences = HashMap<String, Vec<Range<u64>>>;

impl ClusterView {
    /// Whether an edge may serve a device now.
    pub(crate) fn is_assigned(&self, device_id: &str, edge: &GatewayId) -> bool {
        let device = self.devices.get(device_id);
        device.is_some_and(|device| self.routes.may_connect(edge, &device.gateway))
    }

    pub(crate) fn is_in_service(&self, device_id: &str) -> bool {
        self.devices.get(device_id).is_some_and(|it| !it.is_revoked)
    }
}

impl Enrolled {
    /// From the parts that a listed and a changed device have in common.
    pub(crate) fn new(gateway: Option<String>, state: DeviceState, order: &Containment) -> Self {
        Self {
            gateway: gateway.unwrap_or_default(),
            is_revoked: state == DeviceState::Revoked,
            is_contained: order.level >= ContainLevel::Restrict,
            ordered_ms: order.ordered_ms,
        }
    }
}

impl Routes {
    /// Whether an edge serves the devices that are assigned to this gateway or group. Only edges
    /// without a group serve those that are assigned to none.
    pub(crate) fn may_connect(&self, edge: &GatewayId, name: &str) -> bool {
        let groups = &self.groups;
        let id = edge.as_str();
        groups.serves(id, name) || (name.is_empty() && groups.group_of(id).is_none())
    }

    pub(crate) fn with_groups(list: RouteList, groups: EdgeGroups) -> Self {
        Self {
            groups,
            ..list.into()
        }
    }

    /// The single addresses that a device's routes permit, each once.
    pub(crate) fn addresses_of(&self, device_id: &str) -> &[IpAddr] {
        self.addresses.get(device_id).map_or(&[], Vec::as_slice)
    }

    /// Whether a core may serve a service. One that the cluster does not have may be in the
    /// settings of any core.
    pub(crate) fn has_service_at(&self, service: &str, core: &GatewayId) -> bool {
        let cores = self.cores.get(service);
        cores.is_none_or(|cores| cores.is_empty() || cores.iter().any(|it| it == core.as_str()))
    }

    /// Whether a device's flows may reach a core.
    pub(crate) fn has_device_at(&self, device_id: &str, core: &GatewayId) -> bool {
        let services = self.services.get(device_id);
        services.is_none_or(|services| services.iter().any(|it| self.has_service_at(it, core)))
    }
}

impl From<RouteList> for Routes {
    fn from(list: RouteList) -> Self {
        let mut services = HashMap::<String, Vec<String>>::new();
        let mut addresses = HashMap::<String, Vec<IpAddr>>::new();
        for (route, _) in list.routes {
            let known = addresses.entry(route.device.clone()).or_default();
            for address in route.from.iter().filter_map(|it| single_address(it)) {
                if !known.contains(&address) {
                    known.push(address);
                }
            }
            services
                .entry(route.device)
                .or_default()
                .push(route.service);
        }
        let roles = list.gateways.into_iter().map(|it| (it.gateway_id, it.role));
        let cores = list.services.into_iter().map(|(it, _)| (it.name, it.cores));
        Self {
            roles: roles.collect(),
            groups: EdgeGroups::default(),
            cores: cores.collect(),
            services,
            addresses,
        }
    }
}
