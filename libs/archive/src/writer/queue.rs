//! The capture queue: from the data threads to the archive's thread, bounded by bytes and count.
//!
//! Recording takes or copies the bytes, and makes no system call. Without capacity they are
//! dropped; every piece has its offset, so that the archive's thread notices the hole and records a
//! gap. Each device leaves capacity to the others: one that sends faster than the disk writes makes
//! gaps of its own, and none of theirs.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::thread::Thread;

use common::ids::{DeviceId, ServiceName};
use envelope::id::FlowId;
use envelope::segment::SegmentFormat;
use tokio::sync::oneshot;

use super::limits::{
    AHEAD_PART, QUEUE_FLOWS_MAX, QUEUE_PIECES_MAX, QUEUE_WAKE_BYTES, RESERVE_PART,
};
use super::metrics;
use super::payload::Payload;
use crate::tap::{Direction, FlowInfo};

/// What happened to a flow, in order.
pub(super) enum Event {
    Opened {
        info: FlowInfo,
        at_ms: u64,
    },
    Piece(CapturedBytes),
    /// From this time on, a device that archives no payloads has forwarded more.
    Omitted {
        bytes: Arc<OmittedBytes>,
        at_ms: u64,
    },
    /// A direction ended at this offset.
    Ended {
        flow: FlowId,
        direction: Direction,
        offset: u64,
        finished: bool,
    },
    /// After both directions ended.
    Closed {
        flow: FlowId,
        complete: bool,
        at_ms: u64,
    },
    /// Answered when everything before it is durable.
    Flush(oneshot::Sender<()>),
    Commit(CommitRequest),
    Segments(SegmentRequest),
}

/// What the gateway and its jobs request of the segments.
pub(super) enum SegmentRequest {
    EndOpen,
    BeginNext { after: u64 },
    SetFormat(SegmentFormat),
    RecordGap { from_ms: u64, to_ms: u64 },
}

/// How far a direction without payloads has come. It has at most one event in the queue, however
/// long that waits.
pub(super) struct OmittedBytes {
    pub(super) flow: FlowId,
    pub(super) direction: Direction,
    offset: AtomicU64,
    is_queued: AtomicBool,
}

/// Answered when everything that a flow sent to its service before is durable, or known to be
/// missing.
pub(super) struct CommitRequest {
    pub(super) flow: FlowId,
    /// Whether the service has answered. Until then, the request is dropped unless the device's
    /// message has ended.
    pub(super) has_answer: Arc<AtomicBool>,
    pub(super) done: oneshot::Sender<()>,
}

/// Bytes of one direction; dropping them releases their capacity in the queue.
pub(super) struct CapturedBytes {
    pub(super) flow: FlowId,
    pub(super) direction: Direction,
    pub(super) offset: u64,
    pub(super) at_ms: u64,
    /// The whole capacity counts in the queue.
    payload: Payload,
    /// `None` once they no longer count in the queue.
    budget: Option<Arc<Budget>>,
    load: Arc<QueueUsage>,
}

/// A direction of a flow, as the queue knows it.
pub(super) struct StreamHandle {
    pub(super) flow: FlowId,
    pub(super) direction: Direction,
    load: Arc<QueueUsage>,
}

/// A device, with the service for UDP. A datagram that waits becomes late and is dropped, so a UDP
/// route must not be slowed for the other routes of its device.
type UsageKey = (DeviceId, Option<ServiceName>);

/// What waits in the queue: of one [`UsageKey`], or of all.
#[derive(Debug, Default)]
struct QueueUsage {
    bytes: AtomicUsize,
    pieces: AtomicUsize,
}

/// Flows of one device that were not archived at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SkippedFlows {
    pub(super) flows: u32,
    pub(super) from_ms: u64,
    pub(super) to_ms: u64,
}

/// The data threads' end.
pub(super) struct QueueSender {
    events: Sender<Event>,
    shared: Arc<Shared>,
}

/// The archive thread's end.
pub(super) struct QueueReceiver {
    events: Receiver<Event>,
    shared: Arc<Shared>,
    taken_until_ms: u64,
}

