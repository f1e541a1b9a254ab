//! The archive's thread: takes the queue apart, commits, and waits out a full or failing disk.
//!
//! One loop, in this order: a stalled disk is tried again and nothing else happens until it takes
//! the commit; then the queue, flows that wait for a data key, timers, the commit, and sleep.
//! Meanwhile the disk's thread writes what this one has sealed.

mod commits;
mod disk;
mod waiting;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use envelope::id::FlowId;
use envelope::segment::{Entry, Gap, GapCause, Range, Series};
use protocols::protocol::Protocol;
use tokio::sync::oneshot;

use self::disk::Waiting;
use super::backpressure::Backpressure;
use super::data_keys::DataKeyProvider;
use super::deferred::DeferredEvents;
use super::destination::Destination;
use super::drop_cause::DropCause;
use super::flow::{ArchivedFlow, StreamEvent};
use super::gap_log::{GapListener, GapLog};
use super::key_wait::KeyWait;
use super::limits::{DESTINATION_CHECK_INTERVAL, QUEUE_POLL_INTERVAL, RETRY, SWEEP_INTERVAL};
use super::metrics;
use super::queue::{CommitRequest, Event, QueueReceiver, SegmentRequest};
use super::recovery::append_unknown_gap;
use super::segment::SegmentWriter;
use super::stream::WriteContext;
use super::writers::SeriesWriters;
use crate::tap::FlowInfo;

