//! Writes the segments of one series: collects entries, commits them, and begins the next segment.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use envelope::id::{DataKeyId, FlowId};
use envelope::segment::{
    CommitMark, Entry, EntryBuffer, FlowOpened, RecordFields, SegmentFormat, SideCarKey, append,
};
use protocols::labels::MessageLabels;
use sys::store_thread::StoreThread;

use super::data_keys::ObjectKey;
use super::limits::{COMMIT_BYTES, COMMIT_INTERVAL, COMMIT_KEYS, SEGMENT_KEYS, WRITE_BYTES};
use super::metrics;
use super::open_segments::SharedOpenSegments;
use super::origin::Origin;
use super::runs::Runs;
use super::segment_file::{NewSegment, SegmentFile, WriteError};
use super::truncation::PendingTruncation;

/// Where segments are written: the archive or its spool.
#[derive(Clone)]
pub(super) struct OutputFolder {
    pub(super) dir: PathBuf,
    /// Makes every call on that folder.
    pub(super) thread: StoreThread,
    /// A segment that has grown beyond this is followed by another.
    pub(super) segment_bytes: u64,
    pub(super) open: SharedOpenSegments,
}

/// What a new segment must know of the flows that are open.
#[derive(Default)]
pub(super) struct OpenFlows {
    pub(super) flows: Vec<(FlowId, FlowOpened)>,
    pub(super) keys: Vec<Arc<SideCarKey>>,
}

/// The segment that is written to, and what is to be committed next.
pub(super) struct SegmentWriter {
    folder: OutputFolder,
    /// Entries that were pending when it changed still have the former one.
    format: SegmentFormat,
    segment_age: Duration,
    segment: Option<SegmentFile>,
    next_sequence: u64,
    runs: Runs,
    /// Entries since the last commit.
    pending: EntryBuffer,
    /// The data keys of those entries.
    pending_keys: Vec<Arc<SideCarKey>>,
    pending_key_ids: HashSet<DataKeyId>,
    /// Since when a commit is needed.
    pending_since: Option<Instant>,
    /// No pending entry is about an earlier time.
    pending_from_ms: u64,
    /// The largest commit since the last sweep, and the largest before that sweep.
    peak_bytes: [usize; 2],
    /// Whether the pending entries end with their mark.
    marked: bool,
    truncation: Option<PendingTruncation>,
    /// Whether the segment is to end with the next commit, whatever its size.
    ending: bool,
    object_counts: metrics::ObjectCounts,
}

impl SegmentWriter {
    pub(super) fn new(
        folder: OutputFolder,
        next_sequence: u64,
        format: SegmentFormat,
        segment_age: Duration,
    ) -> Self {
        // The jobs learn of a new series before it has a side-car.
        folder.open.release_before([next_sequence]);
        Self {
            folder,
            format,
            segment_age,
            segment: None,
            next_sequence,
            runs: Runs::default(),
            pending: EntryBuffer::new(format),
            pending_keys: Vec::new(),
            pending_key_ids: HashSet::new(),
            pending_since: None,
            pending_from_ms: 0,
            peak_bytes: [0; 2],
            marked: false,
            truncation: None,
            ending: false,
            object_counts: metrics::ObjectCounts::default(),
        }
    }

    pub(super) fn next_sequence(&self) -> u64 {
        self.next_sequence
    }

    /// Changes the format with the next segment, once the pending entries are committed.
    pub(super) fn set_format(&mut self, format: SegmentFormat) {
        self.format = format;
        self.end_segment();
    }

    pub(super) fn count_object(&mut self, payload_bytes: u64) {
        self.object_counts.add(payload_bytes);
    }

    pub(super) fn takes_records(&self) -> bool {
        self.pending.format() != SegmentFormat::V1
    }

    /// Ends the open segment at its last commit, without using its path. What is pending remains.
    pub(super) fn leave_segment(&mut self) -> io::Result<()> {
        if self.truncation.is_some() {
            let message = "the last segment is not synced: mount its disk, and restart the gateway";
            return Err(io::Error::other(message));
        }

        if let Some(segment) = &mut self.segment {
            segment.discard_uncommitted()?;
        }
        self.forget_segment();
        Ok(())
    }

    /// Ends the open segment without any call on its folder. What is pending remains.
    pub(super) fn abandon_segment(&mut self) {
        if let Some(segment) = &self.segment {
            self.truncation = Some(segment.truncation());
            self.forget_segment();
        }
    }

    pub(super) fn truncation(&self) -> Option<PendingTruncation> {
        self.truncation
    }

    /// Sets where the next segment begins. A pending truncation is left to the caller.
    pub(super) fn continue_in(&mut self, folder: OutputFolder, next_sequence: u64) {
        self.truncation = None;
        self.folder = folder;
        self.next_sequence = next_sequence;
        self.release_closed();
    }

