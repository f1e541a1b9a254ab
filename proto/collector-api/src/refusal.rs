//! The reasons of refusals and of cut flows. Most are those of a gateway's log and metrics.
//!
//! An edge reports each connection of a device that did not get through, also where a core has
//! refused it; `detail` then names that core. The core reports the same refusal with what only it
//! knows. So counts are those of one gateway, and are not to be added across gateways.

/// No route of the listener permits `source`. With a device, `permitted` has its route's networks.
pub const SOURCE_NOT_PERMITTED: &str = "SOURCE_DENIED";
/// The core's service does not permit the device's address; from the core, with `permitted`.
pub const SERVICE_SOURCE_NOT_PERMITTED: &str = "SERVICE_SOURCE_DENIED";
/// A core's listener for connections to the device does not permit `source`; with `permitted`.
pub const SERVER_SOURCE_NOT_PERMITTED: &str = "SERVER_SOURCE_DENIED";
/// A connection of the proxy at `source` did not begin with a PROXY header; without a device.
pub const NO_PROXY_HEADER: &str = "NO_PROXY_HEADER";
/// A containment order forbids the flow. Also a reason of cut flows.
pub const DEVICE_CONTAINED: &str = "DEVICE_CONTAINED";
/// No policy permits the flow, unless `detail` names another cause. Also a reason of cut flows.
pub const DENIED: &str = "DENIED";
/// The gateway does not know the device, or lacks a lease of the KMS. Also a reason of cut flows.
pub const NO_LEASE: &str = "NO_LEASE";
/// The certificate of the tunnel has expired by the clock of the gateway that checked it.
pub const CERTIFICATE_EXPIRED: &str = "CERTIFICATE_EXPIRED";
/// The core has no service of the name in the route.
pub const SERVICE_UNKNOWN: &str = "SERVICE_UNKNOWN";
/// The device or the gateway has too many connections at a time.
pub const OVERLOADED: &str = "OVERLOADED";
/// The TLS handshake with the device failed, or its TLS is too old; `detail` says which.
pub const DEVICE_TLS: &str = "DEVICE_TLS";
/// The edge has no tunnel to any core of the route; `detail` has the last core and its error.
pub const CORE_UNREACHABLE: &str = "CORE_UNREACHABLE";
/// The TLS handshake of a tunnel from `source` failed at a core; without a device.
pub const TUNNEL_TLS: &str = "TUNNEL_TLS";
/// The server's host refused the connection: nothing listens there. From a core, with its address.
pub const UPSTREAM_REFUSED: &str = "UPSTREAM_REFUSED";
/// The server's host did not answer, or has no address. From a core, with the system's error.
pub const UPSTREAM_UNREACHABLE: &str = "UPSTREAM_UNREACHABLE";
/// The TLS handshake with the server failed. From a core, with the error.
pub const UPSTREAM_TLS: &str = "UPSTREAM_TLS";
/// The server's address leads back to a listener of the same route.
pub const ROUTE_LOOP: &str = "ROUTE_LOOP";
/// A server connects to the device, and no edge offers a tunnel for that.
pub const EDGE_UNREACHABLE: &str = "EDGE_UNREACHABLE";
/// A server connects to the device, which refuses the connection or does not answer.
pub const DEVICE_UNREACHABLE: &str = "DEVICE_UNREACHABLE";
/// The route's `allow` refuses a message; `detail` is `RULE: KIND`, or what was malformed.
pub const MESSAGE_REFUSED: &str = "MESSAGE_REFUSED";
