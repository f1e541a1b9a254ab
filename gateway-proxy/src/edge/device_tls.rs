//! Ends a device's own TLS, where its route says that it may speak it. Called once the flow is
//! admitted, and before it is opened: no handshake is made for a device that may not be served, and
//! no tunnel waits for a device that does not finish one.

use std::net::{IpAddr, SocketAddr};
use std::ops::ControlFlow;
use std::sync::Arc;

use common::ids::{DeviceId, ServiceName};
use protocols::protocol::Protocol;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use super::{DeviceConnection, report};
use crate::admission::FlowGuard;
use crate::admission::refusal::RejectReason;
use crate::config::Route;
use crate::flow::reject::FirstBytes;
use crate::limits::REFUSAL_LINES_MAX;
use crate::socket::tls::device::{DetectedTls, DeviceTlsAcceptor, DeviceTlsError, detect};
use crate::telemetry;

/// Makes the handshake, for as long as the device may be served. With enforced rules the stream
/// has to be understood, so that TLS which is too old is refused. Breaks after a port check, which
/// is neither a flow nor a refusal.
pub(super) async fn secure(
    connection: &mut DeviceConnection,
    route: &Route,
    guard: &FlowGuard,
    acceptor: &Arc<DeviceTlsAcceptor>,
) -> Result<ControlFlow<()>, RejectReason> {
    static FAILED: Repeats<DeviceId> = Repeats::new(REFUSAL_LINES_MAX, REPEATED_LINE_PERIOD);
    let device = &route.device;
    let is_enforced = route.rules.is_some() && route.audit.is_none();
    let received = tokio::select! {
        biased;
        denied = guard.stopped() => return Err(denied.into()),
        received = detect(connection.local.tcp(), acceptor) => received,
    };
    match received {
        Ok(DetectedTls::Weak(offer)) if is_enforced => {
            let tls = offer.as_str();
            if let Some(Line { left_out }) = FAILED.next(device.clone()) {
                tracing::info!(%device, tls, left_out, "TLS of the device too old for the rules \
                    of its route: its content cannot be checked");
            }
            let detail =
                format!("it offers no newer TLS than {tls}, in which `allow` sees nothing");
            connection.detail = Some(detail.into());
            return Err(RejectReason::DeviceTls);
        }
        Ok(DetectedTls::Tls(tls)) => {
            telemetry::device_tls(tls.version(), "terminated");
            report::certificates(route, &tls);
            connection.local.secure(tls);
        }
        // Counted where it passes.
        Ok(DetectedTls::Weak(_)) => pass_through(connection, device),
        Ok(DetectedTls::Plain) => telemetry::device_tls("none", "carried"),
        Ok(DetectedTls::Silent) => {
            if let Err(error) = connection.local.reregister() {
                tracing::info!(%device, %error, "connection of the device cannot be registered \
                    with the runtime");
                return Err(RejectReason::Overloaded);
            }
            telemetry::device_tls("none", "carried");
        }
        Err(DeviceTlsError::PortCheck) => {
            log_port_check(route, connection.source);
            return Ok(ControlFlow::Break(()));
        }
        Err(error) => {
            let error = common::error::with_causes(&error);
            if let Some(Line { left_out }) = FAILED.next(device.clone()) {
                tracing::info!(%device, error, left_out, "TLS of the device not usable");
            }
            connection.detail = Some(error.into());
            return Err(RejectReason::DeviceTls);
        }
    }
    Ok(ControlFlow::Continue(()))
}

/// A load balancer checks the port every second.
fn log_port_check(route: &Route, source: SocketAddr) {
    type Key = (DeviceId, ServiceName, IpAddr);
    static CHECKED: Repeats<Key> = Repeats::new(1, REPEATED_LINE_PERIOD);
    let device = &route.device;
    let service = &route.service;
    if let Some(Line { left_out }) = CHECKED.next((device.clone(), service.clone(), source.ip())) {
        tracing::info!(%device, %service, %source, left_out,
            "connection ended before its first byte");
    }
}

/// The server ends the TLS session. The gateways cannot read it, and add nothing to it.
fn pass_through(connection: &mut DeviceConnection, device: &DeviceId) {
    connection.protocol = Protocol::Tls;
    connection.first_bytes = FirstBytes::new(Protocol::Tls, device);
}
