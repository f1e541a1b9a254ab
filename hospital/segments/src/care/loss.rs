//! Traffic that a device of life support or unknown criticality loses, and what to do about it.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use common::error::Error;
use common::text::first_of;
use ipnet::IpNet;

use crate::sources::network_name;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Loss {
    pub device: String,
    /// Otherwise its criticality is unknown.
    pub is_life_support: bool,
    /// The segment whose rules cause it; empty for an isolation outside of all segments.
    pub segment: String,
    pub cause: Cause,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The order for another device filters its address.
    Order { address: IpAddr, device: String },
    /// The segment filters its address.
    Filtered { address: IpAddr },
    /// The segment filters an address of its pool, and the collector cannot say where it is.
    Unobserved { address: IpAddr },
    /// It was seen to talk to a host that is filtered.
    Peer { address: IpAddr, port: u16 },
    /// It was seen to talk to a device that is isolated.
    IsolatedPeer { address: IpAddr, device: String },
    /// The server of one of its routes is filtered.
    Server { address: IpAddr, service: String },
    /// One of its services gets a server that is filtered.
    NewServer { server: SocketAddr, service: String },
    /// Its address is restricted for another device, and that order does not admit this route.
    RestrictedRoute { service: String, device: String },
    /// The segment cannot permit one of its routes.
    Route { service: String, edge: String },
    /// It or its peer is filtered, and this entry no longer applies.
    Entry { number: u32 },
    /// It is filtered, and this gateway or network is no longer open to it.
    Network { network: IpNet },
    /// An entry for its own connections will end by itself.
    Expiry,
}

impl Loss {
    /// What a person can do instead, or how to choose it; a sentence.
    #[must_use]
    pub fn remedy(&self) -> String {
        let id = &self.device;
        let segment = &self.segment;
        let include = format!("`ward segment enforce {segment} --include {id}`");

        match &self.cause {
            Cause::Order { device, .. } | Cause::RestrictedRoute { device, .. } => format!(
                "Give {id} another address, or repeat the order for {device}, which then spares \
                 this one."
            ),
            Cause::Filtered { address } => format!(
                "Name that address with `ward route edit {id} --from {address}` or `ward route \
                 add`, and declare its --criticality; to filter it, run {include}."
            ),
            Cause::IsolatedPeer { device, .. } => {
                format!("Give {id} another peer, or release {device}.")
            }
            Cause::Peer { .. } | Cause::Server { .. } => format!(
                "Permit that traffic with `ward segment allow {segment}` without --for; to cut \
                 it, run {include}."
            ),
            Cause::NewServer { server, .. } => format!(
                "First permit the core gateways to reach its port {} with `ward segment allow \
                 {segment} in`, or remove the route.",
                server.port()
            ),
            Cause::Route { edge, .. } => format!(
                "Declare the address of each host of {edge} with `ward segment edit {segment} \
                 --gateway ADDRESS`, beside its present gateways, or remove the route."
            ),
            Cause::Entry { .. } | Cause::Network { .. } => {
                format!("Permit what it needs with `ward segment allow {segment}` first.")
            }
            Cause::Unobserved { .. } => format!("Start the collector, and then enforce {segment}."),
            Cause::Expiry => "Leave out --for, or name other devices with --device.".to_owned(),
        }
    }
}

/// A clause.
impl fmt::Display for Loss {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = &self.device;
        let segment = &self.segment;

        match &self.cause {
            Cause::Order { address, device } => {
                write!(
                    out,
                    "{id} is at {address}, which firewalls filter for {device}'s order"
                )
            }
            Cause::Filtered { address } => {
                write!(
                    out,
                    "{id} is at {address}, which the segment {segment} filters"
                )
            }
            Cause::Peer { address, port } => {
                write!(
                    out,
                    "{id} talks to {address} on port {port}, which no lasting entry permits"
                )
            }
            Cause::IsolatedPeer { address, device } => write!(
                out,
                "{id} talks to {address}, which firewalls block for {device}'s order"
            ),
            Cause::Server { address, service } => write!(
                out,
                "firewalls filter {address}, the server of route {id} → {service}"
            ),
            Cause::NewServer { server, service } => write!(
                out,
                "firewalls filter {server}, the new server of route {id} → {service}"
            ),
            Cause::RestrictedRoute { service, device } => write!(
                out,
                "firewalls drop route {id} → {service}, since {id} is at an address that is \
                 restricted for {device}"
            ),
            Cause::Route { service, edge } => write!(
                out,
                "the segment {segment} drops route {id} → {service}, since it lacks the address \
                 of {edge}"
            ),
            Cause::Entry { number } => {
                write!(out, "{id} loses what entry {number} of {segment} permits")
            }
            Cause::Network { network } => {
                write!(
                    out,
                    "{id} is filtered, and loses its traffic with {}",
                    network_name(*network)
                )
            }
            Cause::Unobserved { address } => write!(
                out,
                "the segment {segment} filters {address}, which {id} may have got from its pool"
            ),
            Cause::Expiry => write!(out, "a connection of {id} ends later, with nobody present"),
        }
    }
}

/// Fails unless `losses` is empty.
pub fn refusal(losses: &[Loss]) -> Result<(), Error> {
    let Some(first) = losses.iter().min_by_key(|loss| !loss.is_life_support) else {
        return Ok(());
    };

    let ids = BTreeSet::from_iter(losses.iter().map(|loss| &loss.device));
    let ids = first_of(&Vec::from_iter(ids), NAMES_SHOWN);
    let who = if losses.iter().all(|loss| loss.is_life_support) {
        "life support"
    } else {
        "life support or unknown criticality"
    };

    Err(Error::invalid(format!(
        "nothing was changed: this may block traffic of {who} ({ids}). After it, {first}. {}",
        first.remedy()
    )))
}

pub(super) const NAMES_SHOWN: usize = 10;
