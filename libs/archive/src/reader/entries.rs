//! Walks the entries of an archive from segment to segment, by the indexes where payloads are not
//! needed.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::Path;
use std::sync::Arc;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::segment::{Entry, MerkleTree, index_name, segment_name};

use super::deletions::Deleted;
use super::end::{check_end, hole};
use super::index::{Index, IndexEntries};
use super::location::{ArchiveLocation, is_unanswered, unreadable};
use super::object::EntryPosition;
use super::segment_reader::{SegmentReader, Step};
use super::snapshot::Snapshot;

/// A walk; segments that appear after the folder was listed are not seen.
#[derive(Debug)]
pub(super) struct EntryIterator {
    files: ArchiveLocation,
    /// The segments behind the current one; `None` until they matter. Most objects end where they
    /// begin, and a walk for each of them must not list a folder of thousands of files.
    left: Option<VecDeque<u64>>,
    segment: Option<(u64, Source)>,
    /// The number that the next segment must have.
    expected: u64,
    /// Whether payloads are skipped.
    by_index: bool,
    /// Read once a segment is missing.
    deleted: Option<Deleted>,
    /// Whether deleted segments were skipped since the last call that asks for it.
    passed_deleted: bool,
    /// Sequence numbers of the segments to skip.
    outside: BTreeSet<u64>,
    /// Segments whose index does not name this device are skipped, too.
    device: Option<String>,
    /// Whether the caller waits for the end of an object: no segment is skipped then.
    follows_objects: bool,
    /// Whether the end is still to be compared with the ledger.
    checks_end: bool,
    snapshot: Option<Arc<Snapshot>>,
    /// Of the current segment so far, if a snapshot is read with payloads and without damage.
    tree: Option<MerkleTree>,
}

/// Where the entries of a segment are read.
#[derive(Debug)]
enum Source {
    Segment(SegmentReader),
    Outline(IndexEntries),
}

impl EntryIterator {
    /// Starts at the oldest entry.
    pub(super) fn new(files: &ArchiveLocation) -> Result<Self> {
        Ok(Self {
            left: Some(files.segments()?.into()),
            ..Self::begin(files, FIRST_SEQUENCE)
        })
    }

    fn begin(files: &ArchiveLocation, expected: u64) -> Self {
        Self {
            files: files.clone(),
            left: None,
            segment: None,
            expected,
            by_index: false,
            deleted: None,
            passed_deleted: false,
            outside: BTreeSet::new(),
            device: None,
            follows_objects: false,
            checks_end: false,
            snapshot: None,
            tree: None,
        }
    }

    /// Skips the segments `outside`, and those whose index does not name `device`.
    pub(super) fn skipping(self, outside: BTreeSet<u64>, device: Option<String>) -> Self {
        Self {
            outside,
            device,
            ..self
        }
    }

    /// Ends where `snapshot` does. For walks that start at the oldest entry.
    pub(super) fn until(mut self, snapshot: Option<Arc<Snapshot>>) -> Self {
        if let (Some(left), Some(snapshot)) = (&mut self.left, &snapshot) {
            left.retain(|sequence| *sequence <= snapshot.end.sequence);
        }
        Self { snapshot, ..self }
    }

    /// Also reports what the ledger has behind the end, unless the walk is of a snapshot: that is
    /// compared with the whole ledger.
    pub(super) fn checking_end(self) -> Self {
        Self {
            checks_end: true,
            ..self
        }
    }

    /// Skips no segment while objects are open: they may continue in any.
    pub(super) fn follow_objects(&mut self, are_open: bool) {
        self.follows_objects = are_open;
    }

    /// Starts at the oldest entry; fragments need not have more than their prologue.
    pub(super) fn without_payload(files: &ArchiveLocation) -> Result<Self> {
        Ok(Self {
            by_index: true,
            ..Self::new(files)?
        })
    }

    /// Walks one segment alone.
    pub(super) fn within(files: &ArchiveLocation, sequence: u64) -> Result<Self> {
        let reader = files.open_segment(sequence)?;
        Ok(Self {
            left: Some(VecDeque::new()),
            segment: Some((sequence, Source::Segment(reader))),
            ..Self::begin(files, sequence + 1)
        })
    }

    /// Starts at the entry that begins at `position`.
    pub(super) fn from(files: &ArchiveLocation, position: EntryPosition) -> Result<Self> {
        let mut reader = files.open_segment(position.sequence)?;
        reader.seek(position.offset);
        Ok(Self {
            segment: Some((position.sequence, Source::Segment(reader))),
            ..Self::begin(files, position.sequence + 1)
        })
    }

