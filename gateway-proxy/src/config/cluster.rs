//! What the settings file provides for the cluster's routes and services, and what one of these
//! means here. Each is checked as if it were written in the file, with its profile filled in.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use protocols::protocol::Protocol;
use routes::{AllowMode, FROM_ANY, INLINE};

use super::cores::Cores;
use super::file::{self, ConfigFile, Role, RouteProfile, ServiceProfile};
use super::{
    AllowedSources, Bounds, ConfigError, Core, Refusal, ReverseListener, ReverseRoute, Route,
    Service, TlsProfile, address, edge, listen, meaningless, named_service, refuse_other_role,
    reverse, tls,
};
use crate::host_address;

#[derive(Clone, Debug)]
pub struct ClusterSettings {
    /// `None` where the gateway takes nothing from the cluster.
    pub bounds: Option<Bounds>,
    /// That of a box.
    bridge: Option<String>,
    cores: Cores,
    tls: BTreeMap<String, Arc<TlsProfile>>,
    route_profiles: BTreeMap<String, RouteProfile>,
    service_profiles: BTreeMap<String, ServiceProfile>,
}

impl ClusterSettings {
    pub(super) fn check(written: &ConfigFile) -> Result<Self, ConfigError> {
        let is_edge = written.role == Role::Edge;
        let misplaced = !is_edge && !written.route_profiles.is_empty();
        refuse_other_role(misplaced, "route_profile", "edge")?;
        let misplaced = is_edge && !written.service_profiles.is_empty();
        refuse_other_role(misplaced, "service_profile", "core")?;
        let bounds = written.bounds.as_ref();
        let bounds = bounds.map(|bounds| Bounds::check(bounds, written.role));
        let bounds = match (bounds.transpose()?, &written.reverse_bounds) {
            (Some(bounds), Some(reverse)) => Some(bounds.with_reverse(reverse, written.role)?),
            (None, Some(_)) => {
                let message = "without `[bounds]` this gateway takes nothing from the cluster; \
                               write both tables";
                return meaningless("reverse_bounds".into(), message.into());
            }
            (bounds, None) => bounds,
        };
        let settings = Self {
            bounds,
            bridge: written.inline.as_ref().map(|it| it.bridge.clone()),
            cores: Cores::check(&written.cores)?,
            tls: tls::segments(written)?,
            route_profiles: written.route_profiles.clone(),
            service_profiles: written.service_profiles.clone(),
        };
        for (name, profile) in &settings.route_profiles {
            settings.check_route_profile(name, profile)?;
        }
        for (name, profile) in &settings.service_profiles {
            let field = |setting: &str| format!("service_profile.{name}.{setting}");
            if let Some(written) = &profile.tls {
                // Server and protocol are those of each service; any will do for the rest.
                let upstream = address("upstream", "server.invalid:1")?;
                tls::server(written, Protocol::Tcp, &upstream, field)?;
            }
        }
        Ok(settings)
    }

    pub(crate) fn cores(&self) -> impl Iterator<Item = &Core> {
        self.cores.iter()
    }

    /// Whether a box can route IPv6 to itself, and to its device. Its bridge may not exist yet.
    pub(super) fn has_ipv6_on_bridge(&self) -> bool {
        let is_on = |interface: &str| {
            let path = format!("/proc/sys/net/ipv6/conf/{interface}/disable_ipv6");
            Some(std::fs::read_to_string(path).ok()?.trim() == "0")
        };
        let on_bridge = self.bridge.as_deref().and_then(is_on);

        is_on("lo") == Some(true) && on_bridge.or_else(|| is_on("default")) == Some(true)
    }

    /// Whether a route is transparent, by its profile or on a box.
    pub(crate) fn is_transparent(&self, route: &routes::Route) -> bool {
        let profile = route
            .profile
            .as_ref()
            .and_then(|name| self.route_profiles.get(name));
        self.bridge.is_some() || profile.is_some_and(|profile| profile.transparent)
    }

