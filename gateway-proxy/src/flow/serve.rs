//! Serves a flow that the peer of a tunnel has opened: at the core towards a service, at the edge
//! towards a device. It connects no longer than its peer waits.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use archive::tap::{FlowInfo, TapFactory};
use common::ids::{DeviceId, GatewayId};
use sys::connect::{first, resolve};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::io::Interest;

use crate::admission::refusal::{RejectReason, RejectedFlow, flow_refused, refusal_line};
use crate::admission::{AdmittedFlow, FlowGuard};
use crate::config::Bounds;
use crate::flow::access_log::{OpenFlowGauge, flow_ended};
use crate::flow::loops::LoopCheck;
use crate::flow::registry::{FlowRecord, log_flow};
use crate::flow::{self, FlowEnd, FlowParts, FlowResult, LocalSide, TunnelReuse, TunnelSource};
use crate::limits::{TRACE_PORT_MIN, TUNNEL_READ_BYTES};
use crate::reporting::LocalPeer;
use crate::socket::return_path::ReturnPath;
use crate::socket::tls::service::ServiceTlsConnector;
use crate::socket::udp::{Session, SessionOptions};
use crate::socket::{self, LocalConnection, LocalOptions, tls};
use crate::telemetry;
use crate::tunnel::frame::{ControlFrame, FlowNumber, Open};
use crate::tunnel::{Tunnel, TunnelError};
use net::address::HostPort;

/// A flow that the peer of a tunnel has opened.
pub(crate) struct OpenedFlow {
    pub(crate) tunnel: Box<Tunnel>,
    pub(crate) number: FlowNumber,
    /// What the peer has requested.
    pub(crate) open: Open,
    /// The peer has its OPEN_OK.
    pub(crate) is_answered: bool,
}

impl OpenedFlow {
    pub(crate) fn new(tunnel: Box<Tunnel>, number: FlowNumber, open: Open) -> Box<Self> {
        Box::new(Self {
            tunnel,
            number,
            open,
            is_answered: false,
        })
    }

    /// Queues OPEN_OK if there is a connection, unless it was sent already.
    fn answer(&mut self, connected: Connected) -> Connected {
        let local = connected?;
        if !self.is_answered {
            let queued = self.tunnel.queue(self.number, &ControlFrame::OpenOk);
            queued.map_err(|error| ConnectError::Abandoned(FlowEnd::TunnelLost(error)))?;
        }
        Ok(local)
    }

    /// For the registry, the log and the archive.
    pub(crate) fn info(&self, device: &DeviceId) -> FlowInfo {
        FlowInfo {
            flow: self.open.flow,
            device: device.clone(),
            protocol: self.open.protocol,
            service: self.open.service.clone(),
            incarnations: None,
        }
    }
}

/// How this gateway forwards and records a flow.
pub(crate) struct Recording<'a> {
    pub(crate) info: FlowInfo,
    pub(crate) taps: &'a dyn TapFactory,
    /// Edge: the core of the flow.
    pub(crate) core: Option<&'a GatewayId>,
    /// Whose the local connection is.
    pub(crate) side: LocalSide,
    /// Who is at its other end.
    pub(crate) peer: LocalPeer,
}

/// The connection that was made for a flow. Boxed: the flow's task would have the memory for it
/// several times, for as long as the flow lasts.
pub(crate) type Connected = Result<Box<LocalConnection>, Box<ConnectError>>;

