//! Flows towards devices: the core listens for servers, and opens flows on a tunnel that the
//! device's edge has offered. DICOM needs it: a server that sends images back, or commits to store
//! them, connects to the device by itself.
//!
//! ```text
//!  server ──▶ listener ──▶ admission ──▶ offers ──▶ a tunnel's task: OPEN ──▶ edge
//! ```

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use archive::tap::FlowInfo;
use common::ids::{FlowId, ServiceName};
use net::identity::CertificateInfo;
use sys::log::Line;
use tokio::time::Instant;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::reverse_tunnels::{EdgeKey, OfferError, ServerFlow, TunnelOffer};
use super::{CoreContext, device_of, report};
use crate::admission::refusal::{RejectReason, flow_refused, refusal_line};
use crate::config::ReverseListener;
use crate::delivery::{Cause, PathUse};
use crate::drain::Drain;
use crate::flow::registry::FlowRecord;
use crate::flow::reject::FirstBytes;
use crate::flow::serve::{ConnectError, Recording, forward, not_opened};
use crate::flow::{FlowEnd, FlowParts, LocalSide};
use crate::limits::{OFFER_FAILOVER_TIMEOUT, OFFER_IDLE_TIMEOUT, UNANSWERED_TIME_MIN};
use crate::reporting::LocalPeer;
use crate::socket::listener::{self, Listener};
use crate::socket::{LocalConnection, LocalOptions};
use crate::tunnel::frame::{ControlFrame, FlowNumber, Open, ResumeKey};
use crate::tunnel::receive::OpenResponse;
use crate::tunnel::{Tunnel, TunnelError};

/// Accepts a server's connections on one data thread until the gateway drains.
pub async fn listen(
    shared: CoreContext,
    reverse: Arc<ReverseListener>,
    listener: Listener,
    drain: Drain,
) {
    loop {
        let accepted = tokio::select! {
            accepted = listener.next() => accepted,
            () = drain.started() => break,
        };
        if !reverse.from.contains(accepted.source.ip()) {
            refuse_source(&shared, &reverse, accepted.source.ip());
            listener::reset_denied(accepted, Some((&reverse.device, &reverse.service)));
            continue;
        }
        let shared = shared.clone();
        let reverse = Arc::clone(&reverse);
        let task = drain.track();
        let drain = drain.clone();
        let options = LocalOptions::new(reverse.protocol, reverse.user_timeout);
        let local = LocalConnection::accepted(accepted.tcp).with(options);
        let accepted = (local, accepted.source, accepted.destination);
        // Owned by the runtime; ends when the connection is handed over or rejected.
        sys::task::spawn_connection("reverse flow", async move {
            open_flow(&shared, &reverse, accepted, task, &drain).await;
        });
    }
}

/// Reports an address that the listener does not permit.
pub(super) fn refuse_source(shared: &CoreContext, reverse: &ReverseListener, source: IpAddr) {
    report::server_not_permitted(reverse, source);
    if let Some(tracker) = shared.offers.tracker(&reverse.device, &reverse.service) {
        tracker.source_refused(source);
    }
}

/// Finds a tunnel for a server's connection. The edge checks its own side at every OPEN.
pub(super) async fn open_flow(
    shared: &CoreContext,
    reverse: &ReverseListener,
    (local, source, destination): (LocalConnection, SocketAddr, Option<SocketAddr>),
    task: TaskTrackerToken,
    drain: &Drain,
) {
    let open = Open {
        flow: FlowId::random(),
        service: reverse.service.clone(),
        protocol: reverse.protocol,
        source: Some(source),
        destination,
        key: ResumeKey::random(),
        replay_kib: reverse.replay_kib,
        has_other_cores: false,
    };
    let info = FlowInfo {
        flow: open.flow,
        device: reverse.device.clone(),
        protocol: open.protocol,
        service: open.service.clone(),
        incarnations: None,
    };
    let began = sys::clock::monotonic();
    if let Some(tracker) = shared.offers.tracker(&info.device, &info.service) {
        tracker.source_accepted(source);
    }

    let admission = &shared.admission;
    let admitted = admission.admit(&info.device, &info.service, info.protocol, || Ok(()));
    match admitted {
        Ok((admitted, ())) => {
            let request = Box::new(ServerFlow {
                local,
                open,
                info,
                began,
                until: Instant::now() + shared.timeouts.offer,
                refused_by: Vec::new(),
                refusal: None,
                failover_timeout: OFFER_FAILOVER_TIMEOUT,
                admitted,
                task,
            });
            dispatch(shared, request, drain).await;
        }
        Err(reason) => {
            record_failure(shared, &info, reason.into(), began);
            reject(shared, local, (&open, info), task, reason);
        }
    }
}

