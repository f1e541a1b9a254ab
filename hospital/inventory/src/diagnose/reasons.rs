//! The sentences for each reason of a refusal, except a wrong source address at an edge.
//!
//! `{edit_…}` is how the device's route is changed; the other names are those of the refusal.

use collector_api::refusal::RefusalReason;
use protocols::filter::{ReportedViolation, ViolationReason};

use super::advice::Advice;

/// Why and what to do, for a reason of a newer gateway.
pub(super) const UNKNOWN: (&str, &str) =
    ("the gateway says {reason}", "Look at the gateway's log.");

/// What helps against a refused message, in the order in which it is advised.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MessageRemedy {
    Allow,
    CorrectDevice,
    ReadLog,
}

impl MessageRemedy {
    pub(super) fn for_detail(detail: &str) -> Self {
        match ReportedViolation::parse(detail).reason() {
            Some(ViolationReason::Rule(_)) | None => Self::Allow,
            Some(ViolationReason::Malformed | ViolationReason::TooLarge) => Self::CorrectDevice,
            Some(ViolationReason::BufferFull | ViolationReason::Bug) => Self::ReadLog,
        }
    }

    /// `allow` says how a message is allowed on this route.
    pub(super) fn advice(self, allow: &Advice) -> Advice {
        match self {
            Self::Allow => allow.clone(),
            Self::CorrectDevice => Advice::from(
                "No rule can allow malformed or oversized input, such as TLS on a plain route: \
                 correct the device's settings, or put its route in audit mode.",
            ),
            Self::ReadLog => "The gateway could not check a message: look at its log.".into(),
        }
    }
}

/// Why and what to do, if the peer has refused the certificate of the gateway itself.
///
/// Gateways of all releases report the peer's alert in the words of the TLS library.
pub(super) fn own_certificate_refused(
    reason: RefusalReason,
    detail: &str,
) -> Option<(&'static str, &'static str)> {
    let (_, rest) = detail.split_once(RECEIVED_ALERT)?;
    let alert = rest.split(|it: char| !it.is_ascii_alphabetic()).next()?;
    if !CERTIFICATE_ALERTS.contains(&alert) {
        return None;
    }

    if reason == RefusalReason::DeviceTls {
        return Some(EDGE_CERTIFICATE_REFUSED);
    }
    (reason == RefusalReason::UpstreamTls).then_some(CORE_CERTIFICATE_REFUSED)
}

pub(super) fn why(reason: RefusalReason) -> &'static str {
    match reason {
        RefusalReason::SourceNotPermitted => UNKNOWN.0,
        RefusalReason::ServiceSourceNotPermitted => {
            "it comes from {source}, the service {service} permits {permitted}"
        }
        RefusalReason::ServerSourceNotPermitted => {
            "a server connects to it from {source}, the listener permits {permitted}"
        }
        RefusalReason::NoProxyHeader => "the proxy at {source} sends no PROXY header",
        RefusalReason::DeviceContained => "it is contained",
        RefusalReason::Denied => "it may not reach {service}",
        RefusalReason::NoLease => {
            "the gateway has had no contact with the cluster for too long, or does not know the \
             device"
        }
        RefusalReason::CertificateExpired => "the certificate of its tunnel has expired",
        RefusalReason::ServiceUnknown => "the core gateway has no service {service}",
        RefusalReason::Overloaded => "it or its gateway has too many connections at a time",
        RefusalReason::DeviceTls => "the TLS handshake with it failed",
        RefusalReason::CoreUnreachable => "its edge gateway reaches no core gateway",
        RefusalReason::TunnelTls => "the TLS handshake between the gateways failed",
        RefusalReason::UpstreamRefused => "{server} refuses connections",
        RefusalReason::UpstreamUnreachable => "{server} does not answer",
        RefusalReason::UpstreamTls => "the TLS handshake with {server} failed",
        RefusalReason::RouteLoop => "the address of {server} leads back to Ward's own listener",
        RefusalReason::EdgeUnreachable => {
            "a server connects to it, and no edge gateway offers a way to it"
        }
        RefusalReason::DeviceUnreachable => {
            "a server connects to it, and it does not accept the connection"
        }
        RefusalReason::MessageRefused => "it sends a message that its route does not allow",
        RefusalReason::MessageLost => {
            "it had closed the connection without waiting for an answer, and was not told"
        }
        RefusalReason::AnswerDropped => {
            "{server} has sent answers outside a connection or session, which were dropped so that \
             they do not pass in plain text"
        }
    }
}

