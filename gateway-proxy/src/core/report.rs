//! Reports what a core refuses, and the certificates of its servers.

use std::net::{IpAddr, SocketAddr};

use archive::tap::FlowInfo;
use collector_api::refusal::RefusalReason;
use collector_api::tls::CertificateUsage;
use common::error::with_causes;
use common::ids::DeviceId;

use super::services::Services;
use crate::admission::refusal::RejectReason;
use crate::config::ReverseListener;
use crate::flow::serve::ConnectFailure;
use crate::reporting::{self, CertificateUse, Refusal};
use crate::socket::LocalConnection;
use crate::tunnel::TunnelError;
use crate::tunnel::frame::Open;
use crate::tunnel::handshake::HandshakeError;

/// A handshake has failed in TLS. Connections that only end, such as health checks, do not count.
pub(super) fn tunnel_refused(source: SocketAddr, error: &HandshakeError) {
    if let HandshakeError::Failed(error @ TunnelError::Tls(_)) = error {
        reporting::refused(|| Refusal {
            source: Some(source.ip()),
            detail: with_causes(error),
            ..Refusal::new(RefusalReason::TunnelTls)
        });
    }
}

pub(super) fn not_admitted(services: &Services, device: &DeviceId, open: &Open, why: RejectReason) {
    reporting::refused(|| {
        let mut refusal = refusal_of(device, open, why.reported());
        let Some(service) = services.get(&open.service) else {
            return refusal;
        };
        if why == RejectReason::SourceDenied {
            return refusal.permitting(service.sources_of(device));
        }
        // Otherwise it is a policy.
        if why == RejectReason::Denied && services.lacks(device, open) {
            refusal.detail = if service.devices.contains(device) {
                format!(
                    "the service speaks {}, not {}",
                    service.protocol, open.protocol
                )
            } else {
                "the service does not list the device".to_owned()
            };
        }
        refusal
    });
}

/// The server of a flow was not reached; also where what the device has sent is then held.
pub(super) fn not_connected(device: &DeviceId, open: &Open, failure: ConnectFailure) {
    reporting::refused(|| Refusal {
        detail: failure.detail,
        ..refusal_of(device, open, failure.reason.reported())
    });
}

pub(super) fn connected(info: &FlowInfo, server: &LocalConnection) {
    if let Some(der) = server.tls().and_then(|tls| tls.peer_certificate()) {
        let used = CertificateUse {
            device: info.device.clone(),
            usage: CertificateUsage::Server,
            service: Some(info.service.clone()),
        };
        reporting::certificate(used, der);
    }
}

/// A connection to a device has come from an address that its listener does not permit.
pub(super) fn server_not_permitted(listener: &ReverseListener, source: IpAddr) {
    reporting::refused(|| {
        let reason = RefusalReason::ServerSourceNotPermitted;
        let refusal = Refusal {
            source: Some(source),
            listen: Some(listener.listen),
            ..Refusal::of(&listener.device, &listener.service, reason)
        };
        refusal.permitting(&listener.from)
    });
}

pub(super) fn server_refused(device: &DeviceId, open: &Open, reason: RejectReason) {
    reporting::refused(|| Refusal {
        listen: open.destination,
        ..refusal_of(device, open, reason.reported_in_reverse())
    });
}

fn refusal_of(device: &DeviceId, open: &Open, reason: RefusalReason) -> Refusal {
    Refusal {
        source: open.source.map(|source| source.ip()),
        ..Refusal::of(device, &open.service, reason)
    }
}
