//! Walks the entries of one series from segment to segment, and notices those that are missing.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::segment::{Item, MerkleRoot, Series, segment_name};

use super::closed::ClosedSegments;
use super::deletions::Deleted;
use super::end::{check_end, hole};
use super::incomplete::check_complete;
use super::item_reader::Step;
use super::location::{ArchiveLocation, is_unanswered};
use super::object::EntryPosition;
use super::query::Query;
use super::runs::RunFault;
use super::segment_walk::{Depth, SegmentWalk};
use super::series::SeriesListing;
use super::snapshot::Snapshot;

/// A walk; segments that appear after the folder was listed are not seen.
#[derive(Debug)]
pub(super) struct EntryIterator {
    files: ArchiveLocation,
    series: Series,
    depth: Depth,
    /// The segments behind the current one; `None` until they matter. Most objects end where they
    /// begin, and a walk for each of them must not list a folder of thousands of files.
    left: Option<VecDeque<u64>>,
    segment: Option<SegmentWalk>,
    /// Empty in a walk that begins within a series.
    closed: Arc<ClosedSegments>,
    /// Whether the next step is to report an incomplete export. One walk does that for all series.
    checks_completeness: bool,
    /// The number that the next segment must have.
    expected: u64,
    /// Read at the latest when a segment is missing.
    deleted: Option<Arc<Deleted>>,
    /// Whether deleted segments were skipped since the last call that asks for it.
    passed_deleted: bool,
    /// Sequence numbers of the segments to skip.
    outside: BTreeSet<u64>,
    /// Segments whose index does not name this device are skipped, too.
    device: Option<String>,
    /// Whether the caller waits for the end of an object: no segment is skipped then.
    follows_objects: bool,
    /// What the end is still to be compared with.
    listing: Option<SeriesListing>,
    snapshot: Option<Arc<Snapshot>>,
    /// Where the snapshot ends in this series.
    end: Option<EntryPosition>,
    /// Records that were skipped because their run is missing.
    orphans: u64,
    /// The first damage that [`step_over_damage`](Self::step_over_damage) has skipped.
    skipped_damage: Option<Error>,
}

impl EntryIterator {
    /// Starts a walk at the oldest entry of each series. They end where `snapshot` does, and skip
    /// the segments outside the period of `query`.
    pub(super) fn of_each_series(
        files: &ArchiveLocation,
        snapshot: Option<&Arc<Snapshot>>,
        depth: Depth,
        query: &Query,
    ) -> Result<Vec<Self>> {
        let mut walks = Vec::new();
        for listing in SeriesListing::all(files)? {
            let series = listing.series;
            let mut left = VecDeque::from(listing.segments.clone());
            left.retain(|sequence| snapshot.is_none_or(|it| it.includes(*sequence)));

            // A snapshot is compared with the whole ledger instead, but has no end in a series
            // that was removed.
            let checks_end = snapshot.is_none() || listing.segments.is_empty();
            walks.push(Self {
                left: Some(left),
                closed: Arc::clone(&listing.closed),
                checks_completeness: walks.is_empty(),
                deleted: listing.deleted.clone(),
                outside: query.segments_outside(files, &listing.segments)?,
                listing: checks_end.then_some(listing),
                snapshot: snapshot.cloned(),
                end: snapshot.and_then(|it| it.end_of(series)),
                ..Self::before(files, series.first(), depth)
            });
        }
        Ok(walks)
    }

    /// Walks one segment alone, without payloads.
    pub(super) fn within(files: &ArchiveLocation, sequence: u64) -> Self {
        Self {
            left: Some(VecDeque::from([sequence])),
            ..Self::before(files, sequence, Depth::Outline)
        }
    }

    /// Starts at the entry that begins at `position`. Records must be ignored.
    pub(super) fn from(files: &ArchiveLocation, position: EntryPosition) -> Result<Self> {
        Ok(Self {
            segment: Some(SegmentWalk::at(files, position)?),
            expected: position.sequence.saturating_add(1),
            ..Self::before(files, position.sequence, Depth::Payloads)
        })
    }

