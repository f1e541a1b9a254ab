//! Finds the route, service or edge that is meant, or says which ones there are.

use std::collections::BTreeMap;

use common::error::Error;
use common::text::{first_of, nearest};
use kms_client::Client;
use kms_client::model::{EntryStatus, GatewayRole, GatewayRoutes, RouteList};
use routes::{Route, Service};

/// Lists routes to plan a change. The members of a group are one edge with the group's name, as in
/// routes, and with the bounds of all: what only some of them refuse, they report themselves.
pub async fn list(client: &Client, device: Option<&str>) -> Result<RouteList, Error> {
    list_for_edge(client, device, None).await
}

/// The same for a change that names an edge, which must not be one member of a group.
pub async fn list_for_edge(
    client: &Client,
    device: Option<&str>,
    edge: Option<&str>,
) -> Result<RouteList, Error> {
    let (mut list, _, groups) = client.list_routes_with_groups(device).await?;
    if let Some(edge) = edge
        && let Some(group) = groups.group_of(edge).filter(|group| *group != edge)
    {
        let sentence = format!("{edge} is in group {group}: name the group");
        return Err(Error::invalid(sentence));
    }
    let mut by_name = BTreeMap::<String, GatewayRoutes>::new();
    for mut gateway in std::mem::take(&mut list.gateways) {
        if let Some(group) = groups.group_of(&gateway.gateway_id) {
            group.clone_into(&mut gateway.gateway_id);
        }
        if let Some(other) = by_name.remove(&gateway.gateway_id) {
            gateway.revision = gateway.revision.max(other.revision);
            gateway.bounds.extend(other.bounds);
            gateway.bounds.sort();
            gateway.bounds.dedup();
        }
        by_name.insert(gateway.gateway_id.clone(), gateway);
    }
    list.gateways = by_name.into_values().collect();
    Ok(list)
}

/// The route of a device; `service` is needed only where it has several.
pub fn route<'a>(
    list: &'a RouteList,
    device: &str,
    service: Option<&str>,
) -> Result<&'a (Route, EntryStatus), Error> {
    let of_device = || list.routes.iter().filter(|it| it.0.device == device);
    let mut found = of_device().filter(|it| service.is_none_or(|name| it.0.service == name));
    let services: Vec<_> = of_device().map(|it| &*it.0.service).collect();
    let services = services.join(", ");
    let sentence = match (found.next(), found.next(), service) {
        (Some(route), None, _) => return Ok(route),
        (Some(_), Some(_), _) => {
            format!("{device} has routes to {services}: name one with --service")
        }
        (None, _, Some(service)) if !services.is_empty() => format!(
            "{device} has no route to {service}, only to {services}; `ward route edit {device} \
             --new-service {service}` changes the service of a route"
        ),
        (None, _, _) => format!(
            "{device} has no route in the cluster: `ward route list` shows which devices have; \
             routes in a gateway.toml are changed there"
        ),
    };
    Err(Error::invalid(sentence))
}

pub fn service<'a>(list: &'a RouteList, name: &str) -> Result<&'a (Service, EntryStatus), Error> {
    let found = list.services.iter().find(|it| it.0.name == name);
    found.ok_or_else(|| {
        let meant = nearest(name, list.services.iter().map(|it| &*it.0.name));
        let meant = meant.map_or(String::new(), |meant| format!(" (did you mean {meant}?)"));
        Error::invalid(format!(
            "there is no service {name}{meant}: `ward service list` shows the services, `ward \
             service add {name} --protocol PROTOCOL --upstream HOST:PORT` adds it; services in a \
             gateway.toml or of `ward up --route` are changed there"
        ))
    })
}

/// The edge of a route that names none: that of the device's other routes, or the only one.
pub fn default_edge(list: &RouteList, device: &str) -> Result<String, Error> {
    if let Some((route, _)) = list.routes.iter().find(|it| it.0.device == device) {
        return Ok(route.edge.clone());
    }
    let edges: Vec<_> = gateways(list, GatewayRole::Edge).collect();
    match *edges {
        [edge] => Ok(edge.to_owned()),
        [] => Err(Error::invalid(
            "name the edge gateway; none has started yet",
        )),
        _ => Err(Error::invalid(format!(
            "name the edge gateway: {}",
            first_of(&edges, EDGES_SHOWN)
        ))),
    }
}

pub fn cores(list: &RouteList, service: &Service) -> Vec<String> {
    if service.cores.is_empty() {
        gateways(list, GatewayRole::Core).map(Into::into).collect()
    } else {
        service.cores.clone()
    }
}

fn gateways(list: &RouteList, role: GatewayRole) -> impl Iterator<Item = &str> {
    let of_role = list.gateways.iter().filter(move |it| it.role == role);
    of_role.map(|gateway| &*gateway.gateway_id)
}

/// How many edges a message names.
pub const EDGES_SHOWN: usize = 20;