/// Waits on an offered tunnel for flows, and forwards one after the other as long as each leaves
/// the tunnel usable.
pub(super) async fn serve_offer(
    shared: &CoreContext,
    mut tunnel: Box<Tunnel>,
    certificate: &CertificateInfo,
    service: ServiceName,
    drain: &Drain,
) -> Result<(), TunnelError> {
    // The offers of a refused edge would delay the flows that another edge of its group can serve.
    let is_refused = shared.admission.devices.refuses_edge(&*tunnel.lineage()?);
    let Some(device) = device_of(certificate).filter(|_| !is_refused) else {
        tunnel.abort(FlowNumber::CONNECTION, RejectReason::Denied.as_str());
        return Ok(());
    };
    let key = EdgeKey {
        spki_sha256: certificate.spki_sha256,
        address: tunnel.tcp().peer_addr().ok().map(|peer| peer.ip()),
    };
    loop {
        let mut offered = match shared.offers.offer(&device, &service, key) {
            Ok(offered) => offered,
            Err(why) => {
                tracing::info!(%device, %service, ?why, "offered tunnel not accepted");
                let reason = match why {
                    OfferError::NoListener => RejectReason::ServiceUnknown,
                    OfferError::Enough => RejectReason::Overloaded,
                };
                tunnel.abort(FlowNumber::CONNECTION, reason.as_str());
                return Ok(());
            }
        };
        let request = match wait(&mut tunnel, &mut offered, drain).await {
            Ok(Some(request)) => request,
            // Its listener was removed: the next offer is answered with that.
            Ok(None) if !drain.has_started() => continue,
            over => {
                // A connection may have been given to the tunnel while it ended.
                offered.request.close();
                if let Ok(request) = offered.request.try_recv() {
                    find_another(shared, request, drain);
                }
                return over.map(drop);
            }
        };
        if shared.admission.devices.is_too_old(certificate, &device) {
            // The edge has made others, under the renewed certificate.
            tunnel.close();
            find_another(shared, request, drain);
            return Ok(());
        }
        let Some(request) = move_to_current_runtime(request) else {
            continue;
        };
        let Some(usable) = serve(shared, tunnel, key, request, drain).await else {
            return Ok(());
        };
        tunnel = usable;
    }
}

/// Waits on an idle tunnel for a connection. `None` at a drain.
async fn wait(
    tunnel: &mut Tunnel,
    offered: &mut TunnelOffer,
    drain: &Drain,
) -> Result<Option<Box<ServerFlow>>, TunnelError> {
    loop {
        tokio::select! {
            request = &mut offered.request => return Ok(request.ok()),
            read = tokio::time::timeout(OFFER_IDLE_TIMEOUT, tunnel.read_more()) => match read {
                Ok(read) => read?,
                // A live edge sends a PING more often than that.
                Err(_) => return Err(std::io::Error::from(std::io::ErrorKind::TimedOut).into()),
            },
            () = drain.started() => {
                tunnel.go_away()?;
                std::future::poll_fn(|context| tunnel.poll_flush(context)).await?;
                return Ok(None);
            }
        }
        offered.mark_active();
    }
}

/// Moves a connection to the thread of the tunnel that it was given to: its flow belongs to that
/// thread from now on. `None` when it was reset by that.
fn move_to_current_runtime(request: Box<ServerFlow>) -> Option<Box<ServerFlow>> {
    let request = *request;
    match request.local.move_to_current_runtime() {
        Ok(local) => Some(Box::new(ServerFlow { local, ..request })),
        Err(error) => {
            not_opened(
                &request.info,
                &request.open,
                FlowNumber::CONNECTION,
                FlowEnd::LocalLost(error),
            );
            None
        }
    }
}

