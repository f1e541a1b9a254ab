//! Reads of edge groups: their members, and the devices and routes that concern a gateway.
//!
//! A *name* is what a device's `gateway` and a route's `edge` hold: a group, or a gateway's id.

use std::collections::{BTreeMap, BTreeSet};

use common::document::DocumentKind;

use super::links::{LinkKind, path};
use crate::{
    DeviceRecord, DeviceState, DocumentKey, EntryRecord, FormerGroup, GatewayRole, IdentityState,
    Index, Record, RecordId, Role, RouteKey,
};

impl Index {
    /// The group of a member, also of a revoked one.
    pub fn group_of(&self, gateway_id: &str) -> Option<&str> {
        let id = RecordId::GatewayGroup(gateway_id.to_owned());
        let Record::Group(group) = self.get(&id)? else {
            return None;
        };
        Some(group)
    }

    /// Whether this name is the gateway's id or its group.
    pub fn serves(&self, gateway_id: &str, name: &str) -> bool {
        gateway_id == name || self.group_of(gateway_id) == Some(name)
    }

    /// Whether a gateway may connect a device that is assigned to this name. Only gateways without
    /// a group connect devices that are assigned to none.
    pub fn may_connect(&self, gateway_id: &str, name: &str) -> bool {
        self.serves(gateway_id, name) || (name.is_empty() && self.group_of(gateway_id).is_none())
    }

    /// The accepted gateways that serve a name, by id; the name itself where there is none.
    pub fn edges_named(&self, name: &str) -> Vec<String> {
        let ids: BTreeSet<_> = self.linked(LinkKind::Member, name).chain([name]).collect();
        let accepted = ids.into_iter().filter(|id| self.is_active_gateway(id));
        let mut edges: Vec<_> = accepted.map(str::to_owned).collect();
        if edges.is_empty() {
            edges.push(name.to_owned());
        }
        edges
    }

    /// Whether an accepted gateway serves this name.
    pub fn is_served(&self, name: &str) -> bool {
        let mut ids = self.linked(LinkKind::Member, name).chain([name]);
        ids.any(|id| self.is_active_gateway(id))
    }

    pub fn is_active_gateway(&self, id: &str) -> bool {
        let identity = self.identity(Role::Gateway, id);
        identity.is_some_and(|identity| identity.state == IdentityState::Active)
    }

    /// Whether this name has members, revoked or not.
    pub fn is_group(&self, name: &str) -> bool {
        self.linked(LinkKind::Member, name).next().is_some()
    }

    pub fn groups(&self) -> BTreeSet<&str> {
        let members = self.links.iter().take_while(|it| it.0 == LinkKind::Member);
        members.map(|link| link.1.as_str()).collect()
    }

