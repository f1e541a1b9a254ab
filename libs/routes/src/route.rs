//! Routes and services as the cluster stores them (ADR 0052). Operators write them, nodes check
//! them against each other, and gateways check them against their bounds.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use common::networks::{AllowedSources, parse_network};

/// The way of one device to one service. A device has at most one route to a service.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// The id of the device that connects.
    pub device: String,
    /// The service that it reaches.
    pub service: String,
    /// What it speaks, such as `hl7`.
    pub protocol: String,
    /// The edge gateway that listens for it.
    pub edge: String,
    /// The address that the device connects to.
    pub listen: SocketAddr,
    /// The addresses and networks that the device may have, or only [`FROM_ANY`]. Never empty.
    pub from: Vec<String>,
    /// A `[route_profile.NAME]` of the edge's `gateway.toml`: TLS, plain text, proxies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// What the device may say, by the names of `[route.allow]` ([`ALLOW_RULES`]). With the
    /// entry `mode = ["audit"]`, what these rules do not allow is only reported.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub allow: BTreeMap<String, Vec<String>>,
    /// KiB kept per direction to resume a flow; default 1024 for HL7 and DICOM, else 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay_kib: Option<u16>,
    /// Seconds the device may be unresponsive before it counts as gone; default 7200.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
}

/// A server behind the core gateways. The devices that may reach it are those of its routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Service {
    /// The service's name, by which routes refer to it.
    pub name: String,
    /// The protocol that the server speaks, such as `hl7`.
    pub protocol: String,
    /// The address of the server, as `host:port`.
    pub upstream: String,
    /// The core gateways that serve it; all when empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cores: Vec<String>,
    /// A `[service_profile.NAME]` of the cores' `gateway.toml`: TLS, source addresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// Seconds the server may be unresponsive before it counts as gone; default 7200.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp_user_timeout_seconds: Option<u64>,
}

/// Names a route or a service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EntryName {
    /// A route, identified by its device and its service.
    Route {
        /// The id of the route's device.
        device: String,
        /// The name of the route's service.
        service: String,
    },
    /// A service, identified by its name.
    Service(String),
}

/// Why a route or service cannot be stored, or why a gateway cannot apply it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryError {
    /// The route or service that the error is about.
    pub entry: EntryName,
    /// What is wrong and what to do, without the entry's name.
    pub message: String,
}

/// The part of the cluster's routes that concerns one gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteTable {
    /// Changes with each change of any route or service; 0 before the first. After a restore it may
    /// be lower than before.
    pub revision: u64,
    /// Of an edge: those at this edge. Of a core: those of its services.
    pub routes: Vec<Route>,
    /// Of an edge: those of its routes. Of a core: those that it serves.
    pub services: Vec<Service>,
}

/// What a gateway has made of a [`RouteTable`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteReport {
    /// The revision of the route table that this report is about.
    pub revision: u64,
    /// Its bounds as `gateway.toml` has them; of an edge, the addresses and networks that it may
    /// listen on. Empty where it takes no routes from the cluster.
    pub bounds: Vec<String>,
    /// What is not in force. Everything else is.
    pub errors: Vec<EntryError>,
}

/// A gateway's table, and what it must know of other gateways and of operators to apply it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteUpdate {
    /// `None` where the gateway has this revision already.
    pub table: Option<RouteTable>,
    /// For an edge, its routes that are not in force at all their cores. For a core, all routes
    /// that are new to it or not in force at their edge.
    pub changing: Vec<ChangingRoute>,
    /// The entries whose outdated flows were ordered to end since the gateway's revision.
    pub end_flows: Vec<EntryName>,
}

/// How far the gateways at the other end of a route have applied it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangingRoute {
    /// The name of the route that is changing.
    pub entry: EntryName,
    /// Of its last change, or of its service's.
    pub revision: u64,
    /// Those that have it in force.
    pub in_force_at: Vec<String>,
    /// Whether one of the others has not answered yet.
    pub is_pending: bool,
}

