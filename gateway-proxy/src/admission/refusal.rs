//! Why a flow was refused, and how that is counted and logged.

use std::fmt;

use collector_api::refusal::RefusalReason;
use metrics::counter;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use crate::admission::DenyReason;
use crate::limits::REFUSAL_LINES_MAX;

pub(crate) fn flow_refused(reason: RejectReason) {
    counter!("ward_flows_refused_total", "reason" => reason.as_str()).increment(1);
}

/// Whether the log has another line of a device that is refused for this reason: one that tries
/// again every second has a few a minute, with how many were left out.
pub(crate) fn refusal_line(device: &str, reason: RejectReason) -> Option<Line> {
    static REFUSED: Repeats<(String, &str)> = Repeats::new(REFUSAL_LINES_MAX, REPEATED_LINE_PERIOD);
    REFUSED.next((device.to_owned(), reason.as_str()))
}

/// A flow that is rejected, with the connection that it came on: whoever accepted that informs its
/// peer.
#[derive(Debug)]
pub(crate) struct RejectedFlow<C> {
    pub(crate) reason: RejectReason,
    pub(crate) connection: C,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectReason {
    DeviceContained,
    /// This gateway does not know the device, or has had no contact with the KMS for too long.
    NoLease,
    /// The device's certificate has expired since the tunnel was made.
    CertificateExpired,
    ServiceUnknown,
    /// The device may not reach the service, or not with that protocol.
    Denied,
    Overloaded,
    UpstreamRefused,
    /// The service's host did not answer, or has no address.
    UpstreamUnreachable,
    /// The core gateway did not answer, or has the wrong identity.
    CoreUnreachable,
    /// No edge offers a tunnel to the device, or it did not answer.
    EdgeUnreachable,
    /// Nobody may connect from that address, or the device has another than it may have.
    SourceDenied,
    /// The connection does not begin with the PROXY header that it must have.
    NoProxyHeader,
    /// There is no such flow to resume, or not for this device.
    FlowUnknown,
    /// The device's TLS does not meet the requirements of its TLS profile, or failed.
    DeviceTls,
    /// The service has the wrong identity, or speaks no TLS where a device's own is passed on.
    UpstreamTls,
    /// The server's address leads back to the same route.
    RouteLoop,
}

impl RejectReason {
    pub const ALL: [Self; 16] = [
        Self::DeviceContained,
        Self::NoLease,
        Self::CertificateExpired,
        Self::ServiceUnknown,
        Self::Denied,
        Self::Overloaded,
        Self::UpstreamRefused,
        Self::UpstreamUnreachable,
        Self::CoreUnreachable,
        Self::EdgeUnreachable,
        Self::SourceDenied,
        Self::NoProxyHeader,
        Self::FlowUnknown,
        Self::DeviceTls,
        Self::UpstreamTls,
        Self::RouteLoop,
    ];

    /// The reason as frames, logs and metrics say it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::DeviceContained => DenyReason::Contained.as_str(),
            Self::NoLease => DenyReason::NoLease.as_str(),
            Self::CertificateExpired => "CERTIFICATE_EXPIRED",
            Self::ServiceUnknown => "SERVICE_UNKNOWN",
            Self::Denied => DenyReason::Denied.as_str(),
            Self::Overloaded => "OVERLOADED",
            Self::UpstreamRefused => "UPSTREAM_REFUSED",
            Self::UpstreamUnreachable => "UPSTREAM_UNREACHABLE",
            Self::CoreUnreachable => "CORE_UNREACHABLE",
            Self::EdgeUnreachable => "EDGE_UNREACHABLE",
            Self::SourceDenied => "SOURCE_DENIED",
            Self::NoProxyHeader => "NO_PROXY_HEADER",
            Self::FlowUnknown => "FLOW_UNKNOWN",
            Self::DeviceTls => "DEVICE_TLS",
            Self::UpstreamTls => "UPSTREAM_TLS",
            Self::RouteLoop => "ROUTE_LOOP",
        }
    }

    /// The reason as a collector gets it, of a flow from a device whose route is known.
    pub(crate) fn reported(self) -> RefusalReason {
        match self {
            Self::DeviceContained => RefusalReason::DeviceContained,
            Self::NoLease => RefusalReason::NoLease,
            Self::CertificateExpired => RefusalReason::CertificateExpired,
            Self::ServiceUnknown => RefusalReason::ServiceUnknown,
            Self::Denied | Self::FlowUnknown => RefusalReason::Denied,
            Self::Overloaded => RefusalReason::Overloaded,
            Self::UpstreamRefused => RefusalReason::UpstreamRefused,
            Self::UpstreamUnreachable => RefusalReason::UpstreamUnreachable,
            Self::CoreUnreachable => RefusalReason::CoreUnreachable,
            Self::EdgeUnreachable => RefusalReason::EdgeUnreachable,
            Self::SourceDenied => RefusalReason::ServiceSourceNotPermitted,
            Self::NoProxyHeader => RefusalReason::NoProxyHeader,
            Self::DeviceTls => RefusalReason::DeviceTls,
            Self::UpstreamTls => RefusalReason::UpstreamTls,
            Self::RouteLoop => RefusalReason::RouteLoop,
        }
    }

    /// The same of a flow from a server: what it connects to is the device.
    pub(crate) fn reported_in_reverse(self) -> RefusalReason {
        if self == Self::UpstreamRefused || self == Self::UpstreamUnreachable {
            RefusalReason::DeviceUnreachable
        } else {
            self.reported()
        }
    }

    /// The reason of this name, as a frame says it; `None` for one that is not known here.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|reason| reason.as_str() == name)
    }

    /// Whether the same flow may succeed later without anyone changing a setting.
    pub fn is_retryable(self) -> bool {
        match self {
            Self::NoLease
            | Self::CertificateExpired
            | Self::Overloaded
            | Self::UpstreamRefused
            | Self::UpstreamUnreachable
            | Self::CoreUnreachable
            | Self::EdgeUnreachable => true,
            Self::DeviceContained
            | Self::ServiceUnknown
            | Self::Denied
            | Self::SourceDenied
            | Self::NoProxyHeader
            | Self::FlowUnknown
            | Self::DeviceTls
            | Self::RouteLoop
            | Self::UpstreamTls => false,
        }
    }
}

impl From<DenyReason> for RejectReason {
    fn from(denied: DenyReason) -> Self {
        match denied {
            DenyReason::Contained => Self::DeviceContained,
            DenyReason::Denied | DenyReason::RouteChanged => Self::Denied,
            DenyReason::NoLease => Self::NoLease,
        }
    }
}

impl fmt::Display for RejectReason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}
