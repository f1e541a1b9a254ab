//! Forwards from the tunnel to the local connection: read, decrypt, write. Part of [`super::Flow`].

use std::task::{Context, Poll};

use archive::tap::Tap;

use super::rare_events::Timer;
use super::{CopyState, Flow, FlowEnd};
use crate::limits::{ACK_DELAY, BULK_READ_BYTES, POLL_STEPS_MAX, TUNNEL_READ_BYTES, TURN_BYTES};
use crate::memory::MemoryReservation;
use crate::socket::ReadMode;
use crate::tunnel::frame::ControlFrame;
use crate::tunnel::receive::{ProtocolViolation, ReceivedFlow};

pub(super) struct ReceiveHalf {
    tap: Box<dyn Tap>,
    delivered: u64,
    ended: bool,
    /// The end was reported to the peer, on this tunnel.
    reported_end: bool,
    /// How much the peer buffers until its delivery is reported; 0 when it buffers nothing.
    ahead_max: usize,
    /// The memory of what waits for the local connection.
    memory: MemoryReservation,
    /// The tap has no room.
    is_held: bool,
    /// More of the peer's may not wait: the tunnel is not read, though the local connection may
    /// take it.
    is_paused: bool,
    /// Delivered bytes that were reported to the peer.
    reported: u64,
    /// Until they are reported without a message of ours that the report can go with.
    receipt: Option<Timer>,
}

impl ReceiveHalf {
    pub(super) fn new(tap: Box<dyn Tap>, ahead_max: usize, memory: MemoryReservation) -> Self {
        Self {
            tap,
            delivered: 0,
            ended: false,
            reported_end: false,
            ahead_max,
            memory,
            is_held: false,
            is_paused: false,
            reported: 0,
            receipt: None,
        }
    }

    pub(super) fn delivered(&self) -> u64 {
        self.delivered
    }

    /// Whether the peer's FIN was passed on to the local connection.
    pub(super) fn ended(&self) -> bool {
        self.ended
    }

    /// Whether the end was reported to the peer on this tunnel.
    pub(super) fn reported_end(&self) -> bool {
        self.reported_end
    }

    /// Whether the tunnel is not read for lack of memory, or of room in the archive.
    pub(super) fn is_paused(&self) -> bool {
        self.is_paused
    }

    fn poll_capacity(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let capacity = self.tap.poll_ready(context);
        self.is_held = capacity.is_pending();
        capacity
    }

    pub(super) fn aborted(&mut self) {
        if !self.ended {
            self.tap.aborted();
        }
    }

    /// There is another tunnel, whose peer knows what was delivered, and says its FIN again.
    pub(super) fn joined(&mut self) {
        (self.reported, self.reported_end) = (self.delivered, false);
    }

    /// The delivered offset that the peer does not know yet. The caller has to send it.
    pub(super) fn take_receipt(&mut self) -> Option<u64> {
        let owes = self.ahead_max > 0 && self.reported != self.delivered;
        self.reported = self.delivered;
        owes.then_some(self.delivered)
    }
}

