//! The archive as the flow code sees it: taps that put what was forwarded into the capture queue.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};

use envelope::id::FlowId;
use sys::buffer::Buffer;

use super::backpressure::Backpressure;
use super::data_keys::DataKeyProvider;
use super::durable_reply::ReplyGate;
use super::limits::{HANDED_OVER_BYTES_MIN, PIECE_BYTES_MAX};
use super::metrics;
use super::omitting_tap::OmittingTap;
use super::pace::Pace;
use super::payload::Payload;
use super::queue::{QueueSender, StreamHandle};
use crate::tap::{Direction, FlowInfo, FlowTaps, NullTap, PollReadable, Tap, TapFactory};

/// Hands flows to the archive's thread.
pub(super) struct ArchiveTaps {
    queue: Arc<QueueSender>,
    keys: Arc<dyn DataKeyProvider>,
    backpressure: Arc<Backpressure>,
}

/// One direction of one flow.
struct QueueTap {
    queue: Arc<QueueSender>,
    source: StreamHandle,
    /// Bytes forwarded so far.
    offset: u64,
    ended: bool,
    /// Of a durable flow: how much it has sent to its service, and the reply that waits for it.
    requested: Option<Arc<AtomicU64>>,
    reply: Option<ReplyGate>,
    /// Of a device whose flows are blocked rather than lose anything.
    stops: Option<Blocking>,
    pace: Pace,
}

/// What a flow that must lose nothing waits for.
struct Blocking {
    backpressure: Arc<Backpressure>,
    admission: Arc<QueueAdmission>,
}

/// Whether the queue has accepted a flow; shared by its taps.
struct QueueAdmission {
    info: FlowInfo,
    admitted: AtomicBool,
}

impl ArchiveTaps {
    pub(super) fn new(
        queue: Arc<QueueSender>,
        keys: Arc<dyn DataKeyProvider>,
        backpressure: Arc<Backpressure>,
    ) -> Self {
        Self {
            queue,
            keys,
            backpressure,
        }
    }

    fn tap(
        &self,
        admission: &Arc<QueueAdmission>,
        direction: Direction,
        requested: Option<&Arc<AtomicU64>>,
    ) -> Box<dyn Tap> {
        let queue = self.queue.clone();
        let (requested, reply) = match direction {
            Direction::ToService => (requested.cloned(), None),
            Direction::ToDevice => (None, requested.map(ReplyGate::new)),
        };
        let stops = || Blocking {
            backpressure: self.backpressure.clone(),
            admission: admission.clone(),
        };
        Box::new(QueueTap {
            source: queue.source(&admission.info, direction),
            queue,
            offset: 0,
            ended: false,
            requested,
            reply,
            stops: self
                .backpressure
                .blocks(admission.info.device.as_str())
                .then(stops),
            pace: Pace::new(self.backpressure.clone()),
        })
    }
}

impl TapFactory for ArchiveTaps {
    fn flow_opened(&self, info: &FlowInfo) -> FlowTaps {
        let omits_payloads = self.backpressure.omits_payloads(info.device.as_str());
        if !omits_payloads {
            self.keys.prefetch(&info.device);
        }

        let at_ms = sys::clock::wall_ms();
        let admitted = self.queue.open(info, at_ms);
        // A flow that must lose nothing is accepted later, and reads nothing until then.
        if !admitted && !self.backpressure.blocks(info.device.as_str()) {
            self.queue.miss(&info.device, at_ms);
            metrics::flow_missed();
            return FlowTaps {
                to_service: Box::new(NullTap),
                to_device: Box::new(NullTap),
            };
        }

        if omits_payloads {
            let tap = |direction| OmittingTap::new(self.queue.clone(), info.flow, direction);
            return FlowTaps {
                to_service: Box::new(tap(Direction::ToService)),
                to_device: Box::new(tap(Direction::ToDevice)),
            };
        }

        let is_durable = self.backpressure.is_durable(info.device.as_str());
        let requested = is_durable.then(Arc::default);
        let admission = Arc::new(QueueAdmission {
            info: info.clone(),
            admitted: admitted.into(),
        });
        let to_service = self.tap(&admission, Direction::ToService, requested.as_ref());
        let to_device = self.tap(&admission, Direction::ToDevice, requested.as_ref());
        FlowTaps {
            to_service,
            to_device,
        }
    }

    fn flow_closed(&self, flow: FlowId, complete: bool) {
        self.queue.closed(flow, complete, sys::clock::wall_ms());
    }
}

impl QueueAdmission {
    /// Whether the queue has accepted the flow; if not, it is tried again.
    fn is_let_in(&self, queue: &QueueSender) -> bool {
        // One task has both taps, so that the flow is not opened twice.
        let admitted =
            self.admitted.load(Ordering::Relaxed) || queue.open(&self.info, sys::clock::wall_ms());
        self.admitted.store(admitted, Ordering::Relaxed);
        admitted
    }
}

impl QueueTap {
    fn of(&self) -> (FlowId, Direction) {
        (self.source.flow, self.source.direction)
    }

    fn record_piece(&mut self, piece: Payload) {
        let at_ms = sys::clock::wall_ms();
        let length = piece.bytes().len();
        let must = self.stops.is_some();

        if !self
            .queue
            .record(&self.source, self.offset, at_ms, piece, must)
        {
            metrics::dropped(length);
        }
        self.offset += length as u64;
        if let Some(requested) = &self.requested {
            requested.store(self.offset, Ordering::Release);
        }
    }

    fn end(&mut self, finished: bool) {
        if !std::mem::replace(&mut self.ended, true) {
            let (flow, direction) = self.of();
            self.queue.ended(flow, direction, self.offset, finished);
        }
    }
}

impl Tap for QueueTap {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some(Blocking {
            backpressure,
            admission,
        }) = &self.stops
        else {
            return self.pace.poll(&self.queue, &self.source, context);
        };
        let device = admission.info.device.as_str();
        let is_congested = || self.queue.is_congested(&self.source);
        let has_no_capacity = || is_congested() || !admission.is_let_in(&self.queue);
        backpressure.poll(device, self.of(), has_no_capacity, context)
    }

    fn poll_reply(
        &mut self,
        context: &mut Context<'_>,
        come_in: PollReadable<'_>,
    ) -> Poll<io::Result<usize>> {
        match &mut self.reply {
            Some(reply) => reply.poll(&self.queue, self.source.flow, context, come_in),
            None => Poll::Ready(Ok(usize::MAX)),
        }
    }

    fn record(&mut self, bytes: &[u8]) {
        for piece in bytes.chunks(PIECE_BYTES_MAX) {
            self.record_piece(Payload::shared_copy_of(piece, self.queue.waiting_pieces()));
        }
    }

    fn record_buffer(&mut self, buffer: &mut Buffer) {
        // Its whole capacity counts in the queue.
        let is_half_full = buffer.len() >= buffer.capacity() / 2;
        if is_half_full && (HANDED_OVER_BYTES_MIN..=PIECE_BYTES_MAX).contains(&buffer.len()) {
            self.record_piece(Payload::Own(std::mem::take(buffer)));
        } else {
            self.record(buffer.filled());
            buffer.consume(buffer.len());
        }
    }

    fn missed(&mut self, bytes: u64) {
        // The archive's thread sees the hole.
        self.offset += bytes;
    }

    fn finished(&mut self) {
        self.end(true);
    }

    fn aborted(&mut self) {
        self.end(false);
    }
}

impl Drop for QueueTap {
    fn drop(&mut self) {
        self.end(false);
        if let Some(Blocking { backpressure, .. }) = &self.stops {
            backpressure.forget(self.of());
        }
    }
}
