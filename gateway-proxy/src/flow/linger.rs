//! What comes before a reset: bytes that were received before one side of a flow was lost are
//! delivered to the other side first, as they would be directly. Part of [`super::Flow`].
//!
//! | lost | delivered first | then reset |
//! |---|---|---|
//! | the local connection | what it still holds, into the tunnel | the tunnel |
//! | the peer's, or the tunnel | what came out of the tunnel | the local connection |

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use super::ending::TRUNCATED;
use super::{CopyState, Flow, FlowEnd};
use crate::limits::POLL_STEPS_MAX;
use crate::socket::linger::{StallLimit, acknowledged, stalled};
use crate::socket::{self, ReadMode};
use crate::tunnel::frame::ControlFrame;

impl FlowEnd {
    /// Whether something may be left to deliver.
    pub(super) fn may_linger(&self) -> bool {
        match self {
            Self::LocalLost(_) | Self::Refused(_) | Self::Aborted(_) | Self::TunnelLost(_) => true,
            // An order cuts what waits; in the other cases nothing waits.
            Self::Finished | Self::Rejected { .. } | Self::NoAnswer | Self::Revoked(_) => false,
        }
    }
}

impl Flow<'_> {
    /// Delivers what is left, unless an order comes. Returns how the flow has ended.
    pub(super) async fn linger(&mut self, ending: FlowEnd) -> FlowEnd {
        let guard = self.guard;
        tokio::select! {
            biased;
            denied = guard.stopped() => FlowEnd::Revoked(denied),
            ending = self.deliver_rest(ending) => ending,
        }
    }

    async fn deliver_rest(&mut self, ending: FlowEnd) -> FlowEnd {
        match &ending {
            FlowEnd::LocalLost(error) => {
                self.note_reset(error);
                self.send_rest(ending.stall_limit()).await;
            }
            FlowEnd::Refused(_) => self.send_rest(StallLimit::Short).await,
            FlowEnd::Aborted(_) | FlowEnd::TunnelLost(_) => return self.write_rest(ending).await,
            FlowEnd::Finished
            | FlowEnd::Rejected { .. }
            | FlowEnd::NoAnswer
            | FlowEnd::Revoked(_) => {}
        }
        ending
    }

    /// Sends what the lost local connection still holds, and waits until the peer has it.
    async fn send_rest(&mut self, stall_limit: StallLimit) {
        let tcp = Arc::clone(self.tunnel.tcp());
        let stall = match stall_limit {
            StallLimit::WhileAlive => stall_limit,
            StallLimit::Short | StallLimit::Core => self.tunnel_stall_limit,
        };
        let replays = self.replays;
        let mut is_held = self.outbound.is_held();
        loop {
            let changed = tokio::select! {
                changed = poll_fn(|context| self.poll_send_rest(context, is_held)) => changed,
                // The peer also takes nothing while the archive lets nothing be sent.
                () = stalled(&tcp, stall), if !is_held => return,
                // No read of the tunnel finds this then.
                _ = socket::failed(&tcp), if is_held && !replays => return,
            };
            match changed {
                Some(now) => is_held = now,
                None => break,
            }
        }
        let taken = async {
            match stall_limit {
                StallLimit::WhileAlive => self.send_truncated().await,
                StallLimit::Short | StallLimit::Core => acknowledged(&tcp).await,
            }
        };
        tokio::select! {
            () = taken => {}
            () = stalled(&tcp, stall) => {}
        }
    }

    /// Ready when everything was sent, or nothing more can be; and with whether the archive blocks
    /// the rest, when that has changed.
    fn poll_send_rest(&mut self, context: &mut Context<'_>, was_held: bool) -> Poll<Option<bool>> {
        // What is read is dropped, and without replay only TCP's flow control limits how much that
        // is: nothing is read while the archive has no capacity.
        let reads_receipts = self.replays || !was_held;
        if reads_receipts && self.poll_receipts(context).is_err() {
            return Poll::Ready(None);
        }
        let is_read = match self.poll_outbound(context, ReadMode::Now) {
            Ok(CopyState::Again) => {
                sys::task::wake_after_others(context);
                return Poll::Pending;
            }
            Ok(CopyState::Waits) => !self.local.has_unread(),
            Err(FlowEnd::LocalLost(_) | FlowEnd::Refused(_)) => true,
            Err(_) => return Poll::Ready(None),
        };
        let is_held = !is_read && self.outbound.is_held();
        if is_held != was_held {
            return Poll::Ready(Some(is_held));
        }
        match self.flush(context) {
            Ok(Poll::Ready(())) if is_read => Poll::Ready(None),
            Ok(_) => {
                self.poll_memory(context);
                Poll::Pending
            }
            Err(_) => Poll::Ready(None),
        }
    }

    /// Reads what the peer has delivered, which allows more to be sent. What it still sends is
    /// dropped.
    fn poll_receipts(&mut self, context: &mut Context<'_>) -> Result<(), FlowEnd> {
        for _ in 0..POLL_STEPS_MAX {
            self.check_answer()?;
            self.check_delivered()?;
            self.check_abort()?;
            if let Some(flow) = self.tunnel.inbox.flow() {
                flow.data.consume(flow.data.len());
            }
            match self.tunnel.poll_fill(context, ReadMode::WhenReady) {
                Poll::Pending => return Ok(()),
                Poll::Ready(received) => received.map_err(FlowEnd::TunnelLost)?,
            }
        }
        sys::task::wake_after_others(context);
        Ok(())
    }

    /// Notifies the peer that the stream ends here, and not cleanly. It ends the tunnel when it has
    /// delivered everything.
    async fn send_truncated(&mut self) {
        let reason = TRUNCATED.to_owned();
        let queued = self
            .tunnel
            .queue(self.number, &ControlFrame::Abort { reason });
        if queued.is_ok() {
            poll_fn(|context| {
                if self.flush(context).is_err() || self.poll_receipts(context).is_err() {
                    Poll::Ready(())
                } else {
                    Poll::Pending
                }
            })
            .await;
        }
    }

    /// Writes what came out of the tunnel, and waits until the local peer has it.
    async fn write_rest(&mut self, ending: FlowEnd) -> FlowEnd {
        let tcp = Arc::clone(self.local.tcp());
        let stall_limit = ending.stall_limit();
        let delivered = self.deliver_received(ending.reads_on(), stall_limit).await;
        if let Ok(Delivery::Stalled) = delivered {
            return ending;
        }
        tokio::select! {
            () = acknowledged(&tcp) => {}
            () = stalled(&tcp, stall_limit) => {}
        }
        match delivered {
            Ok(Delivery::Aborted(reason)) => FlowEnd::Aborted(reason),
            Ok(Delivery::Complete | Delivery::Stalled) | Err(_) => ending,
        }
    }

    /// Writes what came out of the tunnel and, where that is lost, what it still holds. Time in
    /// which the archive has no capacity does not count as a stall of the local peer.
    pub(super) async fn deliver_received(
        &mut self,
        reads_on: bool,
        stall_limit: StallLimit,
    ) -> Result<Delivery, FlowEnd> {
        let tcp = Arc::clone(self.local.tcp());
        loop {
            tokio::select! {
                biased;
                () = poll_fn(|context| self.poll_capacity(context)) => {}
                error = socket::failed(&tcp) => return Err(FlowEnd::LocalLost(error)),
            }
            let written = poll_fn(|context| match self.write_waiting(context) {
                Ok(written) => written.map(Ok),
                Err(ending) => Poll::Ready(Err(ending)),
            });
            tokio::select! {
                biased;
                written = written => written?,
                () = stalled(&tcp, stall_limit) => return Ok(Delivery::Stalled),
            }
            if let Err(FlowEnd::Aborted(reason)) = self.check_abort() {
                return Ok(Delivery::Aborted(reason));
            }
            // Bounded by the kernel's buffer: nothing more can come.
            let mut context = Context::from_waker(Waker::noop());
            let is_more = reads_on
                && matches!(
                    self.tunnel.poll_fill(&mut context, ReadMode::Now),
                    Poll::Ready(Ok(()))
                );
            if !is_more {
                return Ok(Delivery::Complete);
            }
            self.hold_inbound();
        }
    }
}

/// What became of the bytes that had come out of a tunnel.
pub(super) enum Delivery {
    /// The local connection has taken them.
    Complete,
    /// It has, and the peer's ABORT came after them.
    Aborted(String),
    /// The local peer takes no more.
    Stalled,
}