    /// A route at an edge. `cores` are those of its service; all when empty.
    pub(super) fn route(&self, route: &routes::Route, cores: &[String]) -> Result<Route, Refusal> {
        let profile = self.route_profile(route)?;
        let written = file::Route {
            device: route.device.clone(),
            protocol: route.protocol.clone(),
            listen: route.listen,
            any_address: false,
            from: written_from(route)?,
            accept_proxy: profile.accept_proxy,
            transparent: self.is_transparent(route),
            tls: profile.tls,
            core: None,
            core_id: None,
            cores: self.known_cores(cores)?,
            service: route.service.clone(),
            plain: profile.plain,
            server_name: None,
            replay_kib: route.replay_kib,
            allow: allow(route)?,
            allow_mode: Some(AllowMode::of(&route.allow).as_str().to_owned()),
            tcp_user_timeout_seconds: route.tcp_user_timeout_seconds,
            // Routes of TCP may name the same profile.
            max_delay_ms: profile.max_delay_ms.filter(|_| route.protocol == "udp"),
            answer_ports: if route.protocol == "udp" {
                profile.answer_ports
            } else {
                Vec::new()
            },
        };
        let mut route = edge::named_route(&written, &self.cores, str::to_owned)?;
        route.is_on_box = self.bridge.is_some();
        if let Some(name) = &written.tls {
            route.tls = Some(tls::named(&self.tls, name, route.protocol, "tls".into())?);
        }
        Ok(route)
    }

    /// A reverse route at an edge, once for each of its cores.
    pub(super) fn reverse_route(
        &self,
        route: &routes::ReverseRoute,
    ) -> Result<Vec<ReverseRoute>, Refusal> {
        let cores: Vec<_> = route.listeners.keys().cloned().collect();
        // Each of them listens, so the edge must know all.
        for core in &cores {
            self.known_cores(std::slice::from_ref(core))?;
        }
        let written = file::ReverseRoute {
            device: route.device.clone(),
            protocol: route.protocol.clone(),
            target: route.target.to_string(),
            core: None,
            core_id: None,
            cores,
            service: route.service.clone(),
            tcp_user_timeout_seconds: route.tcp_user_timeout_seconds,
            max_delay_ms: None,
        };
        let bridge = self.bridge.as_deref();
        Ok(reverse::route((0, &written), &self.cores, bridge)?)
    }

    /// A service at a core, without devices.
    pub(super) fn service(&self, service: &routes::Service) -> Result<Service, Refusal> {
        let profile = profile(&self.service_profiles, "service", service.profile.as_ref())?;
        let written = file::Service {
            name: service.name.clone(),
            protocol: service.protocol.clone(),
            upstream: service.upstream.clone(),
            devices: Vec::new(),
            from: Vec::new(),
            send_proxy: profile.send_proxy,
            preserve_source: profile.preserve_source,
            tls: profile.tls,
            tcp_user_timeout_seconds: service.tcp_user_timeout_seconds,
            max_delay_ms: profile.max_delay_ms.filter(|_| service.protocol == "udp"),
        };
        Ok(named_service(&written, str::to_owned)?)
    }

    fn route_profile(&self, route: &routes::Route) -> Result<RouteProfile, Refusal> {
        // Its rules would cut the box itself off from the network.
        if self.bridge.is_some() && host_address::is_present(route.listen.ip()) {
            let message = "listen: that is the box's own address; give that of the server";
            return Err(Refusal::new(message));
        }
        let name = route.profile.as_ref();
        if name.is_none_or(|name| name != INLINE || self.route_profiles.contains_key(name)) {
            return profile(&self.route_profiles, "route", name);
        }
        if self.bridge.is_none() {
            return Err(Refusal::new(
                "this edge is no box; give the route one of its addresses as `listen`, and remove \
                 the profile",
            ));
        }
        Ok(RouteProfile::default())
    }

