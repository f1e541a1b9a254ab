//! The flow of a UDP session: datagrams on one side, [records](crate::socket::udp::record) in the
//! tunnel's stream on the other. It is opened and ended as any flow, and never resumed.
//!
//! Nothing is sent before the flow is accepted and the other gateway's clock is known, so a flow
//! that one core rejects loses nothing and can go to the next.

use std::future::poll_fn;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use archive::tap::{FlowTaps, Tap};
use sys::buffer::Buffer;

use super::rare_events::{PendingSince, RareEvents, Timer};
use super::{EarlyEnd, FlowEnd, FlowParts, FlowResult, LocalSide, OpenOptions};
use crate::admission::FlowGuard;
use crate::buffers;
use crate::delivery::PathUse;
use crate::limits::{
    CORE_TIMEOUT, DATA_BYTES_MAX, FRAME_HEADER_BYTES, POLL_STEPS_MAX, UDP_PEER_TIMEOUT,
    UDP_QUEUE_BYTES_MAX, UDP_TICK, UNANSWERED_TIME_MIN,
};
use crate::socket::ReadMode;
use crate::socket::udp::record::{HEADER_BYTES, PeerClock, PersistenceSignal, Record};
use crate::socket::udp::{Backlog, Session, now_ms};
use crate::tunnel::frame::{self, ControlFrame, FlowNumber, Outcome, Reach};
use crate::tunnel::receive::{OpenResponse, ProtocolViolation};
use crate::tunnel::{Tunnel, TunnelError};

pub(super) struct DatagramFlow<'a> {
    session: &'a mut Session,
    tunnel: &'a mut Tunnel,
    number: FlowNumber,
    guard: &'a FlowGuard,
    /// Present at the gateway that has opened the flow.
    path: Option<&'a mut PathUse>,
    /// At the other: what it has last said of the destination.
    reported_reach: Reach,
    outbound: Half,
    inbound: Half,
    /// The records that are being sent.
    batch: Buffer,
    /// Datagrams of the session wait in the tunnel's buffer.
    has_unsent: bool,
    peer_clock: Option<PeerClock>,
    persistence: PersistenceSignal,
    /// Core: the edge was last told that the session is to persist.
    has_requested_persistence: bool,
    /// Edge: how much longer the core may take to answer.
    unanswered: Option<Duration>,
    /// For how long a record of the other gateway has been due.
    overdue: Option<Duration>,
    /// After so long the tunnel counts as lost.
    overdue_max: Duration,
    /// A datagram has passed since the last tick.
    is_active: bool,
    is_clock_due: bool,
    /// The archive has no capacity, so the tunnel is not read.
    is_held: bool,
    events: RareEvents,
    order: PendingSince,
    timer: Timer,
}

struct Half {
    tap: Box<dyn Tap>,
    /// Bytes of the stream, with the headers of its records.
    offset: u64,
    /// How many datagrams it has forwarded, now and at the last tick.
    datagrams: u64,
    datagrams_at_tick: u64,
    ended: bool,
}

impl<'a> DatagramFlow<'a> {
    /// `opening` is given where the answer to our OPEN is still to come.
    pub(super) fn new(
        parts: FlowParts<'a>,
        taps: FlowTaps,
        side: LocalSide,
        opening: Option<OpenOptions>,
    ) -> Self {
        let [outbound, inbound] = match side {
            LocalSide::Device => [taps.to_service, taps.to_device],
            LocalSide::Upstream => [taps.to_device, taps.to_service],
        }
        .map(|tap| Half {
            tap,
            offset: 0,
            datagrams: 0,
            datagrams_at_tick: 0,
            ended: false,
        });
        let has_alternative = opening.is_some_and(|it| it.early_end == EarlyEnd::Always);
        parts.tunnel.begin_flow(parts.number);
        Self {
            session: parts.local.session(),
            tunnel: parts.tunnel,
            number: parts.number,
            guard: parts.guard,
            path: parts.path,
            reported_reach: Reach::Unknown,
            outbound,
            inbound,
            batch: Buffer::default(),
            has_unsent: false,
            peer_clock: None,
            persistence: PersistenceSignal::default(),
            has_requested_persistence: false,
            unanswered: opening.map(|options| options.first_timeout()),
            overdue: Some(Duration::ZERO),
            overdue_max: if has_alternative {
                CORE_TIMEOUT
            } else {
                UDP_PEER_TIMEOUT
            },
            is_active: false,
            is_clock_due: true,
            is_held: false,
            events: RareEvents::default(),
            order: PendingSince::default(),
            timer: Timer::after(UDP_TICK),
        }
    }