struct Shared {
    budget: Arc<Budget>,
    flows: AtomicUsize,
    /// How many of the events in the queue are commits.
    commits: AtomicUsize,
    /// Flows whose end is still to come. Bounded by [`QUEUE_FLOWS_MAX`].
    live: Mutex<HashSet<FlowId>>,
    /// Of each device that has had flows.
    loads: Mutex<HashMap<UsageKey, Weak<QueueUsage>>>,
    /// One for each device that a flow was missed of.
    missed: Mutex<BTreeMap<DeviceId, SkippedFlows>>,
    stopping: AtomicBool,
    /// Whether it is in the log that the archive's thread has ended.
    abandoned: AtomicBool,
    reader: OnceLock<Thread>,
}

struct Budget {
    all: QueueUsage,
    bytes_max: usize,
}

/// Makes a queue for at most `bytes_max` bytes of payload.
pub(super) fn queue(bytes_max: usize) -> (QueueSender, QueueReceiver) {
    let (sender, events) = channel();
    let budget = Budget {
        all: QueueUsage::default(),
        bytes_max,
    };
    let shared = Arc::new(Shared {
        budget: Arc::new(budget),
        flows: AtomicUsize::new(0),
        commits: AtomicUsize::new(0),
        live: Mutex::default(),
        loads: Mutex::default(),
        missed: Mutex::default(),
        stopping: AtomicBool::new(false),
        abandoned: AtomicBool::new(false),
        reader: OnceLock::new(),
    });
    (
        QueueSender {
            events: sender,
            shared: shared.clone(),
        },
        QueueReceiver {
            events,
            shared,
            taken_until_ms: sys::clock::wall_ms(),
        },
    )
}

impl QueueSender {
    /// Adds a flow; `false` when there are too many or its id is in use.
    pub(super) fn open(&self, info: &FlowInfo, at_ms: u64) -> bool {
        let opened = || Event::Opened {
            info: info.clone(),
            at_ms,
        };
        let others = self.shared.flows.fetch_add(1, Ordering::Relaxed);
        let admitted = others < QUEUE_FLOWS_MAX
            && lock(&self.shared.live).insert(info.flow)
            && self.send(opened());
        // While there are flows, the archive's thread checks the queue by itself.
        if others == 0 {
            self.wake();
        }
        if !admitted {
            self.shared.flows.fetch_sub(1, Ordering::Relaxed);
        }
        admitted
    }

    /// Records that a flow was refused and is forwarded without a copy.
    pub(super) fn miss(&self, device: &DeviceId, at_ms: u64) {
        let mut missed = lock(&self.shared.missed);
        let first = SkippedFlows {
            flows: 0,
            from_ms: at_ms,
            to_ms: at_ms,
        };
        let of_device = missed.entry(device.clone()).or_insert(first);
        of_device.flows = of_device.flows.saturating_add(1);
        of_device.to_ms = at_ms;
    }

