//! One segment file and its side-car on disk. Called by the writer.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use envelope::id::{DataKeyId, FlowId, SegmentId};
use envelope::segment::{
    CommitMark, Entry, FlowOpened, SEGMENT_HEADER_BYTES, SegmentHeader, SideCar, SideCarKey,
    append, segment_name, side_car_name,
};
use sys::disk::Space;

use super::limits::{COMMIT_BYTES, COMMIT_INTERVAL, COMMIT_KEYS, SEGMENT_KEYS, WRITE_BYTES};
use super::metrics;
use super::segments::FirstOpenSegment;

pub(super) struct SegmentFile {
    dir: PathBuf,
    sequence: u64,
    file: File,
    /// Length up to the last commit.
    committed: u64,
    /// How much of the next commit is in the file already.
    written: usize,
    side_car: SideCar,
    known: HashSet<DataKeyId>,
    first_keys: usize,
    begun: Instant,
}

/// A file that must be cut back to its last commit before anything else is written.
pub(super) struct PendingTruncation {
    path: PathBuf,
    committed: u64,
}

pub(super) enum WriteError {
    /// Before everything was written; the same can be written again.
    NotWritten(io::Error),
    /// When it was made durable; what the file holds since the last commit is unknown.
    NotSynced(io::Error, PendingTruncation),
}

/// Ends the name of a segment that is not whole yet.
pub(super) const UNFINISHED: &str = ".tmp";

impl SegmentFile {
    /// Makes a segment with its first entries. When this returns it is durable, side-car first.
    pub(super) fn create(
        dir: &Path,
        sequence: u64,
        now_ms: u64,
        entries: &[u8],
        keys: &[Arc<SideCarKey>],
    ) -> io::Result<Self> {
        check_headroom(dir, entries.len(), NEW_FILES)?;

        let header = SegmentHeader {
            segment_id: SegmentId::random(),
            created_ms: now_ms,
        };
        let side_car = SideCar {
            segment_id: header.segment_id,
            keys: keys.iter().map(|key| key.as_ref().clone()).collect(),
        };
        sys::file::write_atomic(
            &dir.join(side_car_name(sequence)),
            &side_car.encode(),
            0o600,
        )?;
        let name = segment_name(sequence);
        let unfinished = dir.join(format!(".{name}{UNFINISHED}"));
        let mut options = OpenOptions::new();
        options
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600);
        let mut file = options.open(&unfinished)?;
        file.write_all(&header.encode())?;
        file.write_all(entries)?;
        sys::durable::sync(&file)?;
        fs::rename(&unfinished, dir.join(name))?;
        sys::file::sync_dir(dir)?;
        Ok(Self {
            dir: dir.to_owned(),
            sequence,
            file,
            committed: (SEGMENT_HEADER_BYTES + entries.len()) as u64,
            written: 0,
            known: keys.iter().map(|key| key.data_key_id).collect(),
            first_keys: keys.len(),
            side_car,
            begun: sys::clock::monotonic(),
        })
    }

    /// Writes what of `pending` is not in the file yet, behind the last commit; side-car first.
    pub(super) fn write(&mut self, pending: &[u8], keys: &[Arc<SideCarKey>]) -> io::Result<()> {
        check_headroom(&self.dir, pending.len() - self.written, 0)?;

        self.add_keys(keys)?;
        let at = self.committed + self.written as u64;
        self.file.write_all_at(&pending[self.written..], at)?;
        self.written = pending.len();
        Ok(())
    }

    /// As [`write`](Self::write), and has the disk begin with it.
    fn write_ahead(&mut self, pending: &[u8], keys: &[Arc<SideCarKey>]) -> io::Result<()> {
        let from = self.committed + self.written as u64;
        self.write(pending, keys)?;
        sys::page_cache::start_write_back(&self.file, from..self.committed + self.written as u64);
        Ok(())
    }

    /// Makes `pending` durable.
    pub(super) fn commit(
        &mut self,
        pending: &[u8],
        keys: &[Arc<SideCarKey>],
    ) -> Result<(), WriteError> {
        self.write(pending, keys).map_err(WriteError::NotWritten)?;
        sys::durable::sync_data(&self.file).map_err(|error| {
            let path = self.dir.join(segment_name(self.sequence));
            WriteError::NotSynced(
                error,
                PendingTruncation {
                    path,
                    committed: self.committed,
                },
            )
        })?;
        self.committed += pending.len() as u64;
        self.written = 0;
        Ok(())
    }

    /// Makes the next sync fail: `/dev/null` takes every write and refuses to be synced.
    #[cfg(test)]
    pub(super) fn refuse_sync(&mut self) {
        let mut options = OpenOptions::new();
        self.file = options.write(true).open("/dev/null").unwrap();
    }

    pub(super) fn written(&self) -> usize {
        self.written
    }

    pub(super) fn committed_bytes(&self) -> u64 {
        self.committed
    }

    /// Data keys that came after the segment began.
    pub(super) fn added_keys(&self) -> usize {
        self.known.len() - self.first_keys
    }

    pub(super) fn age(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Replaces the side-car when there are new keys: durable before any of their fragments.
    fn add_keys(&mut self, keys: &[Arc<SideCarKey>]) -> io::Result<()> {
        let new = keys
            .iter()
            .filter(|key| !self.known.contains(&key.data_key_id));
        let new: Vec<SideCarKey> = new.map(|key| key.as_ref().clone()).collect();
        if new.is_empty() {
            return Ok(());
        }
        let before = self.side_car.keys.len();
        self.side_car.keys.extend(new);
        let path = self.dir.join(side_car_name(self.sequence));
        if let Err(error) = sys::file::write_atomic(&path, &self.side_car.encode(), 0o600) {
            self.side_car.keys.truncate(before);
            return Err(error);
        }
        self.known.extend(
            self.side_car.keys[before..]
                .iter()
                .map(|key| key.data_key_id),
        );
        Ok(())
    }
}