    pub(super) async fn run(mut self) -> FlowResult {
        self.report_reach();
        let ending = poll_fn(|context| match self.poll(context) {
            Ok(()) => Poll::Pending,
            Err(ending) => Poll::Ready(ending),
        });
        let ending = ending.await;
        self.report(ending)
    }

    /// Moves what can be moved. An ending is an `Err`, so that `?` ends the flow.
    fn poll(&mut self, context: &mut Context<'_>) -> Result<(), FlowEnd> {
        let guard = self.guard;
        let stopped = |context: &mut Context<'_>| guard.poll_stopped(context);
        if let Poll::Ready(denied) = self.events.poll(context, &mut self.order, stopped) {
            return Err(FlowEnd::Revoked(denied));
        }
        self.receive(context, ReadMode::WhenReady)?;
        while self.timer.poll(&mut self.events, context).is_ready() {
            self.timer.restart(UDP_TICK);
            self.tick()?;
        }
        self.send(context)?;
        if self.is_over()? && self.tunnel.is_flushed() {
            return Err(FlowEnd::Finished);
        }
        Ok(())
    }

    /// Each gateway reports its clock in every second with a datagram. That also shows a sender
    /// that its tunnel works: otherwise it would send into a dead one for minutes.
    fn tick(&mut self) -> Result<(), FlowEnd> {
        if let Some(left) = &mut self.unanswered {
            *left = left.saturating_sub(UDP_TICK);
            return if left.is_zero() {
                Err(FlowEnd::NoAnswer)
            } else {
                Ok(())
            };
        }
        self.session.tick();
        self.report_reach();
        self.judge_path()?;
        self.batch.release_if_empty();
        self.is_clock_due |= std::mem::take(&mut self.is_active) || self.is_held;
        if self.outbound.ended || !self.tunnel.is_flushed() {
            self.overdue.get_or_insert_default();
        } else if self.is_held {
            self.overdue = None;
        }
        self.overdue = self.overdue.map(|overdue| overdue + UDP_TICK);
        if self.overdue > Some(self.overdue_max) {
            return Err(FlowEnd::TunnelLost(TunnelError::Silent));
        }
        Ok(())
    }

    /// Tells the gateway that has opened the flow when the destination fails or is reached.
    fn report_reach(&mut self) {
        if let Some(reach) = self.session.reach()
            && reach != self.reported_reach
            && !self.outbound.ended
        {
            self.reported_reach = reach.clone();
            self.tunnel.queue_outcome(self.number, Outcome::of(reach));
        }
    }

    /// Records what is known of the last second's datagrams. A session on a path that fails is
    /// closed if there is a better one: its sender's next datagram begins another.
    fn judge_path(&mut self) -> Result<(), FlowEnd> {
        let Some(path) = &mut self.path else {
            return Ok(());
        };

        let sent = self.outbound.datagrams;
        if std::mem::replace(&mut self.outbound.datagrams_at_tick, sent) != sent {
            path.datagrams_sent();
        }
        path.note_bytes(sent, self.inbound.datagrams);

        if path.should_move() {
            self.session.close();

            // What waits at a silent gateway must not arrive after the next session's datagrams.
            if self.overdue >= Some(UNANSWERED_TIME_MIN) {
                return Err(FlowEnd::TunnelLost(TunnelError::Silent));
            }
        }
        Ok(())
    }

    fn receive(&mut self, context: &mut Context<'_>, mode: ReadMode) -> Result<(), FlowEnd> {
        let mut lost = None;
        for _ in 0..POLL_STEPS_MAX {
            self.check_answer()?;
            let read = self.tunnel.read_ahead_if_reset(UDP_QUEUE_BYTES_MAX);
            read.map_err(FlowEnd::TunnelLost)?;
            self.deliver(context)?;
            let flow = self.tunnel.inbox.flow();
            if let Some(reason) = flow.and_then(|flow| flow.aborted.take()) {
                return Err(FlowEnd::Aborted(reason));
            }
            if !self.is_held {
                self.pass_fin()?;
                // The next frames, if there are any, belong to the next flow.
                if self.is_over()? {
                    return Ok(());
                }
            }
            if self.is_held || lost.is_some() {
                return lost.map_or(Ok(()), Err);
            }
            match self.tunnel.poll_fill(context, mode) {
                Poll::Pending => return Ok(()),
                Poll::Ready(Ok(())) => {}
                // The read that found the tunnel's end may have brought the flow's last frames.
                Poll::Ready(Err(error)) if error.is_path() => {
                    lost = Some(FlowEnd::TunnelLost(error))
                }
                Poll::Ready(Err(error)) => return Err(FlowEnd::TunnelLost(error)),
            }
        }
        sys::task::wake_after_others(context);
        lost.map_or(Ok(()), Err)
    }