    /// Goes to the next entry; `None` at the end of the archive.
    ///
    /// An error names what cannot be read; the next step continues behind it.
    pub(super) fn step(&mut self) -> Result<Option<EntryPosition>> {
        loop {
            let Some((sequence, source)) = &mut self.segment else {
                if !self.open_next()? {
                    return self.finish().map(|()| None);
                }
                continue;
            };
            let sequence = *sequence;
            let path = |files: &ArchiveLocation| files.path(&segment_name(sequence));
            let end = self.snapshot.as_ref().map(|it| it.end);
            // An index ends early only if its segment has grown: else its offsets are wrong.
            let end = end.filter(|end| match &*source {
                Source::Segment(_) => true,
                Source::Outline(outline) => outline.segment_bytes() > end.offset,
            });
            let is_later =
                |offset| end.is_some_and(|end| EntryPosition { sequence, offset } >= end);
            match source.step() {
                Ok(Step::Entry(at) | Step::Damaged(at)) if is_later(at) => self.segment = None,
                Ok(Step::Entry(offset)) => {
                    if let (Some(tree), Source::Segment(reader)) = (&mut self.tree, &*source) {
                        tree.push(reader.entry_bytes());
                    }
                    return Ok(Some(EntryPosition { sequence, offset }));
                }
                Ok(Step::Damaged(at)) => {
                    self.tree = None;
                    return Err(damaged(&path(&self.files), at));
                }
                Ok(Step::End(at)) => {
                    let length = source.file_bytes();
                    // It may have grown before it was followed by what is listed now.
                    if self.list()? {
                        continue;
                    }
                    self.segment = None;
                    let path = path(&self.files);
                    let length = length.map_err(|error| unreadable(&path, error))?;
                    let tree = self.tree.take().filter(|_| length == at);
                    if let (Some(tree), Some(snapshot)) = (tree, &self.snapshot) {
                        snapshot.roots().insert(sequence, tree.root());
                    }
                    // Only the last one may end in a part of an entry: it is being written.
                    let is_last = self.left.as_ref().is_none_or(VecDeque::is_empty);
                    if (length > at && !is_last) || self.is_cut(sequence, length)? {
                        return Err(damaged(&path, at));
                    }
                }
                Err(error) => {
                    self.segment = None;
                    return Err(unreadable(&path(&self.files), error));
                }
            }
        }
    }

    /// As [`step`](Self::step), but skips damaged entries. An error is that of a store which does
    /// not answer: that is no damage, and nothing behind it is read.
    pub(super) fn step_over_damage(&mut self) -> Result<Option<EntryPosition>> {
        loop {
            match self.step() {
                Err(error) if !is_unanswered(&error) => {
                    tracing::warn!(%error, "skipping damaged entries");
                }
                stepped => return stepped,
            }
        }
    }

    fn finish(&mut self) -> Result<()> {
        // If the last segment is skipped, the period has ended before it.
        let is_needed = self.follows_objects || !self.outside.contains(&(self.expected - 1));
        if std::mem::take(&mut self.checks_end) && self.snapshot.is_none() && is_needed {
            check_end(&self.files)?;
        }
        Ok(())
    }

    /// Whether a closed segment has lost its end. Cut between two entries it looks whole; its index
    /// has its length.
    fn is_cut(&self, sequence: u64, length: u64) -> Result<bool> {
        let read = || {
            if self.files.is_stored(sequence)? {
                Index::of(&self.files, sequence)
            } else {
                Ok(None)
            }
        };
        let path = self.files.path(&index_name(sequence));
        let index = read().map_err(|error| unreadable(&path, error))?;
        Ok(index.is_some_and(|index| index.summary().segment_bytes != length))
    }