    /// A second walk from the same entry on, which skips no segment. Records must be ignored.
    pub(super) fn fork(&self) -> Self {
        Self {
            left: self.left.clone(),
            segment: self.segment.as_ref().map(SegmentWalk::fork),
            expected: self.expected,
            deleted: self.deleted.clone(),
            end: self.end,
            ..Self::before(&self.files, self.series.first(), self.depth)
        }
    }

    fn before(files: &ArchiveLocation, sequence: u64, depth: Depth) -> Self {
        Self {
            files: files.clone(),
            series: Series::of(sequence),
            depth,
            left: None,
            segment: None,
            closed: Arc::default(),
            checks_completeness: false,
            expected: sequence,
            deleted: None,
            passed_deleted: false,
            outside: BTreeSet::new(),
            device: None,
            follows_objects: false,
            listing: None,
            snapshot: None,
            end: None,
            orphans: 0,
            skipped_damage: None,
        }
    }

    /// Also skips the segments whose index does not name `device`, with their gaps of no device.
    pub(super) fn only_of(self, device: Option<String>) -> Self {
        Self { device, ..self }
    }

    pub(super) fn series(&self) -> Series {
        self.series
    }

    /// How many records were skipped because their run is missing.
    pub(super) fn orphans(&self) -> u64 {
        self.orphans
    }

    /// Skips no segment while objects are open: they may continue in any.
    pub(super) fn follow_objects(&mut self, are_open: bool) {
        self.follows_objects = are_open;
    }

    /// Goes to the next entry; `None` at the end of the series.
    ///
    /// An error names what cannot be read; the next step continues behind it.
    pub(super) fn step(&mut self) -> Result<Option<EntryPosition>> {
        if std::mem::take(&mut self.checks_completeness) {
            check_complete(&self.files)?;
        }

        loop {
            let Some(segment) = &mut self.segment else {
                if !self.open_next()? {
                    return Ok(None);
                }
                continue;
            };

            let sequence = segment.sequence;
            match segment.step() {
                Ok(Step::Entry(at) | Step::Damaged(at))
                    if self.end.is_some_and(|end| segment.is_after(at, end)) =>
                {
                    self.segment = None;
                }
                Ok(Step::Entry(offset)) => {
                    let position = EntryPosition { sequence, offset };
                    match segment.accept(offset) {
                        Ok(()) => return Ok(Some(position)),
                        Err(fault) => self.skip_entry(position, fault)?,
                    }
                }
                Ok(Step::Damaged(at)) => return Err(self.files.damaged_segment(sequence, at)),
                Ok(Step::End(at)) => self.end_segment(at)?,
                Err(error) => {
                    self.segment = None;
                    return Err(self.files.unreadable_segment(sequence, error));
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
                    self.skipped_damage.get_or_insert(error);
                }
                stepped => return stepped,
            }
        }
    }

    pub(super) fn take_skipped_damage(&mut self) -> Option<Error> {
        self.skipped_damage.take()
    }

    /// Steps over intact entries to the next error; `None` at the end of the series.
    pub(super) fn next_error(&mut self) -> Option<Error> {
        loop {
            match self.step() {
                Ok(Some(_)) => {}
                Ok(None) => return self.check_end().err(),
                Err(error) => return Some(error),
            }
        }
    }

    /// After the last step: reports, once, what the ledger has behind the end.
    pub(super) fn check_end(&mut self) -> Result<()> {
        let Some(listing) = self.listing.take() else {
            return Ok(());
        };

        // If the last segment is skipped, the period has ended before it.
        let newest = listing.segments.last();
        if newest.is_some_and(|sequence| self.skips(*sequence)) {
            return Ok(());
        }
        check_end(&self.files, &listing)
    }