    fn check_answer(&mut self) -> Result<(), FlowEnd> {
        if let (Some(outcome), Some(path)) = (self.tunnel.take_outcome(), &mut self.path) {
            path.set_reach(outcome.reach);
        }

        let flow = self.tunnel.inbox.flow();
        let flow = flow.filter(|_| self.unanswered.is_some());
        match flow.and_then(|flow| flow.answer.clone()) {
            Some(OpenResponse::Accepted) => {
                self.unanswered = None;
                self.outbound.tap.accepted();
                if let Some(path) = &mut self.path {
                    path.accepted(false);
                }
                Ok(())
            }
            Some(OpenResponse::Rejected { reason, retryable }) => {
                Err(FlowEnd::Rejected { reason, retryable })
            }
            None => Ok(()),
        }
    }

    /// Passes on the records that are whole.
    fn deliver(&mut self, context: &mut Context<'_>) -> Result<(), FlowEnd> {
        let flow = self.tunnel.inbox.flow();
        let Some(flow) = flow.filter(|flow| !flow.data.is_empty() && !flow.is_given_up()) else {
            return Ok(());
        };
        self.is_held = self.inbound.tap.poll_ready(context).is_pending();
        if self.is_held {
            return Ok(());
        }
        self.overdue = None;
        while let Some(record) = Record::first(flow.data.filled()) {
            let bytes = record.bytes();
            let now_ms = now_ms();
            if let Some(datagram) = record.datagram {
                self.guard.check().map_err(FlowEnd::Revoked)?;
                self.is_active = true;
                self.inbound.datagrams += 1;
                let age_ms = record.age_ms(now_ms);
                if self.session.deliver(datagram, age_ms, now_ms) {
                    self.inbound.tap.record(datagram);
                }
            } else {
                self.peer_clock = Some(PeerClock::after(self.peer_clock, record.time_ms, now_ms));
                if let Some(persists) = self.persistence.read(self.inbound.offset, record.time_ms) {
                    self.session.set_persistent(persists);
                }
            }
            self.inbound.offset += bytes as u64;
            flow.data.consume(bytes);
        }
        flow.data.release_if_empty();
        Ok(())
    }

    /// A session has no half-closed state: the peer's FIN ends our direction too.
    fn pass_fin(&mut self) -> Result<(), FlowEnd> {
        let flow = self.tunnel.inbox.flow();
        let Some(flow) = flow.filter(|flow| flow.fin && !self.inbound.ended) else {
            return Ok(());
        };
        if !flow.data.is_empty() || self.peer_clock.is_none() {
            return Err(FlowEnd::TunnelLost(ProtocolViolation::BadStream.into()));
        }
        self.inbound.ended = true;
        self.inbound.tap.finished();
        self.session.close();
        let offset = self.inbound.offset;
        self.queue(&ControlFrame::Ack { offset })
    }

    /// Whether both streams have ended, and ours was delivered.
    fn is_over(&mut self) -> Result<bool, FlowEnd> {
        let Some(acknowledged) = self.tunnel.inbox.flow().and_then(|flow| flow.acknowledged) else {
            return Ok(false);
        };
        if !self.outbound.ended || acknowledged != self.outbound.offset {
            return Err(FlowEnd::TunnelLost(ProtocolViolation::BadStream.into()));
        }
        Ok(self.inbound.ended)
    }

    fn send(&mut self, context: &mut Context<'_>) -> Result<(), FlowEnd> {
        let backlog = self.session.poll_backlog(context);
        if self.flush(context)?.is_pending() || self.unanswered.is_some() || self.outbound.ended {
            return Ok(());
        }
        self.queue_clock()?;
        if backlog.bytes > 0 {
            self.take_datagrams(context, backlog)?;
        }
        self.queue_batch()?;
        if backlog.is_closed && backlog.bytes == 0 {
            self.outbound.ended = true;
            self.outbound.tap.finished();
            let offset = self.outbound.offset;
            self.queue(&ControlFrame::Fin { offset })?;
        }
        self.flush(context).map(drop)
    }

