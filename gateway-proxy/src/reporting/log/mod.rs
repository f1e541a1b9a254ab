//! One event log: numbered, hash-linked records in a few files, from the first that the collector
//! has not acknowledged. A record is on the disk before it can be read, so that no number is used
//! twice. When the log is full, its oldest file is deleted.

mod files;
mod frame;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::Path;

use collector_api::limits::REPORT_BYTES_MAX;
use collector_api::v1;
pub(super) use frame::Head;

use self::files::{LogFolder, Segment};
use self::frame::frames;
use super::limits::{REPORT_RECORDS_MAX, SEGMENT_BYTES_MAX};

pub(super) struct EventLog {
    folder: LogFolder,
    bytes_max: u64,
    /// The oldest first. The last one is never deleted: it has the head.
    segments: VecDeque<Segment>,
    head: Head,
    acknowledged: u64,
    /// The last of those numbers that was a record, and not a lost one; 0 if that is unknown.
    delivered: u64,
    /// The first number of a segment, and where its unacknowledged records begin.
    position: (u64, u64),
    /// Whether its end was damaged when it was opened.
    pub(super) was_torn: bool,
}

/// The next records to send.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) records: Vec<Vec<u8>>,
    /// The numbers before and among them that the log no longer has.
    pub(super) lost: Vec<v1::EventsLost>,
    log_id: u64,
    /// The last number that it has or names as lost.
    last: u64,
    /// The number of its last record.
    last_record: Option<u64>,
    position: (u64, u64),
}

impl EventLog {
    /// Opens the log in this folder, or begins one. Needs no free space for one that exists.
    ///
    /// # Errors
    /// `WouldBlock` while another process has it.
    pub(super) fn open(path: &Path, bytes_max: u64) -> io::Result<Self> {
        let folder = LogFolder::lock(path)?;
        let mut log = Self {
            segments: folder.segments()?.into(),
            folder,
            bytes_max,
            head: Head::random(),
            acknowledged: 0,
            delivered: 0,
            position: (0, 0),
            was_torn: false,
        };
        log.recover_head()?;
        let first = log.segments.front().map_or(1, |segment| segment.first);
        let saved = log.folder.acknowledged(log.head.log_id);
        log.acknowledged = saved.unwrap_or(first - 1);
        if log.acknowledged > log.head.sequence {
            // The collector has records that are damaged here: their numbers are not used again.
            log.segments.drain(..).for_each(|it| log.folder.remove(it));
            (log.head, log.acknowledged, log.was_torn) = (Head::random(), 0, false);
        }
        log.delivered = saved.unwrap_or(0).min(log.acknowledged);
        log.save_acknowledged(false);
        Ok(log)
    }

    /// Whether a process has the log in this folder, this one included.
    pub(super) fn is_locked(path: &Path) -> bool {
        LogFolder::is_locked(path)
    }

    /// Sets or removes the mark of a running process. Returns whether it was there.
    pub(super) fn mark_running(&self, is_running: bool) -> bool {
        self.folder.mark_running(is_running)
    }

    /// Its id, and the number of the last record that the collector has acknowledged.
    pub(super) fn delivered(&self) -> (u64, u64) {
        (self.head.log_id, self.delivered)
    }

    /// How many numbers the collector lacks.
    pub(super) fn backlog(&self) -> u64 {
        self.head.sequence - self.acknowledged
    }