    /// The entry that was stepped to.
    pub(super) fn item(&self) -> Item<'_> {
        self.measured().0
    }

    /// The entry that was stepped to, and how many object bytes a fragment has in the segment.
    pub(super) fn measured(&self) -> (Item<'_>, usize) {
        let segment = self.segment.as_ref();
        segment.expect("the last step was to an entry").measured()
    }

    /// What was deleted; read again where it may be more than before.
    pub(super) fn deleted(&mut self, again: bool) -> Result<&Deleted> {
        if again || self.deleted.is_none() {
            self.deleted = Some(Arc::new(Deleted::read(&self.files)?));
        }
        Ok(Arc::as_ref(self.deleted.get_or_insert_default()))
    }

    /// Whether the last steps skipped missing segments: it is unknown whether what was open before
    /// them continues.
    pub(super) fn take_passed_deleted(&mut self) -> bool {
        std::mem::take(&mut self.passed_deleted)
    }

    fn skips(&self, sequence: u64) -> bool {
        !self.follows_objects && self.outside.contains(&sequence)
    }

    /// Fails if the caller is to learn of the fault. A verification counts orphans instead.
    fn skip_entry(&mut self, position: EntryPosition, fault: RunFault) -> Result<()> {
        let EntryPosition { sequence, offset } = position;
        let RunFault::Orphan { is_first_of_slot } = fault else {
            return Err(self.files.damaged_segment(sequence, offset));
        };

        self.orphans += 1;
        if !is_first_of_slot || self.depth == Depth::Verification {
            return Ok(());
        }
        let message = format!(
            "{} has messages from byte {offset} on whose run is missing: restore it from a copy",
            self.files.path(&segment_name(sequence)).display()
        );
        Err(Error::new(Reason::Storage, message))
    }

    /// Leaves the segment, whose entries end `at` this offset.
    fn end_segment(&mut self, at: u64) -> Result<()> {
        // It may have grown before it was followed by what is listed now.
        if self.list()? {
            return Ok(());
        }
        let Some(segment) = self.segment.take() else {
            return Ok(());
        };

        let sequence = segment.sequence;
        let is_newest = self.left.as_ref().is_none_or(VecDeque::is_empty);
        let has_only_records = segment.has_only_records;
        let root = segment.finish(&self.files, at, is_newest)?;
        let Some(snapshot) = &self.snapshot else {
            return Ok(());
        };

        if let Some(root) = root {
            snapshot.roots().insert(sequence, root);
        }
        if has_only_records {
            snapshot.record_segments().insert(sequence);
        }
        Ok(())
    }

    /// Goes to the next segment; `false` when there is none.
    fn open_next(&mut self) -> Result<bool> {
        self.list()?;
        let Some(sequence) = self.left.as_mut().and_then(VecDeque::pop_front) else {
            return Ok(false);
        };
        let expected = std::mem::replace(&mut self.expected, sequence.saturating_add(1));

        // The times of a segment cover those of missing ones before it.
        if self.skips(sequence) {
            return Ok(true);
        }
        if expected < sequence
            && let Err(error) = self.pass_missing(expected..sequence)
        {
            // What is behind the hole is still there.
            self.left.get_or_insert_default().push_front(sequence);
            self.expected = sequence;
            return Err(error);
        }

        if self.depth == Depth::Fragments
            && !self.follows_objects
            && let Some(snapshot) = &self.snapshot
            && snapshot.record_segments().contains(&sequence)
        {
            return Ok(true);
        }

        let device = self.device.as_deref().filter(|_| !self.follows_objects);
        let root = self.expected_root(sequence);
        match SegmentWalk::open(
            &self.files,
            &self.closed,
            sequence,
            self.depth,
            device,
            root,
        ) {
            Ok(segment) => self.segment = segment,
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

    /// The root that a segment is to have. A snapshot may end within a segment that is closed by
    /// now, and a verification has its own comparison with the ledger.
    fn expected_root(&self, sequence: u64) -> Option<MerkleRoot> {
        let compares = self.snapshot.is_none() && self.depth != Depth::Verification;
        self.closed.root_of(sequence).filter(|_| compares)
    }

    /// Fails unless all these segments are recorded as deleted.
    fn pass_missing(&mut self, sequences: std::ops::Range<u64>) -> Result<()> {
        if let Some(lost) = self.deleted(false)?.lost(sequences) {
            return Err(hole(&self.files, lost));
        }
        self.passed_deleted = true;
        Ok(())
    }

    /// Lists what is left, once; `true` when that was now.
    fn list(&mut self) -> Result<bool> {
        if self.left.is_some() {
            return Ok(false);
        }

        // Also after an error: a caller that continues must reach the end.
        let left = self.left.insert(VecDeque::new());
        let later = self.expected..=*self.series.sequences().end();
        let found = self.files.segments()?;
        left.extend(found.into_iter().filter(|it| later.contains(it)));
        Ok(true)
    }
}
