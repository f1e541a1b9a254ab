//! The archive's thread: takes the queue apart, commits, and waits out a full or failing disk.
//!
//! One loop, in this order: a stalled disk is tried again and nothing else happens until it takes
//! the commit; then the queue, flows that wait for a data key, timers, the commit, and sleep.

mod waiting;

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use envelope::id::FlowId;
use envelope::segment::{Entry, Gap, GapCause, Range};
use tokio::sync::oneshot;

use super::backpressure::Backpressure;
use super::data_keys::DataKeyProvider;
use super::deferred::DeferredEvents;
use super::destination::Destination;
use super::flow::{ArchivedFlow, StreamEvent};
use super::gap_log::{GapListener, GapLog};
use super::key_wait::KeyWait;
use super::limits::{AWAITED_COMMIT_BYTES, DESTINATION_CHECK_INTERVAL, QUEUE_POLL_INTERVAL, RETRY};
use super::metrics;
use super::queue::{CommitRequest, Event, QueueReceiver};
use super::segment::{OpenFlows, SegmentWriter};
use super::stream::WriteContext;

pub(super) struct Worker {
    receiver: QueueReceiver,
    deferred: DeferredEvents,
    writer: SegmentWriter,
    destination: Destination,
    gap_log: GapLog,
    keys: Arc<dyn DataKeyProvider>,
    backpressure: Arc<Backpressure>,
    flows: HashMap<FlowId, ArchivedFlow>,
    /// At most one for each flow.
    timers: BinaryHeap<Reverse<(Instant, FlowId)>>,
    waiting: KeyWait,
    /// Waiting for the next commit.
    flushes: Vec<oneshot::Sender<()>>,
    /// Answers that wait for the commit of what their flow sent to its service; it is the next one,
    /// unless the flow still waits for a data key.
    commits: Vec<CommitRequest>,
    /// Set while the disk does not take what is written.
    stalled: bool,
    /// What the queue dropped until this is past was dropped because of the disk.
    storage_loss: bool,
}

/// What the archive's thread works with and does not own.
pub(super) struct WorkerResources {
    pub(super) keys: Arc<dyn DataKeyProvider>,
    pub(super) backpressure: Arc<Backpressure>,
    pub(super) on_gap: GapListener,
}

impl Worker {
    pub(super) fn new(
        receiver: QueueReceiver,
        writer: SegmentWriter,
        destination: Destination,
        resources: WorkerResources,
    ) -> Self {
        let WorkerResources {
            keys,
            backpressure,
            on_gap,
        } = resources;
        Self {
            waiting: KeyWait::new(receiver.bytes_max()),
            receiver,
            deferred: DeferredEvents::default(),
            writer,
            destination,
            gap_log: GapLog::new(on_gap),
            keys,
            backpressure,
            flows: HashMap::new(),
            timers: BinaryHeap::new(),
            flushes: Vec::new(),
            commits: Vec::new(),
            stalled: false,
            storage_loss: false,
        }
    }

    /// Runs until the gateway stops; then writes what there is. `timeout` is how long a disk that
    /// does not take it is waited for at the end.
    pub(super) fn run(mut self, timeout: Duration) {
        while !self.receiver.stopping() {
            if !self.stalled {
                // From here on the disk may block this thread, which is then no longer idle.
                self.backpressure.record_progress();
            }
            let is_moving = self.destination.follow(&mut self.writer);
            if self.stalled {
                std::thread::park_timeout(RETRY);
                self.commit();
                continue;
            }
            let busy = self.drain();
            self.retry_waiting();
            self.end_awaited();
            self.fire_timers();
            self.commit_if_due();
            self.writer.end_old();
            if !busy && !is_moving {
                self.sleep();
            }
        }
        if self.stop(timeout)
            && let Err(error) = self.destination.close(&mut self.writer)
        {
            tracing::error!(%error, "cannot mark the stop as clean: the next start records a gap");
        }
    }

    /// Takes events until there are none, or a commit is due; whether there were any.
    fn drain(&mut self) -> bool {
        metrics::waiting(self.receiver.waiting_bytes());
        let mut busy = false;
        let mut is_empty = false;
        while !self.writer.is_full() && !self.stalled {
            let Some(event) = self.deferred.next(&mut self.receiver) else {
                self.storage_loss = false;
                is_empty = true;
                break;
            };
            busy = true;
            self.event(event);
            self.write_ahead();
            if self.delays_answers() {
                break;
            }
        }
        // The rest waits for data keys, maybe for long. Each stream checks for itself whether the
        // queue is too full for it.
        if is_empty || !self.receiver.is_congested() {
            self.backpressure.queue_has_capacity();
        }
        busy
    }