/// Accepts a flow that the other gateway has opened, and forwards it until it ends.
///
/// `connected` is the result of connecting to the flow's destination: a server at a core gateway, a
/// device at an edge. `next_tunnel` supplies a replacement if the tunnel is lost. A flow that broke
/// off, even while connecting, is an `Ok` whose report says how it ended.
///
/// # Errors
/// The destination was not reached. The error contains the tunnel, on which the caller must send
/// the rejection.
pub(crate) async fn serve_opened(
    // The first argument is dropped last, also when the task is cancelled. So a containment order
    // is confirmed to the KMS only after the flow's connections are closed.
    admitted: AdmittedFlow,
    mut opened: Box<OpenedFlow>,
    connected: Connected,
    recording: &Recording<'_>,
    next_tunnel: &mut dyn TunnelSource,
) -> Result<FinishedFlow, RejectedFlow<Box<OpenedFlow>>> {
    let report = match opened.answer(connected) {
        Ok(mut local) => {
            let peer = recording.peer.clone();
            let tls = local.tls_version();
            let record = FlowRecord::new(&recording.info, &opened.open, peer, tls);
            let parts = FlowParts {
                local: &mut local,
                tunnel: &mut opened.tunnel,
                number: opened.number,
                guard: &admitted.guard,
                replay_kib: opened.open.replay_kib,
                next_tunnel,
                path: None,
            };

            let report = forward(parts, record, recording).await;

            // This closes the connection if its streams are complete, and resets it otherwise.
            report.end(*local);
            report
        }
        Err(error) => match *error {
            ConnectError::Abandoned(ending) => {
                not_opened(&recording.info, &opened.open, opened.number, ending)
            }
            ConnectError::Rejected(reason) => {
                let connection = opened;
                return Err(RejectedFlow { reason, connection });
            }
        },
    };

    // The flow no longer counts against the limits. Its guard lives on until the caller has
    // released or reset the tunnel.
    drop(admitted.permit);
    Ok(FinishedFlow {
        tunnel: opened.tunnel,
        report,
        guard: admitted.guard,
    })
}

/// Forwards an accepted flow in both directions until it ends, and returns how it ended.
///
/// Meanwhile the flow is listed among the gateway's open flows and counted in the metrics. Its
/// bytes are copied to `recording.taps`, which is the archive at a core gateway that has one.
pub(crate) async fn forward(
    parts: FlowParts<'_>,
    record: FlowRecord,
    recording: &Recording<'_>,
) -> FlowResult {
    let taps = recording.taps.flow_opened(record.info());
    let taps = record.open(taps, recording.core);

    // The archive must learn of the flow's end even if this task is cancelled. The flow then counts
    // as incomplete.
    let mut close_in_archive = CloseOnDrop {
        taps: recording.taps,
        info: record.info(),
        complete: false,
    };

    let gauge = OpenFlowGauge::new();
    let report = flow::run_answered(parts, taps, recording.side).await;

    // A flow is complete only if both directions ended with a FIN and were delivered.
    close_in_archive.complete = matches!(report.ending, FlowEnd::Finished);
    drop(close_in_archive);

    gauge.ended(&report);
    record.end(&report);
    report
}

/// Reports that a flow has ended, also when its task is dropped.
struct CloseOnDrop<'a> {
    taps: &'a dyn TapFactory,
    info: &'a FlowInfo,
    complete: bool,
}

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.taps.flow_closed(self.info.flow, self.complete);
    }
}

/// Counts and logs a flow that ended before it was open.
pub(crate) fn not_opened(
    info: &FlowInfo,
    open: &Open,
    number: FlowNumber,
    ending: FlowEnd,
) -> FlowResult {
    flow_ended(&ending);
    let report = FlowResult::not_opened(number, ending);
    log_flow(info, open, &report);
    report
}

pub(crate) struct FinishedFlow {
    /// The tunnel that it ended on.
    tunnel: Box<Tunnel>,
    report: FlowResult,
    /// Dropped once the tunnel is reset, too.
    guard: FlowGuard,
}

impl FinishedFlow {
    /// Leaves the tunnel, and then drops the guard.
    pub(crate) fn leave(self, side: LocalSide) -> TunnelReuse {
        let left = self.report.leave(self.tunnel, side);
        drop(self.guard);
        left
    }
}

/// Counts and logs a rejected flow, and answers its OPEN. Returns the tunnel, which can carry the
/// next flow.
///
/// # Errors
/// The tunnel cannot be used any more.
pub(crate) fn answer_rejected(
    rejected: RejectedFlow<Box<OpenedFlow>>,
    device: &str,
) -> Result<Box<Tunnel>, TunnelError> {
    let RejectedFlow { reason, connection } = rejected;
    let OpenedFlow {
        mut tunnel,
        number,
        open,
        ..
    } = *connection;
    if let Some(Line { left_out }) = refusal_line(device, reason) {
        tracing::info!(flow = %open.flow, %device, service = %open.service, %reason, left_out,
            "flow refused");
    }
    reject(&mut tunnel, number, reason)?;
    Ok(tunnel)
}

