//! A flow whose tunnel was lost continues on the next one (ADR 0032). The edge makes that, the core
//! waits for it; the rest is the same at both. Part of [`super::Flow`].
//!
//! ```text
//!   edge                                   core
//!    │ RESUME flow, key, delivered ───────▶ │
//!    │ ◀─────────── OPEN_OK, ACK delivered  │
//!    │ ◀──── what the other lacks, FIN ───▶ │
//! ```
//!
//! A tunnel that is open and only idle is left when the core has answered on another, and not
//! before: TCP may survive the interruption, and the core that listens may be another process than
//! the one that has the flow.

use std::future::poll_fn;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use metrics::counter;
use tokio::time::sleep;

use super::linger::Delivery;
use super::liveness::{Heartbeat, ending_of};
use super::{Flow, FlowEnd};
use crate::limits::RESUME_READ_MAX;
use crate::socket::linger::StallLimit;
use crate::socket::peer_watch::Lost;
use crate::tunnel::BYTES_LOST;
use crate::tunnel::frame::{self, ControlFrame, FlowNumber};
use crate::tunnel::{ResumeError, Tunnel, TunnelError};

/// Where one half of a pair gets the next tunnel of a flow from.
pub(crate) trait TunnelSource: Send {
    /// Ready when the flow has to leave a tunnel that looks alive, because of a request of its peer
    /// on another. A peer that has delivered our stream to an offset outside `resumable` is
    /// refused.
    fn poll_called(
        &mut self,
        context: &mut Context<'_>,
        resumable: &RangeInclusive<u64>,
    ) -> Poll<()>;

    /// The next tunnel, for a flow that has delivered this many bytes of its peer's stream.
    fn next(&mut self, delivered: u64, resumable: RangeInclusive<u64>) -> NextTunnel<'_>;
}

/// See [`TunnelSource::next`]. Boxed: a flow's task has no room for it while it has a tunnel.
pub(crate) type NextTunnel<'a> =
    Pin<Box<dyn Future<Output = Result<ResumedTunnel, ResumeError>> + Send + 'a>>;

/// A flow's next tunnel. Its inbox begins at the offset up to which the flow has delivered its
/// peer's stream.
pub(crate) struct ResumedTunnel {
    pub(crate) tunnel: Box<Tunnel>,
    pub(crate) number: FlowNumber,
    /// What the peer has delivered of our stream.
    pub(crate) delivered: u64,
    /// Core: the edge waits for the answer to RESUME.
    pub(crate) needs_answer: bool,
}

