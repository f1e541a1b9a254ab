//! When the archive's thread commits which series, and who is answered then.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Instant;

use envelope::segment::Series;
use tokio::sync::oneshot;

use super::Worker;
use super::disk::Waiting;
use crate::writer::flow::ArchivedFlow;
use crate::writer::limits::AWAITED_COMMIT_BYTES;
use crate::writer::queue::CommitRequest;
use crate::writer::segment::{OpenFlows, SegmentWriter};
use crate::writer::write_guard::is_archive_away;

impl Worker {
    /// Whether durable devices wait, enough was sealed since the last commit, and no other is about
    /// to join them. A stop takes all events first.
    pub(super) fn delays_answers(&self) -> bool {
        let has_key = |request: &CommitRequest| !self.is_waiting(request.flow);
        self.commits.last().is_some_and(has_key)
            && self.writers.pending_bytes() >= self.left_pending_bytes + AWAITED_COMMIT_BYTES
            && !self.receiver.has_commit()
            && !self.receiver.stopping()
    }

    /// Ends the messages whose commit an answer waits for. Before the answer, a commit is of use
    /// only to a message that has ended.
    pub(super) fn end_awaited(&mut self) {
        for request in std::mem::take(&mut self.commits) {
            if !request.has_answer.load(Ordering::Relaxed) {
                let flow = self.flows.get(&request.flow);
                let has_ended = flow.is_some_and(ArchivedFlow::is_between_requests);
                if has_ended && !self.is_waiting(request.flow) {
                    self.await_commit(request);
                }
            } else if self.is_waiting(request.flow) {
                self.commits.push(request);
            } else {
                self.with_flow(request.flow, ArchivedFlow::end_now);
                self.await_commit(request);
            }
        }
    }

    fn await_commit(&mut self, request: CommitRequest) {
        let waiters = match self.flows.get(&request.flow) {
            Some(flow) => self.answers.entry(flow.series()).or_default(),
            None => &mut self.flushes,
        };
        waiters.push(request.done);
    }

    pub(super) fn write_ahead(&mut self) {
        self.note_hung_disk();
        if self.stalled || !self.writers.is_write_due() {
            return;
        }

        if self.destination.is_prepared() {
            self.writers.start_write_ahead(self.destination.lock_file());
            self.finish_writes(Waiting::AheadOfDisk);
        } else {
            self.commit_all();
        }
    }

    pub(super) fn commit_if_due(&mut self) {
        if self.stalled {
            return;
        }
        self.note_missed();
        if !self.flushes.is_empty() {
            self.commit_all();
            return;
        }

        let now = sys::clock::monotonic();
        let is_full = self.writers.is_full();
        let is_due = |due_at: Option<Instant>| due_at.is_some_and(|at| is_full || at <= now);
        if !is_full && !is_due(self.writers.due_at()) && self.answers.is_empty() {
            return;
        }

        let is_writer_due = |writer: &SegmentWriter| is_due(writer.due_at());
        if self.may_start_commits(is_writer_due) {
            self.start_commits(is_writer_due);
        } else {
            let committed = self.commit_each(is_writer_due);
            self.disk_answered(committed);
        }
    }

    /// Whether this thread need not wait for the commits: no answer does, and no segment changes.
    fn may_start_commits(&self, is_due: impl Fn(&SegmentWriter) -> bool) -> bool {
        let mut due = self.writers.uncommitted().filter(|(_, it)| is_due(it));
        self.answers.is_empty()
            && self.destination.is_prepared()
            && due.all(|(_, writer)| writer.continues_segment())
    }

    fn start_commits(&mut self, is_due: impl Fn(&SegmentWriter) -> bool) {
        let until_ms = self.appended_until_ms();
        let lock = self.destination.lock_file();

        for series in self.commit_order(is_due) {
            self.writers.start_commit(series, until_ms, lock);
        }
        self.left_pending_bytes = self.writers.pending_bytes();
    }

    /// Only this ends a stall: one series that can be written proves nothing of the others.
    pub(super) fn commit_all(&mut self) {
        let committed = self.commit_each(|_| true);
        if self.disk_answered(committed) {
            self.flushes.drain(..).for_each(answer);
        }
    }

    /// First the series that answers wait for. Of the others that are due the smallest is next, so
    /// that messages do not wait for images.
    fn commit_order(&self, is_due: impl Fn(&SegmentWriter) -> bool) -> Vec<Series> {
        let mut due: Vec<_> = self.writers.uncommitted().collect();
        due.retain(|(series, writer)| is_due(writer) && !self.answers.contains_key(series));
        due.sort_by_key(|(_, writer)| writer.pending_bytes());

        let awaited = self.answers.keys().copied();
        awaited
            .chain(due.into_iter().map(|(series, _)| series))
            .collect()
    }

    /// Tries each series that is awaited or due, and returns the first error.
    fn commit_each(&mut self, is_due: impl Fn(&SegmentWriter) -> bool) -> io::Result<()> {
        match self.commit_each_once(&is_due) {
            // The second attempt goes to the spool. A stop has no time left for a later one.
            Err(error) if is_archive_away(&error) => self.commit_each_once(&is_due),
            committed => committed,
        }
    }

    fn commit_each_once(&mut self, is_due: impl Fn(&SegmentWriter) -> bool) -> io::Result<()> {
        self.prepare()?;
        let until_ms = self.appended_until_ms();

        let mut result = Ok(());
        for series in self.commit_order(is_due) {
            let committed = self.commit_series(series, until_ms);
            result = result.and(committed);

            // Many syncs in a row are no sign of a disk that hangs.
            if result.is_ok() && !self.stalled {
                self.note_hung_disk();
                self.backpressure.record_progress();
            }
        }

        self.left_pending_bytes = self.writers.pending_bytes();
        self.destination.note_series(&self.writers);
        result
    }

    fn commit_series(&mut self, series: Series, until_ms: u64) -> io::Result<()> {
        let now_ms = sys::clock::wall_ms();
        let flows = self.flows.values().filter(|flow| flow.series() == series);
        let continued = |flow: &ArchivedFlow| (flow.info().flow, flow.continued(now_ms));
        self.writers
            .commit(series, now_ms, until_ms, || OpenFlows {
                flows: flows.clone().map(continued).collect(),
                keys: flows.flat_map(ArchivedFlow::keys).collect(),
            })?;

        let waiters = self.answers.remove(&series).unwrap_or_default();
        waiters.into_iter().for_each(answer);
        Ok(())
    }

    /// Precedes each write that is waited for. The disk may then fail or hang, and no record is to
    /// wait for it in plain text.
    fn prepare(&mut self) -> io::Result<()> {
        self.writers.for_each(SegmentWriter::seal);
        self.try_finish_writes(Waiting::ForAll)?;
        self.destination.prepare(&mut self.writers)
    }

    /// Everything that was recorded before then is appended: only what came later is in the queue,
    /// waits for a data key, or is buffered.
    pub(super) fn appended_until_ms(&self) -> u64 {
        let buffered_ms = self.buffering.first().map(|(at_ms, _)| *at_ms);
        let held = self.waiting.oldest_ms().into_iter().chain(buffered_ms);
        held.fold(self.receiver.taken_until_ms(), u64::min)
    }
}

fn answer(done: oneshot::Sender<()>) {
    if done.send(()).is_err() {
        tracing::trace!("the caller of this flush has stopped waiting");
    }
}