/// Opens the flow and forwards it to its end; returns the tunnel when it can carry another.
async fn serve(
    shared: &CoreContext,
    mut tunnel: Box<Tunnel>,
    key: EdgeKey,
    mut request: Box<ServerFlow>,
    drain: &Drain,
) -> Option<Box<Tunnel>> {
    if let Err(unwanted) = request.check() {
        abandon(shared, &request, unwanted);
        return Some(tunnel);
    }
    // Where the edge is revoked, or no longer serves the device, another one may.
    if tunnel.admit(&request.admitted.guard).is_err() {
        tunnel.close();
        find_another(shared, request, drain);
        return None;
    }
    request.info.incarnations = shared.later_incarnations(&mut tunnel);
    let Some(number) = tunnel.inbox.begin() else {
        tunnel.close();
        find_another(shared, request, drain);
        return None;
    };
    let opened_at = Instant::now();
    let answered = tokio::select! {
        biased;
        denied = request.admitted.guard.stopped() => Err(FlowEnd::Revoked(denied)),
        error = request.local.reset_by_peer() => Err(FlowEnd::LocalLost(error)),
        answered = open(shared, &mut tunnel, key, number, &request) => Ok(answered),
    };
    match answered {
        Err(unwanted) => {
            tunnel.abort(number, unwanted.abort_reason(LocalSide::Upstream));
            abandon(shared, &request, unwanted);
            None
        }
        Ok(Ok(OpenResponse::Accepted)) => run(shared, tunnel, number, request).await,
        Ok(Ok(OpenResponse::Rejected { reason, .. })) => {
            tunnel.inbox.end();
            let reason = RejectReason::named(&reason).unwrap_or(RejectReason::Denied);
            after_refusal(shared, request, key, reason, drain);
            Some(tunnel)
        }
        Ok(Err(error)) => {
            tracing::info!(flow = %request.open.flow, error = %common::error::with_causes(&error),
                "offered tunnel was dead");
            tunnel.abort(number, "ABORTED");
            shared
                .offers
                .demote(&request.info.device, &request.info.service, key);
            if request.failover_timeout <= opened_at.elapsed() {
                request.failover_timeout *= 2;
            }
            find_another(shared, request, drain);
            None
        }
    }
}

/// Tries another edge of the group, which may have what this one lacks: a lease, or a path to the
/// device. A refusal by an order or a policy is final.
fn after_refusal(
    shared: &CoreContext,
    mut request: Box<ServerFlow>,
    key: EdgeKey,
    reason: RejectReason,
    drain: &Drain,
) {
    if !reason.is_retryable() {
        return reject_flow(shared, *request, reason);
    }

    shared
        .offers
        .demote(&request.info.device, &request.info.service, key);
    request.refused_by.push(key);
    request.refusal = Some(reason);
    find_another(shared, request, drain);
}

/// Sends OPEN to the edge, and waits for its answer, as long as the server may wait and at least as
/// long as an edge may take. Nothing of the server's is read meanwhile, so that a rejected
/// connection has lost nothing.
async fn open(
    shared: &CoreContext,
    tunnel: &mut Tunnel,
    key: EdgeKey,
    number: FlowNumber,
    request: &ServerFlow,
) -> Result<OpenResponse, TunnelError> {
    tunnel.queue(number, &ControlFrame::Open(request.open.clone()))?;
    let answer = tunnel.answer_of_peer();
    let until = request
        .until
        .max(Instant::now() + shared.timeouts.offer_answer);
    let answered = tokio::select! {
        biased;
        answered = tokio::time::timeout_at(until, answer) => answered.ok(),
        () = superseded(shared, request, key) => None,
    };
    answered.unwrap_or_else(|| Err(std::io::Error::from(std::io::ErrorKind::TimedOut).into()))
}

/// Returns when the edge is late, and another edge could take the flow. The offers of an edge that
/// is off or frozen look alive for [`OFFER_IDLE_TIMEOUT`], and those of one without a cable to the
/// devices for ever.
async fn superseded(shared: &CoreContext, request: &ServerFlow, key: EdgeKey) {
    loop {
        tokio::time::sleep(request.failover_timeout).await;
        if shared.offers.has_other_edge(request, key) {
            return;
        }
    }
}

