//! Adds routes of the cluster to an edge, one by one.

use std::collections::{BTreeMap, HashSet};
use std::net::SocketAddr;

use common::ids::{DeviceId, ServiceName};
use ipnet::IpNet;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use super::{Host, NamedServer, Refusal, RouteEntry, route_version};
use crate::config::{Bounds, ClusterSettings, EdgeConfig, Route};

/// An edge's routes: first those of the file, then those that were added.
pub(super) struct EdgeMerge<'a> {
    config: &'a mut EdgeConfig,
    settings: &'a ClusterSettings,
    bounds: &'a Bounds,
    host: &'a mut dyn Host,
    /// How many routes the file has.
    file_routes: usize,
    file_names: HashSet<(DeviceId, ServiceName)>,
    /// By address, and by whether that is a UDP port.
    listeners: BTreeMap<(SocketAddr, bool), SharedListener>,
}

/// The routes of one listener, by their place in the list.
struct SharedListener {
    first: usize,
    /// They have no address in common.
    sources: BTreeMap<IpNet, usize>,
}

impl<'a> EdgeMerge<'a> {
    pub(super) fn new(
        config: &'a mut EdgeConfig,
        settings: &'a ClusterSettings,
        bounds: &'a Bounds,
        host: &'a mut dyn Host,
    ) -> Self {
        let routes = std::mem::take(&mut config.routes);
        let mut merge = Self {
            config,
            settings,
            bounds,
            host,
            file_routes: routes.len(),
            file_names: routes.iter().map(name).collect(),
            listeners: BTreeMap::new(),
        };
        routes.into_iter().for_each(|route| merge.push(route));
        merge
    }

    pub(super) fn add(&mut self, entry: &RouteEntry) -> Result<(), Refusal> {
        let listen = entry.route.listen;
        self.bounds.permit(listen)?;
        routes::check::canonical_listen(listen)?;
        let route = self.route_of(entry)?;
        let unmatchable = route.unmatchable_sources();
        if unmatchable.len() == entry.route.from.len() {
            return Err(Refusal::new(format!("from: {}", unmatchable.join("; "))));
        }
        if entry.loops && !route.transparent {
            let message = "is also the server of its service, so flows would loop";
            return Err(Refusal::new(format!(
                "{listen} {message}; choose another port"
            )));
        }
        self.check_conflicts(&route)?;
        if let Some(tls) = &route.tls {
            self.host.device_tls(tls)?;
        }
        if route.transparent {
            self.host.foreign_addresses()?;
        }
        self.host
            .listen(listen, route.transparent, route.protocol)?;
        self.push(route);
        Ok(())
    }

    fn route_of(&self, entry: &RouteEntry) -> Result<Route, Refusal> {
        Ok(Route {
            version: Some(route_version(&entry.route)),
            ..self.settings.route(&entry.route, &entry.cores)?
        })
    }

    /// Lets a box's routes listen at all addresses of their servers too. This comes last, so that a
    /// name server displaces no route. Returns the devices for which an address is left out.
    pub(super) fn add_named_servers(
        &mut self,
        entries: &[RouteEntry],
        file_servers: &[NamedServer],
    ) -> HashSet<DeviceId> {
        let of_file = self.config.routes[..self.file_routes].iter();
        let of_file = of_file.filter_map(|route| {
            let name = route.server_name.as_ref()?;
            let server = file_servers.iter().find(|server| server.host == *name)?;
            Some((route.clone(), server))
        });

        let of_cluster = entries.iter().filter_map(|entry| {
            let server = entry.server.as_ref()?;
            Some((self.route_of(entry).ok()?, server))
        });

        let mut unguarded = HashSet::new();
        for (route, server) in of_file.chain(of_cluster).collect::<Vec<_>>() {
            for address in &server.addresses {
                let listen = SocketAddr::new(*address, route.listen.port());
                if let Err(refusal) = self.add_listener(&route, listen) {
                    log_left_out(listen, &refusal);
                    unguarded.insert(route.device.clone());
                }
            }
        }
        unguarded
    }

