//! Adds reverse routes of the cluster to an edge or a core, one by one.

use std::net::SocketAddr;
use std::sync::Arc;

use common::ids::{DeviceId, ServiceName};
use routes::ReverseRoute;

use super::{Host, Refusal};
use crate::config::{Bounds, Config, CoreConfig, EdgeConfig, RoleConfig, cluster};

/// Adds a route to `role`, which has the settings of `file` and what was added before.
pub(super) fn add(
    role: &mut RoleConfig,
    file: &Config,
    bounds: &Bounds,
    host: &mut dyn Host,
    route: &ReverseRoute,
) -> Result<(), Refusal> {
    match role {
        RoleConfig::Edge(edge) => {
            permit(bounds, "connect", route.target)?;
            check_edge(edge, route)?;
            edge.reverse.extend(file.cluster.reverse_route(route)?);
        }
        RoleConfig::Core(core) => {
            let Some(&listen) = route.listeners.get(file.id.as_str()) else {
                return Err(Refusal::new("it has no listener at this core"));
            };
            permit(bounds, "listen", listen)?;
            routes::check::canonical_listen(listen)?;
            check_core(core, route, listen)?;
            let listener = cluster::reverse_listener(route, listen)?;
            host.listen(listen, false, listener.protocol)?;
            core.reverse.push(Arc::new(listener));
        }
    }
    Ok(())
}

fn permit(bounds: &Bounds, setting: &str, address: SocketAddr) -> Result<(), Refusal> {
    let Some(bounds) = bounds.reverse() else {
        let ip = address.ip();
        let port = address.port();
        return Err(Refusal::out_of_bounds(format!(
            "this gateway takes no reverse routes from the cluster; add `[reverse_bounds]` with \
             the lines `{setting} = ['{ip}']` and `ports = ['{port}']` to its gateway.toml, and \
             reload"
        )));
    };
    Ok(bounds.permit(address)?)
}

fn check_edge(edge: &EdgeConfig, route: &ReverseRoute) -> Result<(), Refusal> {
    let mut in_force = edge.reverse.iter();
    if in_force.any(|it| is_named(route, &it.device, &it.service)) {
        return Err(defined_twice("reverse_route"));
    }
    let mut forward = edge.routes.iter();
    if forward.any(|it| is_named(route, &it.device, &it.service)) {
        return Err(Refusal::new(
            "a `[[route]]` of gateway.toml has this device and service, and a name has one \
             direction; choose another name",
        ));
    }
    let forward = edge.routes.iter();
    let mut forward = forward.filter(|it| it.protocol.is_udp() == route.is_udp());
    match forward.find(|it| it.listen == route.target && !it.transparent) {
        None => Ok(()),
        Some(other) => Err(Refusal::new(format!(
            "its target is this edge's listener of route {} → {}; give the address of the device",
            other.device, other.service
        ))),
    }
}

fn check_core(core: &CoreConfig, route: &ReverseRoute, listen: SocketAddr) -> Result<(), Refusal> {
    for other in &core.reverse {
        if is_named(route, &other.device, &other.service) {
            return Err(defined_twice("reverse_listener"));
        }
        if other.listen == listen && other.protocol.is_udp() == route.is_udp() {
            return Err(Refusal::new(format!(
                "{listen} is the listener of the reverse route {} → {} too; choose another port",
                other.device, other.service
            )));
        }
    }
    Ok(())
}

fn is_named(route: &ReverseRoute, device: &DeviceId, service: &ServiceName) -> bool {
    device.as_str() == route.device && service.as_str() == route.service
}

fn defined_twice(table: &str) -> Refusal {
    Refusal::new(format!(
        "both the cluster and a `[[{table}]]` of gateway.toml define it; remove one of them"
    ))
}
