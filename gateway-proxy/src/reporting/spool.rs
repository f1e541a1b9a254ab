//! Where events wait for the collector. The observer appends, the sender takes batches.
//!
//! Each process writes the first log in `state_dir/events` that no other has locked, so that a
//! successor runs next to its predecessor. The logs of processes that have ended are sent, too.
//! While the disk takes nothing, events wait in memory; they are sent from there under another log
//! id, so that a restart repeats no number.

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use collector_api::limits::REPORT_BYTES_MAX;
use collector_api::v1::{self, record::Event};
use prost::Message;

use super::limits::{
    ADOPTION_INTERVAL, DISK_RETRY_INTERVAL, LOGS_MAX, RECORD_BYTES_MAX, REPORT_RECORDS_MAX,
    WAITING_BYTES_MAX,
};
use super::log::{Batch, EventLog, Head};
use super::observation::QUEUE_FULL;
use super::state::ReportingState;

pub(super) struct Spool {
    dir: PathBuf,
    bytes_max: u64,
    state: Arc<ReportingState>,
    own: Option<EventLog>,
    /// Of a process that has ended; locked only while the collector answers.
    adopted: Option<EventLog>,
    adopt_at: Instant,
    /// The unsent records of logs that are not open, as last counted; 1 before the first count. A
    /// report without backlog tells the collector that nothing older will follow.
    closed_backlog: u64,
    /// The other logs that were found without unsent records, and not locked since.
    is_sent: [bool; LOGS_MAX],
    /// Events that are not on the disk.
    waiting: VecDeque<v1::Record>,
    /// While the disk fails: when it is tried again.
    retry_at: Option<Instant>,
    /// Events that did not fit into memory meanwhile.
    dropped: u64,
    /// The log of the events that are sent from memory, and its unacknowledged records.
    memory_head: Head,
    memory_records: Vec<Vec<u8>>,
    /// Whether a loss was reported since the observer last checked.
    has_lost: bool,
}

/// The records of one report.
pub(super) enum Outgoing {
    Logged(Batch),
    Memory(Vec<Vec<u8>>),
}

impl Spool {
    /// Touches no file yet.
    pub(super) fn new(dir: PathBuf, bytes_max: u64, state: Arc<ReportingState>) -> Self {
        Self {
            dir,
            bytes_max,
            state,
            own: None,
            adopted: None,
            adopt_at: sys::clock::monotonic(),
            closed_backlog: 1,
            is_sent: [false; LOGS_MAX],
            waiting: VecDeque::new(),
            retry_at: None,
            dropped: 0,
            memory_head: Head::random(),
            memory_records: Vec::new(),
            has_lost: false,
        }
    }

    /// Opens this process's log. Returns whether a process before it has crashed.
    pub(super) fn open(&mut self) -> bool {
        let mut has_crashed = false;
        let mut backlog = 0_u64;
        for path in self.paths().filter(|path| path.exists()) {
            if let Ok(mut log) = EventLog::open(&path, self.bytes_max) {
                has_crashed |= log.mark_running(false);
                self.name_torn_tail(&mut log);
                backlog += log.backlog();
            }
        }
        // A failure is reported with the first write.
        self.own = self.open_own().ok();
        self.closed_backlog = backlog.saturating_sub(self.logs().map(EventLog::backlog).sum());
        has_crashed
    }

    /// Logs events, and those that still wait. `is_last` tries a failing disk at once.
    pub(super) fn append(&mut self, events: Vec<v1::Record>, is_last: bool) {
        let now = sys::clock::monotonic();
        for event in &events {
            if let Some(Event::EventsLost(lost)) = &event.event {
                self.count_lost(lost);
            }
        }
        // The limits of their fields keep all events far below this.
        let fits = |event: &v1::Record| event.encoded_len() < RECORD_BYTES_MAX - 64;
        self.waiting.extend(events.into_iter().filter(fits));
        let is_due = is_last || self.retry_at.is_none_or(|retry_at| now >= retry_at);
        if is_due && !self.waiting.is_empty() {
            let error = self.write().err();
            self.retry_at = error.as_ref().map(|_| now + DISK_RETRY_INTERVAL);
            self.state.set_log_error(error.map(|it| it.to_string()));
            self.bound_waiting();
        }
        self.name_dropped();
        self.publish();
    }