    fn add_listener(&mut self, route: &Route, listen: SocketAddr) -> Result<(), Refusal> {
        let route = Route {
            listen,
            ..route.clone()
        };

        // A box's rules take all traffic to an address and port, whichever route listens there.
        let is_taken = self.listeners.contains_key(&route.listener());
        if is_taken && self.listener_conflict(&route).is_some() {
            return Ok(());
        }

        self.bounds.permit(listen)?;
        routes::check::canonical_listen(listen)?;

        // The rules of all routes would fail with those of this address.
        if listen.is_ipv6() && !self.settings.has_ipv6_on_bridge() {
            return Err(Refusal::new("IPv6 is switched off on this box"));
        }

        self.host.listen(listen, true, route.protocol)?;
        self.push(route);
        Ok(())
    }

    /// Puts routes that share a listener next to each other.
    pub(super) fn finish(self) {
        self.config.routes.sort_by_key(Route::listener);
    }

    fn push(&mut self, route: Route) {
        let at = self.config.routes.len();
        let listener = self.listeners.entry(route.listener());
        let listener = listener.or_insert_with(|| SharedListener {
            first: at,
            sources: BTreeMap::new(),
        });
        let sources = route.from.iter().map(|network| (*network, at));
        listener.sources.extend(sources);
        self.config.routes.push(route);
    }

    fn check_conflicts(&self, route: &Route) -> Result<(), Refusal> {
        if self.file_names.contains(&name(route)) {
            let device = &route.device;
            let service = &route.service;
            let origin = self.bounds.origin_of_file_routes();
            return Err(Refusal::new(format!(
                "both the cluster and a route of {origin} lead {device} to {service}; remove one \
                 of them"
            )));
        }
        let Some((other, remedy)) = self.listener_conflict(route) else {
            return Ok(());
        };
        let place = if other < self.file_routes {
            self.bounds.origin_of_file_routes()
        } else {
            "the cluster"
        };
        let other = &self.config.routes[other];
        Err(Refusal::new(format!(
            "its listener {} in the cluster is also that of route {} → {} in {place}; {remedy}",
            route.listen, other.device, other.service
        )))
    }

    /// The route with which this one cannot share its listener, and what to do.
    fn listener_conflict(&self, route: &Route) -> Option<(usize, &'static str)> {
        let everywhere = match route.listen {
            SocketAddr::V4(at) => SocketAddr::from(([0; 4], at.port())),
            SocketAddr::V6(at) => SocketAddr::from(([0_u16; 8], at.port())),
        };
        if let Some(listener) = self.listeners.get(&(everywhere, route.protocol.is_udp())) {
            return Some((listener.first, "choose another port"));
        }
        let listener = self.listeners.get(&route.listener())?;
        let first = &self.config.routes[listener.first];
        if first.from.is_everywhere() || route.from.is_everywhere() {
            let remedy = "choose another port, or give each the address of its device as `from`";
            return Some((listener.first, remedy));
        }
        if (&first.accept_proxy, first.transparent) != (&route.accept_proxy, route.transparent) {
            let remedy = "choose another port, or the same `accept_proxy` and `transparent`";
            return Some((listener.first, remedy));
        }
        let other = route.from.iter().find_map(|it| listener.overlapping(it))?;
        Some((
            other,
            "their `from` have an address in common: assign it to one of them",
        ))
    }
}

impl SharedListener {
    /// A route that has an address of this network. Only its neighbours in the order can.
    fn overlapping(&self, network: &IpNet) -> Option<usize> {
        let before = self.sources.range(..network).next_back();
        let mut neighbours = before
            .into_iter()
            .chain(self.sources.range(network..).next());
        let found =
            neighbours.find(|(other, _)| other.contains(network) || network.contains(*other));
        found.map(|(_, at)| *at)
    }
}

fn log_left_out(listen: SocketAddr, refusal: &Refusal) {
    static LINES: Repeats<SocketAddr> = Repeats::new(1, REPEATED_LINE_PERIOD);
    if let Some(Line { left_out }) = LINES.next(listen) {
        tracing::warn!(%listen, error = refusal.message, left_out,
            "an address of a server is not intercepted");
    }
}

fn name(route: &Route) -> (DeviceId, ServiceName) {
    (route.device.clone(), route.service.clone())
}