    /// How many of them follow a batch.
    pub(super) fn backlog_after(&self, batch: &Batch) -> u64 {
        self.head.sequence.saturating_sub(batch.last)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.bytes).sum()
    }

    /// Appends events, and removes from `events` those that are on the disk.
    pub(super) fn append(&mut self, events: &mut VecDeque<v1::Record>) -> io::Result<()> {
        let segment_bytes_max = SEGMENT_BYTES_MAX.min(self.bytes_max / 8);
        while !events.is_empty() {
            let open = self.segments.back().copied();
            let open = open.filter(|segment| segment.bytes < segment_bytes_max);
            let first = self.head.sequence + 1;
            let mut segment = open.unwrap_or(Segment { first, bytes: 0 });
            let mut head = self.head;
            let mut bytes = Vec::new();
            let mut count = 0;
            while count < events.len() && segment.bytes + (bytes.len() as u64) < segment_bytes_max {
                head.write(&mut events[count], &mut bytes);
                count += 1;
            }
            self.folder.append(segment, &bytes)?;
            events.drain(..count);
            segment.bytes += bytes.len() as u64;
            self.segments
                .truncate(self.segments.len() - usize::from(open.is_some()));
            self.segments.push_back(segment);
            self.head = head;
            while self.segments.len() > 1 && self.bytes() > self.bytes_max {
                self.remove_oldest();
            }
        }
        Ok(())
    }

    /// The next records that the collector lacks, from one segment.
    pub(super) fn next_batch(&self) -> io::Result<Batch> {
        let mut batch = Batch {
            log_id: self.head.log_id,
            last: self.acknowledged,
            position: self.position,
            ..Batch::default()
        };
        let Some(index) = (0..self.segments.len()).find(|it| self.last_of(*it) > batch.last) else {
            return Ok(batch);
        };
        let segment = self.segments[index];
        batch.skip_to(segment.first, "log-full");
        let (first, offset) = self.position;
        let offset = if first == segment.first { offset } else { 0 };
        let bytes = self.folder.read(segment, offset)?;
        let mut report_bytes = 0;
        for frame in frames(&bytes).filter(|frame| frame.head.log_id == self.head.log_id) {
            let sequence = frame.head.sequence;
            if !(batch.last + 1..=self.last_of(index)).contains(&sequence) {
                continue;
            }
            report_bytes += frame.record.len();
            if report_bytes > REPORT_BYTES_MAX || batch.records.len() == REPORT_RECORDS_MAX {
                return Ok(batch);
            }
            batch.skip_to(sequence, "log-damaged");
            batch.records.push(frame.record.to_vec());
            batch.last_record = Some(sequence);
            (batch.last, batch.position) = (sequence, (segment.first, offset + frame.end as u64));
        }
        batch.skip_to(self.last_of(index) + 1, "log-damaged");
        Ok(batch)
    }

    /// Whether a batch is of this log.
    pub(super) fn has(&self, batch: &Batch) -> bool {
        batch.log_id == self.head.log_id
    }

    /// The collector has stored a batch.
    pub(super) fn acknowledge(&mut self, batch: &Batch) {
        if batch.last <= self.acknowledged {
            return;
        }
        (self.acknowledged, self.position) = (batch.last.min(self.head.sequence), batch.position);
        self.delivered = batch.last_record.unwrap_or(self.delivered);
        let is_sent = |log: &Self| log.segments.len() > 1 && log.last_of(0) <= log.acknowledged;
        // Otherwise a power cut would make what is deleted here appear as lost.
        self.save_acknowledged(is_sent(self));
        while is_sent(self) {
            self.remove_oldest();
        }
    }

    /// Finds the last whole record, and cuts off what is behind it.
    fn recover_head(&mut self) -> io::Result<()> {
        while let Some(segment) = self.segments.back_mut() {
            let bytes = self.folder.read(*segment, 0)?;
            let last = frames(&bytes).last();
            let end = last.as_ref().map_or(0, |frame| frame.end as u64);
            self.was_torn |= end < segment.bytes;
            if let Some(frame) = last {
                (self.head, segment.bytes) = (frame.head, end);
                // The process before may have ended between its write and its sync.
                drop(self.folder.append(*segment, &[]));
                break;
            }
            self.folder.remove(*segment);
            self.segments.pop_back();
        }
        Ok(())
    }

    /// The number of a segment's last record.
    fn last_of(&self, index: usize) -> u64 {
        let next = self.segments.get(index + 1);
        next.map_or(self.head.sequence, |next| next.first - 1)
    }

    fn remove_oldest(&mut self) {
        if let Some(oldest) = self.segments.pop_front() {
            self.folder.remove(oldest);
        }
    }

    fn save_acknowledged(&self, is_synced: bool) {
        let log_id = self.head.log_id;
        let sequence = self.acknowledged;
        self.folder.save_acknowledged(log_id, sequence, is_synced);
    }
}

impl Batch {
    /// Names the numbers before `next` as lost.
    fn skip_to(&mut self, next: u64, reason: &str) {
        let missing: Range<u64> = self.last + 1..next;
        if missing.is_empty() {
            return;
        }
        self.last = next - 1;
        self.lost.push(v1::EventsLost {
            count: missing.end - missing.start,
            reason: reason.to_owned(),
            first_sequence: missing.start,
            last_sequence: self.last,
        });
    }
}
