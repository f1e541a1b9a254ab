//! Finds the routes of devices, in the cluster and in gateways' settings files, and the pairs of an
//! edge and a core that can serve each.

use std::collections::{BTreeMap, BTreeSet};

use prost::{DecodeError, Message};
use ward_proto::v1;

use crate::state::{DeviceRecord, EntryRecord, GatewayRole, Index, RouteKey};

/// A route or reverse route, with what the state says of its gateways.
#[derive(Debug, Default)]
pub(super) struct Route {
    pub(super) protocol: String,
    /// The edge or group to which its device is assigned; empty for any.
    pub(super) assigned: String,
    /// Whether the cluster stores it. Otherwise it is only in the files of edges.
    pub(super) is_stored: bool,
    pub(super) has_edge: bool,
    /// Whether an edge of the route knows a core that serves it, also if that edge is revoked.
    pub(super) has_core: bool,
    pub(super) paths: Vec<Path>,
    /// Each edge that has one core for it, with another core that serves it too.
    unlisted: Vec<(String, String)>,
}

/// Two accepted gateways that have started, and are meant to serve a route together.
#[derive(Debug)]
pub(super) struct Path {
    pub(super) edge: String,
    /// False if one of them has reported that it cannot apply the route.
    pub(super) is_applied: bool,
    /// Whether the core makes the device wait while it cannot archive.
    pub(super) needs_archive: bool,
}

/// The routes of those devices that `index` has.
///
/// # Errors
/// For a stored message that is malformed.
pub(super) fn routes(index: &Index) -> Result<BTreeMap<RouteKey, Route>, DecodeError> {
    let mut settings = BTreeMap::new();
    for (id, message) in index.all_gateway_settings() {
        settings.insert(id, v1::GatewaySettings::decode(message)?);
    }
    let gateways = Gateways::new(index, &settings);
    let mut routes = BTreeMap::new();

    for device in index.devices("") {
        for (key, entry) in index.routes_of(&device.device_id) {
            let route = gateways.forward_route(device, key, entry)?;
            routes.insert(key.clone(), route);
        }
        for (key, entry) in index.reverse_routes(Some(&device.device_id)) {
            let route = gateways.reverse_route(device, key, entry)?;
            routes.insert(key.clone(), route);
        }
    }

    for (edge, reported) in &settings {
        for written in &reported.routes {
            gateways.add_file_route(&mut routes, edge, written);
        }
    }
    Ok(routes)
}

/// The edges that have one core for a route, each with another core that serves that route too.
pub(crate) fn unlisted_cores(index: &Index) -> BTreeSet<(String, String)> {
    if index.cores().nth(1).is_none() {
        return BTreeSet::new();
    }

    // The status names a malformed message with the routes.
    let routes = routes(index).unwrap_or_default();
    routes.into_values().flat_map(|it| it.unlisted).collect()
}

