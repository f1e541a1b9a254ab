//! Adds services of the cluster to a core, and then the devices of their routes, one by one.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use common::ids::DeviceId;
use net::address::HostPort;
use routes::{EntryName, RouteGraph};

use super::{Entries, Host, Refusal, service_version};
use crate::config::{Bounds, ClusterSettings, CoreConfig, Service, cluster};

/// A core's settings, and the services that were added.
pub(super) struct CoreMerge<'a> {
    config: &'a mut CoreConfig,
    settings: &'a ClusterSettings,
    bounds: &'a Arc<Bounds>,
    host: &'a mut dyn Host,
    added: BTreeMap<String, Service>,
    /// Why each of the others was not.
    refused: BTreeMap<String, Refusal>,
    graph: RouteGraph,
    /// Only these are checked for loops: a change is refused, and not what it conflicts with.
    changed: BTreeSet<EntryName>,
}

impl<'a> CoreMerge<'a> {
    pub(super) fn new(
        config: &'a mut CoreConfig,
        settings: &'a ClusterSettings,
        bounds: &'a Arc<Bounds>,
        host: &'a mut dyn Host,
    ) -> Self {
        Self {
            config,
            settings,
            bounds,
            host,
            added: BTreeMap::new(),
            refused: BTreeMap::new(),
            graph: RouteGraph::default(),
            changed: BTreeSet::new(),
        }
    }

    /// Notes the entries that are in force as they are requested.
    pub(super) fn set_unchanged(&mut self, requested: &Entries, before: &Entries) {
        self.changed = requested.differing_from(before).into_iter().collect();
        for route in requested.routes.iter().map(|entry| &entry.route) {
            if !self.changed.contains(&route.name()) {
                self.graph.add_route(route);
            }
        }
    }

    pub(super) fn add_service(&mut self, entry: &routes::Service) -> Result<(), Refusal> {
        let name = entry.name.clone();
        match self.service(entry) {
            Ok(service) => {
                self.added.insert(name, service);
                Ok(())
            }
            Err(refusal) => Err(self.refused.entry(name).or_insert(refusal).clone()),
        }
    }

    pub(super) fn add_route(&mut self, route: &routes::Route) -> Result<(), Refusal> {
        let Some(service) = self.added.get_mut(&route.service) else {
            let unknown = || Refusal::new("this core does not serve it");
            let refusal = self.refused.get(&route.service).cloned();
            let mut refusal = refusal.unwrap_or_else(unknown);
            refusal.message = format!("service {}: {}", route.service, refusal.message);
            return Err(refusal);
        };
        if service.protocol.as_str() != route.protocol {
            let name = &service.name;
            let protocol = service.protocol;
            return Err(Refusal::new(format!(
                "service {name} speaks {protocol} here; correct it first"
            )));
        }
        let device = route.device.parse::<DeviceId>();
        let device = device.map_err(|error| Refusal::new(format!("device: {error}")))?;
        let from = cluster::sources(route)?;
        if let Some(setting) = service.passes_source_by()
            && from.is_everywhere()
        {
            return Err(Refusal::new(format!(
                "the profile of its service has `{setting}`, so the server trusts any address \
                 that the edge names; give the device's address as `from`"
            )));
        }
        if self.changed.contains(&route.name()) {
            self.graph.check_route(route)?;
            self.graph.add_route(route);
        }
        service.devices.insert(device.clone());
        service.from_by_device.insert(device, from);
        Ok(())
    }

    pub(super) fn finish(self) {
        self.config.services.extend(self.added.into_values());
    }

    fn service(&mut self, entry: &routes::Service) -> Result<Service, Refusal> {
        let upstream = entry.upstream.parse();
        self.check_bounds(&upstream.map_err(|error| Refusal::new(format!("upstream: {error}")))?)?;
        let mut in_file = self.config.services.iter();
        if in_file.any(|service| service.name.as_str() == entry.name) {
            return Err(Refusal::new(format!(
                "both the cluster and a `[[service]]` of gateway.toml define {}; remove or rename \
                 one of them",
                entry.name
            )));
        }
        let service = self.settings.service(entry)?;
        if let Some(tls) = &service.tls {
            self.host.server_tls(tls)?;
        }
        if service.preserve_source {
            self.host.foreign_addresses()?;
        }
        let server = self.addresses(&service.upstream);
        if self
            .changed
            .contains(&EntryName::Service(entry.name.clone()))
        {
            self.graph.check_service(&entry.name, &server)?;
        }
        self.graph.add_service(&entry.name, server);
        Ok(Service {
            version: Some(service_version(entry)),
            bounds: Some(Arc::clone(self.bounds)),
            ..service
        })
    }

    /// Those of a server, as far as they are known without another lookup.
    fn addresses(&self, server: &HostPort) -> Vec<SocketAddr> {
        if let Ok(ip) = server.host().parse() {
            return vec![SocketAddr::new(ip, server.port())];
        }
        let found = self.host.addresses(server).and_then(Result::ok);
        let found = found.or_else(|| Some(sys::connect::known_host(server.host())?.addresses));
        let found = found.into_iter().flatten();
        found
            .map(|it| SocketAddr::new(it.ip(), server.port()))
            .collect()
    }

    /// For the operator's sake. What protects the host is the check at each connect.
    fn check_bounds(&self, upstream: &HostPort) -> Result<(), Refusal> {
        let bounds = self.bounds;
        if let Ok(ip) = upstream.host().parse() {
            return Ok(bounds.permit(SocketAddr::new(ip, upstream.port()))?);
        }
        bounds.permit_port(upstream.port())?;
        let Some(addresses) = self.host.addresses(upstream) else {
            return Ok(());
        };
        let decided = addresses?.into_iter().map(|address| bounds.permit(address));
        let decided = decided
            .reduce(|first, next| next.or(first))
            .unwrap_or(Ok(()));
        decided.map_err(|why| Refusal::out_of_bounds(format!("{}: {why}", upstream.host())))
    }
}