impl Flow<'_> {
    /// Forwards bytes from the tunnel to the local connection (the device's at an edge gateway, the
    /// server's at a core) without blocking, and acts on the other gateway's control frames.
    ///
    /// Returns `Waits` if nothing more can be done now. Returns `Again` after a limited amount of
    /// work, so that a large transfer does not delay the other flows of its thread; the caller must
    /// then poll again. An `Err` says why the flow cannot continue on this tunnel.
    pub(super) fn poll_inbound(
        &mut self,
        context: &mut Context<'_>,
        mode: ReadMode,
    ) -> Result<CopyState, FlowEnd> {
        let delivered_before = self.inbound.delivered;

        for _ in 0..POLL_STEPS_MAX {
            // The other gateway may have accepted or rejected the flow, or confirmed a delivery.
            self.check_answer()?;
            self.check_delivered()?;

            // Data is written before the ending that follows it. An abort does not wait for a local
            // connection that is full, whereas a FIN waits until every byte is written.
            let mut written = self.write_local(context)?;
            self.check_abort()?;
            if written.is_ready() {
                written = self.pass_fin(context)?;
            }

            // Once both directions have ended, further frames belong to the tunnel's next flow.
            let both_directions_ended = self.inbound.reported_end && self.is_acknowledged();
            if both_directions_ended || !self.may_read_on(context, written, mode) {
                return Ok(CopyState::Waits);
            }

            let bytes_max = self.tunnel_read_bytes();
            match self.tunnel.poll_fill_up_to(context, mode, bytes_max) {
                Poll::Pending => return Ok(CopyState::Waits),
                Poll::Ready(Err(error)) => return Err(FlowEnd::TunnelLost(error)),
                Poll::Ready(Ok(())) => {}
            }

            let has_used_its_turn = self.inbound.delivered - delivered_before >= TURN_BYTES;
            if has_used_its_turn {
                break;
            }
        }
        Ok(CopyState::Again)
    }

    /// Returns whether more may be read from the tunnel now. `written` is `Pending` if bytes from
    /// an earlier read still wait to be written to the local connection.
    ///
    /// Also sets `inbound.is_paused` to whether reading stops for lack of buffer space or of space
    /// in the archive.
    fn may_read_on(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<()>,
        mode: ReadMode,
    ) -> bool {
        // `ReadMode::Now` drains a lost tunnel, and forwards each read before the next one.
        let needs_no_buffer = mode == ReadMode::Now && written.is_ready();

        // Without a replay buffer, nothing but TCP limits how much the other gateway sends. So the
        // tunnel is not read until the earlier bytes are written.
        let peer_has_replay_buffer = self.inbound.ahead_max > 0;
        if !peer_has_replay_buffer {
            if written.is_pending() {
                self.inbound.is_paused = self.inbound.is_held;
                return false;
            }

            let archive_has_space = self.inbound.poll_capacity(context).is_ready();
            let may_read = archive_has_space && (needs_no_buffer || self.can_buffer_another_read());
            self.inbound.is_paused = !may_read;
            return may_read;
        }

        // The other gateway sends no further ahead than its replay buffer holds. Reading goes on
        // even while bytes wait, because the outbound direction needs the receipts behind them.
        self.inbound.is_paused = !needs_no_buffer && !self.can_buffer_another_read();
        if self.inbound.is_paused {
            // Without receipts our own replay buffer would fill and block the outbound direction.
            self.outbound.replay.disable();
        }
        !self.inbound.is_paused
    }

    /// A large transfer reads more at once, as long as memory is not short.
    fn tunnel_read_bytes(&self) -> usize {
        if self.classifier.is_bulk() && self.inbound.memory.available() >= BULK_READ_BYTES {
            BULK_READ_BYTES
        } else {
            TUNNEL_READ_BYTES
        }
    }

    /// Whether there is space for one more read of the tunnel to wait for the local connection.
    fn can_buffer_another_read(&mut self) -> bool {
        let waiting = self.hold_inbound();
        let is_short = self.inbound.memory.available() < TUNNEL_READ_BYTES;
        self.is_short |= is_short;
        waiting <= self.inbound.ahead_max && !is_short
    }

    /// Counts the memory of this direction. Returns how much waits for the local connection.
    #[inline]
    pub(super) fn hold_inbound(&mut self) -> usize {
        let flow = self.tunnel.inbox.flow();
        let waiting = flow.map_or(0, |flow| flow.data.len());
        self.inbound.memory.resize(waiting + self.local.held());
        waiting
    }

    /// Searches a lost tunnel for ABORT, after bytes that there is no memory for. What is dropped
    /// here is sent again if the flow is resumed.
    pub(super) fn skip_to_abort(&mut self, context: &mut Context<'_>) -> Option<String> {
        loop {
            let flow = self.tunnel.inbox.flow()?;
            flow.data.consume(flow.data.len());
            if let Some(reason) = flow.aborted.take() {
                return Some(reason);
            }
            // Bounded by the kernel's buffer: nothing more can come.
            match self.tunnel.poll_fill(context, ReadMode::Now) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(_)) | Poll::Pending => return None,
            }
        }
    }

    fn write_local(&mut self, context: &mut Context<'_>) -> Result<Poll<()>, FlowEnd> {
        self.read_ahead_if_reset()?;

        // What came with the OPEN, and what is read ahead, was received before the tap was checked.
        let is_early = self.inbound.delivered == 0 || self.inbound.ahead_max > 0;
        if is_early && self.poll_capacity(context).is_pending() {
            return Ok(Poll::Pending);
        }
        self.write_waiting(context)
    }

    /// Searches a tunnel that was reset for its ABORT, as far as the peer may have sent ahead.
    fn read_ahead_if_reset(&mut self) -> Result<(), FlowEnd> {
        let waiting = self.tunnel.inbox.flow().map_or(0, |flow| flow.data.len());
        if waiting == 0 || self.inbound.ahead_max == 0 {
            return Ok(());
        }

        let memory_available = self.inbound.memory.available();
        let capacity = memory_available.saturating_sub(TUNNEL_READ_BYTES);
        let bytes_max = capacity.min(self.inbound.ahead_max + 1);
        let read = self.tunnel.read_ahead_if_reset(bytes_max);
        read.map_err(FlowEnd::TunnelLost)
    }

    /// Waits until the tap has room for what waits for the local connection.
    pub(super) fn poll_capacity(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let flow = self.tunnel.inbox.flow();
        if flow.is_some_and(|flow| !flow.data.is_empty()) {
            self.inbound.poll_capacity(context)
        } else {
            Poll::Ready(())
        }
    }

    /// Writes the bytes that were received from the tunnel to the local connection (the device's or
    /// the server's), and copies each written part to the archive's tap. This function does not
    /// wait for space in the archive; callers that must do so check first.
    ///
    /// Returns `Ready` when no bytes are left, and `Pending` when the connection takes no more now.
    ///
    /// # Errors
    /// The device may no longer communicate, the local connection has failed, or the other gateway
    /// has given up the flow.
    pub(super) fn write_waiting(&mut self, context: &mut Context<'_>) -> Result<Poll<()>, FlowEnd> {
        let Some(flow) = self.tunnel.inbox.flow() else {
            return Ok(Poll::Ready(()));
        };
        if flow.is_given_up() {
            return self.check_abort().map(Poll::Ready);
        }

        while !flow.data.is_empty() {
            // This is checked before every write, so that containment also stops buffered bytes.
            self.guard.check().map_err(FlowEnd::Revoked)?;

            // A byte that its sender marked as TCP urgent data needs a write of its own.
            let waiting = flow.data.filled();
            let bytes_before_urgent = flow
                .urgent
                .map(|at| at.saturating_sub(self.inbound.delivered));
            let sent = match bytes_before_urgent {
                Some(0) => self.local.poll_send_urgent(context, waiting[0]),
                Some(1..) | None => {
                    let up_to = bytes_before_urgent
                        .map_or(waiting.len(), |it| waiting.len().min(it as usize));
                    self.local.poll_send(context, &waiting[..up_to])
                }
            };

            match sent {
                Poll::Pending => return Ok(Poll::Pending),
                Poll::Ready(Err(error)) => return Err(FlowEnd::LocalLost(error)),
                Poll::Ready(Ok(count)) => {
                    let was_urgent_byte = bytes_before_urgent == Some(0);
                    if was_urgent_byte {
                        flow.urgent = None;
                    }

                    self.inbound.delivered += count as u64;
                    if count == flow.data.len() {
                        self.inbound.tap.record_buffer(&mut flow.data);
                    } else {
                        self.inbound.tap.record(&flow.data.filled()[..count]);
                        flow.data.consume(count);
                    }
                }
            }
        }

        flow.data.release_if_empty();
        Ok(Poll::Ready(()))
    }

    /// Everything before it is written: the peer's FIN becomes ours, and is acknowledged; again
    /// when the peer repeats it on another tunnel.
    fn pass_fin(&mut self, context: &mut Context<'_>) -> Result<Poll<()>, FlowEnd> {
        let fin = self.tunnel.inbox.flow().is_some_and(|flow| flow.fin);
        if !fin || self.inbound.reported_end {
            return Ok(Poll::Ready(()));
        }
        if !self.inbound.ended {
            self.may_write()?;
            match self.local.poll_end(context) {
                Poll::Pending => return Ok(Poll::Pending),
                Poll::Ready(ended) => ended.map_err(FlowEnd::LocalLost)?,
            }
            self.inbound.ended = true;
            self.inbound.tap.finished();
        }
        self.inbound.reported_end = true;
        self.inbound.reported = self.inbound.delivered;
        let acknowledgement = ControlFrame::Ack {
            offset: self.inbound.delivered,
        };
        self.tunnel
            .queue(self.number, &acknowledgement)
            .map_err(FlowEnd::TunnelLost)?;
        Ok(Poll::Ready(()))
    }

    /// Reports to the peer what it may drop from its buffer, where no message of ours has done so:
    /// early when the peer may soon have to wait for it, otherwise after a while. Where the peer is
    /// not read, the report is repeated, so that the peer does not take us for dead; and each time
    /// another read is tried.
    pub(super) fn poll_receipt(&mut self, context: &mut Context<'_>) -> Result<(), FlowEnd> {
        let inbound = &mut self.inbound;
        let owed = inbound.delivered - inbound.reported;
        let is_due = owed > 0 || inbound.is_paused || inbound.receipt.is_some();
        if inbound.ahead_max == 0 || !is_due {
            return Ok(());
        }
        let delay = || Timer::after(ACK_DELAY);
        let timer = inbound.receipt.get_or_insert_with(delay);
        if timer.poll(&mut self.events, context).is_ready() {
            inbound.receipt = None;
            if inbound.is_paused {
                // The next poll sets the next timer.
                context.waker().wake_by_ref();
                if self.tunnel.is_flushed() {
                    return self.queue_delivered(self.inbound.delivered);
                }
            }
        } else if owed < inbound.ahead_max as u64 / 4 {
            return Ok(());
        }
        match inbound.take_receipt() {
            Some(offset) => self.queue_delivered(offset),
            None => Ok(()),
        }
    }

    fn queue_delivered(&mut self, offset: u64) -> Result<(), FlowEnd> {
        self.inbound.reported = offset;
        let receipt = ControlFrame::Delivered { offset };
        let reported = self.tunnel.queue(self.number, &receipt);
        reported.map_err(FlowEnd::TunnelLost)
    }

    /// The peer has delivered this: it leaves the replay buffer.
    pub(super) fn check_delivered(&mut self) -> Result<(), FlowEnd> {
        let flow = self.tunnel.inbox.flow();
        let Some(offset) = flow.and_then(ReceivedFlow::take_delivered) else {
            return Ok(());
        };
        let delivered = self.outbound.replay.delivered(offset);
        delivered.map_err(|_| FlowEnd::TunnelLost(ProtocolViolation::BadStream.into()))
    }

    /// Whether the peer has delivered our whole stream, and its end.
    pub(super) fn is_acknowledged(&mut self) -> bool {
        let acknowledged = self.tunnel.inbox.flow().and_then(|flow| flow.acknowledged);
        self.outbound.ended() && acknowledged == Some(self.outbound.sent())
    }
}