/// `fill` puts the values of the refusal into a template.
pub(super) fn advice(reason: RefusalReason, id: &str, fill: impl Fn(&str) -> String) -> Advice {
    let template = match reason {
        RefusalReason::SourceNotPermitted => UNKNOWN.1,
        RefusalReason::ServiceSourceNotPermitted => {
            "Change `from` of the service in the core gateway's gateway.toml, or the device's \
             address."
        }
        RefusalReason::ServerSourceNotPermitted => {
            "Change `from` of the [[reverse_listener]] in the core gateway's gateway.toml."
        }
        RefusalReason::NoProxyHeader => {
            "Turn the PROXY protocol on at the proxy, or remove it from `accept_proxy` of the \
             route."
        }
        RefusalReason::DeviceContained => {
            return Advice::release("When the cause is removed, release it", id);
        }
        RefusalReason::Denied => {
            "Check the policies (ward policy list), and that route and service have the same \
             protocol."
        }
        RefusalReason::NoLease => {
            "Check the gateway's connection to the cluster (ward cluster status)."
        }
        RefusalReason::CertificateExpired => {
            "Check the gateways' clocks, and that the edge reaches the cluster (ward cluster \
             status)."
        }
        RefusalReason::ServiceUnknown => ADD_SERVICE,
        RefusalReason::Overloaded => {
            "Look for connections that are never closed (ward gateway flows --config FILE, on the \
             gateway's host)."
        }
        RefusalReason::DeviceTls => {
            "Check its certificate and its TLS version against the TLS settings of its route."
        }
        RefusalReason::CoreUnreachable => {
            "Check that the core gateways run (ward cluster status), the network, and the clocks."
        }
        RefusalReason::TunnelTls => {
            "Check the gateways' clocks and certificates (ward identity list)."
        }
        RefusalReason::UpstreamRefused => {
            "Start the server's program, or correct its address (ward service edit {service} \
             --upstream HOST:PORT)."
        }
        RefusalReason::UpstreamUnreachable => {
            "Check the server and the network to it, or its address (ward service edit {service} \
             --upstream HOST:PORT)."
        }
        RefusalReason::UpstreamTls => {
            "Check the server's certificate against the TLS settings of the service."
        }
        RefusalReason::RouteLoop => {
            "Give the address of the server itself (ward service edit {service} --upstream \
             HOST:PORT)."
        }
        RefusalReason::EdgeUnreachable => {
            "Check that its edge gateway runs, and has a [[reverse_route]] for it."
        }
        RefusalReason::DeviceUnreachable => {
            "Check that the device is on, and listens at `target` of its [[reverse_route]]."
        }
        RefusalReason::MessageRefused => ALLOW_MESSAGE,
        RefusalReason::AnswerDropped => RECEIVE_ANSWERS,
        RefusalReason::MessageLost => "Check what the server lacks, and send that again.",
    };

    fill(template).into()
}

const RECEIVED_ALERT: &str = "received fatal alert: ";

/// With these a peer refuses the certificate that it was shown (RFC 8446, section 6.2).
const CERTIFICATE_ALERTS: [&str; 6] = [
    "BadCertificate",
    "UnsupportedCertificate",
    "CertificateRevoked",
    "CertificateExpired",
    "CertificateUnknown",
    "UnknownCA",
];

const EDGE_CERTIFICATE_REFUSED: (&str, &str) = (
    "it does not accept the edge gateway's own certificate",
    "Check the dates, names and issuers of the certificate in its route's TLS profile (ward \
     gateway --check --config FILE, on the edge's host). Then check that the device trusts its \
     authority, and the device's clock.",
);
const CORE_CERTIFICATE_REFUSED: (&str, &str) = (
    "{server} does not accept the core gateway's own certificate",
    "Check the dates and issuers of the certificate in the service's TLS settings (ward gateway \
     --check --config FILE, on the core's host), and that the server trusts its authority.",
);

const ADD_SERVICE: &str = "\
    Add the service (ward service add {service} --protocol PROTOCOL --upstream \
    HOST:PORT), or correct the route ({edit_service}).";
const RECEIVE_ANSWERS: &str = "\
    After a gateway's restart, let the device send again. If it receives datagrams at another \
    port than it sends from, add that port to `answer_ports` of its route's profile in the edge \
    gateway's gateway.toml. If another host has that address now, remove it from the route's \
    `from`, and run `ward gateway firewall-rules --prune` on the core's host.";
const ALLOW_MESSAGE: &str = "\
    Allow the message on the route, beside those that are allowed now ({edit_rules}), or \
    stop the device from sending it.";