    /// Sends the clock if that is due, and twice as a [`PersistenceSignal`].
    fn queue_clock(&mut self) -> Result<(), FlowEnd> {
        let persists = self.session.requests_persistence();
        let has_changed =
            std::mem::replace(&mut self.has_requested_persistence, persists) != persists;
        if !std::mem::take(&mut self.is_clock_due) && !has_changed {
            return Ok(());
        }

        let clock = Record {
            time_ms: now_ms() as u32,
            datagram: None,
        };
        self.batch.push(&clock.header());
        if has_changed {
            self.batch.push(&clock.header());
        }
        self.queue_batch()
    }

    /// Moves datagrams from the session's queue to the batch, as far as the archive permits, and
    /// gives them the times of the peer's clock.
    fn take_datagrams(
        &mut self,
        context: &mut Context<'_>,
        backlog: Backlog,
    ) -> Result<(), FlowEnd> {
        let tap = &mut self.outbound.tap;
        let (Some(clock), Poll::Ready(())) = (self.peer_clock, tap.poll_ready(context)) else {
            return Ok(());
        };
        let mut readable = |_: &mut Context<'_>| Poll::Ready(std::io::Result::Ok(backlog.bytes));
        let Poll::Ready(most) = tap.poll_reply(context, &mut readable) else {
            return Ok(());
        };
        let most = most.map_err(FlowEnd::LocalLost)?;
        self.guard.check().map_err(FlowEnd::Revoked)?;
        if self.session.take(most, &mut self.batch) || backlog.is_closed {
            sys::task::wake_after_others(context);
        }
        self.has_unsent = true;
        let mut records = self.batch.filled_mut();
        while let Some(mut record) = Record::first(records) {
            tap.record(record.datagram.unwrap_or_default());
            self.outbound.datagrams += 1;
            record.time_ms = clock.time_ms(record.time_ms);
            let header = record.header();
            let bytes = record.bytes();
            records[..HEADER_BYTES].copy_from_slice(&header);
            records = &mut records[bytes..];
        }
        self.is_active = true;
        self.overdue.get_or_insert_default();
        Ok(())
    }

    fn queue_batch(&mut self) -> Result<(), FlowEnd> {
        for part in self.batch.filled().chunks(DATA_BYTES_MAX) {
            let queued = buffers::with_plain(|buffer| {
                let buffer = &mut buffer[..FRAME_HEADER_BYTES + part.len()];
                let header = frame::data_header(self.number, part.len());
                buffer[..FRAME_HEADER_BYTES].copy_from_slice(&header);
                buffer[FRAME_HEADER_BYTES..].copy_from_slice(part);
                self.tunnel.queue_plain(buffer)
            });
            queued.map_err(FlowEnd::TunnelLost)?;
        }
        let bytes = self.batch.len();
        self.outbound.offset += bytes as u64;
        self.batch.consume(bytes);
        Ok(())
    }

    fn queue(&mut self, frame: &ControlFrame) -> Result<(), FlowEnd> {
        let queued = self.tunnel.queue(self.number, frame);
        queued.map_err(FlowEnd::TunnelLost)
    }

    fn flush(&mut self, context: &mut Context<'_>) -> Result<Poll<()>, FlowEnd> {
        while !self.tunnel.is_flushed() {
            self.guard.check().map_err(FlowEnd::Revoked)?;
            match self.tunnel.poll_send(context) {
                Poll::Pending => return Ok(Poll::Pending),
                Poll::Ready(sent) => sent.map_err(FlowEnd::TunnelLost)?,
            }
        }
        if std::mem::take(&mut self.has_unsent) {
            self.session.mark_sent();
        }
        Ok(Poll::Ready(()))
    }

    fn report(mut self, mut ending: FlowEnd) -> FlowResult {
        // A write may have found the reset before the ABORT that explains it was read.
        if matches!(&ending, FlowEnd::TunnelLost(lost) if lost.is_path())
            && let Err(aborted @ FlowEnd::Aborted(_)) =
                self.receive(&mut Context::from_waker(Waker::noop()), ReadMode::Now)
        {
            ending = aborted;
        }
        for half in [&mut self.outbound, &mut self.inbound] {
            if !half.ended {
                half.tap.aborted();
            }
        }
        if let Some(flow) = self.tunnel.inbox.flow() {
            self.session.discard(flow.data.filled());
        }
        self.tunnel.inbox.end();
        self.tunnel.finish_flow();
        FlowResult {
            answered: self.unanswered.is_none(),
            sent: self.outbound.offset,
            delivered: self.inbound.offset,
            peer_aborted: matches!(ending, FlowEnd::Aborted(_)),
            ..FlowResult::not_opened(self.number, ending)
        }
    }
}