    /// This process has logged its last event.
    pub(super) fn close(&mut self) {
        if let Some(log) = self.own.as_ref().filter(|_| self.waiting.is_empty()) {
            log.mark_running(false);
        }
    }

    /// Whether events were lost since the last time, and the log is empty enough to repeat them.
    pub(super) fn take_has_lost(&mut self) -> bool {
        self.backlog() == 0 && std::mem::take(&mut self.has_lost)
    }

    /// The id of this process's log, and its last record that the collector has acknowledged.
    pub(super) fn delivered(&self) -> (u64, u64) {
        self.own.as_ref().map_or((0, 0), EventLog::delivered)
    }

    /// How many events the collector lacks.
    pub(super) fn backlog(&self) -> u64 {
        let logged: u64 = self.logs().map(EventLog::backlog).sum();
        logged + self.closed_backlog + (self.waiting.len() + self.memory_records.len()) as u64
    }

    /// The next records to send, the oldest first, and how many follow them.
    pub(super) fn next(&mut self) -> io::Result<(Outgoing, u64)> {
        self.adopt();
        let unsent = self.logs().find(|log| log.backlog() > 0);
        if let Some(log) = unsent.filter(|_| self.memory_records.is_empty()) {
            let batch = log.next_batch()?;
            let backlog = self.backlog() - log.backlog() + log.backlog_after(&batch);
            return Ok((Outgoing::Logged(batch), backlog));
        }
        if self.memory_records.is_empty() && self.retry_at.is_some() {
            let mut bytes = 0;
            while bytes + RECORD_BYTES_MAX <= REPORT_BYTES_MAX
                && self.memory_records.len() < REPORT_RECORDS_MAX
                && let Some(mut event) = self.waiting.pop_front()
            {
                let record = self.memory_head.link(&mut event);
                bytes += record.len();
                self.memory_records.push(record);
            }
        }
        let backlog = self.backlog() - self.memory_records.len() as u64;
        Ok((Outgoing::Memory(self.memory_records.clone()), backlog))
    }

    /// The collector has stored the records.
    pub(super) fn acknowledge(&mut self, sent: Outgoing) {
        match sent {
            Outgoing::Memory(_) => self.memory_records.clear(),
            Outgoing::Logged(batch) => self.acknowledge_batch(&batch),
        }
        if self.adopted.take_if(|log| log.backlog() == 0).is_some() {
            self.adopt_at = sys::clock::monotonic();
        }
        self.publish();
    }

    /// The collector does not answer: a successor may use the adopted log meanwhile.
    pub(super) fn release_adopted(&mut self) {
        if let Some(log) = self.adopted.take() {
            self.closed_backlog += log.backlog();
            self.adopt_at = sys::clock::monotonic();
        }
    }

    /// Lost numbers are named only now, and in their own log: a record that named them earlier
    /// could itself be deleted from a full log.
    fn acknowledge_batch(&mut self, batch: &Batch) {
        batch.lost.iter().for_each(|lost| self.count_lost(lost));
        let mut logs = self.adopted.iter_mut().chain(&mut self.own);
        let Some(log) = logs.find(|log| log.has(batch)) else {
            return;
        };
        let mut lost = batch.lost.iter().cloned().map(lost_event).collect();
        drop(log.append(&mut lost));
        log.acknowledge(batch);
        // In another log their numbers would mean other records.
        self.waiting.extend(lost.into_iter().map(|mut event| {
            if let Some(Event::EventsLost(lost)) = &mut event.event {
                (lost.first_sequence, lost.last_sequence) = (0, 0);
            }
            event
        }));
    }

