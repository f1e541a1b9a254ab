//! Checks one route or service by itself, before it is stored: in the tool and in the cluster.
//!
//! A gateway reads rules and ranges with the same functions, so it refuses a checked entry only for
//! what it alone knows: its bounds, profiles, ports and files. It does not demand the rest, because
//! gateway.toml and entries that were stored earlier may have other names and sources.

mod rules;
#[cfg(test)]
mod tests;

use std::net::{Ipv4Addr, SocketAddr};

use common::error::Error;
use common::ids::is_id;
use common::networks::{AllowedSources, in_common, parse_network};
use net::address::HostPort;
use protocols::protocol::Protocol;

pub use self::rules::{RuleError, rules};
use crate::{FROM_ANY, ReverseRoute, Route, Service};

/// Checks a route; the error says what to write instead.
pub fn route(route: &Route) -> Result<(), Error> {
    id("device", &route.device)?;
    id("service", &route.service)?;
    id("edge", &route.edge)?;
    route.profile.iter().try_for_each(|it| id("profile", it))?;
    let protocol = protocol(&route.protocol)?;
    listen(route.listen)?;
    if route.replay_kib.is_some_and(|kib| !is_replay_kib(kib)) {
        return Err(Error::invalid(format!(
            "replay_kib is 0, or {REPLAY_KIB_MIN} to {REPLAY_KIB_MAX}"
        )));
    }
    user_timeout(route.tcp_user_timeout_seconds)?;
    if !route.allow.is_empty() {
        rules(&route.allow, protocol).map_err(|error| Error::invalid(error.to_string()))?;
    }
    sources(route)?;
    if protocol.is_udp() {
        refuse_with_udp("replay_kib", route.replay_kib.is_some_and(|kib| kib > 0))?;
        refuse_with_udp(USER_TIMEOUT, route.tcp_user_timeout_seconds.is_some())?;
        udp_listener(route.listen, &route.sources())?;
    }
    Ok(())
}

/// Checks a reverse route; the error says what to write instead.
pub fn reverse_route(reverse: &ReverseRoute) -> Result<(), Error> {
    let is_one_port =
        |at: &SocketAddr| at.port() != 0 && !at.ip().is_unspecified() && !at.ip().is_multicast();
    let problem = if !is_one_port(&reverse.target) {
        "`target` is the device's address and port, such as 10.20.0.70:104"
    } else if reverse.listeners.is_empty() || !reverse.listeners.values().all(is_one_port) {
        "`listen` is a core gateway with one of its addresses, such as core-1=10.20.0.5:11113"
    } else if reverse.from.is_empty() {
        "`from` says who may connect to the device: give the servers' addresses, or `any`"
    } else {
        canonical_listen(reverse.target)?;
        return reverse.listeners.iter().try_for_each(|(core, listen)| {
            id("core", core)?;
            route(&reverse.to_route(*listen))
        });
    };
    Err(Error::invalid(problem))
}

/// Checks a service; the error says what to write instead.
pub fn service(service: &Service) -> Result<(), Error> {
    id("name", &service.name)?;
    service.cores.iter().try_for_each(|it| id("core", it))?;
    service
        .profile
        .iter()
        .try_for_each(|it| id("profile", it))?;
    if protocol(&service.protocol)?.is_udp() {
        refuse_with_udp(USER_TIMEOUT, service.tcp_user_timeout_seconds.is_some())?;
    }
    user_timeout(service.tcp_user_timeout_seconds)?;
    match service.upstream.parse::<HostPort>() {
        Ok(upstream) if upstream.port() != 0 => Ok(()),
        Ok(_) | Err(_) => Err(Error::invalid(
            "`upstream` is the server and its port, such as 10.8.0.5:2575",
        )),
    }
}

/// Checks what only a listener for datagrams needs.
pub fn udp_listener(listen: SocketAddr, from: &AllowedSources) -> Result<(), Error> {
    if from.is_everywhere() || from.iter().any(|network| network.prefix_len() == 0) {
        return Err(Error::invalid(
            "`udp` needs the sender's addresses in `from`: the source of a datagram can be \
             forged, and answers would go to any host",
        ));
    }
    let ip = listen.ip();
    if listen.port() == 0 || ip.is_unspecified() || ip.is_multicast() || ip == Ipv4Addr::BROADCAST {
        return Err(Error::invalid(
            "`udp` needs one address and a port in `listen`, since answers must come from there; \
             broadcast and multicast are not forwarded",
        ));
    }
    Ok(())
}

