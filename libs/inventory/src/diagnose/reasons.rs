//! The sentences for each reason of a refusal, except a wrong source address at an edge.
//!
//! `{edit_…}` is how the device's route is changed; the other names are those of the refusal.

use collector_api::refusal;

/// Why and what to do, for a reason of a newer gateway.
pub(super) const UNKNOWN: (&str, &str) =
    ("the gateway says {reason}", "Look at the gateway's log.");

/// Each reason, why, and what to do.
pub(super) const REASONS: &[(&str, &str, &str)] = &[
    (
        refusal::SERVICE_SOURCE_NOT_PERMITTED,
        "it comes from {source}, the service {service} permits {permitted}",
        "Change `from` of the service in the core gateway's gateway.toml, or the device's address.",
    ),
    (
        refusal::SERVER_SOURCE_NOT_PERMITTED,
        "a server connects to it from {source}, the listener permits {permitted}",
        "Change `from` of the [[reverse_listener]] in the core gateway's gateway.toml.",
    ),
    (
        refusal::NO_PROXY_HEADER,
        "the proxy at {source} sends no PROXY header",
        "Turn the PROXY protocol on at the proxy, or remove it from `accept_proxy` of the route.",
    ),
    (
        refusal::DEVICE_CONTAINED,
        "it is contained",
        "When the cause is removed, release it (ward device release {id}).",
    ),
    (
        refusal::DENIED,
        "it may not reach {service}",
        "Check the policies (ward policy list), and that route and service have the same protocol.",
    ),
    (
        refusal::NO_LEASE,
        "the gateway has had no contact with the cluster for too long, or does not know the device",
        "Check the gateway's connection to the cluster (ward cluster status).",
    ),
    (
        refusal::CERTIFICATE_EXPIRED,
        "the certificate of its tunnel has expired",
        "Check the gateways' clocks, and that the edge reaches the cluster (ward cluster status).",
    ),
    (
        refusal::SERVICE_UNKNOWN,
        "the core gateway has no service {service}",
        "Add the service (ward service add {service} --protocol PROTOCOL --upstream HOST:PORT), \
         or correct the route ({edit_service}).",
    ),
    (
        refusal::OVERLOADED,
        "it or its gateway has too many connections at a time",
        "Look for connections that are never closed (ward gateway flows, on the gateway's host).",
    ),
    (
        refusal::DEVICE_TLS,
        "the TLS handshake with it failed",
        "Check its certificate and its TLS version against the TLS settings of its route.",
    ),
    (
        refusal::CORE_UNREACHABLE,
        "its edge gateway reaches no core gateway",
        "Check that the core gateways run (ward cluster status), the network, and the clocks.",
    ),
    (
        refusal::TUNNEL_TLS,
        "the TLS handshake between the gateways failed",
        "Check the gateways' clocks and certificates (ward identity list).",
    ),
    (
        refusal::UPSTREAM_REFUSED,
        "{server} refuses connections",
        "Start the server's program, or correct its address (ward service edit {service} \
         --upstream HOST:PORT).",
    ),
    (
        refusal::UPSTREAM_UNREACHABLE,
        "{server} does not answer",
        "Check the server and the network to it, or its address (ward service edit {service} \
         --upstream HOST:PORT).",
    ),
    (
        refusal::UPSTREAM_TLS,
        "the TLS handshake with {server} failed",
        "Check the server's certificate against the TLS settings of the service.",
    ),
    (
        refusal::ROUTE_LOOP,
        "the address of {server} leads back to Ward's own listener",
        "Give the address of the server itself (ward service edit {service} --upstream HOST:PORT).",
    ),
    (
        refusal::EDGE_UNREACHABLE,
        "a server connects to it, and no edge gateway offers a way to it",
        "Check that its edge gateway runs, and has a [[reverse_route]] for it.",
    ),
    (
        refusal::DEVICE_UNREACHABLE,
        "a server connects to it, and it does not accept the connection",
        "Check that the device is on, and listens at `target` of its [[reverse_route]].",
    ),
    (
        refusal::MESSAGE_REFUSED,
        "it sends a message that its route does not allow",
        "Allow the message on the route, beside those that are allowed now ({edit_rules}), \
         or stop the device from sending it.",
    ),
];