    /// Whether durable devices wait for a commit that is large enough, and no other is about to
    /// join them. A stop takes all events first.
    fn delays_answers(&self) -> bool {
        let has_key = |request: &CommitRequest| !self.is_waiting(request.flow);
        self.commits.last().is_some_and(has_key)
            && self.writer.pending_bytes() >= AWAITED_COMMIT_BYTES
            && !self.receiver.has_commit()
            && !self.receiver.stopping()
    }

    fn event(&mut self, event: Event) {
        match event {
            Event::Opened { info, at_ms } => {
                let id = info.flow;
                let flow = ArchivedFlow::open(info, at_ms, &mut self.context());
                self.flows.insert(id, flow);
            }
            Event::Flush(done) => self.flushes.push(done),
            Event::Commit(request) => self.commits.push(request),
            Event::EndSegment => self.writer.end_segment(),
            Event::Piece(piece) => self.write_or_hold(piece.flow, StreamEvent::Piece(piece, 0)),
            Event::Ended {
                flow,
                direction,
                offset,
                finished,
            } => {
                let ended = StreamEvent::Ended {
                    direction,
                    offset,
                    finished,
                };
                self.write_or_hold(flow, ended);
            }
            Event::Closed {
                flow,
                complete,
                at_ms,
            } => {
                self.with_flow(flow, |flow, _| flow.close(complete, at_ms));
            }
        }
    }

    /// Works on a flow, if it is still there; then sees to its timer and its end.
    fn with_flow<T>(
        &mut self,
        id: FlowId,
        work: impl FnOnce(&mut ArchivedFlow, &mut WriteContext<'_>) -> T,
    ) -> Option<T> {
        let loss = self.loss();
        let flow = self.flows.get_mut(&id)?;
        let resources = (self.keys.as_ref(), self.backpressure.as_ref());
        let out = (&mut self.writer, &mut self.gap_log);
        let mut context = WriteContext::new(out, resources, loss);

        let result = work(flow, &mut context);

        if let Some(deadline) = flow.arm(context.now) {
            self.timers.push(Reverse((deadline, id)));
        }
        if flow.try_finish(&mut context) {
            self.flows.remove(&id);
            self.receiver.flow_done();
        }
        Some(result)
    }

    fn context(&mut self) -> WriteContext<'_> {
        let loss = self.loss();
        let resources = (self.keys.as_ref(), self.backpressure.as_ref());
        let out = (&mut self.writer, &mut self.gap_log);
        WriteContext::new(out, resources, loss)
    }

    /// Why bytes that the queue dropped are missing.
    fn loss(&self) -> GapCause {
        if self.storage_loss {
            GapCause::Storage
        } else {
            GapCause::QueueFull
        }
    }

    /// Ends the objects whose commit an answer waits for. Before the answer, a commit is of use
    /// only to a message that has ended.
    fn end_awaited(&mut self) {
        for request in std::mem::take(&mut self.commits) {
            if !request.has_answer.load(Ordering::Relaxed) {
                let flow = self.flows.get(&request.flow);
                let has_ended = flow.is_some_and(ArchivedFlow::is_between_requests);
                if has_ended && !self.is_waiting(request.flow) {
                    self.flushes.push(request.done);
                }
            } else if self.is_waiting(request.flow) {
                self.commits.push(request);
            } else {
                self.with_flow(request.flow, ArchivedFlow::end_now);
                self.flushes.push(request.done);
            }
        }
    }

    fn fire_timers(&mut self) {
        let now = sys::clock::monotonic();
        while let Some(Reverse((deadline, id))) = self.timers.peek().copied() {
            if deadline > now {
                break;
            }
            self.timers.pop();
            self.with_flow(id, ArchivedFlow::handle_timeout);
        }
    }

    fn write_ahead(&mut self) {
        let written = if self.writer.is_write_due() {
            let prepared = self.destination.prepare(&mut self.writer);
            prepared.and_then(|()| self.writer.write_ahead())
        } else {
            Ok(())
        };
        self.disk_answered(written);
    }

    fn commit_if_due(&mut self) {
        if self.stalled {
            return;
        }
        self.note_missed();
        let now = sys::clock::monotonic();
        let due = self.writer.due_at().is_some_and(|due| due <= now);
        if due || self.writer.is_full() || !self.flushes.is_empty() {
            self.commit();
        }
    }

