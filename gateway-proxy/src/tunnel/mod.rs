//! One connection between an edge and a core: TLS frames over TCP, one flow at a time. Made by
//! [`handshake`], owned by the edge's pool and the core's sessions, driven by the flow.

pub mod frame;
pub mod handshake;
pub mod receive;
mod untraced_run;

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::{fmt, io};

use common::ids::{FlowId, ServiceName};
use net::identity::{CertificateInfo, Lineage};
use sys::buffer::Buffer;
use tokio::io::Interest;
use tokio::net::TcpStream;

use self::frame::{ControlFrame, FlowNumber, FrameError, Open, Outcome, Resume, ResumeKey};
use self::receive::{
    OpenResponse, Parser, PeerRequest, ProtocolViolation, ReceiveState, TunnelSide,
};
pub(crate) use self::untraced_run::UntracedRun;
use crate::admission::{DenyReason, FlowGuard};
use crate::buffers;
use crate::limits::{DRAIN_TIMEOUT, RECORD_PLAINTEXT_BYTES, TUNNEL_READ_BYTES};
use crate::socket::tls::session::{Progress, TlsError, TlsSession};
use crate::socket::{self, ReadMode};

/// A connection; outside of [`handshake`] one whose handshake is done. Whoever has one has it
/// boxed: it goes from task to task, and each would have room for it several times.
pub struct Tunnel {
    /// Shared with the flow's watch for errors.
    tcp: Arc<TcpStream>,
    session: TlsSession,
    parser: Parser,
    /// The received part of an incomplete record.
    unread: Vec<u8>,
    /// Sealed and not yet sent.
    out: Buffer,
    /// What was received and not yet processed.
    pub inbox: ReceiveState,
    /// Whether anything was received since the last check.
    has_received: bool,
    /// The flow on it, which ends with it unless a later frame says otherwise.
    current_flow: Option<FlowNumber>,
    /// The lineage in the peer's certificate, read with the first flow.
    lineage: Option<Arc<Lineage>>,
    /// Edge: takes the core's UNTRACED, whoever reads the tunnel.
    pub(crate) untraced_run: Option<Arc<UntracedRun>>,
}

/// What the peer wants of an idle tunnel.
#[derive(Debug)]
pub enum TunnelRequest {
    Flow(FlowNumber, Box<Open>),
    /// Core: to answer as for that OPEN, without a flow.
    Probe(FlowNumber, Box<Open>),
    /// Core: to resume a flow of a tunnel that was lost.
    Resume(FlowNumber, Resume),
    /// Core: to end such a flow.
    End(FlowNumber, FlowId, ResumeKey),
    /// Core: to be given flows for this device's server.
    Offer(ServiceName),
    /// Core: to record the gap of a run that began at this time.
    Untraced(u64),
}

