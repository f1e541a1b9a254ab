//! Finds what the cluster or an edge gateway is certain to refuse, before it is stored: a dry run
//! then shows it, and a device is not moved to where it cannot connect. The gateway still decides,
//! also on what only it knows: ports, profiles, files.

use common::error::Error;
use common::networks::parse_network;
use kms_client::model::{GatewayRole, RouteList};
use routes::{EntryName, INLINE, Route, Service, check};

pub fn route(list: &RouteList, route: &Route) -> Result<(), Error> {
    check::route(route).map_err(|error| in_entry(&route.name(), &error))?;
    bounds(list, route)
}

pub fn service(service: &Service) -> Result<(), Error> {
    let name = EntryName::Service(service.name.clone());
    check::service(service).map_err(|error| in_entry(&name, &error))
}

fn in_entry(name: &EntryName, error: &Error) -> Error {
    Error::invalid(format!("{name}: {error}"))
}

/// By the edge's latest report; an edge that has never reported may take any address.
pub(crate) fn bounds(list: &RouteList, route: &Route) -> Result<(), Error> {
    let edge = &route.edge;
    let ip = route.listen.ip().to_canonical();
    let edges = list
        .gateways
        .iter()
        .filter(|it| it.role == GatewayRole::Edge);
    let mut reported = edges.filter(|it| it.revision.is_some());
    let Some(gateway) = reported.find(|it| it.gateway_id == *edge) else {
        return Ok(());
    };
    let may_contain =
        |bound: &String| parse_network(bound).map_or(bound != INLINE, |it| it.contains(&ip));
    match &*gateway.bounds {
        [] => Err(Error::invalid(without_bounds(edge))),
        bounds if bounds.iter().any(may_contain) => Ok(()),
        bounds => Err(Error::invalid(format!(
            "{ip} is outside the bounds of {edge} ({}): choose another address, or add it to \
             `bounds.listen` in its gateway.toml and reload it",
            bounds.join(", ")
        ))),
    }
}

/// What to do about an edge without bounds.
pub fn without_bounds(edge: &str) -> String {
    format!(
        "{edge} takes no routes from the cluster: add `[bounds]` to its gateway.toml, and reload it"
    )
}
