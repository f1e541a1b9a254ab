//! Checks a reverse route that is to be stored against the state.

use std::collections::BTreeMap;

use common::error::Error;
use prost::Message;
use routes::{ReverseRoute, RouteGraph};
use ward_proto::v1;

use super::check::{check_gateway, check_unassigned, server_of};
use crate::api::route_entries::{Entries, key_of};
use crate::limits::{REVERSE_ROUTES_BYTES_MAX, REVERSE_ROUTES_MAX, ROUTE_ENTRY_BYTES_MAX};
use crate::state::{ContainLevel, DeviceState, GatewayRole, Index};

/// Checks a route whose fields were checked. `others` lack the version that it replaces.
pub(super) fn check(index: &Index, others: &Entries, route: &ReverseRoute) -> Result<(), Error> {
    limits(others, route)?;
    if others.routes.contains_key(&key_of(&route.name())) {
        return Err(Error::invalid(
            "the device has a route to a service of this name, and a name has one direction; \
             choose another name",
        ));
    }
    gateways(index, route)?;
    device(index, route)?;
    listeners(others, route)?;
    loops(others, route)
}

/// The contained devices that servers could reach under the id of `route`, each with how.
pub(super) fn contained_at_target(
    index: &Index,
    others: &Entries,
    route: &ReverseRoute,
) -> BTreeMap<String, String> {
    let ip = route.target.ip();
    let is_concerned =
        |id: &String| *id != route.device && index.containment(id).level != ContainLevel::None;
    let forward = others.routes.values();
    let forward =
        forward.filter(|it| is_concerned(&it.device) && it.single_sources().contains(&ip));
    let reverse = others.reverse_routes.values();
    let reverse = reverse.filter(|it| is_concerned(&it.device) && it.target.ip() == ip);
    let ids = forward.map(|it| &it.device);
    let ids = ids.chain(reverse.map(|it| &it.device));
    let why = format!("`target` of {} is its address {ip}", route.name());
    ids.map(|id| (id.clone(), why.clone())).collect()
}

fn limits(others: &Entries, route: &ReverseRoute) -> Result<(), Error> {
    let size = |route: &ReverseRoute| v1::ReverseRoute::from(route).encoded_len();
    if size(route) > ROUTE_ENTRY_BYTES_MAX {
        return Err(Error::invalid("it has more than 4 KiB; shorten its lists"));
    }
    let bytes = size(route) + others.reverse_routes.values().map(size).sum::<usize>();
    if others.reverse_routes.len() >= REVERSE_ROUTES_MAX || bytes > REVERSE_ROUTES_BYTES_MAX {
        return Err(Error::invalid(
            "a cluster has at most 2 000 reverse routes, with 512 KiB in all",
        ));
    }
    Ok(())
}

fn gateways(index: &Index, route: &ReverseRoute) -> Result<(), Error> {
    check_gateway(index, &route.edge, GatewayRole::Edge)?;
    let mut cores = route.listeners.keys();
    cores.try_for_each(|id| check_gateway(index, id, GatewayRole::Core))
}

fn device(index: &Index, route: &ReverseRoute) -> Result<(), Error> {
    let id = &route.device;
    let edge = &route.edge;
    match index.device(id) {
        Some(device) if device.state == DeviceState::Revoked => Err(Error::invalid(format!(
            "{id} is retired or revoked; to use its id again: `ward device add {id} --anew`"
        ))),
        Some(device) if device.gateway.is_empty() => check_unassigned(index, id, edge),
        Some(device) if device.gateway != *edge => Err(Error::invalid(format!(
            "{id} is at {}; to change that: `ward device move {id} --gateway {edge}`",
            device.gateway
        ))),
        Some(_) | None => Ok(()),
    }
}

/// The listener says which device a server means, so no two routes share one.
fn listeners(others: &Entries, route: &ReverseRoute) -> Result<(), Error> {
    let others = others.reverse_routes.values();
    for other in others.filter(|other| other.is_udp() == route.is_udp()) {
        for (core, listen) in &route.listeners {
            if other.listeners.get(core) == Some(listen) {
                return Err(Error::invalid(format!(
                    "{listen} at {core} is the listener of the reverse {} too: choose another port",
                    other.name()
                )));
            }
        }
    }
    Ok(())
}

fn loops(others: &Entries, route: &ReverseRoute) -> Result<(), Error> {
    let mut graph = RouteGraph::default();
    for forward in others.routes.values() {
        graph.add_route(forward);
    }
    for service in others.services.values() {
        graph.add_service(&service.name, server_of(service));
    }
    for reverse in others.reverse_routes.values() {
        graph.add_reverse_route(reverse);
    }
    graph.check_reverse_route(route)
}