    /// A direction of a flow that may record.
    pub(super) fn source(&self, info: &FlowInfo, direction: Direction) -> StreamHandle {
        let service = info.protocol.is_udp().then(|| info.service.clone());
        let mut loads = lock(&self.shared.loads);
        let known = loads.entry((info.device.clone(), service)).or_default();
        let load = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&load);
        StreamHandle {
            flow: info.flow,
            direction,
            load,
        }
    }

    /// Puts bytes into the queue; `false` when it is full, or its receiver has ended. Those that
    /// `must` be archived are accepted also beyond the limit: their flows stop reading while the
    /// queue [is congested](Self::is_congested), so each of them exceeds it by one read at most.
    pub(super) fn record(
        &self,
        source: &StreamHandle,
        offset: u64,
        at_ms: u64,
        payload: Payload,
        must: bool,
    ) -> bool {
        let budget = &self.shared.budget;
        let Some(waiting) = budget.take(&source.load, payload.capacity(), must) else {
            return false;
        };
        let budget = Some(budget.clone());
        let load = source.load.clone();
        let sent = self.send(Event::Piece(CapturedBytes {
            flow: source.flow,
            direction: source.direction,
            offset,
            at_ms,
            payload,
            budget,
            load,
        }));
        if waiting >= QUEUE_WAKE_BYTES {
            self.wake();
        }
        sent
    }

    pub(super) fn waiting_pieces(&self) -> usize {
        self.shared.budget.all.now().1
    }

    /// Reports that a direction without payloads has reached `offset`.
    pub(super) fn omit(&self, bytes: &Arc<OmittedBytes>, offset: u64) {
        bytes.offset.store(offset, Ordering::SeqCst);
        if !bytes.is_queued.swap(true, Ordering::SeqCst) {
            self.send(Event::Omitted {
                bytes: Arc::clone(bytes),
                at_ms: sys::clock::wall_ms(),
            });
        }
    }

    /// Whether so much waits that this flow, if it must lose nothing, should read no more.
    pub(super) fn is_congested(&self, source: &StreamHandle) -> bool {
        let [all, own] = [&self.shared.budget.all, &*source.load].map(QueueUsage::now);
        all.0 + own.0 >= self.shared.budget.bytes_max || all.1 + own.1 >= QUEUE_PIECES_MAX
    }

    /// Whether this flow's device sends faster than the archive writes: a good part of what waits
    /// is its own, and the queue has little capacity left. A device that sends little is never
    /// ahead.
    pub(super) fn is_ahead(&self, source: &StreamHandle) -> bool {
        let [all, own] = [&self.shared.budget.all, &*source.load].map(QueueUsage::now);
        let is_most_of = |all: usize, own: usize, max: usize| {
            own >= max / AHEAD_PART && all + own >= max - max / RESERVE_PART
        };
        is_most_of(all.0, own.0, self.shared.budget.bytes_max)
            || is_most_of(all.1, own.1, QUEUE_PIECES_MAX)
    }

    pub(super) fn ended(&self, flow: FlowId, direction: Direction, offset: u64, finished: bool) {
        self.send(Event::Ended {
            flow,
            direction,
            offset,
            finished,
        });
    }

    pub(super) fn closed(&self, flow: FlowId, complete: bool, at_ms: u64) {
        // A flow that was refused has nothing to close.
        if lock(&self.shared.live).remove(&flow) {
            self.send(Event::Closed {
                flow,
                complete,
                at_ms,
            });
        }
    }

    pub(super) fn flush(&self, done: oneshot::Sender<()>) {
        self.send(Event::Flush(done));
        self.wake();
    }

    pub(super) fn commit(&self, request: CommitRequest) {
        self.shared.commits.fetch_add(1, Ordering::Relaxed);
        self.send(Event::Commit(request));
        self.wake();
    }

    pub(super) fn request(&self, request: SegmentRequest) {
        self.send(Event::Segments(request));
        self.wake();
    }

    /// Makes the archive's thread write what there is, and end.
    pub(super) fn stop(&self) {
        self.shared.stopping.store(true, Ordering::Release);
        self.wake();
    }

    /// Sends an event; `false` once the archive's thread has ended.
    fn send(&self, event: Event) -> bool {
        let sent = self.events.send(event).is_ok();
        if !sent && !self.shared.abandoned.swap(true, Ordering::Relaxed) {
            self.report_abandoned();
        }
        sent
    }

    /// Logs once that nothing is archived any more, unless the gateway stops.
    fn report_abandoned(&self) {
        if !self.shared.stopping.load(Ordering::Acquire) {
            metrics::stalled(true);
            tracing::error!("the archive's thread has ended: nothing is archived any more");
        }
    }

    fn wake(&self) {
        if let Some(reader) = self.shared.reader.get() {
            reader.unpark();
        }
    }
}

impl QueueReceiver {
    /// Names the current thread as the one to wake.
    pub(super) fn attach(&self) {
        self.shared.reader.get_or_init(std::thread::current);
    }

    pub(super) fn next(&mut self) -> Option<Event> {
        if let Some(event) = self.receive() {
            return Some(event);
        }
        // The queue is checked again after the time was read, so that not each event costs a look
        // at the clock: only what is recorded later may still be on its way.
        let requested_ms = sys::clock::wall_ms();
        let event = self.receive();
        if event.is_none() {
            self.taken_until_ms = requested_ms;
        }
        event
    }

