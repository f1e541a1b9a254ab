//! Forwards a device's connection through a tunnel to a core. Called for each connection by the
//! [listener](super::listener).

mod attempts;

use std::io;
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::pin::Pin;
use std::sync::Arc;

use archive::tap::FlowInfo;
use collector_api::refusal::RefusalReason;
use common::ids::FlowId;
use sys::log::Line;

use super::core_selector::CoreSelector;
use super::device_tls::secure;
use super::hold::Hold;
use super::{DeviceConnection, EdgeContext, plaintext, report};
use crate::admission::refusal::{RejectReason, flow_refused, refusal_line};
use crate::admission::{Admission, FlowGuard};
use crate::config::Route;
use crate::flow::registry::FlowRecord;
use crate::flow::reject::{FirstBytes, Rejecter};
use crate::flow::{FlowEnd, FlowResult};
use crate::memory::MemoryReservation;
use crate::reporting::{self, LocalPeer};
use crate::socket::filter::FilteredReader;
use crate::socket::listener::IncomingConnection;
use crate::socket::tls::device::DeviceTlsAcceptor;
use crate::socket::{LocalConnection, LocalOptions};
use crate::telemetry;
use crate::tunnel::frame::{FlowNumber, Open, ResumeKey};

pub(super) struct ForwardToCore {
    route: Arc<Route>,
    admission: Admission,
    /// Where the device's own TLS ends, if it may speak any.
    acceptor: Option<Arc<DeviceTlsAcceptor>>,
    cores: CoreSelector,
    rejecter: Rejecter,
}

/// Informs a device that its connection is rejected, and ends the connection.
type Rejection<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

impl ForwardToCore {
    pub(super) fn new(
        shared: &EdgeContext,
        route: Arc<Route>,
        cores: CoreSelector,
        acceptor: Option<Arc<DeviceTlsAcceptor>>,
    ) -> Self {
        Self {
            route,
            admission: shared.admission.clone(),
            acceptor,
            cores,
            rejecter: shared.rejecter.clone(),
        }
    }

    pub(super) fn route(&self) -> &Route {
        &self.route
    }

    /// Whether orders, policies and limits permit another flow now.
    pub(super) fn would_admit(&self) -> bool {
        let route = &self.route;
        self.admission
            .admit(&route.device, &route.service, route.protocol, || Ok(()))
            .is_ok()
    }

    /// A connection of this route. Boxed: a future has the memory for each argument twice.
    pub(super) fn prepare_connection(&self, accepted: IncomingConnection) -> Box<DeviceConnection> {
        let options = LocalOptions::new(self.route.protocol, self.route.user_timeout);
        let local = LocalConnection::accepted(accepted.tcp).with(options);
        self.prepare(local, accepted.source, accepted.destination)
    }

    pub(super) fn prepare(
        &self,
        local: LocalConnection,
        source: SocketAddr,
        destination: Option<SocketAddr>,
    ) -> Box<DeviceConnection> {
        let route = &self.route;
        Box::new(DeviceConnection {
            destination,
            source,
            local,
            protocol: route.protocol,
            first_bytes: FirstBytes::new(route.protocol, &route.device),
            detail: None,
        })
    }

    /// Forwards a connection to its end, or rejects it.
    pub(super) async fn serve(&self, connection: Box<DeviceConnection>) {
        let route = &self.route;
        // Before the connection, and so dropped after it, also when the task is dropped.
        let admitted = self
            .admission
            .admit(&route.device, &route.service, route.protocol, || Ok(()));
        let mut connection = connection;
        let ended = match &admitted {
            Ok((admitted, ())) => self.forward(&mut connection, &admitted.guard).await,
            Err(reason) => Err(self.report_refusal(&mut connection, *reason)),
        };
        let rejection = self.end(ended, *connection);
        // Nothing is forwarded any more, so an order need not wait until a rejection is sent.
        drop(admitted);
        if let Some(rejection) = rejection {
            rejection.await;
        }
    }