/// Fails like a full disk while there is still space for the gateway's state, for the jobs that
/// upload and delete segments, and for nodes on the same disk. If the disk cannot be measured, the
/// write itself finds out.
pub(super) fn check_headroom(dir: &Path, bytes: usize, new_files: u64) -> io::Result<()> {
    if Space::of(dir).is_ok_and(|space| !space.fits(bytes as u64, new_files)) {
        let message = "the disk is nearly full, and the archive leaves the rest; free some space";
        return Err(io::Error::new(io::ErrorKind::StorageFull, message));
    }
    Ok(())
}

/// A segment and its side-car.
pub(super) const NEW_FILES: u64 = 2;

impl PendingTruncation {
    /// Cuts the file back to its last commit.
    pub(super) fn cut(&self) -> io::Result<()> {
        let file = OpenOptions::new().write(true).open(&self.path)?;
        file.set_len(self.committed)?;
        sys::durable::sync(&file)
    }
}

/// What a new segment must know of the flows that are open.
#[derive(Default)]
pub(super) struct OpenFlows {
    pub(super) flows: Vec<(FlowId, FlowOpened)>,
    pub(super) keys: Vec<Arc<SideCarKey>>,
}

/// The segment that is written to, and what is to be committed next.
pub(super) struct SegmentWriter {
    dir: PathBuf,
    segment_bytes: u64,
    segment_age: Duration,
    segment: Option<SegmentFile>,
    next_sequence: u64,
    /// Entries since the last commit.
    pending: Vec<u8>,
    /// The data keys of those entries.
    pending_keys: Vec<Arc<SideCarKey>>,
    pending_key_ids: HashSet<DataKeyId>,
    pending_since: Option<Instant>,
    /// Whether the pending entries end with their mark.
    marked: bool,
    truncation: Option<PendingTruncation>,
    /// Whether the segment is to end with the next commit, whatever its size.
    ending: bool,
    open_from: FirstOpenSegment,
}

impl SegmentWriter {
    pub(super) fn new(dir: &Path, next_sequence: u64, bytes: u64, age: Duration) -> Self {
        Self {
            dir: dir.to_owned(),
            segment_bytes: bytes,
            segment_age: age,
            segment: None,
            next_sequence,
            pending: Vec::new(),
            pending_keys: Vec::new(),
            pending_key_ids: HashSet::new(),
            pending_since: None,
            marked: false,
            truncation: None,
            ending: false,
            open_from: FirstOpenSegment::default(),
        }
    }

    /// Publishes from here on which segments are closed.
    pub(super) fn publish_open_from(&mut self, open_from: FirstOpenSegment) {
        self.open_from = open_from;
        self.release_closed();
    }

    /// Ends the open segment at its last commit, without using its path. What is pending remains.
    pub(super) fn leave_segment(&mut self) -> io::Result<()> {
        if self.truncation.is_some() {
            let message = "the last segment is not synced: mount its disk, and restart the gateway";
            return Err(io::Error::other(message));
        }

        // What was written ahead would be there twice. A disk that is gone has no length.
        if let Some(segment) = &mut self.segment {
            let length = segment.file.metadata().map_or(0, |file| file.len());
            if segment.written > 0 || length > segment.committed {
                segment.file.set_len(segment.committed)?;
                segment.written = 0;
                sys::durable::sync(&segment.file)?;
            }
        }
        self.segment = None;
        Ok(())
    }

    /// Sets where the next segment begins, and how large segments grow there.
    pub(super) fn continue_in(&mut self, dir: &Path, next_sequence: u64, segment_bytes: u64) {
        self.dir = dir.to_owned();
        self.next_sequence = next_sequence;
        self.segment_bytes = segment_bytes;
    }