/// Forwards a flow that the edge has accepted to its end; returns the tunnel when it can carry
/// another.
async fn run(
    shared: &CoreContext,
    tunnel: Box<Tunnel>,
    number: FlowNumber,
    request: Box<ServerFlow>,
) -> Option<Box<Tunnel>> {
    // What lets the flow pass is dropped last, also when this task is dropped.
    let ServerFlow {
        admitted,
        mut local,
        open,
        info,
        ..
    } = *request;
    let mut tunnel = tunnel;
    let mut resumable = shared.resumable.register(&info.device, &open);
    let peer = LocalPeer::ConnectingServer(open.source.map(|source| source.ip()));
    let record = FlowRecord::new(&info, &open, peer.clone(), local.tls_version());
    let recording = Recording {
        info,
        taps: &*shared.taps,
        core: None,
        side: LocalSide::Upstream,
        peer,
    };

    // An edge accepts a connection only when it has reached the device.
    let tracker = shared.offers.tracker(&recording.info.device, &open.service);
    let mut path = tracker.map(|tracker| PathUse::new(&tracker, 0));
    path.iter_mut().for_each(|path| path.accepted(true));

    let parts = FlowParts {
        local: &mut local,
        tunnel: &mut tunnel,
        number,
        guard: &admitted.guard,
        replay_kib: open.replay_kib,
        next_tunnel: &mut resumable,
        path: path.as_deref_mut(),
    };
    let report = forward(parts, record, &recording).await;
    let usable = report.leave(tunnel, LocalSide::Upstream).usable();
    report.end(local);
    drop(admitted);
    usable
}

/// Finds another tunnel for a connection whose last one has failed, in a task of its own: the task
/// of the tunnel may end here. Nothing of the connection was read.
fn find_another(shared: &CoreContext, mut request: Box<ServerFlow>, drain: &Drain) {
    // An edge may have connected to the device on the last tunnel. It must not take this flow for
    // that one.
    request.open.key = ResumeKey::random();
    let shared = shared.clone();
    let drain = drain.clone();
    // Owned by the runtime; ends when the connection is handed over or refused.
    sys::task::spawn_connection("reverse flow", async move {
        dispatch(&shared, request, &drain).await;
    });
}

/// Gives a connection to a tunnel, or ends it.
async fn dispatch(shared: &CoreContext, request: Box<ServerFlow>, drain: &Drain) {
    match shared.offers.take(request, drain).await {
        Ok(()) => {}
        Err((request, ConnectError::Rejected(reason))) => reject_flow(shared, *request, reason),
        Err((request, ConnectError::Abandoned(ending))) => {
            abandon(shared, &request, ending);
        }
    }
}

fn record_failure(shared: &CoreContext, info: &FlowInfo, cause: Cause, began: std::time::Instant) {
    if let Some(tracker) = shared.offers.tracker(&info.device, &info.service) {
        tracker.failed(cause, began);
    }
}

fn abandon(shared: &CoreContext, request: &ServerFlow, ending: FlowEnd) {
    if matches!(ending, FlowEnd::LocalLost(_)) && request.began.elapsed() >= UNANSWERED_TIME_MIN {
        record_failure(shared, &request.info, Cause::NO_ANSWER, request.began);
    }
    not_opened(&request.info, &request.open, FlowNumber::CONNECTION, ending);
}

fn reject_flow(shared: &CoreContext, request: ServerFlow, reason: RejectReason) {
    record_failure(shared, &request.info, reason.into(), request.began);
    let ServerFlow {
        local,
        open,
        info,
        admitted,
        task,
        ..
    } = request;
    // Nothing is forwarded any more.
    drop(admitted);
    reject(shared, local, (&open, info), task, reason);
}

/// Rejects a server's connection in a task of its own: a peer may be slow, and neither a tunnel nor
/// an order waits for it.
fn reject(
    shared: &CoreContext,
    local: LocalConnection,
    (open, info): (&Open, FlowInfo),
    task: TaskTrackerToken,
    reason: RejectReason,
) {
    flow_refused(reason);
    report::server_refused(&info.device, open, reason);
    if let Some(Line { left_out }) = refusal_line(info.device.as_str(), reason) {
        let source = open.source.map(tracing::field::display);
        tracing::info!(flow = %open.flow, device = %info.device, service = %info.service, source,
            %reason, left_out, "connection of a server to a device refused");
    }
    let rejecter = shared.rejecter.clone();
    // Owned by the runtime; bounded in number and time by `Rejecter`.
    sys::task::spawn("refusal", async move {
        let first_bytes = FirstBytes::new(info.protocol, &info.device);
        rejecter.refuse(local, first_bytes, reason).await;
        drop(task);
    });
}