#[derive(Debug, thiserror::Error)]
pub enum TunnelError {
    #[error("the tunnel's connection failed")]
    Connection(#[from] io::Error),
    /// The connection ended; inside a flow that is an abort.
    #[error("the tunnel ended")]
    Ended,
    /// The connection is open, but its peer does not answer; another tunnel may be better.
    #[error("the peer does not answer")]
    Silent,
    #[error("the peer ended the tunnel: {0}")]
    Aborted(String),
    /// More of one record, or of one handshake message, than there can be.
    #[error("the peer's record is too large")]
    Oversized,
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("the peer's bytes are not valid frames")]
    Frame(#[from] FrameError),
    /// It was lost, and its flow could not continue on another.
    #[error("the tunnel was lost, and its flow was not resumed: {why}")]
    NotResumed { why: ResumeError, source: Box<Self> },
    #[error("the peer violated the protocol of a flow")]
    Misbehaved(#[from] ProtocolViolation),
}

impl TunnelError {
    /// Whether the connection was lost, and not by a fault of what the peer has sent.
    pub fn is_path(&self) -> bool {
        match self {
            Self::Connection(_) | Self::Ended => true,
            Self::NotResumed { source, .. } => source.is_path(),
            Self::Silent
            | Self::Aborted(_)
            | Self::Oversized
            | Self::Tls(_)
            | Self::Frame(_)
            | Self::Misbehaved(_) => false,
        }
    }
}

/// Why a flow whose tunnel was lost is not resumed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResumeError {
    /// The peer reports that the flow has ended.
    Over,
    /// The peer does not know the flow: it has ended there, or its gateway was restarted.
    Unknown,
    /// Bytes were on their way and were not buffered.
    BytesLost,
    /// No gateway listens where the core was.
    CoreStopped,
    /// There was no other tunnel in time.
    TooLate,
    /// The core is not reached, and another one is.
    Elsewhere,
}

impl ResumeError {
    /// The reason as logs and metrics say it.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Over => "OVER",
            Self::Unknown => "FLOW_UNKNOWN",
            Self::BytesLost => BYTES_LOST,
            Self::CoreStopped => "CORE_GONE",
            Self::TooLate => "TOO_LATE",
            Self::Elsewhere => "CORE_AWAY",
        }
    }
}

impl fmt::Display for ResumeError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

/// The reason in the ABORT of a flow that cannot be resumed.
pub(crate) const BYTES_LOST: &str = "BYTES_LOST";

impl TunnelError {
    /// Whether the peer has refused this end's certificate for its dates.
    pub(crate) fn is_expiry(&self) -> bool {
        if let Self::NotResumed { source, .. } = self {
            return source.is_expiry();
        }
        let expired = rustls::Error::AlertReceived(rustls::AlertDescription::CertificateExpired);
        matches!(self, Self::Tls(TlsError::Protocol(error)) if *error == expired)
    }
}

impl Tunnel {
    fn new(tcp: TcpStream, session: TlsSession, end: TunnelSide) -> Self {
        let inbox = ReceiveState::new(end);
        let (parser, unread, out) = Default::default();
        Self {
            tcp: Arc::new(tcp),
            session,
            parser,
            unread,
            out,
            inbox,
            has_received: false,
            current_flow: None,
            lineage: None,
            untraced_run: None,
        }
    }

    /// Moves it to the runtime of the thread that calls.
    ///
    /// # Errors
    /// The runtime does not take it.
    pub fn move_to_current_runtime(&mut self) -> io::Result<()> {
        self.tcp = Arc::new(socket::rehomed(&self.tcp)?);
        Ok(())
    }

    /// A flow begins on it. If the tunnel is dropped before the flow has ended, because its gateway
    /// stops, the peer is informed that the flow has ended.
    pub fn begin_flow(&mut self, flow: FlowNumber) {
        self.current_flow = Some(flow);
    }

    /// Whether anything was received since the last check.
    pub fn take_received(&mut self) -> bool {
        std::mem::take(&mut self.has_received)
    }

    pub fn finish_flow(&mut self) {
        self.current_flow = None;
    }

    /// The flow continues on another tunnel: this one is shut down, and sends nothing more.
    pub fn abandon(&mut self) {
        self.current_flow = None;
        self.out = Buffer::default();
        socket::shut_down(&self.tcp);
    }

    /// Returns when unread bytes have arrived. An end or an error does not count.
    pub fn readable(&self) -> impl Future<Output = ()> + Send + use<> {
        let tcp = Arc::clone(&self.tcp);
        poll_fn(
            move |context| match socket::poll_unread(&tcp, context, ReadMode::WhenReady) {
                Poll::Ready(Ok(1..)) => Poll::Ready(()),
                Poll::Ready(Ok(0) | Err(_)) | Poll::Pending => Poll::Pending,
            },
        )
    }

    pub fn tcp(&self) -> &Arc<TcpStream> {
        &self.tcp
    }