    /// The next event while a commit is in the queue. It does not advance
    /// [`taken_until_ms`](Self::taken_until_ms), so the caller may defer the event.
    pub(super) fn next_until_commit(&self) -> Option<Event> {
        self.has_commit().then(|| self.receive())?
    }

    pub(super) fn has_commit(&self) -> bool {
        self.shared.commits.load(Ordering::Relaxed) > 0
    }

    fn receive(&self) -> Option<Event> {
        let event = self.events.try_recv().ok()?;
        if matches!(event, Event::Commit(_)) {
            self.shared.commits.fetch_sub(1, Ordering::Relaxed);
        }
        Some(event)
    }

    /// Everything that was recorded before then was taken out, in milliseconds since 1970-01-01
    /// UTC.
    pub(super) fn taken_until_ms(&self) -> u64 {
        self.taken_until_ms
    }

    /// A flow was written to its end.
    pub(super) fn flow_done(&self) {
        self.shared.flows.fetch_sub(1, Ordering::Relaxed);
    }

    /// Whether flows are open or on their way.
    pub(super) fn has_flows(&self) -> bool {
        self.shared.flows.load(Ordering::Relaxed) > 0
    }

    pub(super) fn take_missed(&self) -> BTreeMap<DeviceId, SkippedFlows> {
        std::mem::take(&mut *lock(&self.shared.missed))
    }

    pub(super) fn stopping(&self) -> bool {
        self.shared.stopping.load(Ordering::Acquire)
    }

    /// Whether the queue is full for streams that wait for capacity. One device alone cannot cause
    /// that.
    pub(super) fn is_congested(&self) -> bool {
        let (bytes, pieces) = self.shared.budget.all.now();
        bytes > self.shared.budget.bytes_max / 2 || pieces > QUEUE_PIECES_MAX / 2
    }

    pub(super) fn bytes_max(&self) -> usize {
        self.shared.budget.bytes_max
    }

    pub(super) fn waiting_bytes(&self) -> usize {
        self.shared.budget.all.now().0
    }
}

impl Budget {
    /// Reserves capacity for a piece of this device and returns how many bytes wait now.
    fn take(&self, device: &QueueUsage, bytes: usize, must: bool) -> Option<usize> {
        let all = self.all.add(bytes);
        let own = device.add(bytes);
        if !must && (all.0 + own.0 > self.bytes_max || all.1 + own.1 > QUEUE_PIECES_MAX) {
            self.release(device, bytes);
            return None;
        }
        Some(all.0)
    }

    fn release(&self, device: &QueueUsage, bytes: usize) {
        self.all.remove(bytes);
        device.remove(bytes);
    }
}

impl QueueUsage {
    /// Answers how many bytes and pieces there are now.
    fn add(&self, bytes: usize) -> (usize, usize) {
        let pieces = self.pieces.fetch_add(1, Ordering::Relaxed) + 1;
        (
            self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes,
            pieces,
        )
    }

    fn remove(&self, bytes: usize) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.pieces.fetch_sub(1, Ordering::Relaxed);
    }

    fn now(&self) -> (usize, usize) {
        let [bytes, pieces] = [&self.bytes, &self.pieces].map(|it| it.load(Ordering::Relaxed));
        (bytes, pieces)
    }
}

impl OmittedBytes {
    pub(super) fn new(flow: FlowId, direction: Direction) -> Self {
        Self {
            flow,
            direction,
            offset: AtomicU64::new(0),
            is_queued: AtomicBool::new(false),
        }
    }

    /// The offset by now. Any bytes beyond it cause another event.
    pub(super) fn take_offset(&self) -> u64 {
        self.is_queued.store(false, Ordering::SeqCst);
        self.offset.load(Ordering::SeqCst)
    }
}

impl CapturedBytes {
    pub(super) fn bytes(&self) -> &[u8] {
        self.payload.bytes()
    }

    /// The memory that they count for.
    pub(super) fn capacity(&self) -> usize {
        self.payload.capacity()
    }

    /// Lets them wait without retaining the memory of other pieces.
    pub(super) fn leave_page(&mut self) {
        self.payload.leave_page();
    }