/// Answers OPEN or RESUME with a rejection; the tunnel can carry the next flow.
///
/// # Errors
/// The tunnel cannot be used any more.
pub(crate) fn reject(
    tunnel: &mut Tunnel,
    number: FlowNumber,
    reason: RejectReason,
) -> Result<(), TunnelError> {
    flow_refused(reason);
    tunnel.inbox.end();
    let rejected = ControlFrame::OpenRejected {
        reason: reason.as_str().to_owned(),
        retryable: reason.is_retryable(),
    };
    tunnel.queue(number, &rejected)
}

#[derive(Debug)]
pub(crate) enum ConnectError {
    Rejected(RejectReason),
    /// The flow has ended before there was one.
    Abandoned(FlowEnd),
}

#[derive(Debug)]
pub(crate) struct ConnectFailure {
    pub(crate) reason: RejectReason,
    /// Its address and the error, for people.
    pub(crate) detail: String,
}

pub(crate) struct ConnectTarget<'a> {
    /// Whichever of this host's addresses answers first.
    pub(crate) address: &'a HostPort,
    /// Which of them may be tried, where the cluster has named the host.
    pub(crate) bounds: Option<&'a Bounds>,
    /// The device's address, where the connection is to come from it; this host's own otherwise.
    pub(crate) source: Option<IpAddr>,
    /// Given where the answers to that address might arrive at another core.
    pub(crate) return_path: Option<ReturnPath>,
    /// That of a box, where the connection is for its device.
    pub(crate) bridge: Option<&'a str>,
    /// Sent before the flow's first byte.
    pub(crate) header: Vec<u8>,
    /// How the server is verified, where it speaks TLS.
    pub(crate) tls: Option<Arc<ServiceTlsConnector>>,
    pub(crate) options: LocalOptions,
    pub(crate) limit: Duration,
    /// Whether the flow has come back to this gateway.
    pub(crate) loop_check: LoopCheck,
    /// Given where the flow is a UDP session.
    pub(crate) udp: Option<SessionOptions>,
}

impl<'a> ConnectTarget<'a> {
    pub(crate) fn to(
        address: &'a HostPort,
        options: LocalOptions,
        limit: Duration,
        loop_check: LoopCheck,
    ) -> Self {
        Self {
            address,
            bounds: None,
            source: None,
            return_path: None,
            bridge: None,
            header: Vec::new(),
            tls: None,
            options,
            limit,
            loop_check,
            udp: None,
        }
    }
}

/// Connects, for as long as the tunnel's peer waits and the device may be served. What that peer's
/// local connection sent before it reset is delivered all the same, as it would be directly.
/// `report` gets a failure to connect.
pub(crate) async fn connect_for_peer(
    target: ConnectTarget<'_>,
    tunnel: &mut Tunnel,
    guard: &FlowGuard,
    report: impl FnOnce(ConnectFailure),
) -> Result<LocalConnection, ConnectError> {
    let rejected = |failure: ConnectFailure| {
        let reason = failure.reason;
        report(failure);
        ConnectError::Rejected(reason)
    };

    // A gateway that stood still may read an OPEN before the runtime has seen the reset behind it.
    if socket::has_failed(tunnel.tcp()) {
        drop(tunnel.tcp().ready(Interest::ERROR).await);
    }
    tokio::select! {
        biased;
        denied = guard.stopped() => Err(ConnectError::Abandoned(FlowEnd::Revoked(denied))),
        // Before connecting: a gateway that stood still finds OPENs that were given up long ago.
        error = tunnel_reset(tunnel) => Err(ConnectError::Abandoned(FlowEnd::TunnelLost(error))),
        connected = connect(target) => connected.map_err(rejected),
    }
}