struct Gateways<'a> {
    index: &'a Index,
    /// A gateway that has reported none is assumed to know every core, and to serve every route.
    settings: &'a BTreeMap<&'a str, v1::GatewaySettings>,
    /// Core, device and service of everything that the files of cores serve.
    served: BTreeSet<[&'a str; 3]>,
    /// Edge, device, service and core of each path in the files of edges.
    listed: BTreeSet<[&'a str; 4]>,
}

impl<'a> Gateways<'a> {
    fn new(index: &'a Index, settings: &'a BTreeMap<&'a str, v1::GatewaySettings>) -> Self {
        let mut served = BTreeSet::new();
        for (core, reported) in settings {
            for name in &reported.served {
                served.insert([*core, name.device_id.as_str(), name.service.as_str()]);
            }
        }

        let mut listed = BTreeSet::new();
        for (edge, reported) in settings {
            for route in &reported.routes {
                let cores = route.cores.iter();
                listed.extend(cores.map(|core| [*edge, &route.device_id, &route.service, core]));
            }
        }

        Self {
            index,
            settings,
            served,
            listed,
        }
    }

    fn forward_route(
        &self,
        device: &DeviceRecord,
        key: &RouteKey,
        entry: &EntryRecord,
    ) -> Result<Route, DecodeError> {
        let service = self.index.route_entry(&RouteKey::service(&key.service));
        let message = service.map_or(&[][..], |service| &service.message);
        let mut service = v1::Service::decode(message)?;

        if service.cores.is_empty() {
            service.cores = self.index.cores().map(str::to_owned).collect();
        }
        Ok(self.stored_route(device, key, &entry.edge, service.protocol, &service.cores))
    }

    fn reverse_route(
        &self,
        device: &DeviceRecord,
        key: &RouteKey,
        entry: &EntryRecord,
    ) -> Result<Route, DecodeError> {
        let reverse = v1::ReverseRoute::decode(entry.message.as_slice())?;
        let cores: Vec<_> = reverse.listeners.into_iter().map(|it| it.core).collect();

        Ok(self.stored_route(device, key, &entry.edge, reverse.protocol, &cores))
    }

    /// `name` is the route's edge or group.
    fn stored_route(
        &self,
        device: &DeviceRecord,
        key: &RouteKey,
        name: &str,
        protocol: String,
        cores: &[String],
    ) -> Route {
        let mut route = Route {
            protocol,
            assigned: device.gateway.clone(),
            is_stored: true,
            ..Route::default()
        };

        for edge in self.index.edges_named(name) {
            let reported = self.settings.get(edge.as_str());
            let is_known = |core: &&String| reported.is_none_or(|it| it.cores.contains(*core));
            self.add_edge(&mut route, key, &edge, cores.iter().filter(is_known));

            let cores = cores.iter().map(|core| (core.as_str(), is_known(&core)));
            self.add_unlisted(&mut route, &edge, cores);
        }
        route
    }

    fn add_file_route(
        &self,
        routes: &mut BTreeMap<RouteKey, Route>,
        edge: &str,
        written: &v1::FileRoute,
    ) {
        // A file may still have the route of a device that has moved.
        let device = self.index.device(&written.device_id);
        let Some(device) = device.filter(|it| self.index.may_connect(edge, &it.gateway)) else {
            return;
        };

        let key = RouteKey {
            device_id: written.device_id.clone(),
            service: written.service.clone(),
        };
        let route = routes.entry(key.clone()).or_insert_with(|| Route {
            protocol: written.protocol.clone(),
            assigned: device.gateway.clone(),
            ..Route::default()
        });

        let is_served = |core: &&String| {
            let name = [core.as_str(), &key.device_id, &key.service];
            self.served.contains(&name) || !self.settings.contains_key(core.as_str())
        };
        self.add_edge(route, &key, edge, written.cores.iter().filter(is_served));

        let serving = self.index.cores().filter(|core| {
            let name = [*core, key.device_id.as_str(), key.service.as_str()];
            self.served.contains(&name)
        });
        let is_listed = |core: &str| {
            self.listed
                .contains(&[edge, &key.device_id, &key.service, core])
        };
        self.add_unlisted(route, edge, serving.map(|core| (core, is_listed(core))));
    }

    /// `cores` has those that serve the route, and whether the edge lists each.
    fn add_unlisted<'c>(
        &self,
        route: &mut Route,
        edge: &str,
        cores: impl Iterator<Item = (&'c str, bool)>,
    ) {
        let started = cores.filter(|(core, _)| self.has_started(core, GatewayRole::Core));
        let (listed, others): (Vec<_>, Vec<_>) = started.partition(|(_, is_listed)| *is_listed);

        if let ([_], [(spare, _), ..]) = (listed.as_slice(), others.as_slice())
            && self.has_started(edge, GatewayRole::Edge)
        {
            route.unlisted.push((edge.to_owned(), (*spare).to_owned()));
        }
    }

    /// Adds the paths from one edge through these cores.
    fn add_edge<'c>(
        &self,
        route: &mut Route,
        key: &RouteKey,
        edge: &str,
        cores: impl Iterator<Item = &'c String>,
    ) {
        let cores: Vec<_> = cores
            .filter(|core| self.has_started(core, GatewayRole::Core))
            .collect();
        route.has_core |= !cores.is_empty();

        let is_assigned = self.index.may_connect(edge, &route.assigned);
        if !is_assigned || !self.has_started(edge, GatewayRole::Edge) {
            return;
        }
        route.has_edge = true;

        let is_stored = route.is_stored;
        let has_failed = |gateway: &str| self.has_failed(gateway, key, is_stored);
        route.paths.extend(cores.into_iter().map(|core| Path {
            edge: edge.to_owned(),
            is_applied: !has_failed(edge) && !has_failed(core),
            needs_archive: self.needs_archive(core, &key.device_id),
        }));
    }

    /// A gateway announces itself when it starts, and a revocation removes that announcement.
    fn has_started(&self, id: &str, role: GatewayRole) -> bool {
        let announced = self.index.gateway(id);
        announced.is_some_and(|it| it.role == role) && self.index.is_active_gateway(id)
    }

    fn has_failed(&self, id: &str, key: &RouteKey, is_stored: bool) -> bool {
        let Some(report) = self.index.route_report(id) else {
            return false;
        };
        let progress = self.index.route_progress(id);
        let is_error = |key: &RouteKey| {
            let is_pending = progress.is_some_and(|it| it.waiting.contains(key));
            report.error(key).is_some() && !is_pending
        };

        // Without bounds, a gateway takes nothing from the cluster.
        let lacks_service = report.bounds.is_empty() || is_error(&RouteKey::service(&key.service));
        is_error(key) || (is_stored && lacks_service)
    }

    fn needs_archive(&self, core: &str, device_id: &str) -> bool {
        self.settings.get(core).is_some_and(|reported| {
            let is_exception = reported.archive_exceptions.iter().any(|it| it == device_id);
            reported.archive_blocks != is_exception
        })
    }
}