    fn commit(&mut self) {
        if let Err(error) = self.destination.prepare(&mut self.writer) {
            self.disk_answered(Err(error));
            return;
        }

        let now_ms = sys::clock::wall_ms();
        let until_ms = self.written_until_ms();
        let flows = &self.flows;
        let committed = self.writer.commit(now_ms, until_ms, || OpenFlows {
            flows: flows
                .values()
                .map(|flow| (flow.info().flow, flow.continued(now_ms)))
                .collect(),
            keys: flows.values().flat_map(ArchivedFlow::keys).collect(),
        });
        if self.disk_answered(committed) {
            for done in self.flushes.drain(..) {
                if done.send(()).is_err() {
                    tracing::trace!("the caller of this flush has stopped waiting");
                }
            }
        }
    }

    /// Everything that was recorded before then is written: in the queue, or without a data key,
    /// waits only what came later.
    fn written_until_ms(&self) -> u64 {
        let waiting = self.waiting.oldest_ms().into_iter();
        waiting.fold(self.receiver.taken_until_ms(), u64::min)
    }

    /// Notes whether the disk took what was written.
    fn disk_answered(&mut self, answer: io::Result<()>) -> bool {
        match answer {
            Ok(()) => {
                if self.stalled {
                    tracing::info!("the archive can be written again");
                }
                self.stalled = false;
                // A disk that hangs returns no error, and takes the bytes in the end.
                self.storage_loss |= self.backpressure.is_late();
                true
            }
            Err(error) => {
                if !self.stalled {
                    tracing::error!(%error, "the archive cannot be written; it is tried again");
                }
                self.stalled = true;
                self.storage_loss = true;
                self.backpressure.record_failure();
                false
            }
        }
    }

    /// Writes of which devices whole flows were missed.
    fn note_missed(&mut self) {
        let cause = self.loss();
        for (device, missed) in self.receiver.take_missed() {
            let gap = Gap {
                cause,
                from_ms: missed.from_ms,
                to_ms: missed.to_ms.max(missed.from_ms),
                ranges: [Range::EMPTY; 2],
                flows: missed.flows,
                device: device.as_str().to_owned(),
            };
            self.writer
                .append(&Entry::Gap(FlowId::from_bytes([0; 16]), gap));
            metrics::gap(cause, 0);
            self.gap_log.flows(device.as_str(), missed.flows, cause);
        }
        self.gap_log.sum_up(sys::clock::monotonic());
    }

    /// Sleeps until the next thing to do; recording does not wake below a threshold.
    fn sleep(&self) {
        if !self.receiver.has_flows() && self.writer.is_clean() && self.waiting.is_empty() {
            self.backpressure.mark_idle();
            let until_old = self.writer.old_in().unwrap_or(Duration::MAX);
            std::thread::park_timeout(until_old.min(DESTINATION_CHECK_INTERVAL));
            return;
        }
        let now = sys::clock::monotonic();
        let timer = self.timers.peek().map(|Reverse((deadline, _))| *deadline);
        let retry = self.waiting.next_check();
        let due = [timer, retry, self.writer.due_at()];
        let due = due.into_iter().flatten().min();
        let until_due = due.map_or(QUEUE_POLL_INTERVAL, |due| {
            due.saturating_duration_since(now)
        });
        std::thread::park_timeout(QUEUE_POLL_INTERVAL.min(until_due));
    }

    /// Writes what is in the queue, ends the flows that are open, and commits; whether all of it
    /// is durable.
    fn stop(&mut self, timeout: Duration) -> bool {
        let deadline = sys::clock::monotonic() + timeout;
        loop {
            self.drain();
            if self.writer.is_full() || self.stalled {
                self.commit();
                if !self.stalled {
                    continue;
                }
            }
            if !self.stalled || sys::clock::monotonic() >= deadline {
                break;
            }
            std::thread::park_timeout(RETRY);
        }
        // Most of the time is left to the disk.
        self.end_waiting(timeout / 3);
        self.end_flows();
        loop {
            self.note_missed();
            self.commit();
            if !self.stalled {
                return true;
            }
            if sys::clock::monotonic() >= deadline {
                tracing::error!(
                    "the archive's last entries could not be written; the next start records gaps"
                );
                return false;
            }
            std::thread::park_timeout(RETRY);
        }
    }

    fn end_flows(&mut self) {
        let resources = (self.keys.as_ref(), self.backpressure.as_ref());
        let out = (&mut self.writer, &mut self.gap_log);
        let mut context = WriteContext::new(out, resources, GapCause::Shutdown);
        for (_, mut flow) in self.flows.drain() {
            flow.stop(&mut context);
            self.receiver.flow_done();
        }
    }
}
