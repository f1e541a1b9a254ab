//! One tunnel at the core, from its handshake to its end: flow after flow. Started by
//! [`super::serve`].

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use archive::tap::FlowInfo;
use common::ids::{DeviceId, FlowId};
use net::address::network_prefix;
use net::identity::CertificateInfo;
use net::limiter::{KeyedLimiter, KeyedPermit};
use protocols::protocol::Protocol;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use super::hold::Held;
use super::resume_registry::{ArrivedTunnel, ResumeCommand, ResumeRequest};
use super::services::ResolvedService;
use super::{CoreContext, device_of, report, reverse};
use crate::admission::refusal::{RejectReason, RejectedFlow};
use crate::admission::{AdmittedFlow, FlowGuard};
use crate::drain::Drain;
use crate::firewall::used_sources;
use crate::flow::serve::{
    ConnectError, ConnectTarget, Connected, FinishedFlow, OpenedFlow, Recording, answer_rejected,
    connect_for_peer, reject, serve_opened,
};
use crate::flow::{LocalSide, loops};
use crate::limits::REFUSAL_LINES_MAX;
use crate::reporting::LocalPeer;
use crate::socket::listener::IncomingConnection;
use crate::telemetry;
use crate::tunnel::frame::{FlowNumber, Resume, ResumeKey};
use crate::tunnel::{Tunnel, TunnelError, TunnelRequest, handshake};

/// Performs the handshake. `None` where that is refused or fails.
pub(super) async fn establish(
    shared: Arc<CoreContext>,
    accepted: IncomingConnection,
    handshakes: KeyedLimiter<IpAddr>,
) -> Option<(Box<Tunnel>, Box<CertificateInfo>)> {
    let timeout = shared.timeouts.handshake;
    let Some(_permit) = handshake_permit(&accepted, &handshakes, timeout).await else {
        telemetry::tunnel_refused("NO_HANDSHAKE");
        return None;
    };
    let tls = shared.tls.load_full();
    let source = accepted.source;
    match handshake::accept(accepted.tcp, tls, timeout).await {
        Ok((tunnel, certificate)) => Some((tunnel, Box::new(certificate))),
        Err(error) => {
            telemetry::tunnel_refused("HANDSHAKE");
            report::tunnel_refused(source, &error);
            // The peer's identity is not known before the handshake is complete.
            if let Some(Line { left_out }) = REFUSED.next(source.ip()) {
                let error = common::error::with_causes(&error);
                tracing::info!(%source, error, left_out, "tunnel refused");
            }
            None
        }
    }
}

pub(super) async fn serve(
    shared: &CoreContext,
    tunnel: Box<Tunnel>,
    certificate: &CertificateInfo,
    drain: &Drain,
) {
    telemetry::tunnel_opened();
    if let Err(error) = serve_flows(shared, tunnel, certificate, drain).await {
        tracing::debug!(error = %common::error::with_causes(&error), "tunnel ended");
    }
    telemetry::tunnel_closed();
}

/// Tunnels, by address.
static REFUSED: Repeats<IpAddr> = Repeats::new(REFUSAL_LINES_MAX, REPEATED_LINE_PERIOD);

/// A permit for a handshake, once the peer has sent something: idle connections take none. Peers
/// wait for one, since all devices of an edge may come back at once and have one address. `None`
/// when nothing was sent, or there was no permit in time.
async fn handshake_permit(
    accepted: &IncomingConnection,
    handshakes: &KeyedLimiter<IpAddr>,
    timeout: Duration,
) -> Option<KeyedPermit<IpAddr>> {
    let permit = async {
        accepted.tcp.readable().await.ok()?;
        let network = network_prefix(accepted.source.ip());
        handshakes.acquire(network).await
    };
    tokio::time::timeout(timeout, permit).await.ok()?
}