    /// What the peer's certificate says.
    ///
    /// # Errors
    /// It has no identity of ours.
    pub fn peer(&self) -> Result<CertificateInfo, TunnelError> {
        Ok(self.session.peer()?)
    }

    /// Which incarnations the peer's certificate names.
    ///
    /// # Errors
    /// It has no identity of ours.
    pub fn lineage(&mut self) -> Result<Arc<Lineage>, TunnelError> {
        if let Some(lineage) = &self.lineage {
            return Ok(Arc::clone(lineage));
        }
        let lineage = Arc::new(self.session.lineage()?);
        self.lineage = Some(Arc::clone(&lineage));
        Ok(lineage)
    }

    /// Lets a flow go over it.
    ///
    /// # Errors
    /// The peer's certificate is refused by now.
    pub fn admit(&mut self, guard: &FlowGuard) -> Result<(), DenyReason> {
        match self.lineage() {
            Ok(lineage) => guard.over(&lineage),
            // Whoever shook hands has one.
            Err(_) => Err(DenyReason::Denied),
        }
    }

    /// Waits on an idle tunnel for what its peer wants. Nothing is lost when the wait is given up.
    ///
    /// # Errors
    /// The tunnel cannot be used any more.
    pub async fn next_request(&mut self) -> Result<TunnelRequest, TunnelError> {
        loop {
            match self.inbox.accept() {
                Some((number, PeerRequest::Open(open))) => {
                    return Ok(TunnelRequest::Flow(number, open));
                }
                Some((number, PeerRequest::Probe(open))) => {
                    return Ok(TunnelRequest::Probe(number, open));
                }
                Some((number, PeerRequest::Resume(resume))) => {
                    return Ok(TunnelRequest::Resume(number, resume));
                }
                Some((number, PeerRequest::Over(flow, key))) => {
                    return Ok(TunnelRequest::End(number, flow, key));
                }
                None => {}
            }
            if let Some(service) = self.inbox.offered.take() {
                return Ok(TunnelRequest::Offer(service));
            }
            if let Some(since_ms) = self.inbox.untraced.take() {
                return Ok(TunnelRequest::Untraced(since_ms));
            }
            self.read_more().await?;
        }
    }