    /// Has the next commit begin a segment if none is open, even without entries. Format 1 has no
    /// such segments.
    pub(super) fn request_segment(&mut self) {
        if self.segment.is_none() && self.format != SegmentFormat::V1 {
            self.pending_since.get_or_insert_with(sys::clock::monotonic);
        }
    }

    /// Closes the segment that is written; another one follows.
    pub(super) fn end_segment(&mut self) {
        self.ending = !self.is_clean();
        if self.ending {
            return;
        }

        self.forget_segment();
        self.release_closed();
        if self.pending.format() != self.format {
            self.pending = EntryBuffer::new(self.format);
        }
    }

    /// Ends the segment that has reached its maximum age, even if nothing is written to it.
    pub(super) fn end_old(&mut self) {
        if self.is_clean() && self.old_in() == Some(Duration::ZERO) {
            self.end_segment();
        }
    }

    /// The time until the open segment reaches its maximum age; `None` where there is none.
    pub(super) fn old_in(&self) -> Option<Duration> {
        let segment = self.segment.as_ref()?;
        Some(self.segment_age.saturating_sub(segment.age()))
    }

    /// Appends an entry to the next commit.
    pub(super) fn append(&mut self, entry: &Entry<'_>) {
        if let Entry::Gap(_, gap) = entry {
            self.pending_from_ms = self.pending_from_ms.min(gap.from_ms);
        }
        self.pending.append(entry);
        self.grown();
    }

    /// Appends what `write` puts at the end of the buffer, sealed under data key `key`; nothing
    /// when it answers `false`. Answers the same.
    pub(super) fn append_sealed(
        &mut self,
        key: &Arc<SideCarKey>,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) -> bool {
        let is_appended = self.pending.append_with(write);
        if is_appended {
            self.grown_under(key);
        }
        is_appended
    }

    /// Appends a whole message as a record. Returns `false` if the segment has no slot for its run;
    /// the next segment will.
    pub(super) fn append_record(
        &mut self,
        key: &ObjectKey,
        origin: &Origin,
        labels: &MessageLabels,
        plaintext: &[u8],
        complete: bool,
    ) -> bool {
        let Some(run) = self.runs.sealer(key, origin, labels) else {
            self.ending = true;
            return false;
        };

        let fields = RecordFields {
            flow: origin.info.flow,
            offset: origin.offset,
            at_ms: origin.at_ms,
            complete,
        };
        self.pending.append_record(run, &fields, plaintext);
        self.grown_under(&key.wrapped);
        true
    }

    /// Encrypts the records that still wait for that.
    pub(super) fn seal(&mut self) {
        self.pending.sealed();
    }

    /// Wipes the runs of ended leases, and frees memory that recent commits have not needed.
    pub(super) fn sweep(&mut self) {
        self.runs.end_unleased();

        self.peak_bytes = [0, self.peak_bytes[0]];
        if self.is_clean() {
            self.clear_pending();
        }
    }

    /// What is appended from now on was not recorded before `until_ms`.
    pub(super) fn note_appended_until(&mut self, until_ms: u64) {
        if self.pending.is_empty() {
            self.pending_from_ms = until_ms;
        }
    }

    pub(super) fn pending_from_ms(&self) -> u64 {
        self.pending_from_ms
    }

    /// Whether nothing more should be taken on before a commit.
    pub(super) fn is_full(&self) -> bool {
        // Nothing is written ahead without a segment, and only a commit begins one. With small
        // segments an early commit would only make more of them, each with several syncs.
        let begins_early =
            self.segment.is_none() && self.folder.segment_bytes > COMMIT_BYTES as u64;
        let bytes_max = if begins_early {
            WRITE_BYTES
        } else {
            COMMIT_BYTES
        };
        self.pending.len() >= bytes_max
            || self.pending_keys.len() >= COMMIT_KEYS
            || self.pending.format() != self.format
    }

    pub(super) fn pending_bytes(&self) -> usize {
        self.pending.len()
    }

    pub(super) fn is_clean(&self) -> bool {
        self.pending_since.is_none()
    }

    pub(super) fn due_at(&self) -> Option<Instant> {
        Some(self.pending_since? + COMMIT_INTERVAL)
    }

    /// Whether [`write_ahead`](Self::write_ahead) would write now.
    pub(super) fn is_write_due(&self) -> bool {
        let written = self.segment.as_ref().map(SegmentFile::written);
        written.is_some_and(|written| self.pending.len() - written >= WRITE_BYTES)
    }

    /// Writes ahead of the commit once there is enough, so that the disk works while more is
    /// sealed.
    pub(super) fn write_ahead(&mut self) -> io::Result<()> {
        let is_due = self.is_write_due();
        let Some(segment) = self.segment.as_mut().filter(|_| is_due) else {
            return Ok(());
        };

        let write = |entries: &_| segment.write_ahead(entries, &self.pending_keys);
        let written = self.pending.share_sealed(write);
        written.map_err(|error| self.note_failure(error))
    }

