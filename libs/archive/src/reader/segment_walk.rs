//! Walks the entries of one segment: in its file, or in its index where that has enough.

use std::io;

use common::error::Result;
use envelope::segment::{
    Entry, IndexBuilder, Item, MerkleRoot, RootHasher, SegmentFormat, index_name,
};

use super::closed::{ClosedSegments, changed};
use super::index::{Index, IndexEntries};
use super::item_reader::{ItemReader, Step};
use super::location::{ArchiveLocation, unreadable};
use super::object::EntryPosition;
use super::runs::{RunFault, RunOrder};
use super::verify_index::check_index;

/// How much of a segment a walk needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// The gaps. Other entries may be left out.
    Gaps,
    /// As `Outline`, but segments that are known to have only records may be left out.
    Fragments,
    /// All entries but marks. Payloads may be left out.
    Outline,
    /// All entries in full.
    Payloads,
    /// All entries in full, which are also hashed and compared with the index.
    Verification,
}

/// The segment that a walk is in.
#[derive(Debug)]
pub(super) struct SegmentWalk {
    pub(super) sequence: u64,
    source: Source,
    /// `None` in format 1, and in a walk that has missed the first runs.
    runs: Option<RunOrder>,
    /// Dropped at the first damage: the root covers only whole entries, and might still match.
    verification: Option<Box<IndexBuilder>>,
    /// Dropped at the first damage too, which is reported by itself.
    comparison: Option<RootComparison>,
    /// Whether it has read every entry so far, and met neither a fragment nor damage.
    pub(super) has_only_records: bool,
}

/// The root of what was read so far, and the one that the ledger has.
#[derive(Debug)]
struct RootComparison {
    hasher: RootHasher,
    expected: MerkleRoot,
}

/// Where the entries are read.
#[derive(Clone, Debug)]
enum Source {
    Segment(ItemReader),
    Outline(IndexEntries),
}

impl SegmentWalk {
    /// Starts at the first entry; `None` if the index shows that there is nothing of `device`.
    ///
    /// An index with the `expected_root` stands for its segment, unless payloads are needed. In all
    /// other cases the segment is hashed, and [`finish`](Self::finish) fails for another root.
    pub(super) fn open(
        files: &ArchiveLocation,
        closed: &ClosedSegments,
        sequence: u64,
        depth: Depth,
        device: Option<&str>,
        mut expected_root: Option<MerkleRoot>,
    ) -> Result<Option<Self>> {
        let needs_payloads = matches!(depth, Depth::Payloads | Depth::Verification);

        // An index that cannot be read is none, nor is one that was made of a changed segment.
        if (!needs_payloads || device.is_some())
            && let Ok(Some(index)) = Index::of(files, sequence)
            && expected_root.is_none_or(|root| root == index.summary().root)
        {
            closed.check_number(files, sequence, index.summary().segment_id)?;

            let shares = &index.summary().devices;
            if device.is_some_and(|device| shares.iter().all(|it| it.device != device)) {
                return Ok(None);
            }

            let has_enough = depth == Depth::Gaps || index.has_full_outline();
            if !needs_payloads {
                if has_enough && let Ok(Some(outline)) = index.outline() {
                    let mut walk = Self::unchecked(sequence, Source::Outline(outline));
                    walk.runs = Some(RunOrder::default());
                    return Ok(Some(walk));
                }
                expected_root = None;
            }
        }

        let reader = files.open_segment(sequence)?;
        closed.check_number(files, sequence, reader.header().segment_id)?;

        let has_runs = reader.format() != SegmentFormat::V1;
        let builder = || IndexBuilder::with_format(reader.header(), reader.format(), None);
        let verification = (depth == Depth::Verification).then(builder).map(Box::new);
        let comparison = expected_root.map(|expected| RootComparison {
            hasher: RootHasher::new(reader.header(), reader.format()),
            expected,
        });
        Ok(Some(Self {
            sequence,
            runs: has_runs.then(RunOrder::default),
            source: Source::Segment(reader),
            verification,
            comparison,
            has_only_records: has_runs,
        }))
    }

    /// Starts at the entry that begins at `position`. Records must be ignored.
    pub(super) fn at(files: &ArchiveLocation, position: EntryPosition) -> Result<Self> {
        let mut reader = files.open_segment(position.sequence)?;
        reader.seek(position.offset);
        Ok(Self::unchecked(position.sequence, Source::Segment(reader)))
    }

    /// A second walk from the same entry on. Records must be ignored.
    pub(super) fn fork(&self) -> Self {
        Self::unchecked(self.sequence, self.source.clone())
    }

    fn unchecked(sequence: u64, source: Source) -> Self {
        Self {
            sequence,
            source,
            runs: None,
            verification: None,
            comparison: None,
            has_only_records: false,
        }
    }

