//! Writes the segments of one series: collects entries, commits them, and begins the next segment.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use envelope::id::{FlowId, SegmentId};
use envelope::segment::{
    CommitMark, Entry, FlowOpened, RecordFields, SegmentFormat, SegmentHeader, SideCarKey, Summary,
    append,
};
use protocols::labels::MessageLabels;
use sys::store_thread::StoreThread;

use super::data_keys::ObjectKey;
use super::disk_queue::StartedWrite;
use super::limits::{
    BLOCK_BYTES, COMMIT_BYTES, COMMIT_INTERVAL, COMMIT_KEYS, FIRST_COMMIT_BYTES, SEGMENT_KEYS,
};
use super::metrics;
use super::open_segments::SharedOpenSegments;
use super::origin::Origin;
use super::runs::Runs;
use super::segment_file::{AfterWrite, NewSegment, SegmentFile, WriteError, WriteOutcome};
use super::segment_index::SegmentIndex;
use super::truncation::PendingTruncation;
use super::unsynced::UnsyncedEntries;
use super::write_guard::WriteGuard;

/// Where segments are written: the archive or its spool.
#[derive(Clone)]
pub(super) struct OutputFolder {
    pub(super) dir: PathBuf,
    /// Makes every call on that folder.
    pub(super) thread: StoreThread,
    /// A segment that has grown beyond this is followed by another.
    pub(super) segment_bytes: u64,
    pub(super) open: SharedOpenSegments,
    pub(super) makes_indexes: bool,
    pub(super) direct_io: bool,
}

/// What a new segment must know of the flows that are open.
#[derive(Default)]
pub(super) struct OpenFlows {
    pub(super) flows: Vec<(FlowId, FlowOpened)>,
    pub(super) keys: Vec<Arc<SideCarKey>>,
}

