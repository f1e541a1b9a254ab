//! Reports the connections that do not get through an edge, and the certificates of devices' TLS.

use std::net::{IpAddr, SocketAddr};

use collector_api::refusal::RefusalReason;
use collector_api::tls::CertificateUsage;
use common::error::with_causes;
use common::ids::{DeviceId, GatewayId};

use super::DeviceConnection;
use crate::admission::refusal::RejectReason;
use crate::config::{ReverseRoute, Route};
use crate::flow::{FlowEnd, FlowResult};
use crate::reporting::{self, CertificateUse, Refusal};
use crate::socket::tls::TlsStream;

/// No route of a listener permits a connection's address. Where they are all of one device, it may
/// be that device with another address.
pub(super) fn source_not_permitted<'a>(
    routes: impl Iterator<Item = &'a Route> + Clone,
    source: IpAddr,
) {
    reporting::refused(|| {
        let first = routes.clone().next();
        let mut refusal = Refusal {
            source: Some(source),
            listen: first.map(|route| route.listen),
            ..Refusal::new(RefusalReason::SourceNotPermitted)
        };
        let is_only = |first: &&Route| routes.clone().all(|route| route.device == first.device);
        let Some(first) = first.filter(is_only) else {
            return refusal;
        };
        refusal.device = Some(first.device.clone());
        let is_one_service = routes.clone().all(|route| route.service == first.service);
        refusal.service = is_one_service.then(|| first.service.clone());
        routes.fold(refusal, |refusal, route| refusal.permitting(&route.from))
    });
}

/// A connection of a proxy was refused before it was known whose it is.
pub(super) fn proxy_refused(proxy: IpAddr, listen: Option<SocketAddr>, reason: RejectReason) {
    reporting::refused(|| Refusal {
        source: Some(proxy),
        listen,
        ..Refusal::new(reason.reported())
    });
}

pub(super) fn refused(route: &Route, connection: &mut DeviceConnection, reason: RejectReason) {
    if !connection.is_of_device() {
        return;
    }

    let detail = connection.detail.take();
    reporting::refused(|| Refusal {
        source: Some(connection.source.ip()),
        listen: Some(route.listen),
        detail: detail.unwrap_or_default().into(),
        ..Refusal::of(&route.device, &route.service, reason.reported())
    });
}

/// Every core was tried for a connection, and so was plain text where an order permits it. Reports
/// it unless it has reached its server.
pub(super) fn offered(
    route: &Route,
    connection: &mut DeviceConnection,
    ended: &Result<FlowResult, RejectReason>,
) {
    let reason = match ended {
        Ok(report) => refusal_in(report),
        Err(reason) => Some(*reason),
    };
    if let Some(reason) = reason {
        refused(route, connection, reason);
    }
}

/// What a core that has not taken a flow has answered, for people.
pub(super) fn core_answer(core: &GatewayId, report: &FlowResult) -> Option<Box<str>> {
    refusal_in(report)?;
    let detail = match &report.ending {
        FlowEnd::TunnelLost(error) => format!("{core}: {}", with_causes(error)),
        FlowEnd::NoAnswer => format!("{core}: it did not answer in time"),
        FlowEnd::Rejected { .. }
        | FlowEnd::Finished
        | FlowEnd::LocalLost(_)
        | FlowEnd::Refused(_)
        | FlowEnd::Aborted(_)
        | FlowEnd::Revoked(_) => format!("refused by {core}"),
    };
    Some(detail.into())
}

pub(super) fn server_refused(route: &ReverseRoute, reason: RejectReason, detail: String) {
    reporting::refused(|| Refusal {
        detail,
        ..Refusal::of(&route.device, &route.service, reason.reported_in_reverse())
    });
}

/// A device has made a TLS handshake with this edge.
pub(super) fn certificates(route: &Route, tls: &TlsStream) {
    let both = [
        (CertificateUsage::Device, tls.peer_certificate()),
        (CertificateUsage::Listener, tls.own_certificate()),
    ];
    for (usage, der) in both {
        let used = CertificateUse {
            device: route.device.clone(),
            usage,
            service: Some(route.service.clone()),
        };
        if let Some(der) = der {
            reporting::certificate(used, der);
        }
    }
}

/// A device's tunnels are made with this certificate.
pub(super) fn tunnel_certificate(device: &DeviceId, der: &[u8]) {
    let used = CertificateUse {
        device: device.clone(),
        usage: CertificateUsage::Tunnel,
        service: None,
    };
    reporting::certificate(used, der);
}

fn refusal_in(report: &FlowResult) -> Option<RejectReason> {
    match &report.ending {
        FlowEnd::Rejected { reason, .. } => {
            Some(RejectReason::named(reason).unwrap_or(RejectReason::Denied))
        }
        FlowEnd::TunnelLost(_) | FlowEnd::NoAnswer => {
            (!report.answered).then_some(RejectReason::CoreUnreachable)
        }
        FlowEnd::Finished
        | FlowEnd::LocalLost(_)
        | FlowEnd::Refused(_)
        | FlowEnd::Aborted(_)
        | FlowEnd::Revoked(_) => None,
    }
}
