//! Finds what an edge gateway is certain to refuse in a route, before the route is stored: a dry
//! run then shows it, and a device is not moved to where it cannot connect. The gateway still
//! decides, also on what only it knows: ports, profiles, files.

use common::networks::parse_network;
use gateway_proxy::config::file::Allow;
use gateway_proxy::config::rules;
use gateway_proxy::limits::{
    REPLAY_KIB_MAX, REPLAY_KIB_MIN, USER_TIMEOUT_SECONDS_MAX, USER_TIMEOUT_SECONDS_MIN,
};
use kms_client::model::{GatewayRole, RouteList};
use routes::Route;

/// Checks a route that is about to be stored.
pub(crate) fn route(list: &RouteList, route: &Route) -> Result<(), String> {
    options(route)?;
    bounds(list, route)
}

fn options(route: &Route) -> Result<(), String> {
    if !matches!(
        route.replay_kib,
        None | Some(0 | REPLAY_KIB_MIN..=REPLAY_KIB_MAX)
    ) {
        return Err(format!(
            "replay_kib is 0, or {REPLAY_KIB_MIN} to {REPLAY_KIB_MAX}"
        ));
    }
    let (min, max) = (USER_TIMEOUT_SECONDS_MIN, USER_TIMEOUT_SECONDS_MAX);
    if (route.tcp_user_timeout_seconds).is_some_and(|it| !(min..=max).contains(&it)) {
        return Err(format!("tcp_user_timeout_seconds is {min} to {max}"));
    }
    let (Ok(protocol), false) = (route.protocol.parse(), route.allow.is_empty()) else {
        return Ok(());
    };
    let allow = serde_json::to_value(&route.allow).and_then(serde_json::from_value::<Allow>);
    let allow = allow.map_err(|error| format!("allow: {error}"))?;
    let checked = rules(&allow, protocol, |setting| setting.replace('.', "_"));
    checked.map(drop).map_err(|error| error.to_string())
}

/// By the edge's latest report; an edge that has never reported may take any address.
fn bounds(list: &RouteList, route: &Route) -> Result<(), String> {
    let (edge, ip) = (&route.edge, route.listen.ip().to_canonical());
    let edges = list
        .gateways
        .iter()
        .filter(|it| it.role == GatewayRole::Edge);
    let mut reported = edges.filter(|it| it.revision.is_some());
    let Some(gateway) = reported.find(|it| it.gateway_id == *edge) else {
        return Ok(());
    };
    let may_contain = |bound: &String| parse_network(bound).map_or(true, |it| it.contains(&ip));
    match &*gateway.bounds {
        [] => Err(without_bounds(edge)),
        bounds if bounds.iter().any(may_contain) => Ok(()),
        bounds => Err(format!(
            "{ip} is outside the bounds of {edge} ({}): choose another address, or add it to \
             `bounds.listen` in its gateway.toml and reload it",
            bounds.join(", ")
        )),
    }
}

/// What to do about an edge without bounds.
pub(crate) fn without_bounds(edge: &str) -> String {
    format!(
        "{edge} takes no routes from the cluster: add `[bounds]` to its gateway.toml, and reload it"
    )
}