    /// The members that serve a name, revoked or not.
    pub fn members_named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let by_id = self.group_of(name).filter(|group| *group != name);
        self.linked(LinkKind::Member, name)
            .chain(by_id.map(|_| name))
    }

    /// The gateways without a group, revoked or not: all cores, and edges that see every device.
    pub fn ungrouped_gateways(&self) -> impl Iterator<Item = &str> {
        self.linked(LinkKind::Ungrouped, "")
    }

    /// The core gateways that have announced themselves.
    pub fn cores(&self) -> impl Iterator<Item = &str> {
        self.linked(LinkKind::Core, "")
    }

    /// The groups that a device has left, and that may not know it yet.
    pub fn former_groups(&self, device_id: &str) -> &[FormerGroup] {
        match self.get(&RecordId::FormerGroups(device_id.to_owned())) {
            Some(Record::FormerGroups(former)) => former,
            Some(_) | None => &[],
        }
    }

    /// The members that get the changes of a device: those of its group and of its former ones.
    pub fn members_seeing(&self, device_id: &str) -> BTreeSet<&str> {
        let present = self.device(device_id).map(|it| it.gateway.as_str());
        let former = self.former_groups(device_id).iter();
        let names = former.map(|it| it.name.as_str()).chain(present);
        names.flat_map(|name| self.members_named(name)).collect()
    }

    /// Whether a gateway learns of a device. If not, it cannot forward for it.
    pub fn sees(&self, gateway_id: &str, device_id: &str) -> bool {
        self.group_of(gateway_id).is_none() || self.members_seeing(device_id).contains(gateway_id)
    }

    /// The devices that a member sees, each with whether it still serves it.
    pub fn devices_of_member(&self, gateway_id: &str) -> BTreeMap<String, bool> {
        let mut devices = BTreeMap::new();
        for (kind, is_served) in [(LinkKind::FormerDevice, false), (LinkKind::Device, true)] {
            for name in self.names_of(gateway_id) {
                devices.extend(self.linked(kind, name).map(|id| (id.to_owned(), is_served)));
            }
        }
        devices
    }

    /// The devices that are assigned to a name.
    pub fn devices_at<'a>(
        &'a self,
        name: &str,
    ) -> impl Iterator<Item = &'a DeviceRecord> + use<'a> {
        let ids = self.linked(LinkKind::Device, name);
        ids.filter_map(move |id| self.device(id))
    }

    /// The names at which no accepted edge has started, each with the number of its active devices.
    pub fn devices_without_gateway(&self) -> BTreeMap<&str, u64> {
        let mut by_name = BTreeMap::new();
        for device in self.devices("") {
            if device.state == DeviceState::Active && !device.gateway.is_empty() {
                *by_name.entry(device.gateway.as_str()).or_default() += 1;
            }
        }

        by_name.retain(|name, _| !self.has_announced_edge(name));
        by_name
    }

    /// A gateway announces itself when it starts, and a revocation removes that announcement.
    fn has_announced_edge(&self, name: &str) -> bool {
        let ids = self.linked(LinkKind::Member, name).chain([name]);
        let mut announced = ids.filter_map(|id| self.gateway(id));
        announced.any(|it| it.role == GatewayRole::Edge && self.is_active_gateway(&it.gateway_id))
    }

    /// The accepted gateways that have not started since their enrolment.
    pub fn unannounced_gateways(&self) -> impl Iterator<Item = &str> {
        let groups = self.groups().into_iter();
        let members = groups.flat_map(|group| self.linked(LinkKind::Member, group));

        let all = members.chain(self.ungrouped_gateways());
        all.filter(|id| self.gateway(id).is_none() && self.is_active_gateway(id))
    }

    /// The reverse routes whose edge a gateway is, by device and service.
    pub fn reverse_routes_served_by(&self, gateway_id: &str) -> Vec<&EntryRecord> {
        let names = self.names_of(gateway_id);
        let paths = names.flat_map(|name| self.linked(LinkKind::ReverseRoute, name));
        let keys: BTreeSet<_> = paths.filter_map(|path| path.split_once('/')).collect();
        let routes = keys.into_iter().filter_map(|(device_id, service)| {
            self.reverse_route(&RouteKey {
                device_id: device_id.to_owned(),
                service: service.to_owned(),
            })
        });
        routes.collect()
    }

    /// Whether a revoked gateway filters the port of a name that no other gateway serves.
    pub fn is_unreplaced_box(&self, gateway_id: &str) -> bool {
        self.names_of(gateway_id).any(|name| {
            let port = DocumentKey {
                kind: DocumentKind::Port.as_str().to_owned(),
                name: name.to_owned(),
            };
            self.document(&port).is_some_and(|it| it.exists()) && !self.is_served(name)
        })
    }

    /// The revision of a gateway's routes: for a member, that of the last change that concerns it.
    pub fn routes_revision_of(&self, gateway_id: &str) -> u64 {
        if self.group_of(gateway_id).is_none() {
            return self.routes_revision();
        }
        let of_name = |name: &str| match self.get(&RecordId::GroupRevision(name.to_owned())) {
            Some(Record::RoutesRevision(revision)) => *revision,
            Some(_) | None => 0,
        };
        self.names_of(gateway_id).map(of_name).max().unwrap_or(0)
    }

    /// Services by name, then routes: all for a core, and for an edge its own routes with their
    /// services.
    pub fn route_entries_of(&self, gateway_id: &str) -> Vec<(&RouteKey, &EntryRecord)> {
        let role = self.gateway(gateway_id).map(|gateway| gateway.role);
        if role == Some(GatewayRole::Core) {
            return self.route_entries(RouteKey::service("")).collect();
        }
        let names = self.names_of(gateway_id);
        let paths = names.flat_map(|name| self.linked(LinkKind::Route, name));
        let mut keys = BTreeSet::new();
        for (device_id, service) in paths.filter_map(|path| path.split_once('/')) {
            keys.insert(RouteKey::service(service));
            keys.insert(RouteKey {
                device_id: device_id.to_owned(),
                service: service.to_owned(),
            });
        }
        let entries = keys.into_iter().filter_map(|key| {
            let first = self.route_entries(key.clone()).next();
            first.filter(|(found, _)| **found == key)
        });
        entries.collect()
    }

    /// The gateways that have reported flows which use a former version of an entry.
    pub fn gateways_with_outdated_flows(&self, key: &RouteKey) -> Vec<&str> {
        self.linked(LinkKind::OutdatedFlows, &path(key)).collect()
    }

    /// The group that a join token gives.
    pub(crate) fn token_group(&self, token_id: &[u8; 16]) -> Option<&str> {
        let Record::Group(group) = self.get(&RecordId::TokenGroup(*token_id))? else {
            return None;
        };
        Some(group)
    }

    fn names_of<'a>(&'a self, gateway_id: &'a str) -> impl Iterator<Item = &'a str> {
        self.group_of(gateway_id).into_iter().chain([gateway_id])
    }
}