    /// Makes everything that was appended durable. That includes what was recorded before
    /// `until_ms`; `open_flows` is called when a new segment begins.
    ///
    /// # Errors
    ///
    /// What the file system answers; nothing is lost, call again.
    pub(super) fn commit(
        &mut self,
        now_ms: u64,
        until_ms: u64,
        open_flows: impl FnOnce() -> OpenFlows,
    ) -> io::Result<()> {
        self.object_counts.publish();

        let begun = sys::clock::monotonic();
        if !self.marked {
            self.pending
                .append(&Entry::Mark(CommitMark { at_ms: until_ms }));
            self.marked = true;
        }

        if let Some(truncation) = self.truncation {
            let dir = self.folder.dir.clone();
            self.folder.thread.call(move || truncation.apply(&dir))?;
            self.truncation = None;
            self.release_closed();
        }
        let committed = match &mut self.segment {
            Some(segment) => {
                let commit = |entries: &_| segment.commit(entries, &self.pending_keys);
                self.pending.share_sealed(commit)
            }
            None => self.begin_segment(now_ms, open_flows()),
        };
        committed.map_err(|error| self.note_failure(error))?;

        metrics::commit(self.pending.len(), begun.elapsed());
        let is_large = self.pending.len() >= WRITE_BYTES;
        self.clear_pending();
        if self
            .segment
            .as_ref()
            .is_some_and(|segment| self.ending || self.is_over(segment))
        {
            self.end_segment();
        }
        if is_large {
            self.folder.open.wake_follower();
        }
        Ok(())
    }

    fn begin_segment(&mut self, now_ms: u64, open_flows: OpenFlows) -> Result<(), WriteError> {
        // Pending records may be of runs that began in a segment that had to be left.
        let mut entries = self.pending.earlier_runs();
        entries.extend_from_slice(self.pending.sealed());
        // The flows come after their entries: each `FlowOpened` has the state after those.
        for (flow, opened) in open_flows.flows {
            append(&mut entries, &Entry::FlowOpened(flow, opened));
        }

        let mut keys = self.pending_keys.clone();
        let mut ids = self.pending_key_ids.clone();
        keys.extend(open_flows.keys.into_iter().filter(|key| {
            // Each once, whether it came with an entry or with an open object.
            ids.insert(key.data_key_id)
        }));

        let new = NewSegment {
            dir: self.folder.dir.clone(),
            sequence: self.next_sequence,
            format: self.pending.format(),
            created_ms: now_ms,
            entries,
            keys,
        };
        self.segment = Some(SegmentFile::create(&self.folder.thread, new)?);
        self.next_sequence += 1;
        Ok(())
    }

    /// Leaves a segment whose content is unknown.
    fn note_failure(&mut self, error: WriteError) -> io::Error {
        match error {
            WriteError::NotWritten(error) => error,
            WriteError::Unconfirmed(error, truncation) => {
                self.truncation = Some(truncation);
                self.forget_segment();
                error
            }
        }
    }

    /// Runs end with their segment. Pending records take their slots into the next one.
    fn forget_segment(&mut self) {
        self.segment = None;
        if self.pending.is_empty() {
            self.runs = Runs::default();
        } else {
            self.runs.end_all();
        }
    }

    /// Publishes that all segments are closed, unless one is still to be truncated: nobody may
    /// index or sign what is cut off.
    fn release_closed(&self) {
        if self.segment.is_none() && self.truncation.is_none() {
            self.folder.open.release_before([self.next_sequence]);
        }
    }

    /// Whether a segment is to be followed by another.
    fn is_over(&self, segment: &SegmentFile) -> bool {
        segment.committed_bytes() >= self.folder.segment_bytes
            || segment.age() >= self.segment_age
            || segment.added_keys() >= SEGMENT_KEYS
    }

    fn grown(&mut self) {
        self.marked = false;
        self.pending_since.get_or_insert_with(sys::clock::monotonic);
    }

    fn grown_under(&mut self, key: &Arc<SideCarKey>) {
        if self.pending_key_ids.insert(key.data_key_id) {
            self.pending_keys.push(key.clone());
        }
        self.grown();
    }

    fn clear_pending(&mut self) {
        let [recent, earlier] = self.peak_bytes;
        self.peak_bytes = [recent.max(self.pending.len()), earlier];

        // A buffer grows by doubling.
        let needed_bytes = self.peak_bytes[0].max(earlier).min(COMMIT_BYTES);
        self.pending.clear(2 * needed_bytes);
        self.pending_keys.clear();
        self.pending_key_ids.clear();
        self.pending_since = None;
        self.marked = false;
    }
}