    fn known_cores(&self, named: &[String]) -> Result<Vec<String>, Refusal> {
        let ids = self.cores().map(|core| core.id.to_string());
        let known: Vec<_> = ids
            .filter(|id| named.is_empty() || named.contains(id))
            .collect();
        if known.is_empty() {
            let which = match named {
                [] => "a core gateway".to_owned(),
                named => named.join(" or "),
            };
            return Err(Refusal::new(format!(
                "this edge does not know where {which} is; write a `[[core]]` with its `id` and \
                 `address` in gateway.toml, and reload"
            )));
        }
        Ok(known)
    }

    fn check_route_profile(&self, name: &str, profile: &RouteProfile) -> Result<(), ConfigError> {
        let field = |setting: &str| format!("route_profile.{name}.{setting}");
        listen::networks(&field("accept_proxy"), &profile.accept_proxy)?;
        if profile.transparent && !profile.accept_proxy.is_empty() {
            return meaningless(field("accept_proxy"), edge::NO_PROXY_HEADER.into());
        }
        edge::plain(
            profile.plain.as_deref(),
            profile.tls.is_some(),
            &field("plain"),
        )?;
        if let Some(tls) = &profile.tls {
            // The protocol is that of each route; this one goes with every TLS profile.
            tls::named(&self.tls, tls, Protocol::Hl7, field("tls"))?;
        }
        Ok(())
    }
}

/// A reverse route at the core that listens at `listen`.
pub(super) fn reverse_listener(
    route: &routes::ReverseRoute,
    listen: SocketAddr,
) -> Result<ReverseListener, Refusal> {
    let written = file::ReverseListener {
        device: route.device.clone(),
        protocol: route.protocol.clone(),
        listen,
        any_address: false,
        from: written_from(&route.to_route(listen))?,
        service: route.service.clone(),
        replay_kib: route.replay_kib,
        tcp_user_timeout_seconds: route.tcp_user_timeout_seconds,
        max_delay_ms: None,
    };
    Ok(reverse::listener((0, &written))?)
}

/// The addresses that the device of a route may have.
pub(super) fn sources(route: &routes::Route) -> Result<AllowedSources, Refusal> {
    Ok(listen::networks("from", &written_from(route)?)?)
}

fn written_from(route: &routes::Route) -> Result<Vec<String>, Refusal> {
    match &route.from[..] {
        // In a settings file this would mean every address.
        [] => Err(Refusal::new(format!(
            "from: give the device's address, or `{FROM_ANY}`"
        ))),
        _ if route.is_from_any() => Ok(Vec::new()),
        from => Ok(from.to_vec()),
    }
}

fn profile<P: Clone + Default>(
    profiles: &BTreeMap<String, P>,
    kind: &str,
    name: Option<&String>,
) -> Result<P, Refusal> {
    let Some(name) = name else {
        return Ok(P::default());
    };
    profiles.get(name).cloned().ok_or_else(|| {
        let table = format!("`[{kind}_profile.{name}]`");
        if name != "tls" {
            return Refusal::new(format!(
                "gateway.toml has no {table}; write it there and reload, or name another profile"
            ));
        }

        // Each start of `ward up` writes its gateway.toml anew.
        let options = match kind {
            "route" => "--tls-cert and --tls-key",
            _ => "--server-ca or --server-cert",
        };
        Refusal::new(format!(
            "the gateway has no {table}; under `ward up`, start that again with {options}. \
             Otherwise write the table into gateway.toml and reload"
        ))
    })
}

/// A rule that this version does not know is an error: without it the device could say more.
fn allow(route: &routes::Route) -> Result<Option<file::Allow>, Refusal> {
    let rules: BTreeMap<_, _> = route.rules().collect();
    if rules.is_empty() {
        return Ok(None);
    }
    let allow = serde_json::to_value(rules).and_then(serde_json::from_value);
    allow.map_err(|error| Refusal::new(format!("allow: {error}; update this gateway")))
}