/// Flow after flow, as long as each leaves the tunnel usable.
async fn serve_flows(
    shared: &CoreContext,
    mut tunnel: Box<Tunnel>,
    certificate: &CertificateInfo,
    drain: &Drain,
) -> Result<(), TunnelError> {
    let mut goaway_sent = false;
    loop {
        let (number, open) = tokio::select! {
            request = tunnel.next_request() => match request? {
                TunnelRequest::Flow(number, open) => (number, *open),
                TunnelRequest::Offer(service) => {
                    // Boxed: most tunnels never come here, and each one's task would have room.
                    let offer = reverse::serve_offer(shared, tunnel, certificate, service, drain);
                    return Box::pin(offer).await;
                }
                TunnelRequest::Resume(number, resume) => {
                    match hand_over(shared, certificate, tunnel, number, resume)? {
                        Some(unwanted) => tunnel = unwanted,
                        None => return Ok(()),
                    }
                    continue;
                }
                TunnelRequest::End(number, flow, key) => {
                    // The answer is the same whether there was such a flow.
                    drop(command_flow(shared, certificate, flow, &key, ResumeCommand::End));
                    reject(&mut tunnel, number, RejectReason::FlowUnknown)?;
                    continue;
                }
            },
            () = drain.started(), if !goaway_sent => {
                goaway_sent = true;
                tunnel.go_away()?;
                continue;
            }
        };
        let opened = OpenedFlow::new(tunnel, number, open);
        let task = drain.track();
        // Boxed: an idle tunnel has no flow.
        let served = Box::pin(serve_flow(shared, certificate, opened, drain)).await;
        drop(task);
        tunnel = match served {
            Ok(finished) => match finished.leave(LocalSide::Upstream).usable() {
                Some(tunnel) => tunnel,
                None => return Ok(()),
            },
            Err(rejected) => answer_rejected(rejected, certificate.id.id())?,
        };
    }
}

/// Serves a flow that the edge has opened, to its end.
async fn serve_flow(
    shared: &CoreContext,
    certificate: &CertificateInfo,
    mut opened: Box<OpenedFlow>,
    drain: &Drain,
) -> Result<FinishedFlow, RejectedFlow<Box<OpenedFlow>>> {
    let (device, admitted, service) = match admit(shared, certificate, &mut opened) {
        Ok(admitted) => admitted,
        Err(reason) => {
            if let Some(device) = device_of(certificate) {
                report::not_admitted(&shared.services, &device, &opened.open, reason);
            }
            let connection = opened;
            return Err(RejectedFlow { reason, connection });
        }
    };
    // Before the connection is made: an edge that loses the tunnel meanwhile has sent the device's
    // bytes already.
    let mut resumable = shared.resumable.register(&device, &opened.open);
    let recording = Recording {
        info: FlowInfo {
            incarnations: shared.later_incarnations(&mut opened.tunnel),
            ..opened.info(&device)
        },
        taps: &*shared.taps,
        core: None,
        side: LocalSide::Upstream,
        peer: LocalPeer::Server(Arc::clone(&service.service)),
    };
    let info = &recording.info;
    let guard = &admitted.guard;
    // Boxed: it needs more memory than forwarding, which lasts longer.
    let connected = Box::pin(connect(shared, &service, info, &mut opened, guard, drain)).await;
    serve_opened(admitted, opened, connected, &recording, &mut resumable).await
}

/// Whose flow it is, says the certificate of the tunnel. That must still be valid at every OPEN;
/// flows that are already open outlive it.
fn admit(
    shared: &CoreContext,
    certificate: &CertificateInfo,
    opened: &mut OpenedFlow,
) -> Result<(DeviceId, AdmittedFlow, ResolvedService), RejectReason> {
    let device = device_of(certificate).ok_or(RejectReason::Denied)?;
    if certificate.is_expired(sys::clock::wall_ms()) {
        return Err(RejectReason::CertificateExpired);
    }
    let open = &opened.open;
    let find_service = || shared.services.find(&device, open);
    let admission = &shared.admission;
    let admitted = admission.admit(&device, &open.service, open.protocol, find_service);
    let (admitted, service) = admitted?;
    opened.tunnel.admit(&admitted.guard)?;
    admitted.guard.set_version(service.service.version);
    Ok((device, admitted, service))
}

