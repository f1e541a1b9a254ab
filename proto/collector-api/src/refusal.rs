//! The reasons of refusals and of cut flows. Most are those of a gateway's log and metrics.
//!
//! An edge reports each connection of a device that did not get through, also where a core has
//! refused it; `detail` then names that core. The core reports the same refusal with what only it
//! knows. So counts are those of one gateway, and are not to be added across gateways.

use strum::{Display, EnumIter, EnumString, IntoStaticStr};

use crate::v1::Refused;

/// Why a gateway has refused a connection or a message, or has cut a flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Display, EnumIter, EnumString, IntoStaticStr)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
pub enum RefusalReason {
    /// The sender's address is in the `from` of no route of that listener. With a device,
    /// `permitted` has its route's networks.
    #[strum(serialize = "SOURCE_DENIED")]
    SourceNotPermitted,
    /// The `from` of the core's service lacks the device's address. `permitted` has its networks.
    #[strum(serialize = "SERVICE_SOURCE_DENIED")]
    ServiceSourceNotPermitted,
    /// A server connects to the device from an address that the reverse route's `from` lacks.
    /// `permitted` has its networks.
    #[strum(serialize = "SERVER_SOURCE_DENIED")]
    ServerSourceNotPermitted,
    /// A load balancer that `accept_proxy` names has sent no PROXY header within 5 s.
    NoProxyHeader,
    /// A containment order forbids the flow: see `ward device show`. Also a reason of cut flows.
    DeviceContained,
    /// A policy forbids the flow, the service's `devices` lacks the device, or the protocols of
    /// route and service differ. Also a reason of cut flows.
    Denied,
    /// The gateway has not got the device from the KMS. Or the device has an offline allowance, and
    /// the KMS has been away for longer, or since the host booted. Also a reason of cut flows.
    NoLease,
    /// The device's certificate has expired by the clock of the gateway that checked it. Check the
    /// clocks, and the connection to the KMS.
    CertificateExpired,
    /// The core has no service of the name in the route.
    ServiceUnknown,
    /// The device or the gateway has too many connections at a time.
    Overloaded,
    /// The TLS handshake with the device failed, or its TLS is too old. The edge's log says which.
    DeviceTls,
    /// No core gateway of the route answers. Start one, or check the way to its tunnel port.
    CoreUnreachable,
    /// The TLS handshake of a tunnel failed at a core.
    TunnelTls,
    /// The server's host refused the connection. Start the server, or correct the service's
    /// `upstream`.
    UpstreamRefused,
    /// The server's host did not answer the core, or its name has no address.
    UpstreamUnreachable,
    /// The TLS handshake with the server failed. The core's log has the cause.
    UpstreamTls,
    /// `upstream`, `plain` or `target` leads back to Ward. Give the server's or the device's own
    /// address. Each round has archived another copy of the message.
    RouteLoop,
    /// A server connects to the device, and no edge with a reverse route for it answers.
    EdgeUnreachable,
    /// A server connects to the device, which refuses the connection or does not answer.
    DeviceUnreachable,
    /// The route's rules forbid a message, or it is malformed. `detail` names the rule.
    MessageRefused,
    /// With `keep_source`, a server has sent to the device outside any connection or session, and
    /// the core's host has not forwarded it. The core's log says `answers dropped`.
    AnswerDropped,
    /// The device has closed its connection without waiting for an answer, and the gateway has
    /// given up its message. Check what the server lacks. The log says `data of the device lost`.
    MessageLost,
}

impl RefusalReason {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl Refused {
    /// `None` for one of a newer version.
    #[must_use]
    pub fn reason(&self) -> Option<RefusalReason> {
        self.reason.parse().ok()
    }

    #[must_use]
    pub fn is(&self, reason: RefusalReason) -> bool {
        self.reason == reason.as_str()
    }
}