    /// Ends the device's connection, or returns what informs the device of a rejection first.
    fn end(
        &self,
        ended: Result<FlowResult, RejectReason>,
        connection: DeviceConnection,
    ) -> Option<Rejection<'_>> {
        let route = &self.route;
        let local = connection.local;
        let reason = match ended {
            Err(reason) => {
                flow_refused(reason);
                if let Some(Line { left_out }) = refusal_line(route.device.as_str(), reason) {
                    tracing::info!(device = %route.device, service = %route.service,
                        source = %connection.source, %reason, left_out,
                        "connection of the device refused");
                }
                reason
            }
            Ok(FlowResult {
                ending: FlowEnd::Rejected { reason, .. },
                ..
            }) => RejectReason::named(&reason)?,
            Ok(FlowResult {
                ending: FlowEnd::Refused(_),
                ..
            }) => return Some(Box::pin(self.rejecter.reject_filtered(local))),
            Ok(ended) => {
                ended.end(local);
                return None;
            }
        };
        let refusal = self.rejecter.refuse(local, connection.first_bytes, reason);
        Some(Box::pin(refusal))
    }

    /// Reports a connection that is refused before it is offered to a core.
    fn report_refusal(
        &self,
        connection: &mut DeviceConnection,
        reason: RejectReason,
    ) -> RejectReason {
        report::refused(&self.route, connection, reason);
        reason
    }

    /// Accepts the device's TLS, where the route has it. Breaks after a port check.
    async fn secure(
        &self,
        connection: &mut DeviceConnection,
        guard: &FlowGuard,
    ) -> Result<ControlFlow<()>, RejectReason> {
        let Some(acceptor) = &self.acceptor else {
            return Ok(ControlFlow::Continue(()));
        };
        // Boxed: the flow's task would otherwise reserve the memory of a handshake for as long as
        // it lasts.
        let secured = Box::pin(secure(connection, &self.route, guard, acceptor)).await;
        secured.map_err(|reason| self.report_refusal(connection, reason))
    }

    /// Opens the flow, in plain text where that is the last resort, and forwards it to its end. One
    /// that is refused for now is offered again where its device has left already.
    async fn forward(
        &self,
        connection: &mut DeviceConnection,
        guard: &FlowGuard,
    ) -> Result<FlowResult, RejectReason> {
        guard.set_version(self.route.version);
        if self.secure(connection, guard).await?.is_break() {
            let ending = FlowEnd::LocalLost(io::ErrorKind::UnexpectedEof.into());
            return Ok(FlowResult::not_opened(FlowNumber::CONNECTION, ending));
        }
        let mut open = self.open_frame(connection);
        let record = self.begin_record(connection, &open, guard)?;
        let mut hold = Hold::new(record.info(), guard);
        let ended = loop {
            let opened = self.open(connection, &record, &mut open, guard).await;
            // Boxed: the flow's task would reserve memory for it while the flow is forwarded.
            let next = self.after_offer(opened, connection, &record, guard, &mut hold);
            if let ControlFlow::Break(ended) = Box::pin(next).await {
                break ended;
            }
        };
        hold.over(&ended, &mut connection.local);
        ended.inspect(|ended| record.end(ended))
    }

    fn open_frame(&self, connection: &DeviceConnection) -> Open {
        Open {
            flow: FlowId::random(),
            service: self.route.service.clone(),
            protocol: connection.protocol,
            source: Some(connection.source),
            destination: connection.destination,
            key: ResumeKey::random(),
            replay_kib: self.route.replay_kib,
        }
    }

    /// Applies the route's rules to the connection, and begins the flow's record.
    fn begin_record(
        &self,
        connection: &mut DeviceConnection,
        open: &Open,
        guard: &FlowGuard,
    ) -> Result<FlowRecord, RejectReason> {
        let info = FlowInfo {
            flow: open.flow,
            device: self.route.device.clone(),
            protocol: open.protocol,
            service: open.service.clone(),
            incarnations: None,
        };
        if let Some(rules) = &self.route.rules {
            let share = MemoryReservation::of(guard.memory());
            let filter = FilteredReader::new(info.clone(), Arc::clone(rules), share);
            match (filter, self.route.audit) {
                (Some(filter), audit) => connection.local.filter_with(filter.audited_as(audit)),
                // TLS that is too old to end here passes unchanged, as it does without rules.
                (None, Some(digest)) => {
                    telemetry::units_audited(&info, OLD_TLS, 1);
                    reporting::audited(&info, digest, (RefusalReason::DeviceTls, OLD_TLS), 1);
                }
                (None, None) => return Err(self.report_refusal(connection, RejectReason::Denied)),
            }
        }
        let peer = LocalPeer::Device {
            ip: connection.source.ip(),
            listen: self.route.listen,
            is_cluster_route: self.route.version.is_some(),
            audit: self.route.audit,
        };
        let tls = connection.local.tls_version();
        Ok(FlowRecord::new(&info, open, peer, tls))
    }

    /// Decides after an offer whether the flow has ended, goes in plain text, or is offered again.
    async fn after_offer(
        &self,
        opened: Result<FlowResult, RejectReason>,
        connection: &mut DeviceConnection,
        record: &FlowRecord,
        guard: &FlowGuard,
        hold: &mut Hold<'_>,
    ) -> ControlFlow<Result<FlowResult, RejectReason>> {
        let ended = self.or_plaintext(opened, connection, record, guard).await;
        if !hold.has_begun() {
            report::offered(&self.route, connection, &ended);
        }
        // Boxed: few flows wait in this call.
        if hold.concerns(&ended)
            && Box::pin(hold.again(&ended, &mut connection.local, &self.cores)).await
        {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(ended)
        }
    }

    /// Where no core can forward the flow, an order may let it go to its server in plain text.
    async fn or_plaintext(
        &self,
        opened: Result<FlowResult, RejectReason>,
        connection: &mut DeviceConnection,
        record: &FlowRecord,
        guard: &FlowGuard,
    ) -> Result<FlowResult, RejectReason> {
        let Some(server) = &self.route.plain else {
            return opened;
        };
        if !plaintext::has_no_core(&opened) {
            return opened;
        }
        let Ok(plain_guard) = guard.for_plaintext() else {
            return opened;
        };
        // The flow counts once, and is ended by the guard that it checks.
        guard.set_version(None);
        plain_guard.set_version(self.route.version);
        let taps = connection.first_bytes.taps();
        // Boxed: hardly any flow makes this call.
        let ended = Box::pin(plaintext::run(
            &mut connection.local,
            (connection.source, server),
            (record, taps),
            &plain_guard,
        ));
        ended.await.map_err(|failure| {
            guard.set_version(self.route.version);
            connection.detail = Some(failure.detail.into());
            failure.reason
        })
    }
}

/// Why audited rules would have refused a whole connection.
const OLD_TLS: &str = "old_tls";

#[cfg(test)]
mod tests {
    use super::*;

    fn future_size<A, B, F>(_function: impl Fn(A, B) -> F) -> usize {
        size_of::<F>()
    }

    /// Every flow has it, for as long as it lasts.
    #[test]
    fn a_flow_s_task_needs_little_room() {
        let size = future_size(ForwardToCore::serve);
        assert!(size <= 1_792, "{size} bytes");
    }
}
