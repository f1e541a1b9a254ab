//! The sentences for each reason of a refusal, except a wrong source address at an edge.
//!
//! `{edit_…}` is how the device's route is changed; the other names are those of the refusal.

use collector_api::refusal::RefusalReason;

/// Why and what to do, for a reason of a newer gateway.
pub(super) const UNKNOWN: (&str, &str) =
    ("the gateway says {reason}", "Look at the gateway's log.");

/// Why, and what to do.
pub(super) fn sentences(reason: RefusalReason) -> (&'static str, &'static str) {
    match reason {
        // `wrong_source` explains it from the route.
        RefusalReason::SourceNotPermitted => UNKNOWN,
        RefusalReason::ServiceSourceNotPermitted => (
            "it comes from {source}, the service {service} permits {permitted}",
            "Change `from` of the service in the core gateway's gateway.toml, or the device's \
             address.",
        ),
        RefusalReason::ServerSourceNotPermitted => (
            "a server connects to it from {source}, the listener permits {permitted}",
            "Change `from` of the [[reverse_listener]] in the core gateway's gateway.toml.",
        ),
        RefusalReason::NoProxyHeader => (
            "the proxy at {source} sends no PROXY header",
            "Turn the PROXY protocol on at the proxy, or remove it from `accept_proxy` of the \
             route.",
        ),
        RefusalReason::DeviceContained => (
            "it is contained",
            "When the cause is removed, release it (ward device release {id}).",
        ),
        RefusalReason::Denied => (
            "it may not reach {service}",
            "Check the policies (ward policy list), and that route and service have the same \
             protocol.",
        ),
        RefusalReason::NoLease => (
            "the gateway has had no contact with the cluster for too long, or does not know the \
             device",
            "Check the gateway's connection to the cluster (ward cluster status).",
        ),
        RefusalReason::CertificateExpired => (
            "the certificate of its tunnel has expired",
            "Check the gateways' clocks, and that the edge reaches the cluster (ward cluster \
             status).",
        ),
        RefusalReason::ServiceUnknown => (
            "the core gateway has no service {service}",
            "Add the service (ward service add {service} --protocol PROTOCOL --upstream \
             HOST:PORT), or correct the route ({edit_service}).",
        ),
        RefusalReason::Overloaded => (
            "it or its gateway has too many connections at a time",
            "Look for connections that are never closed (ward gateway flows, on the gateway's \
             host).",
        ),
        RefusalReason::DeviceTls => (
            "the TLS handshake with it failed",
            "Check its certificate and its TLS version against the TLS settings of its route.",
        ),
        RefusalReason::CoreUnreachable => (
            "its edge gateway reaches no core gateway",
            "Check that the core gateways run (ward cluster status), the network, and the clocks.",
        ),
        RefusalReason::TunnelTls => (
            "the TLS handshake between the gateways failed",
            "Check the gateways' clocks and certificates (ward identity list).",
        ),
        RefusalReason::UpstreamRefused => (
            "{server} refuses connections",
            "Start the server's program, or correct its address (ward service edit {service} \
             --upstream HOST:PORT).",
        ),
        RefusalReason::UpstreamUnreachable => (
            "{server} does not answer",
            "Check the server and the network to it, or its address (ward service edit {service} \
             --upstream HOST:PORT).",
        ),
        RefusalReason::UpstreamTls => (
            "the TLS handshake with {server} failed",
            "Check the server's certificate against the TLS settings of the service.",
        ),
        RefusalReason::RouteLoop => (
            "the address of {server} leads back to Ward's own listener",
            "Give the address of the server itself (ward service edit {service} --upstream \
             HOST:PORT).",
        ),
        RefusalReason::EdgeUnreachable => (
            "a server connects to it, and no edge gateway offers a way to it",
            "Check that its edge gateway runs, and has a [[reverse_route]] for it.",
        ),
        RefusalReason::DeviceUnreachable => (
            "a server connects to it, and it does not accept the connection",
            "Check that the device is on, and listens at `target` of its [[reverse_route]].",
        ),
        RefusalReason::MessageRefused => (
            "it sends a message that its route does not allow",
            "Allow the message on the route, beside those that are allowed now ({edit_rules}), or \
             stop the device from sending it.",
        ),
    }
}