impl Flow<'_> {
    /// Continues on another tunnel, if the loss of this one allows it. The local connection is not
    /// read or written meanwhile, which its peer sees as a pause.
    pub(super) async fn rejoin(
        &mut self,
        next_tunnel: &mut dyn TunnelSource,
        lost: TunnelError,
    ) -> Result<(), FlowEnd> {
        let lost = if self.inbound.is_paused() && lost.is_path() {
            self.drain_lost_tunnel(next_tunnel, lost).await?
        } else {
            lost
        };
        if !self.may_resume(&lost) {
            return Err(FlowEnd::TunnelLost(lost));
        }
        let is_silent = matches!(lost, TunnelError::Silent);
        if !is_silent {
            if self.inbound.ended() && self.is_acknowledged() {
                // Only our last ACK may not have arrived.
                return Err(FlowEnd::Finished);
            }
            self.tunnel.abandon();
        }
        let Some(joined) = self.wait_for_tunnel(next_tunnel, is_silent).await? else {
            self.stay(None);
            return Ok(());
        };
        let joined = joined.and_then(|joined| self.join(joined));
        if is_silent
            && let Err(why) = joined
            && why != ResumeError::Elsewhere
        {
            self.stay(Some(why));
            return Ok(());
        }
        flow_resumed(joined);
        match joined {
            Ok(()) => Ok(()),
            Err(ResumeError::Over) => Err(FlowEnd::Aborted(ResumeError::Over.as_str().to_owned())),
            Err(why) => Err(FlowEnd::TunnelLost(TunnelError::NotResumed {
                why,
                source: Box::new(lost),
            })),
        }
    }

    /// Waits for the next tunnel, or for why there is none. `None` if the present one, which
    /// `is_silent`, works again.
    ///
    /// # Errors
    /// The flow has ended meanwhile.
    async fn wait_for_tunnel(
        &mut self,
        next_tunnel: &mut dyn TunnelSource,
        is_silent: bool,
    ) -> Result<Option<Result<ResumedTunnel, ResumeError>>, FlowEnd> {
        let delivered = self.inbound.delivered();
        let resumable = self.outbound.replay.resumable();

        // The time of life support counts from the last answer on the lost tunnel.
        let guard = self.guard;
        let local = Arc::clone(self.local.tcp());
        let tunnel = Arc::clone(self.tunnel.tcp());
        let peers = &mut self.peers;
        let lost = poll_fn(|context| peers.poll(context, guard.is_life_support(), &local, &tunnel));

        tokio::select! {
            biased;
            denied = guard.stopped() => Err(FlowEnd::Revoked(denied)),
            joined = next_tunnel.next(delivered, resumable) => Ok(Some(joined)),
            error = self.local.reset_by_peer() => Err(FlowEnd::LocalLost(error)),
            () = self.tunnel.readable(), if is_silent => Ok(None),
            lost = lost => {
                if lost == Lost::Onward {
                    flow_resumed(Err(ResumeError::TooLate));
                }
                Err(ending_of(lost))
            }
        }
    }

    /// Forwards what a lost tunnel still holds, where it was not read for lack of memory or of
    /// capacity in the archive: the peer's ABORT may come after it. Not where the edge resumes the
    /// flow: then it sends its buffer again.
    async fn drain_lost_tunnel(
        &mut self,
        next_tunnel: &mut dyn TunnelSource,
        lost: TunnelError,
    ) -> Result<TunnelError, FlowEnd> {
        let guard = self.guard;
        let replays = self.replays;
        let is_edge = self.heartbeat.is_some();
        let resumable = self.outbound.replay.resumable();
        let called = poll_fn(|context| next_tunnel.poll_called(context, &resumable));
        let delivered = tokio::select! {
            biased;
            denied = guard.stopped() => return Err(FlowEnd::Revoked(denied)),
            () = called, if replays => return Ok(lost),
            // An edge gets no such request: it has to resume the flow while the core still has it.
            () = sleep(RESUME_READ_MAX), if is_edge => return Ok(lost),
            delivered = self.deliver_received(true, StallLimit::Short) => delivered?,
        };
        if let Delivery::Aborted(reason) = delivered {
            return Err(FlowEnd::Aborted(reason));
        }
        let mut context = Context::from_waker(Waker::noop());
        // The FIN after it, too.
        let ending = self.tunnel_lost(&mut context, lost);
        let FlowEnd::TunnelLost(lost) = ending else {
            return Err(ending);
        };
        if replays
            && self.inbound.is_paused()
            && let Some(reason) = self.skip_to_abort(&mut context)
        {
            return Err(FlowEnd::Aborted(reason));
        }
        Ok(lost)
    }

    /// Continues on a tunnel that was idle. A core that does not know the flow gets no further
    /// request.
    fn stay(&mut self, refused: Option<ResumeError>) {
        self.heartbeat = match refused {
            None | Some(ResumeError::TooLate) => Some(Heartbeat::new()),
            Some(_) => None,
        };
        self.rely_on_keepalive();
    }

    /// Whether the peer may still have the flow, with nothing lost on the way as far as we know.
    fn may_resume(&mut self, lost: &TunnelError) -> bool {
        let is_path = match lost {
            TunnelError::Connection(_) | TunnelError::Ended | TunnelError::Silent => true,
            // A core that does not accept the device's certificate reports so after the handshake,
            // when the OPEN is on its way already: it has not received that.
            TunnelError::Tls(_) => self.unanswered.is_none(),
            TunnelError::Aborted(_)
            | TunnelError::Oversized
            | TunnelError::NotResumed { .. }
            | TunnelError::Frame(_)
            | TunnelError::Misbehaved(_) => false,
        };
        // Not while nothing shows that the peer has received the OPEN: the flow starts again then.
        let has_begun = self.unanswered.is_none() || self.outbound.sent() > 0;
        let flow = self.tunnel.inbox.flow();
        let is_stalled = flow.is_some_and(|flow| !flow.data.is_empty());
        is_path && has_begun && (self.replays || !is_stalled)
    }

    /// Takes the next tunnel, and sends on it what the peer lacks.
    fn join(&mut self, joined: ResumedTunnel) -> Result<(), ResumeError> {
        let ResumedTunnel {
            tunnel,
            number,
            delivered,
            needs_answer,
        } = joined;
        if !self.outbound.replay.resume_at(delivered) {
            tunnel.abort(number, BYTES_LOST);
            return Err(ResumeError::BytesLost);
        }
        self.tunnel.abandon();
        *self.tunnel = *tunnel;
        self.tunnel.begin_flow(number);
        self.peers.replace_onward(self.tunnel.tcp());
        (self.number, self.moved, self.unanswered) = (number, true, None);
        self.outbound.accepted();
        self.inbound.joined();
        // An error of such a new tunnel is found when it is used, too.
        self.catch_up(needs_answer)
            .map_err(|_| ResumeError::TooLate)
    }

    fn catch_up(&mut self, needs_answer: bool) -> Result<(), TunnelError> {
        if needs_answer {
            self.tunnel.queue(self.number, &ControlFrame::OpenOk)?;
            let offset = self.inbound.delivered();
            let delivered = ControlFrame::Delivered { offset };
            self.tunnel.queue(self.number, &delivered)?;
        }
        let mut framed = Vec::new();
        for piece in self.outbound.replay.unacknowledged() {
            framed.clear();
            framed.extend_from_slice(&frame::data_header(self.number, piece.len()));
            framed.extend_from_slice(piece);
            self.tunnel.queue_plain(&framed)?;
        }
        if self.outbound.ended() {
            self.queue_fin()?;
        }
        Ok(())
    }
}

/// Counts a flow that has lost its tunnel: it was resumed on another, or has ended for this reason.
pub(crate) fn flow_resumed(outcome: Result<(), ResumeError>) {
    match outcome {
        Ok(()) => counter!("ward_flows_resumed_total").increment(1),
        Err(why) => {
            counter!("ward_flows_not_resumed_total", "reason" => why.as_str()).increment(1);
        }
    }
}