    /// Goes to the next entry, which [`accept`](Self::accept) must follow.
    pub(super) fn step(&mut self) -> io::Result<Step> {
        let step = match &mut self.source {
            Source::Segment(reader) => reader.step()?,
            Source::Outline(outline) => outline.step()?,
        };
        if matches!(step, Step::Damaged(_)) {
            self.note_damage();
        }
        Ok(step)
    }

    /// Checks the entry that was stepped to, which begins at `offset`, against those before it.
    pub(super) fn accept(&mut self, offset: u64) -> Result<(), RunFault> {
        if let Some(comparison) = &mut self.comparison
            && let Source::Segment(reader) = &self.source
        {
            comparison.hasher.push(reader.entry_bytes());
        }
        if self.runs.is_none() && self.verification.is_none() {
            return Ok(());
        }

        let (item, _) = self.source.measured();
        if let Some(runs) = &mut self.runs
            && let Err(fault) = runs.check(&item)
        {
            self.note_damage();
            return Err(fault);
        }

        self.has_only_records &= !matches!(item, Item::Entry(Entry::Fragment(_)));
        if let Some(builder) = &mut self.verification
            && let Source::Segment(reader) = &self.source
        {
            builder.item(offset, reader.entry_bytes(), &item);
        }
        Ok(())
    }

    fn note_damage(&mut self) {
        self.verification = None;
        self.comparison = None;
        self.has_only_records = false;
    }

    /// The entry that was stepped to, and how many object bytes a fragment has in the segment.
    pub(super) fn measured(&self) -> (Item<'_>, usize) {
        self.source.measured()
    }

    /// Whether the entry at `offset` was written after a snapshot that has this `end`.
    pub(super) fn is_after(&self, offset: u64, end: EntryPosition) -> bool {
        // An index ends early only if its segment has grown: else its offsets are wrong.
        let may_have_grown = match &self.source {
            Source::Segment(_) => true,
            Source::Outline(outline) => outline.segment_bytes() > end.offset,
        };
        self.sequence == end.sequence && offset >= end.offset && may_have_grown
    }

    /// Checks the end of a segment whose entries end `at` this offset. Returns its root, if it was
    /// verified and every byte is in an entry.
    pub(super) fn finish(
        self,
        files: &ArchiveLocation,
        at: u64,
        is_newest: bool,
    ) -> Result<Option<MerkleRoot>> {
        let sequence = self.sequence;
        let length = match &self.source {
            Source::Segment(reader) => reader.file_bytes(),
            Source::Outline(outline) => Ok(outline.segment_bytes()),
        };
        let length = length.map_err(|error| files.unreadable_segment(sequence, error))?;

        // Only the newest one may end in a part of an entry, and only while it is being written.
        let has_damaged_end = length > at && (!is_newest || has_ended_at(files, sequence, at)?);
        if has_damaged_end || is_cut(files, sequence, length)? {
            return Err(files.damaged_segment(sequence, at));
        }

        if let Some(RootComparison { hasher, expected }) = self.comparison
            && (length > at || hasher.finish() != expected)
        {
            return Err(changed(files, sequence));
        }

        let Some(builder) = self.verification.filter(|_| length == at) else {
            return Ok(None);
        };
        let (summary, index) = builder.finish(length);
        check_index(files, sequence, &summary, index.as_deref())?;
        Ok(Some(summary.root))
    }
}

impl Source {
    fn measured(&self) -> (Item<'_>, usize) {
        let item = match self {
            Self::Segment(reader) => reader.item(),
            Self::Outline(outline) => return outline.measured(),
        };
        let fragment_bytes = match &item {
            Item::Entry(Entry::Fragment(fragment)) => fragment.bytes.len(),
            Item::Entry(_) | Item::Run(_) | Item::Record(_) => 0,
        };
        (item, fragment_bytes)
    }
}

/// Whether the segment has its index, and so was written whole, but has no entry `at` this offset.
fn has_ended_at(files: &ArchiveLocation, sequence: u64, at: u64) -> Result<bool> {
    if !matches!(Index::of(files, sequence), Ok(Some(_))) {
        return Ok(false);
    }

    // The entry may have been completed since the walk was there.
    let mut reader = files.open_segment(sequence)?;
    reader.seek(at);
    let step = reader.step();
    let step = step.map_err(|error| files.unreadable_segment(sequence, error))?;
    Ok(!matches!(step, Step::Entry(_)))
}

/// Whether a segment in a store has lost its end. The ledger there may not have it yet, but its
/// index has its length.
fn is_cut(files: &ArchiveLocation, sequence: u64, length: u64) -> Result<bool> {
    let read = || {
        if files.is_stored(sequence)? {
            Index::of(files, sequence)
        } else {
            Ok(None)
        }
    };
    let index = read().map_err(|error| unreadable(&files.path(&index_name(sequence)), error))?;
    Ok(index.is_some_and(|index| index.summary().segment_bytes != length))
}