/// Whether a flow can keep so much; 0 keeps nothing.
pub fn is_replay_kib(kib: u16) -> bool {
    matches!(kib, 0 | REPLAY_KIB_MIN..=REPLAY_KIB_MAX)
}

/// Whether a connection can be silent so long.
pub fn is_user_timeout(seconds: u64) -> bool {
    (USER_TIMEOUT_SECONDS_MIN..=USER_TIMEOUT_SECONDS_MAX).contains(&seconds)
}

/// Refuses an address of IPv4 that is written as one of IPv6: no connection would arrive there.
pub fn canonical_listen(listen: SocketAddr) -> Result<(), Error> {
    let ip = listen.ip().to_canonical();
    if listen.ip() != ip {
        return Err(Error::invalid(format!(
            "{listen} is an address of IPv4; write it as {ip}"
        )));
    }
    Ok(())
}

fn refuse_with_udp(field: &str, is_given: bool) -> Result<(), Error> {
    if is_given {
        return Err(Error::invalid(format!(
            "`{field}` applies to TCP connections, and the protocol is `udp`; remove it"
        )));
    }
    Ok(())
}

fn listen(listen: SocketAddr) -> Result<(), Error> {
    if listen.port() == 0 || listen.ip().is_unspecified() {
        return Err(Error::invalid(
            "`listen` is one address of the edge and a port, such as 10.20.0.4:2575",
        ));
    }
    canonical_listen(listen)
}

fn user_timeout(seconds: Option<u64>) -> Result<(), Error> {
    if seconds.is_some_and(|seconds| !is_user_timeout(seconds)) {
        let min = USER_TIMEOUT_SECONDS_MIN;
        let max = USER_TIMEOUT_SECONDS_MAX;
        return Err(Error::invalid(format!(
            "tcp_user_timeout_seconds is {min} to {max}"
        )));
    }
    Ok(())
}

fn sources(route: &Route) -> Result<(), Error> {
    if route.is_from_any() {
        return Ok(());
    }
    if route.from.is_empty() || route.from.iter().any(|it| it == FROM_ANY) {
        return Err(Error::invalid(
            "`from` says whose connection it is: give the device's addresses, or only `any`",
        ));
    }
    let mut networks = Vec::new();
    for text in &route.from {
        let network = parse_network(text).map_err(|why| Error::invalid(format!("`from`: {why}")));
        networks.push((network?, ()));
    }
    match in_common(networks) {
        Some([(whole, ()), (part, ())]) => Err(Error::invalid(format!(
            "`from`: {part} is a part of {whole}; remove it"
        ))),
        None => matchable(route),
    }
}

fn matchable(route: &Route) -> Result<(), Error> {
    let sources = route.sources();
    // Behind a profile's load balancer the family may differ; and a device may have both.
    let listen = route.profile.is_none().then_some(route.listen.ip());
    let listen = listen.filter(|_| sources.unmatchable(listen).len() == route.from.len());
    match sources.unmatchable(listen).first() {
        Some(problem) => Err(Error::invalid(format!("`from`: {problem}"))),
        None => Ok(()),
    }
}

fn id(field: &str, text: &str) -> Result<(), Error> {
    if !is_id(text, ID_BYTES_MAX) {
        return Err(Error::invalid(format!(
            "`{field}` has 1 to {ID_BYTES_MAX} of a-z 0-9 - . _"
        )));
    }
    // Gateways make file names of them.
    if field != "profile" && matches!(text, "." | "..") {
        return Err(Error::invalid(format!("`{field}` cannot be `.` or `..`")));
    }
    Ok(())
}

fn protocol(text: &str) -> Result<Protocol, Error> {
    let unknown = |_| Error::invalid(format!("`protocol` is one of {}", Protocol::names()));
    text.parse().map_err(unknown)
}

/// The least that a flow may keep, if anything: smaller ones would wait for each ACK.
pub const REPLAY_KIB_MIN: u16 = 64;
pub const REPLAY_KIB_MAX: u16 = 16 * 1024;

const USER_TIMEOUT: &str = "tcp_user_timeout_seconds";
pub const USER_TIMEOUT_SECONDS_MIN: u64 = 10;
pub const USER_TIMEOUT_SECONDS_MAX: u64 = 7 * 86_400;

/// Of the id of a device, service, gateway or profile.
pub(crate) const ID_BYTES_MAX: usize = 64;