/// What of a [`RouteReport`]'s revision is still under way at a gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteProgress {
    /// Those of the report's errors that are expected to end without an operator.
    pub waiting: Vec<EntryName>,
    /// How many open flows use a former version of each entry.
    pub outdated_flows: Vec<(EntryName, u32)>,
}

impl Route {
    /// Makes a route without options.
    #[must_use]
    pub fn new(
        device: &str,
        service: &Service,
        edge: &str,
        listen: SocketAddr,
        from: Vec<String>,
    ) -> Self {
        Self {
            device: device.to_owned(),
            service: service.name.clone(),
            protocol: service.protocol.clone(),
            edge: edge.to_owned(),
            listen,
            from,
            profile: None,
            allow: BTreeMap::new(),
            replay_kib: None,
            tcp_user_timeout_seconds: None,
        }
    }

    /// Returns the route's name, made of its device and its service.
    #[must_use]
    pub fn name(&self) -> EntryName {
        EntryName::Route {
            device: self.device.clone(),
            service: self.service.clone(),
        }
    }

    /// Whether the device may have any address.
    #[must_use]
    pub fn is_from_any(&self) -> bool {
        self.from == [FROM_ANY]
    }

    /// The addresses that the device may have, of a route whose fields were checked.
    #[must_use]
    pub fn sources(&self) -> AllowedSources {
        self.from
            .iter()
            .filter_map(|it| parse_network(it).ok())
            .collect()
    }

    /// Those of them that are written as one address, and so are the device's own.
    #[must_use]
    pub fn single_sources(&self) -> Vec<IpAddr> {
        let sources = self.sources();
        let single = sources
            .iter()
            .filter(|it| it.prefix_len() == it.max_prefix_len());
        single.map(|it| it.addr().to_canonical()).collect()
    }
}

impl Service {
    /// Makes a service of all core gateways, without options.
    #[must_use]
    pub fn new(name: &str, protocol: &str, upstream: &str) -> Self {
        Self {
            name: name.to_owned(),
            protocol: protocol.to_owned(),
            upstream: upstream.to_owned(),
            cores: Vec::new(),
            profile: None,
            tcp_user_timeout_seconds: None,
        }
    }
}

impl fmt::Display for EntryName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Route { device, service } => write!(f, "route {device} → {service}"),
            Self::Service(name) => write!(f, "service {name}"),
        }
    }
}

impl fmt::Display for EntryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.entry, self.message)
    }
}

/// The value of `from` for a device that may have any address.
pub const FROM_ANY: &str = "any";

/// The profile that every box has, and the first of the bounds that a box reports. Nodes and cores
/// take a route that listens at its server's address for a loop unless it has a profile.
pub const INLINE: &str = "inline";

/// The time that a containment order has left to wait for such an edge. It means no limit.
pub const BYPASSED_WAIT: Duration = Duration::from_millis(u32::MAX as u64);

/// Stands for a wait without a limit: for a box that filters its port, or for any gateway if the
/// device has no offline allowance. It is less than [`BYPASSED_WAIT`], since the gateway may still
/// acknowledge the order at any moment.
pub const UNLIMITED_WAIT: Duration = Duration::from_millis(u32::MAX as u64 - 1);

/// The rule names that are valid as keys of `Route::allow`.
pub const ALLOW_RULES: [&str; 7] = [
    "hl7",
    "calling_ae",
    "called_ae",
    "sop_classes",
    "mqtt_publish",
    "mqtt_subscribe",
    "http",
];

/// The maximum number of routes in a cluster.
pub const ROUTES_MAX: usize = 10_000;

/// Routes and services of one change.
pub const CHANGE_ENTRIES_MAX: usize = 2_500;

/// Errors of one report of a gateway.
pub const REPORTED_ERRORS_MAX: usize = 1_000;

/// The longest message of such an error.
pub const MESSAGE_BYTES_MAX: usize = 400;