/// Returns when the tunnel was reset and nothing of the flow is left to deliver.
async fn tunnel_reset(tunnel: &mut Tunnel) -> TunnelError {
    let readiness = tunnel.tcp().ready(Interest::ERROR).await;
    if let Err(error) = tunnel.read_ahead_if_reset(EARLY_BYTES_MAX) {
        return error;
    }

    // The error stays in the socket, and the pump finds it after the bytes.
    let flow = tunnel.inbox.flow();
    if flow.is_some_and(|flow| !flow.data.is_empty() && !flow.is_given_up()) {
        return std::future::pending().await;
    }

    let error = readiness.err();
    error
        .unwrap_or_else(|| socket::error_of(tunnel.tcp()))
        .into()
}

/// Connects to a flow's destination, and makes the connection ready for the flow's first byte.
///
/// For TCP this includes sending `target.header` (a PROXY protocol header, or nothing) and then, if
/// configured, a TLS handshake. `target.limit` is the timeout for all steps together.
///
/// # Errors
/// The destination leads back to the same route, refuses the connection, is not reached in time, or
/// fails the TLS handshake. The failure has a reason for the other gateway and a text for people.
pub(crate) async fn connect(target: ConnectTarget<'_>) -> Result<LocalConnection, ConnectFailure> {
    let connecting = async {
        // In a loop each connection would cause another one, until a limit is exhausted.
        if target.loop_check == LoopCheck::Loop {
            let error = io::Error::other("it leads back to a listener of the same route");
            return Err((RejectReason::RouteLoop, error));
        }

        let local = connect_any(&target).await.map_err(not_reached)?;
        if local.is_udp() {
            return Ok(local);
        }

        // A server expects the PROXY header unencrypted, before the TLS handshake.
        let mut local = local.with(target.options);
        let written = local.stream().write_all(&target.header).await;
        written.map_err(not_reached)?;

        if let Some(service) = &target.tls {
            let secured = secure(&mut local, service, target.address).await;
            secured.map_err(|error| (RejectReason::UpstreamTls, error))?;
        }
        Ok(local)
    };

    let connected = tokio::time::timeout(target.limit, connecting).await;
    let connected = connected.unwrap_or_else(|_| Err(not_reached(io::ErrorKind::TimedOut.into())));
    connected.map_err(|(reason, error)| ConnectFailure {
        reason,
        detail: format!("{}: {error}", target.address),
    })
}

fn not_reached(error: io::Error) -> (RejectReason, io::Error) {
    if error.kind() == io::ErrorKind::ConnectionRefused {
        (RejectReason::UpstreamRefused, error)
    } else {
        (RejectReason::UpstreamUnreachable, error)
    }
}

async fn secure(
    local: &mut LocalConnection,
    service: &Arc<ServiceTlsConnector>,
    at: &HostPort,
) -> io::Result<()> {
    match tls::service::connect(local.tcp(), service).await {
        Ok(tls) => {
            telemetry::service_tls(tls.version());
            local.secure(Box::new(tls));
            Ok(())
        }
        Err(error) => {
            static FAILED: Repeats<HostPort> = Repeats::new(1, REPEATED_LINE_PERIOD);
            if let Some(Line { left_out }) = FAILED.next(at.clone()) {
                tracing::warn!(server = %at, %error, left_out, "TLS of the server not usable");
            }
            Err(error)
        }
    }
}

async fn connect_any(target: &ConnectTarget<'_>) -> io::Result<LocalConnection> {
    let mut addresses = resolve(target.address.host(), target.address.port()).await?;
    if let Some(bounds) = target.bounds {
        addresses = within(bounds, target.address, addresses)?;
    }
    let connected = first(addresses, async |address| {
        let connecting = connect_one(target, address);
        match target.return_path {
            None => connecting.await,
            // No handshake precedes the first datagram, and so its answer.
            Some(path) if target.udp.is_some() => {
                Box::pin(path.check(address.ip())).await?;
                connecting.await
            }
            Some(path) => Box::pin(path.await_connection(address.ip(), connecting)).await,
        }
    });
    let connected = connected.await;
    if let (Some(source), Err(error)) = (target.source, &connected) {
        static FAILED: Repeats<(IpAddr, HostPort)> = Repeats::new(1, REPEATED_LINE_PERIOD);
        if let Some(Line { left_out }) = FAILED.next((source, target.address.clone())) {
            tracing::info!(%source, target = %target.address, %error, left_out,
                "server unreachable from the device's own address");
        }
    }
    connected
}