    /// Waits on an idle tunnel until its peer says anything, and sends what is to be sent.
    ///
    /// # Errors
    /// The tunnel cannot be used any more.
    pub async fn read_more(&mut self) -> Result<(), TunnelError> {
        poll_fn(|context: &mut Context<'_>| {
            // The kernel is waited for separately: a peer that does not read does not block this.
            if let Poll::Ready(Err(error)) = self.poll_flush(context) {
                return Poll::Ready(Err(error));
            }
            self.poll_fill(context, ReadMode::WhenReady)
        })
        .await
    }

    /// Whether an idle tunnel can still be used.
    pub fn is_idle(&self) -> bool {
        !self.inbox.going_away && self.unread.is_empty() && socket::is_idle(&self.tcp)
    }

    pub fn knows_urgent(&self) -> bool {
        self.session.knows_urgent()
    }

    pub fn knows_outcome(&self) -> bool {
        self.session.knows_outcome()
    }

    /// Says what this gateway knows of a flow's destination, if the peer understands that. A
    /// session that has ended fails with its next frame too.
    pub fn queue_outcome(&mut self, flow: FlowNumber, outcome: Outcome) {
        if self.knows_outcome() {
            drop(self.queue(flow, &ControlFrame::Outcome(outcome)));
        }
    }

    /// Waits for the answer to the OPEN or PROBE that this end has queued.
    ///
    /// # Errors
    /// The tunnel cannot be used any more.
    pub async fn answer_of_peer(&mut self) -> Result<OpenResponse, TunnelError> {
        loop {
            if let Some(answer) = self.inbox.flow().and_then(|flow| flow.answer.clone()) {
                return Ok(answer);
            }
            self.read_more().await?;
        }
    }

    /// What the peer has said of the current flow's destination since the last call.
    pub fn take_outcome(&mut self) -> Option<Box<Outcome>> {
        self.inbox.flow()?.outcome.take()
    }

    pub fn is_flushed(&self) -> bool {
        self.out.is_empty()
    }

    /// Bytes that were sealed and not yet sent.
    pub fn unsent(&self) -> usize {
        self.out.len()
    }

    /// Seals a frame, to be sent with the next flush.
    ///
    /// # Errors
    /// The session has ended.
    pub fn queue(&mut self, flow: FlowNumber, control: &ControlFrame) -> Result<(), TunnelError> {
        let mut bytes = Vec::with_capacity(128);
        frame::write(flow, control, &mut bytes);
        self.queue_plain(&bytes)
    }

    /// Seals frames that are already written, to be sent with the next flush.
    ///
    /// # Errors
    /// The session has ended.
    pub fn queue_plain(&mut self, frames: &[u8]) -> Result<(), TunnelError> {
        Ok(self.session.seal(frames, &mut self.unread, &mut self.out)?)
    }

    /// Sends what was sealed.
    pub fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<Result<(), TunnelError>> {
        while !self.out.is_empty() {
            ready!(self.poll_send(context))?;
        }
        Poll::Ready(Ok(()))
    }

    /// Sends once, as much as the kernel takes of what was encrypted.
    pub fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<Result<(), TunnelError>> {
        let sent = ready!(socket::poll_send(&self.tcp, context, self.out.filled()))?;
        self.out.consume(sent);
        self.out.release_if_empty();
        Poll::Ready(Ok(()))
    }

    /// Reads once and puts the frames into the inbox.
    ///
    /// # Errors
    /// The connection, the session or the peer failed; the end of the connection is an error too.
    pub fn poll_fill(
        &mut self,
        context: &mut Context<'_>,
        mode: ReadMode,
    ) -> Poll<Result<(), TunnelError>> {
        self.poll_fill_up_to(context, mode, TUNNEL_READ_BYTES)
    }

    /// As [`poll_fill`](Self::poll_fill), with another limit for the read.
    ///
    /// # Errors
    /// The same.
    pub fn poll_fill_up_to(
        &mut self,
        context: &mut Context<'_>,
        mode: ReadMode,
        bytes_max: usize,
    ) -> Poll<Result<(), TunnelError>> {
        match ready!(self.poll_read(context, mode, bytes_max))? {
            Progress::Established => Poll::Ready(self.answer()),
            Progress::Handshaking | Progress::Closed => Poll::Ready(Err(TunnelError::Ended)),
        }
    }

    /// If the connection was reset, reads what it still holds, until `bytes_max` of the flow wait.
    /// A gateway that stood still thus finds the peer's ABORT before it delivers the bytes in front
    /// of that. It costs no system call otherwise.
    ///
    /// # Errors
    /// The session or the peer failed. The end of the connection is left to a later read.
    pub fn read_ahead_if_reset(&mut self, bytes_max: usize) -> Result<(), TunnelError> {
        let is_reset = self.tcp.try_io(Interest::ERROR, || Ok(())).is_ok();
        if !is_reset {
            return Ok(());
        }

        let mut context = Context::from_waker(Waker::noop());
        while self
            .inbox
            .flow()
            .is_some_and(|it| it.data.len() < bytes_max)
            && socket::unread(&self.tcp) > 0
        {
            match self.poll_fill(&mut context, ReadMode::Now) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(TunnelError::Ended)) | Poll::Pending => break,
                Poll::Ready(Err(error)) => return Err(error),
            }
        }
        Ok(())
    }

    fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        mode: ReadMode,
        bytes_max: usize,
    ) -> Poll<Result<Progress, TunnelError>> {
        buffers::with_sealed(|buffer| {
            let held = self.unread.len();
            let Some(spare) = buffers::after_unread(buffer, held, bytes_max) else {
                return Poll::Ready(Err(TunnelError::Oversized));
            };
            let count = ready!(socket::poll_receive(&self.tcp, context, spare, mode))?;
            if count == 0 {
                return Poll::Ready(Err(TunnelError::Ended));
            }
            self.has_received = true;
            buffer[..held].copy_from_slice(&self.unread);
            Poll::Ready(self.open(&mut buffer[..held + count]))
        })
    }

    /// Decrypts the records in `sealed` into the inbox; stores the part of a record after them.
    fn open(&mut self, sealed: &mut [u8]) -> Result<Progress, TunnelError> {
        let Self {
            session,
            parser,
            inbox,
            out,
            unread,
            ..
        } = self;
        // Growing record by record would copy the first ones again and again.
        if let Some(flow) = inbox
            .flow()
            .filter(|_| sealed.len() > RECORD_PLAINTEXT_BYTES)
        {
            flow.data.spare_capacity(sealed.len());
        }

        let received = session.receive(sealed, out, |mut plain| {
            while let Some(item) = parser.next(&mut plain)? {
                inbox.put(item)?;
            }
            Ok::<(), TunnelError>(())
        })?;
        store_rest(unread, &sealed[received.used..]);
        Ok(received.progress)
    }

    /// Returns what needs no flow.
    fn answer(&mut self) -> Result<(), TunnelError> {
        if let Some(run) = &self.untraced_run
            && let Some(since_ms) = self.inbox.untraced.take()
        {
            run.note(since_ms);
        }
        if let Some(reason) = self.inbox.aborted.take() {
            return Err(TunnelError::Aborted(reason));
        }
        // A peer that pings faster than it reads is not answered each time.
        if let Some(token) = self.inbox.ping.take()
            && self.out.is_empty()
        {
            self.queue(FlowNumber::CONNECTION, &ControlFrame::Pong { token })?;
        }
        Ok(())
    }

    /// Notifies the peer that this gateway drains, with the next flush.
    ///
    /// # Errors
    /// The session has ended.
    pub fn go_away(&mut self) -> Result<(), TunnelError> {
        let deadline_ms = DRAIN_TIMEOUT.as_millis() as u32;
        self.queue(
            FlowNumber::CONNECTION,
            &ControlFrame::GoAway { deadline_ms },
        )
    }

    /// Resets the connection, so that the reset overtakes everything queued. The ABORT frame before
    /// it shows that the path is not lost, if the kernel takes it. Returns whether the peer is sure
    /// to receive it.
    pub fn abort(mut self, flow: FlowNumber, reason: &str) -> bool {
        self.current_flow = None;
        self.send_abort(flow, reason)
    }

    fn send_abort(&mut self, flow: FlowNumber, reason: &str) -> bool {
        let frame = ControlFrame::Abort {
            reason: reason.to_owned(),
        };
        let is_sent = self.out.is_empty()
            && self.queue(flow, &frame).is_ok()
            && socket::send_now(&self.tcp, self.out.filled())
            // The reset drops what the kernel has not sent yet.
            && sys::tcp::progress(&self.tcp).is_ok_and(|it| !it.waiting);
        socket::reset(&self.tcp);
        is_sent
    }

    pub fn close(mut self) {
        let mut context = Context::from_waker(Waker::noop());
        if self.session.close(&mut self.unread, &mut self.out).is_ok() {
            // A peer that does not take it learns the same from the end of the connection.
            let _sent: Poll<_> = self.poll_flush(&mut context);
        }
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        if let Some(flow) = self.current_flow.take() {
            self.send_abort(flow, "GATEWAY_STOPPED");
        }
    }
}

/// Stores the rest. The memory stays while bytes move, and is freed when nothing is left, so that
/// an idle tunnel has none.
fn store_rest(buffer: &mut Vec<u8>, left: &[u8]) {
    if left.is_empty() {
        *buffer = Vec::new();
    } else {
        buffer.clear();
        buffer.extend_from_slice(left);
    }
}
