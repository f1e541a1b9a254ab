//! Secondary indexes, so that what concerns one caller is found without reading all records.
//!
//! They follow from the records and are not stored.

use common::app_host;

use crate::{GatewayRole, Index, Record, RecordId, Role, RouteKey};

/// From one name to another.
pub(super) type Link = (LinkKind, String, String);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LinkKind {
    /// From a group to a member.
    Member,
    /// From the empty name to a gateway that is in no group.
    Ungrouped,
    /// From the empty name to a core gateway.
    Core,
    /// From an edge or group to a device that is assigned to it.
    Device,
    /// From a group to a device that has left it.
    FormerDevice,
    /// From an edge or group to the [`path`] of a route.
    Route,
    /// From an edge or group to the [`path`] of a reverse route.
    ReverseRoute,
    /// From the [`path`] of an entry to a gateway with flows that use a former version of it.
    OutdatedFlows,
    /// From an application to the id of a named host.
    AppHost,
    /// From the hash of a public key, in hex, to the id of the named host that has it.
    AppHostKey,
    /// From the hash of a public key that is not revoked, in hex, to its KMIP client.
    KmipClient,
    /// From `SCOPE/NAME` to the id of a KMIP object that is not destroyed.
    KmipName,
    /// From a scope to the id of a destroyed KMIP object.
    KmipDestroyed,
}

impl Index {
    /// Where the links of one kind lead from a name, in order.
    pub(super) fn linked<'a>(
        &'a self,
        kind: LinkKind,
        from: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let from = from.to_owned();
        let links = self.links.range((kind, from.clone(), String::new())..);
        links
            .take_while(move |link| link.0 == kind && link.1 == from)
            .map(|link| link.2.as_str())
    }

    /// Adds the links of all records.
    pub(super) fn with_links(mut self) -> Self {
        let ids = self.records.keys();
        self.links = ids.flat_map(|id| self.links_of(id)).collect();
        self
    }

    /// The links that follow from the present record of this id.
    pub(super) fn links_of(&self, id: &RecordId) -> Vec<Link> {
        let link = |kind: LinkKind, from: &str, to: &str| (kind, from.to_owned(), to.to_owned());
        let mut links = Vec::new();
        if let RecordId::Identity(Role::Gateway, id) | RecordId::GatewayGroup(id) = id {
            if let Some(group) = self.group_of(id) {
                links.push(link(LinkKind::Member, group, id));
            } else if self.identity(Role::Gateway, id).is_some() {
                links.push(link(LinkKind::Ungrouped, "", id));
            }
        } else if let RecordId::Identity(Role::App, id) = id
            && app_host::host(id).is_some()
            && let Some(host) = self.identity(Role::App, id)
        {
            links.push(link(LinkKind::AppHost, app_host::application(id), id));
            let keys = host.keys.iter().map(|key| hex::encode(key.spki_sha256));
            links.extend(keys.map(|key| link(LinkKind::AppHostKey, &key, id)));
        } else if let RecordId::Gateway(id) = id {
            let core = self.gateway(id).filter(|it| it.role == GatewayRole::Core);
            links.extend(core.map(|_| link(LinkKind::Core, "", id)));
        } else if let RecordId::Device(id) = id {
            let device = self.device(id).filter(|it| !it.gateway.is_empty());
            links.extend(device.map(|it| link(LinkKind::Device, &it.gateway, id)));
        } else if let RecordId::FormerGroups(id) = id {
            let former = self.former_groups(id).iter();
            links.extend(former.map(|it| link(LinkKind::FormerDevice, &it.name, id)));
        } else if let RecordId::RouteEntry(key) = id {
            let route = self.route_entry(key).filter(|_| !key.is_service());
            links.extend(route.map(|it| link(LinkKind::Route, &it.edge, &path(key))));
        } else if let RecordId::ReverseRoute(key) = id {
            let route = self.reverse_route(key);
            links.extend(route.map(|it| link(LinkKind::ReverseRoute, &it.edge, &path(key))));
        } else if let RecordId::RouteProgress(gateway_id) = id
            && let Some(Record::RouteProgress(progress)) = self.get(id)
        {
            for (key, _) in &progress.outdated_flows {
                links.push(link(LinkKind::OutdatedFlows, &path(key), gateway_id));
            }
        } else {
            links = self.kmip_links_of(id);
        }
        links
    }

    fn kmip_links_of(&self, id: &RecordId) -> Vec<Link> {
        if let RecordId::KmipClient(name) = id
            && let Some(client) = self.kmip_client(name)
        {
            let keys = client.keys.iter().filter(|key| !key.is_revoked);
            let hashes = keys.map(|key| hex::encode(key.spki_sha256));
            return Vec::from_iter(hashes.map(|hash| (LinkKind::KmipClient, hash, name.clone())));
        }

        let RecordId::KmipObject(scope, object_id) = id else {
            return Vec::new();
        };
        let Some(object) = self.kmip_object(scope, *object_id) else {
            return Vec::new();
        };
        let link = |kind, from| (kind, from, object_id.to_string());
        if object.is_destroyed() {
            return vec![link(LinkKind::KmipDestroyed, scope.clone())];
        }

        let names = object.content.names.iter();
        Vec::from_iter(names.map(|name| link(LinkKind::KmipName, format!("{scope}/{name}"))))
    }
}

/// `DEVICE/SERVICE`; no id has a slash.
pub(super) fn path(key: &RouteKey) -> String {
    format!("{}/{}", key.device_id, key.service)
}