    /// Closes the segment that is written; another one follows.
    pub(super) fn end_segment(&mut self) {
        self.ending = !self.pending.is_empty();
        if !self.ending {
            self.segment = None;
            self.release_closed();
        }
    }

    /// Ends the segment that has reached its maximum age, even if nothing is written to it.
    pub(super) fn end_old(&mut self) {
        if self.pending.is_empty() && self.old_in() == Some(Duration::ZERO) {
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
        append(&mut self.pending, entry);
        self.grown();
    }

    /// Appends what `write` puts at the end of the buffer, sealed under data key `key`; nothing
    /// when it answers `false`. Answers the same.
    pub(super) fn append_sealed(
        &mut self,
        key: &Arc<SideCarKey>,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) -> bool {
        let before = self.pending.len();
        let retain = write(&mut self.pending);
        if !retain {
            self.pending.truncate(before);
            return false;
        }
        if self.pending_key_ids.insert(key.data_key_id) {
            self.pending_keys.push(key.clone());
        }
        self.grown();
        true
    }

    /// Whether so much waits that nothing more should be taken on before a commit.
    pub(super) fn is_full(&self) -> bool {
        // Nothing is written ahead without a segment, and only a commit begins one. With small
        // segments an early commit would only make more of them, each with several syncs.
        let begins_early = self.segment.is_none() && self.segment_bytes > COMMIT_BYTES as u64;
        let bytes_max = if begins_early {
            WRITE_BYTES
        } else {
            COMMIT_BYTES
        };
        self.pending.len() >= bytes_max || self.pending_keys.len() >= COMMIT_KEYS
    }

    pub(super) fn pending_bytes(&self) -> usize {
        self.pending.len()
    }

    pub(super) fn is_clean(&self) -> bool {
        self.pending.is_empty()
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
        segment.write_ahead(&self.pending, &self.pending_keys)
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
        if self.pending.is_empty() {
            return Ok(());
        }
        let begun = sys::clock::monotonic();
        if !self.marked {
            append(
                &mut self.pending,
                &Entry::Mark(CommitMark { at_ms: until_ms }),
            );
            self.marked = true;
        }
        if let Some(truncation) = &self.truncation {
            truncation.cut()?;
            self.truncation = None;
            self.release_closed();
        }
        match &mut self.segment {
            Some(segment) => match segment.commit(&self.pending, &self.pending_keys) {
                Ok(()) => {}
                Err(WriteError::NotWritten(error)) => return Err(error),
                Err(WriteError::NotSynced(error, truncation)) => {
                    self.truncation = Some(truncation);
                    self.segment = None;
                    return Err(error);
                }
            },
            None => self.segment = Some(self.begin_segment(now_ms, open_flows())?),
        }
        metrics::commit(self.pending.len(), begun.elapsed());
        let is_large = self.pending.len() >= WRITE_BYTES;
        self.committed();
        if self
            .segment
            .as_ref()
            .is_some_and(|segment| self.ending || self.is_over(segment))
        {
            self.segment = None;
            self.ending = false;
            self.release_closed();
        }
        if is_large {
            self.open_from.wake_follower();
        }
        Ok(())
    }

    fn begin_segment(&mut self, now_ms: u64, open_flows: OpenFlows) -> io::Result<SegmentFile> {
        // The flows come after their entries: each `FlowOpened` has the state after those.
        let mut entries = self.pending.clone();
        for (flow, opened) in open_flows.flows {
            append(&mut entries, &Entry::FlowOpened(flow, opened));
        }
        let mut keys = self.pending_keys.clone();
        let mut ids = self.pending_key_ids.clone();
        keys.extend(open_flows.keys.into_iter().filter(|key| {
            // Each once, whether it came with an entry or with an open object.
            ids.insert(key.data_key_id)
        }));
        let segment = SegmentFile::create(&self.dir, self.next_sequence, now_ms, &entries, &keys)?;
        self.next_sequence += 1;
        Ok(segment)
    }

    /// Publishes that all segments are closed, unless one is still to be truncated: nobody may
    /// index or sign what is cut off.
    fn release_closed(&self) {
        if self.segment.is_none() && self.truncation.is_none() {
            self.open_from.release_before(self.next_sequence);
        }
    }

    /// Whether a segment is to be followed by another.
    fn is_over(&self, segment: &SegmentFile) -> bool {
        segment.committed_bytes() >= self.segment_bytes
            || segment.age() >= self.segment_age
            || segment.added_keys() >= SEGMENT_KEYS
    }

    fn grown(&mut self) {
        self.marked = false;
        self.pending_since.get_or_insert_with(sys::clock::monotonic);
    }

    fn committed(&mut self) {
        self.pending.clear();
        self.pending.shrink_to(2 * COMMIT_BYTES);
        self.pending_keys.clear();
        self.pending_key_ids.clear();
        self.pending_since = None;
        self.marked = false;
    }
}