    fn write(&mut self) -> io::Result<()> {
        let mut log = match self.own.take() {
            Some(log) => log,
            None => self.open_own()?,
        };
        let written = log.append(&mut self.waiting);
        // A log whose files were deleted is opened again.
        let is_deleted = matches!(&written, Err(error) if error.kind() == io::ErrorKind::NotFound);
        self.own = (!is_deleted).then_some(log);
        written
    }

    fn open_own(&mut self) -> io::Result<EventLog> {
        self.release_adopted();
        for path in self.paths() {
            match EventLog::open(&path, self.bytes_max) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
                Ok(mut log) => {
                    log.mark_running(true);
                    self.name_torn_tail(&mut log);
                    return Ok(log);
                }
            }
        }
        let message = format!(
            "{LOGS_MAX} other processes write logs in {}",
            self.dir.display()
        );
        Err(io::Error::other(message))
    }

    /// Takes a log with unsent records whose process has ended.
    fn adopt(&mut self) {
        let now = sys::clock::monotonic();
        if self.own.is_none() || self.adopted.is_some() || now < self.adopt_at {
            return;
        }
        self.adopt_at = now + ADOPTION_INTERVAL;
        self.closed_backlog = 0;
        for (number, path) in self.paths().enumerate() {
            if EventLog::is_locked(&path) {
                self.is_sent[number] = false;
            } else if !self.is_sent[number]
                && path.exists()
                && let Ok(mut log) = EventLog::open(&path, self.bytes_max)
            {
                self.name_torn_tail(&mut log);
                self.is_sent[number] = log.backlog() == 0;
                if !self.is_sent[number] {
                    self.adopted = Some(log);
                    return;
                }
            }
        }
    }

    fn name_torn_tail(&mut self, log: &mut EventLog) {
        if std::mem::take(&mut log.was_torn) {
            // How many records it was is unknown.
            self.name_lost("log-damaged", 1);
        }
    }

    /// Drops the newest of the waiting events: a start and first facts are worth more.
    fn bound_waiting(&mut self) {
        let mut bytes = 0;
        let fit = self.waiting.iter().take_while(|event| {
            bytes += event.encoded_len();
            bytes <= WAITING_BYTES_MAX
        });
        let count = fit.count();
        self.dropped += (self.waiting.len() - count) as u64;
        self.waiting.truncate(count);
    }

    /// Once the record that names them cannot be dropped itself.
    fn name_dropped(&mut self) {
        if self.dropped > 0 && self.waiting.is_empty() {
            let count = std::mem::take(&mut self.dropped);
            self.name_lost("write-failed", count);
        }
    }

    fn name_lost(&mut self, reason: &str, count: u64) {
        let lost = v1::EventsLost {
            count,
            reason: reason.to_owned(),
            ..v1::EventsLost::default()
        };
        self.count_lost(&lost);
        self.waiting.push_back(lost_event(lost));
    }

    fn count_lost(&mut self, lost: &v1::EventsLost) {
        self.state.add_lost(&lost.reason, lost.count);
        // What the queue has dropped was never known, and cannot be repeated.
        self.has_lost |= lost.reason != QUEUE_FULL;
    }

    fn publish(&self) {
        let bytes = self.own.as_ref().map_or(0, EventLog::bytes);
        self.state.set_backlog(self.backlog(), bytes);
    }

    fn logs(&self) -> impl Iterator<Item = &EventLog> {
        self.adopted.iter().chain(&self.own)
    }

    fn paths(&self) -> impl Iterator<Item = PathBuf> + use<> {
        let dir = self.dir.clone();
        (0..LOGS_MAX).map(move |number| dir.join(number.to_string()))
    }
}

impl Outgoing {
    /// Takes the records out, for the request.
    pub(super) fn take_records(&mut self) -> Vec<Vec<u8>> {
        match self {
            Self::Logged(Batch { records, .. }) | Self::Memory(records) => std::mem::take(records),
        }
    }
}

fn lost_event(lost: v1::EventsLost) -> v1::Record {
    v1::Record {
        time_ms: sys::clock::wall_ms(),
        event: Some(Event::EventsLost(lost)),
        ..v1::Record::default()
    }
}