/// The segment that is written to, and what is not durable in it yet.
///
/// Whatever begins, ends or leaves a segment requires that all writes were finished.
pub(super) struct SegmentWriter {
    folder: OutputFolder,
    /// Entries that were pending when it changed still have the former one.
    format: SegmentFormat,
    segment_age: Duration,
    segment: Option<SegmentFile>,
    next_sequence: u64,
    runs: Runs,
    /// Of the segment before the next one, if this writer has closed that.
    last_summary: Option<Summary>,
    entries: UnsyncedEntries,
    /// Whether the entries end with their mark.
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
            entries: UnsyncedEntries::new(format, folder.direct_io),
            folder,
            format,
            segment_age,
            segment: None,
            next_sequence,
            runs: Runs::default(),
            last_summary: None,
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
        self.entries.buffer.format() != SegmentFormat::V1
    }

    /// Ends the open segment at its last commit, without using its path. What is pending remains.
    pub(super) fn leave_segment(&mut self) -> io::Result<()> {
        if self.truncation.is_some() {
            let message = "the last segment is not synced: mount its disk, and restart the gateway";
            return Err(io::Error::other(message));
        }

        if let Some(segment) = &self.segment {
            self.entries.take_back();
            segment.discard_uncommitted(self.entries.has_blocks())?;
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

    /// Where the last commit of the open or abandoned segment ends.
    pub(super) fn committed_end(&self) -> Option<PendingTruncation> {
        let open = self.segment.as_ref().map(|segment| segment.truncation());
        open.or(self.truncation)
    }

    pub(super) fn truncation(&self) -> Option<PendingTruncation> {
        self.truncation
    }

    /// Sets where the next segment begins. A pending truncation is left to the caller.
    pub(super) fn continue_in(&mut self, folder: OutputFolder, next_sequence: u64) {
        self.truncation = None;
        self.last_summary = None;
        self.entries.set_direct_io(folder.direct_io);
        self.folder = folder;
        self.next_sequence = next_sequence;
        self.release_closed();
    }

    /// Has the next commit begin a segment if none is open, even without entries. Format 1 has no
    /// such segments.
    pub(super) fn request_segment(&mut self) {
        if self.segment.is_none() && self.format != SegmentFormat::V1 && self.is_clean() {
            self.grown();
        }
    }

    /// Closes the segment that is written; another one follows.
    pub(super) fn end_segment(&mut self) {
        self.ending = !self.is_clean();
        if self.ending {
            return;
        }

        if let Some(segment) = self.segment.take() {
            self.last_summary = segment.close();
        }
        self.forget_segment();
        self.release_closed();
        if self.entries.buffer.format() != self.format {
            self.entries = UnsyncedEntries::new(self.format, self.folder.direct_io);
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
            let from_ms = self.entries.pending_from_ms().min(gap.from_ms);
            self.entries.set_pending_from_ms(from_ms);
        }
        self.entries.buffer.append(entry);
        self.grown();
    }

    /// Appends what `write` puts at the end of the buffer, sealed under data key `key`; nothing
    /// when it answers `false`. Answers the same.
    pub(super) fn append_sealed(
        &mut self,
        key: &Arc<SideCarKey>,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) -> bool {
        let is_appended = self.entries.buffer.append_with(write);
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
        self.entries.buffer.append_record(run, &fields, plaintext);
        self.grown_under(&key.wrapped);
        true
    }

    /// Encrypts the records that still wait for that.
    pub(super) fn seal(&mut self) {
        self.entries.buffer.sealed();
    }

    /// Wipes the runs of ended leases, and frees memory that recent commits have not needed.
    pub(super) fn sweep(&mut self) {
        self.runs.end_unleased();
        self.entries.sweep();
    }

    /// What is appended from now on was not recorded before `until_ms`.
    pub(super) fn note_appended_until(&mut self, until_ms: u64) {
        if self.due_at().is_none() {
            self.entries.set_pending_from_ms(until_ms);
        }
    }

    /// No entry that is not durable is about an earlier time; `None` if there is none.
    pub(super) fn unsynced_from_ms(&self) -> Option<u64> {
        self.entries.unsynced_from_ms()
    }

    /// Whether nothing more should be taken on before a commit.
    pub(super) fn is_full(&self) -> bool {
        // Nothing is written ahead without a segment, and only a commit begins one. With small
        // segments an early commit would only make more of them, each with several syncs.
        let begins_early =
            self.segment.is_none() && self.folder.segment_bytes > COMMIT_BYTES as u64;
        let bytes_max = if begins_early {
            FIRST_COMMIT_BYTES
        } else {
            COMMIT_BYTES
        };
        self.pending_bytes() >= bytes_max
            || self.entries.pending_keys() >= COMMIT_KEYS
            || self.entries.buffer.format() != self.format
    }

    /// The bytes of the next commit.
    pub(super) fn pending_bytes(&self) -> usize {
        self.entries.pending_bytes()
    }

    /// The bytes of the commits that were started, and are not finished.
    pub(super) fn syncing_bytes(&self) -> usize {
        self.entries.syncing_bytes()
    }

    /// Whether everything is durable.
    pub(super) fn is_clean(&self) -> bool {
        self.entries.is_clean()
    }

    /// When the next commit is due; `None` if none is needed.
    pub(super) fn due_at(&self) -> Option<Instant> {
        Some(self.entries.pending_since()? + COMMIT_INTERVAL)
    }

    /// Whether a block is full, and the segment can take it ahead of its commit.
    pub(super) fn is_write_due(&self) -> bool {
        self.segment.is_some() && self.entries.buffer.len() >= BLOCK_BYTES
    }

    /// Whether the next commit neither begins nor ends a segment, so that it can be
    /// [started](Self::start_commit).
    pub(super) fn continues_segment(&self) -> bool {
        self.segment.is_some() && !self.is_ending()
    }

    /// Starts the write that [is due](Self::is_write_due): the disk works while more is sealed.
    pub(super) fn start_write_ahead(&mut self, guard: WriteGuard) -> StartedWrite {
        self.start_write(AfterWrite::Continue, guard)
    }

    /// As [`commit`](Self::commit), without waiting, for a segment that is open.
    pub(super) fn start_commit(&mut self, until_ms: u64, guard: WriteGuard) -> StartedWrite {
        self.mark(until_ms);
        let started = self.start_write(AfterWrite::Sync, guard);
        self.entries.start_commit();
        started
    }

    /// Takes the answer to the oldest write that was started.
    ///
    /// # Errors
    ///
    /// It has failed, and so have all later ones. Their entries are pending again.
    pub(super) fn finish_write(&mut self, answer: io::Result<WriteOutcome>) -> io::Result<()> {
        let segment = self.segment.as_mut().expect(HAS_SEGMENT);

        match segment.finish_write(answer) {
            Ok(None) => {}
            Ok(Some(synced)) => metrics::commit(self.entries.confirm(), synced.took),
            Err(error) => return Err(self.note_failure(error)),
        }
        Ok(())
    }

    /// The writes that were started are skipped, so their entries are pending again.
    pub(super) fn take_back(&mut self) {
        self.entries.take_back();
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
        self.mark(until_ms);

        if let Some(truncation) = self.truncation {
            let dir = self.folder.dir.clone();
            self.folder.thread.call(move || truncation.apply(&dir))?;
            self.truncation = None;
            self.release_closed();
        }

        if self.segment.is_some() {
            let started = self.start_commit(until_ms, WriteGuard::default());
            self.finish_write(started.and_then(|call| call.wait(Duration::ZERO)))?;
        } else {
            let begun = self.begin_segment(now_ms, open_flows());
            begun.map_err(|error| self.note_failure(error))?;
        }

        if self.is_ending() {
            self.end_segment();
        }
        Ok(())
    }

    fn mark(&mut self, until_ms: u64) {
        self.object_counts.publish();

        if !std::mem::replace(&mut self.marked, true) {
            let mark = CommitMark { at_ms: until_ms };
            self.entries.buffer.append(&Entry::Mark(mark));
        }
    }

    fn start_write(&mut self, after: AfterWrite, guard: WriteGuard) -> StartedWrite {
        let segment = self.segment.as_mut().expect(HAS_SEGMENT);

        if let Some(entries) = self.entries.end_block(segment.committed_bytes()) {
            segment.add_to_index(entries);
        }
        segment.start_write(self.entries.start_write(), after, guard)
    }

    fn begin_segment(&mut self, now_ms: u64, open_flows: OpenFlows) -> Result<(), WriteError> {
        let begun = sys::clock::monotonic();

        let (mut entries, mut keys) = self.entries.for_new_segment();
        // The flows come after their entries: each `FlowOpened` has the state after those.
        for (flow, opened) in open_flows.flows {
            append(&mut entries, &Entry::FlowOpened(flow, opened));
        }

        // Each once, whether it came with an entry or with an open object.
        let mut ids = HashSet::new();
        keys.extend(open_flows.keys);
        keys.retain(|key| ids.insert(key.data_key_id));

        let new = NewSegment {
            dir: self.folder.dir.clone(),
            sequence: self.next_sequence,
            format: self.entries.buffer.format(),
            header: SegmentHeader {
                segment_id: SegmentId::random(),
                created_ms: now_ms,
            },
            entries,
            keys,
            direct_io: self.folder.direct_io,
        };
        let index = SegmentIndex::new(&new.header, new.format, self.last_summary.as_ref());
        let index = index.filter(|_| self.folder.makes_indexes);
        let segment = SegmentFile::create(&self.folder.thread, new, index)?;

        let committed = segment.committed_bytes();
        let bytes = self.entries.confirm_in_new_segment(committed);
        metrics::commit(bytes, begun.elapsed());

        self.segment = Some(segment);
        self.last_summary = None;
        self.next_sequence += 1;
        Ok(())
    }

    /// Leaves a segment whose content is unknown.
    fn note_failure(&mut self, error: WriteError) -> io::Error {
        self.entries.take_back();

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
        self.entries.take_back();

        if self.pending_bytes() == 0 {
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

    /// Whether the open segment is to be followed by another, once its entries are committed.
    fn is_ending(&self) -> bool {
        let unsynced_bytes = (self.syncing_bytes() + self.pending_bytes()) as u64;

        self.segment.as_ref().is_some_and(|segment| {
            self.ending
                || segment.committed_bytes() + unsynced_bytes >= self.folder.segment_bytes
                || segment.age() >= self.segment_age
                || segment.added_keys() >= SEGMENT_KEYS
        })
    }

    fn grown(&mut self) {
        self.marked = false;
        self.entries.request_commit();
    }

    fn grown_under(&mut self, key: &Arc<SideCarKey>) {
        self.entries.add_key(key);
        self.grown();
    }
}

const HAS_SEGMENT: &str = "a segment stays open while it is written";