/// Connects to the service. If that is down, the data of a device that has left waits for it.
async fn connect(
    shared: &CoreContext,
    service: &ResolvedService,
    info: &FlowInfo,
    opened: &mut OpenedFlow,
    guard: &FlowGuard,
    drain: &Drain,
) -> Connected {
    let OpenedFlow { tunnel, open, .. } = opened;
    let loop_check = loops::check(&info.device, &info.service, open.source);
    let target = || ConnectTarget {
        udp: service.session_options(&info.device, open, drain),
        ..service.target(open, shared.timeouts.upstream_connect, loop_check)
    };
    let failed = |failure| report::not_connected(&info.device, open, failure);
    let mut connected = connect_for_peer(target(), tunnel, guard, failed).await;
    if let Err(ConnectError::Rejected(reason)) = connected
        && may_hold(reason, open.protocol)
    {
        let held = Held {
            taps: &*shared.taps,
            info: info.clone(),
            number: opened.number,
            reached: &service.reached,
        };
        // Boxed: few flows make this call.
        connected = Box::pin(held.connect(target, tunnel, guard, reason)).await;
        opened.is_answered = connected.is_ok();
    }
    if let Ok(server) = &connected {
        report::connected(info, server);
        service.reached.notify_waiters();

        if let Some(source) = opened
            .open
            .source
            .filter(|_| service.service.preserve_source)
            && let Some(server) = server.peer_addr()
        {
            used_sources::add(&info.device, &service.service, source, server);
        }
    }
    connected.map(Box::new).map_err(Box::new)
}

/// Whether a device may have left before it learns of this rejection. One that always waits for an
/// answer learns of it at once.
fn may_hold(reason: RejectReason, protocol: Protocol) -> bool {
    let is_down = matches!(
        reason,
        RejectReason::UpstreamRefused | RejectReason::UpstreamUnreachable
    );
    is_down && !protocol.awaits_answer() && !protocol.is_udp()
}

/// Hands the tunnel to the flow that resumes on it; returns the tunnel when there is none.
fn hand_over(
    shared: &CoreContext,
    certificate: &CertificateInfo,
    tunnel: Box<Tunnel>,
    number: FlowNumber,
    resume: Resume,
) -> Result<Option<Box<Tunnel>>, TunnelError> {
    let arrived = Box::new(ArrivedTunnel {
        tunnel,
        number,
        delivered: resume.offset,
    });
    match command_flow(
        shared,
        certificate,
        resume.flow,
        &resume.key,
        ResumeCommand::Resume(arrived),
    ) {
        Ok(()) | Err((ResumeCommand::End, _)) => Ok(None),
        Err((ResumeCommand::Resume(arrived), reason)) => {
            let mut tunnel = arrived.tunnel;
            reject(&mut tunnel, number, reason)?;
            Ok(Some(tunnel))
        }
    }
}

/// Hands a command of the edge to the flow that it is for.
fn command_flow(
    shared: &CoreContext,
    certificate: &CertificateInfo,
    flow: FlowId,
    key: &ResumeKey,
    command: ResumeCommand,
) -> Result<(), (ResumeCommand, RejectReason)> {
    match &device_of(certificate) {
        Some(device) => {
            let request = ResumeRequest { device, flow, key };
            shared.resumable.send(&request, command)
        }
        None => Err((command, RejectReason::FlowUnknown)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn future_size<A, B, C, D, F>(_function: impl Fn(A, B, C, D) -> F) -> usize {
        size_of::<F>()
    }

    /// Every tunnel holds it, for as long as its flows last.
    #[test]
    fn a_tunnel_s_task_needs_little_room() {
        assert!(future_size(serve) <= 384, "{} bytes", future_size(serve));
    }

    /// Every flow holds it, for as long as it lasts.
    #[test]
    fn the_future_of_a_flow_is_small() {
        let size = future_size(serve_flow);
        assert!(size <= 1_472, "{size} bytes");
    }
}