    /// Releases their capacity in the queue.
    pub(super) fn leave_queue(&mut self) {
        if let Some(budget) = self.budget.take() {
            budget.release(&self.load, self.payload.capacity());
        }
    }

    /// How much of its device waits, with this piece.
    pub(super) fn device_backlog_bytes(&self) -> usize {
        self.load.now().0
    }

    /// Identifies its device among the pieces that exist.
    pub(super) fn device_key(&self) -> usize {
        Arc::as_ptr(&self.load).addr()
    }
}

impl Drop for CapturedBytes {
    fn drop(&mut self) {
        self.leave_queue();
    }
}

/// Nothing behind these locks can be left half done.
fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use protocols::protocol::Protocol;

    use super::*;

    #[test]
    fn bytes_without_a_receiver_are_dropped_and_use_no_capacity() {
        let (queue, receiver) = queue(1_000);
        drop(receiver);
        let info = FlowInfo {
            flow: FlowId::random(),
            device: "mon-1".parse().unwrap(),
            protocol: Protocol::Tcp,
            service: "tcp@127.0.0.1:6661".parse().unwrap(),
            incarnations: None,
        };
        assert!(!queue.open(&info, 1));
        let source = queue.source(&info, Direction::ToService);
        assert!(!queue.record(&source, 0, 1, Payload::copy_of(b"bytes"), false));
        assert!(queue.shared.abandoned.load(Ordering::Relaxed));
        assert_eq!(queue.shared.budget.all.now(), (0, 0));
        assert_eq!(queue.shared.flows.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn omitted_bytes_need_no_capacity_and_one_event_at_a_time() {
        let (queue, mut receiver) = queue(0);
        let bytes = Arc::new(OmittedBytes::new(FlowId::random(), Direction::ToService));

        for last in [100, 200] {
            (last - 99..=last).for_each(|offset| queue.omit(&bytes, offset));
            assert_eq!(std::iter::from_fn(|| receiver.next()).count(), 1);
            assert_eq!(bytes.take_offset(), last);
        }
    }

    #[test]
    fn a_udp_route_does_not_wait_for_another_route_of_its_device() {
        let (queue, _receiver) = queue(100_000);
        let [log, alarms] = ["log", "alarms"].map(|service| {
            let info = FlowInfo {
                flow: FlowId::random(),
                device: "mon-1".parse().unwrap(),
                protocol: Protocol::Udp,
                service: service.parse().unwrap(),
                incarnations: None,
            };
            queue.source(&info, Direction::ToService)
        });

        while queue.record(&log, 0, 1, Payload::copy_of(&[7; 5_000]), false) {}

        assert!(queue.is_ahead(&log) && !queue.is_ahead(&alarms));
        assert!(queue.is_congested(&log) && !queue.is_congested(&alarms));
    }

    // Mutation: the first device can use all of it.
    #[test]
    fn a_device_that_fills_its_share_of_the_queue_leaves_capacity_to_others() {
        let (queue, mut receiver) = queue(100_000);
        let [flood, alarm] = ["ct-1", "mon-1"].map(|device| {
            let info = FlowInfo {
                flow: FlowId::random(),
                device: device.parse().unwrap(),
                protocol: Protocol::Tcp,
                service: "tcp@127.0.0.1:6661".parse().unwrap(),
                incarnations: None,
            };
            queue.source(&info, Direction::ToService)
        });
        let let_in = |source: &StreamHandle| {
            (0..100)
                .filter(|_| queue.record(source, 0, 1, Payload::copy_of(&[7; 5_000]), false))
                .count()
        };
        assert_eq!(let_in(&flood), 10);
        assert!(queue.is_ahead(&flood) && !queue.is_ahead(&alarm));
        assert!(
            queue.is_congested(&flood) && !queue.is_congested(&alarm) && !receiver.is_congested()
        );
        assert_eq!(let_in(&alarm), 5);
        while receiver.next().is_some() {}
        assert_eq!(receiver.waiting_bytes(), 0);
        assert_eq!(let_in(&alarm), 10);
    }
}