    /// Goes to the next segment; `false` when there is none.
    fn open_next(&mut self) -> Result<bool> {
        self.list()?;
        let Some(sequence) = self.left.as_mut().and_then(VecDeque::pop_front) else {
            return Ok(false);
        };
        let expected = std::mem::replace(&mut self.expected, sequence.saturating_add(1));
        // The times of a segment cover those of missing ones before it.
        if !self.follows_objects && self.outside.contains(&sequence) {
            return Ok(true);
        }
        if expected < sequence {
            // Also where the records cannot be read: what is behind the hole is still there.
            let lost = self
                .deleted(false)
                .map(|deleted| deleted.lost(expected..sequence));
            self.passed_deleted |= matches!(lost, Ok(None));
            if !matches!(lost, Ok(None)) {
                self.left.get_or_insert_default().push_front(sequence);
                self.expected = sequence;
            }
            if let Some(lost) = lost? {
                return Err(hole(&self.files, lost));
            }
        }
        match self.open(sequence) {
            Ok(source) => {
                self.tree = None;
                if let Some(Source::Segment(reader)) = &source
                    && self.snapshot.is_some()
                    && !self.by_index
                {
                    let tree = self.tree.insert(MerkleTree::default());
                    tree.push(&reader.header().encode());
                }
                self.segment = source.map(|source| (sequence, source));
            }
            // The gateway may have deleted it since the folder was listed.
            Err(error) if matches!(self.files.has_segment(sequence), Ok(false)) => {
                let known = self.deleted(false)?.contains(sequence);
                if !known && !self.deleted(true)?.contains(sequence) {
                    return Err(error);
                }
                self.passed_deleted = true;
            }
            Err(error) => return Err(error),
        }
        Ok(true)
    }

    /// Opens a segment; `None` for one that is skipped.
    fn open(&self, sequence: u64) -> Result<Option<Source>> {
        // An index that cannot be read is none.
        if self.by_index
            && let Ok(Some(index)) = Index::of(&self.files, sequence)
        {
            let shares = &index.summary().devices;
            let is_absent = |device: &String| shares.iter().all(|it| it.device != *device);
            if !self.follows_objects && self.device.as_ref().is_some_and(is_absent) {
                return Ok(None);
            }
            if let Ok(Some(outline)) = index.outline() {
                return Ok(Some(Source::Outline(outline)));
            }
        }
        let reader = self.files.open_segment(sequence)?;
        Ok(Some(Source::Segment(reader)))
    }

    /// What was deleted; read again where it may be more than before.
    pub(super) fn deleted(&mut self, again: bool) -> Result<&Deleted> {
        if again || self.deleted.is_none() {
            self.deleted = Some(Deleted::read(&self.files)?);
        }
        Ok(self.deleted.get_or_insert_default())
    }

    /// Whether the last steps skipped missing segments: it is unknown whether what was open before
    /// them continues.
    pub(super) fn take_passed_deleted(&mut self) -> bool {
        std::mem::take(&mut self.passed_deleted)
    }

    /// Lists what is left, once; `true` when that was now.
    fn list(&mut self) -> Result<bool> {
        if self.left.is_some() {
            return Ok(false);
        }
        // Also after an error: a caller that continues must reach the end.
        let left = self.left.insert(VecDeque::new());
        let from = self.expected;
        let found = self.files.segments()?;
        left.extend(found.into_iter().filter(|sequence| *sequence >= from));
        Ok(true)
    }

    /// The entry that was stepped to.
    pub(super) fn entry(&self) -> Entry<'_> {
        self.measured().0
    }

    /// The entry that was stepped to, and how many object bytes a fragment has in the segment.
    pub(super) fn measured(&self) -> (Entry<'_>, usize) {
        let (_, source) = self
            .segment
            .as_ref()
            .expect("the last step was to an entry");
        match source {
            Source::Outline(outline) => outline.entry(),
            Source::Segment(reader) => {
                let entry = reader.entry();
                let bytes = match &entry {
                    Entry::Fragment(fragment) => fragment.bytes.len(),
                    Entry::FlowOpened(..)
                    | Entry::FlowClosed(..)
                    | Entry::Gap(..)
                    | Entry::Mark(_) => 0,
                };
                (entry, bytes)
            }
        }
    }
}

impl Source {
    fn step(&mut self) -> io::Result<Step> {
        match self {
            Self::Segment(reader) => reader.step(),
            Self::Outline(outline) => outline.step(),
        }
    }

    fn file_bytes(&self) -> io::Result<u64> {
        match self {
            Self::Segment(reader) => reader.file_bytes(),
            Self::Outline(outline) => Ok(outline.segment_bytes()),
        }
    }
}

/// Every archive begins with this segment, or with the record of its deletion.
pub(super) const FIRST_SEQUENCE: u64 = 1;

pub(super) fn damaged(path: &Path, at: u64) -> Error {
    let path = path.display();
    Error::new(
        Reason::Storage,
        format!("{path} is damaged at byte {at}: restore it from a copy"),
    )
}