pub(super) struct Worker {
    receiver: QueueReceiver,
    deferred: DeferredEvents,
    writers: SeriesWriters,
    destination: Destination,
    gap_log: GapLog,
    keys: Arc<dyn DataKeyProvider>,
    backpressure: Arc<Backpressure>,
    flows: HashMap<FlowId, ArchivedFlow>,
    /// At most one for each flow.
    timers: BinaryHeap<Reverse<(Instant, FlowId)>>,
    waiting: KeyWait,
    /// The flows that buffer a message, by the time of its first byte.
    buffering: BTreeSet<(u64, FlowId)>,
    /// Waiting for the next commit of one series.
    answers: BTreeMap<Series, Vec<oneshot::Sender<()>>>,
    /// Waiting for the next commit of all series.
    flushes: Vec<oneshot::Sender<()>>,
    /// Answers that wait for the commit of what their flow sent to its service; it is the next one,
    /// unless the flow still waits for a data key.
    commits: Vec<CommitRequest>,
    /// What the last commit left pending, in series that were not due.
    left_pending_bytes: usize,
    next_sweep: Instant,
    /// Set while the disk does not take what is written.
    stalled: bool,
    drop_cause: DropCause,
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
        writers: SeriesWriters,
        destination: Destination,
        resources: WorkerResources,
    ) -> Self {
        let WorkerResources {
            keys,
            backpressure,
            on_gap,
        } = resources;

        // The queue may have overflowed while no disk could be recovered.
        let drop_cause = if backpressure.is_late() {
            DropCause::Disk
        } else {
            DropCause::Overload {
                disk_recovered: None,
            }
        };
        Self {
            waiting: KeyWait::new(receiver.bytes_max()),
            receiver,
            deferred: DeferredEvents::default(),
            writers,
            destination,
            gap_log: GapLog::new(on_gap),
            keys,
            backpressure,
            flows: HashMap::new(),
            timers: BinaryHeap::new(),
            buffering: BTreeSet::new(),
            answers: BTreeMap::new(),
            flushes: Vec::new(),
            commits: Vec::new(),
            left_pending_bytes: 0,
            next_sweep: sys::clock::monotonic(),
            stalled: false,
            drop_cause,
        }
    }

    /// Runs until the gateway stops; then writes what there is. `timeout` is how long a disk that
    /// does not take it is waited for at the end.
    pub(super) fn run(mut self, timeout: Duration) {
        while !self.receiver.stopping() {
            self.finish_writes(Waiting::AheadOfDisk);
            // From here on the disk may block this thread, which is then no longer idle.
            self.record_progress();
            self.sweep();
            let is_moving = self.follow_destination();
            if self.stalled {
                self.stop_buffering();
                std::thread::park_timeout(RETRY);
                self.commit_all();
                continue;
            }
            let busy = self.drain();
            self.retry_waiting();
            self.end_awaited();
            self.fire_timers();
            self.commit_if_due();
            self.end_old_segments();
            if !busy && !is_moving {
                self.sleep();
            }
        }
        if self.stop(timeout)
            && let Err(error) = self.destination.close(&mut self.writers)
        {
            tracing::error!(%error, "cannot mark the stop as clean: the next start records a gap");
        }
    }

    /// Returns whether more of the spool is to be moved.
    fn follow_destination(&mut self) -> bool {
        if !self.destination.is_check_due() {
            return false;
        }
        self.finish_writes(Waiting::ForAll);
        self.destination.follow(&mut self.writers)
    }

    fn end_old_segments(&mut self) {
        if self.writers.old_in() == Some(Duration::ZERO) {
            self.finish_writes(Waiting::ForAll);
            self.writers.for_each(SegmentWriter::end_old);
        }
    }

    /// Takes events until there are none, or a commit is due; whether there were any.
    fn drain(&mut self) -> bool {
        metrics::waiting(self.receiver.waiting_bytes());
        self.writers.note_appended_until(self.appended_until_ms());

        let mut busy = false;
        let mut is_empty = false;
        while !self.writers.is_full() && !self.stalled {
            let Some(event) = self.deferred.next(&mut self.receiver) else {
                self.drop_cause.note_empty_queue();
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

    fn event(&mut self, event: Event) {
        match event {
            Event::Opened { info, at_ms } => self.open(info, at_ms),
            Event::Omitted { bytes, at_ms } => {
                self.with_flow(bytes.flow, |flow, context| {
                    flow.omit(&bytes, at_ms, context)
                });
            }
            Event::Flush(done) => self.flushes.push(done),
            Event::Commit(request) => self.commits.push(request),
            Event::Segments(request) => self.change_segments(request),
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

    fn open(&mut self, info: FlowInfo, at_ms: u64) {
        let is_imaging = info.protocol == Protocol::Dicom;
        let series = self.writers.series_for(info.device.as_str(), is_imaging);

        let flow = ArchivedFlow::open(info, series, at_ms, &mut self.context(series));
        self.flows.insert(flow.info().flow, flow);
    }

    fn change_segments(&mut self, request: SegmentRequest) {
        self.finish_writes(Waiting::ForAll);
        match request {
            SegmentRequest::EndOpen => self.writers.for_each(SegmentWriter::end_segment),
            // The number is one of the archive, and the spool has its own.
            SegmentRequest::BeginNext { .. } if self.destination.is_spooling() => {}
            SegmentRequest::BeginNext { after } => self.writers.begin_next(after),
            SegmentRequest::SetFormat(format) => self.writers.set_format(format),
            SegmentRequest::RecordGap { from_ms, to_ms } => {
                append_unknown_gap(&mut self.writers, from_ms, to_ms);
                metrics::gap(GapCause::UncleanStop, 0);
                self.gap_log.flows("", 0, GapCause::UncleanStop);
            }
        }
    }

    /// Works on a flow, if it is still there; then sees to its timer and its end.
    fn with_flow<T>(
        &mut self,
        id: FlowId,
        work: impl FnOnce(&mut ArchivedFlow, &mut WriteContext<'_>) -> T,
    ) -> Option<T> {
        let flow = self.flows.get_mut(&id)?;
        let resources = (self.keys.as_ref(), self.backpressure.as_ref());
        let out = (self.writers.of(flow.series()), &mut self.gap_log);
        let mut context = WriteContext::new(out, resources, self.drop_cause);

        if let Some(at_ms) = flow.buffered_ms() {
            self.buffering.remove(&(at_ms, id));
        }
        let result = work(flow, &mut context);
        if let Some(at_ms) = flow.buffered_ms() {
            self.buffering.insert((at_ms, id));
        }

        if let Some(deadline) = flow.arm(context.now) {
            self.timers.push(Reverse((deadline, id)));
        }
        if flow.try_finish(&mut context) {
            self.flows.remove(&id);
            self.receiver.flow_done();
        }
        Some(result)
    }

    fn context(&mut self, series: Series) -> WriteContext<'_> {
        let resources = (self.keys.as_ref(), self.backpressure.as_ref());
        let out = (self.writers.of(series), &mut self.gap_log);
        WriteContext::new(out, resources, self.drop_cause)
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

    /// No timer fires during a stall, and a buffered message would hold its data key throughout.
    fn stop_buffering(&mut self) {
        for (_, id) in self.buffering.clone() {
            self.with_flow(id, ArchivedFlow::stop_buffering);
        }
    }

    /// Does what is due each second, also while idle or stalled.
    fn sweep(&mut self) {
        let now = sys::clock::monotonic();
        if now < self.next_sweep {
            return;
        }
        self.next_sweep = now + SWEEP_INTERVAL;

        self.writers.for_each(SegmentWriter::sweep);
        if !self.writers.is_writing() {
            self.destination.note_series(&self.writers);
        }
    }

    /// Writes of which devices whole flows were missed.
    fn note_missed(&mut self) {
        let cause = self.drop_cause.since(sys::clock::monotonic());
        for (device, missed) in self.receiver.take_missed() {
            let gap = Gap {
                cause,
                from_ms: missed.from_ms,
                to_ms: missed.to_ms.max(missed.from_ms),
                ranges: [Range::EMPTY; 2],
                flows: missed.flows,
                device: device.as_str().to_owned(),
            };
            let series = self.writers.series_for(device.as_str(), false);
            self.writers
                .of(series)
                .append(&Entry::Gap(FlowId::from_bytes([0; 16]), gap));
            metrics::gap(cause, 0);
            self.gap_log.flows(device.as_str(), missed.flows, cause);
        }
        self.gap_log.sum_up(sys::clock::monotonic());
    }

    /// Sleeps until the next thing to do; recording does not wake below a threshold.
    fn sleep(&self) {
        if !self.receiver.has_flows() && self.writers.is_clean() && self.waiting.is_empty() {
            self.backpressure.mark_idle();
            let until_old = self.writers.old_in().unwrap_or(Duration::MAX);
            std::thread::park_timeout(until_old.min(DESTINATION_CHECK_INTERVAL));
            return;
        }
        let now = sys::clock::monotonic();
        let timer = self.timers.peek().map(|Reverse((deadline, _))| *deadline);
        let retry = self.waiting.next_check();
        let due = [timer, retry, self.writers.due_at()];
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
            if self.writers.is_full() || self.stalled {
                self.commit_all();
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
            self.commit_all();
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
        for mut flow in std::mem::take(&mut self.flows).into_values() {
            let mut context = self.context(flow.series());
            context.drop_cause = DropCause::Shutdown;
            flow.stop(&mut context);
            self.receiver.flow_done();
        }
        self.buffering.clear();
    }
}
