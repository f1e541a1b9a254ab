//! Checks the fields of one route or service, without the others. What depends on a gateway's
//! settings is checked by that gateway.

use common::networks::{in_common, parse_network};
use net::address::HostPort;
use prost::Message;
use protocols::protocol::Protocol;
use routes::{ALLOW_RULES, FROM_ANY, Route, Service};
use ward_proto::v1;

use crate::limits::ROUTE_ENTRY_BYTES_MAX;
use crate::state::is_id;

/// Checks a route.
///
/// # Errors
/// What to write instead.
pub(super) fn route(route: &Route) -> Result<(), String> {
    size(&v1::Route::from(route))?;
    id("device", &route.device)?;
    id("service", &route.service)?;
    id("edge", &route.edge)?;
    route.profile.iter().try_for_each(|it| id("profile", it))?;
    protocol(&route.protocol)?;
    if route.listen.port() == 0 || route.listen.ip().is_unspecified() {
        return Err(
            "`listen` is one address of the edge and a port, such as 10.20.0.4:2575".into(),
        );
    }
    if !route.allow.keys().all(|it| ALLOW_RULES.contains(&&**it)) {
        return Err(format!("`allow` has the rules {}", ALLOW_RULES.join(", ")));
    }
    sources(route)
}

/// Checks a service.
///
/// # Errors
/// What to write instead.
pub(super) fn service(service: &Service) -> Result<(), String> {
    size(&v1::Service::from(service))?;
    id("name", &service.name)?;
    service.cores.iter().try_for_each(|it| id("core", it))?;
    service
        .profile
        .iter()
        .try_for_each(|it| id("profile", it))?;
    protocol(&service.protocol)?;
    match service.upstream.parse::<HostPort>() {
        Ok(upstream) if upstream.port() != 0 => Ok(()),
        Ok(_) | Err(_) => {
            Err("`upstream` is the server and its port, such as 10.8.0.5:2575".into())
        }
    }
}

fn sources(route: &Route) -> Result<(), String> {
    if route.is_from_any() {
        return Ok(());
    }
    if route.from.is_empty() || route.from.iter().any(|it| it == FROM_ANY) {
        return Err(
            "`from` says whose connection it is: give the device's addresses, or only `any`".into(),
        );
    }
    let networks = route.from.iter().map(|it| Ok((parse_network(it)?, ())));
    let networks = networks.collect::<common::error::Result<_>>();
    match in_common(networks.map_err(|why| format!("`from`: {why}"))?) {
        Some([(whole, ()), (part, ())]) => {
            Err(format!("`from`: {part} is a part of {whole}; remove it"))
        }
        None => matchable(route),
    }
}

fn matchable(route: &Route) -> Result<(), String> {
    let sources = route.sources();
    // Behind a profile's load balancer the family may differ; and a device may have both.
    let listen = route.profile.is_none().then_some(route.listen.ip());
    let listen = listen.filter(|_| sources.unmatchable(listen).len() == route.from.len());
    match sources.unmatchable(listen).first() {
        Some(problem) => Err(format!("`from`: {problem}")),
        None => Ok(()),
    }
}

fn id(field: &str, text: &str) -> Result<(), String> {
    if is_id(text) {
        Ok(())
    } else {
        Err(format!("`{field}` has 1 to 64 of a-z 0-9 - . _"))
    }
}

fn protocol(text: &str) -> Result<(), String> {
    let parsed = text.parse::<Protocol>().map(drop);
    parsed.map_err(|_| format!("`protocol` is one of {}", Protocol::names()))
}

fn size(message: &impl Message) -> Result<(), String> {
    if message.encoded_len() <= ROUTE_ENTRY_BYTES_MAX {
        Ok(())
    } else {
        Err("it has more than 4 KiB; shorten its lists".into())
    }
}