async fn connect_one(
    target: &ConnectTarget<'_>,
    address: SocketAddr,
) -> io::Result<LocalConnection> {
    if let Some(bridge) = target.bridge {
        return connect_to_device(target, bridge, address).await;
    }
    if let Some(options) = &target.udp {
        return connect_udp(target, address, options).map(LocalConnection::udp);
    }

    if let LoopCheck::Trace(port) = target.loop_check {
        match LocalConnection::connect_from_port(target.source, port, address).await {
            // The trace begins again with the next connection.
            Err(error) if is_port_taken(&error) => {}
            connected => return connected,
        }
    }
    match target.source {
        None => LocalConnection::connect(address).await,
        Some(source) => LocalConnection::connect_as(source, address).await,
    }
}

async fn connect_to_device(
    target: &ConnectTarget<'_>,
    bridge: &str,
    address: SocketAddr,
) -> io::Result<LocalConnection> {
    if let Some(options) = &target.udp {
        let session = connect_udp(target, address, options)?;
        session.restrict_to_device(bridge)?;
        return Ok(LocalConnection::udp(session));
    }

    if let LoopCheck::Trace(port) = target.loop_check {
        match LocalConnection::connect_to_device(bridge, port, address).await {
            Err(error) if is_port_taken(&error) => {}
            connected => return connected,
        }
    }
    LocalConnection::connect_to_device(bridge, 0, address).await
}

fn connect_udp(
    target: &ConnectTarget<'_>,
    address: SocketAddr,
    options: &SessionOptions,
) -> io::Result<Session> {
    let peer = (target.address.host(), address);

    // A device with several fixed ports looks like a loop, too, but has no port of a trace.
    let is_traced = |source: &SocketAddr| {
        target.loop_check != LoopCheck::Clear && source.port() >= TRACE_PORT_MIN
    };
    if let Some(source) = options.source.filter(|source| !is_traced(source)) {
        static FAILED: Repeats<IpAddr> = Repeats::new(1, REPEATED_LINE_PERIOD);
        let error = match Session::connect_as(source, peer, options.clone()) {
            Err(error) if is_port_taken(&error) => error,
            connected => return connected,
        };
        if let Some(Line { left_out }) = FAILED.next(source.ip()) {
            tracing::warn!(%source, %error, left_out,
                "the server sees another port than the device's; free that port on this host");
        }
    }

    let from_port = |port: u16| Session::connect((target.source, port), peer, options.clone());
    match target.loop_check {
        LoopCheck::Trace(port) => from_port(port).or_else(|_| from_port(0)),
        LoopCheck::Clear | LoopCheck::Loop => from_port(0),
    }
}

fn is_port_taken(error: &io::Error) -> bool {
    use io::ErrorKind::{AddrInUse, AddrNotAvailable, PermissionDenied};
    matches!(
        error.kind(),
        AddrInUse | AddrNotAvailable | PermissionDenied
    )
}

/// Those addresses of a server that the bounds permit: a name server cannot lead outside them.
fn within(
    bounds: &Bounds,
    server: &HostPort,
    mut addresses: Vec<SocketAddr>,
) -> io::Result<Vec<SocketAddr>> {
    static REFUSED: Repeats<HostPort> = Repeats::new(1, REPEATED_LINE_PERIOD);
    let mut refusal = None;
    addresses.retain(|address| {
        let permitted = bounds.permit(*address);
        permitted.map_err(|why| refusal = Some(why)).is_ok()
    });
    let Some(refusal) = refusal.filter(|_| addresses.is_empty()) else {
        return Ok(addresses);
    };
    telemetry::connect_out_of_bounds();
    if let Some(Line { left_out }) = REFUSED.next(server.clone()) {
        tracing::warn!(%server, left_out, "server not connected to: {refusal}");
    }
    Err(io::Error::new(
        io::ErrorKind::PermissionDenied,
        refusal.to_string(),
    ))
}

/// How far a tunnel that was reset is read before connecting. A peer whose bytes fill the socket's
/// first window cannot send its ABORT after them.
const EARLY_BYTES_MAX: usize = 2 * TUNNEL_READ_BYTES;
