//! Checks an archive without keys: checksums, beginnings and ends, side-cars.

use std::collections::{HashMap, HashSet, VecDeque};

use common::error::Result;
use envelope::id::{FlowId, ObjectId};
use envelope::segment::{
    Entry, Fragment, GapCause, Item, Range, RunHeader, RunRecord, UNKNOWN_OFFSET,
};

use super::Archive;
use super::deletions::Deleted;
use super::entries::EntryIterator;
use super::location::unless_damaged;
use super::object::{Direction, EntryPosition, ObjectInfo, UnfinishedObject};
use super::query::Query;
use super::runs::{RunInfo, SlotMap};
use super::segment_walk::Depth;
use super::side_cars::SideCars;

/// What a check without keys found.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StructureReport {
    /// Entries with the right checksum.
    pub entries: u64,
    /// The number of records, and of objects whose first and last fragments were both found.
    pub objects: u64,
    /// Objects that lack their end because the gateway was stopped in them.
    pub truncated: u64,
    /// Objects that are still open.
    pub open: u64,
    /// Fragments of objects that do not begin in this archive, and records without their run.
    pub orphans: u64,
    /// Objects whose data key is in no side-car.
    pub keyless: u64,
    /// Unreadable places, repeated records, and indexes that differ from their segments.
    pub damaged: u64,
    /// Places where the objects and gaps of a flow's direction do not join, or not up to its end.
    pub uncovered: u64,
    /// The number of recorded gaps, where traffic was forwarded but not archived.
    pub gaps: u64,
    /// Segments that were deleted since everything in them had expired.
    pub deleted: u64,
}

impl StructureReport {
    /// Whether nothing is missing or damaged.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.orphans == 0 && self.keyless == 0 && self.damaged == 0 && self.uncovered == 0
    }
}

impl Archive {
    /// Checks every checksum, that each object has its beginning and its data key, that no segment
    /// is missing between others, that the objects and gaps of each flow are all its bytes, and
    /// that each index lists what its segment has.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be read; `UNAVAILABLE` when a store stops to answer.
    pub fn verify_structure(&self) -> Result<StructureReport> {
        StructureCheck::new(self)?.finish()
    }
}

/// The check without keys, entry by entry.
pub(super) struct StructureCheck {
    /// One for each series that has not ended.
    walks: VecDeque<EntryIterator>,
    check: Check,
}

impl StructureCheck {
    pub(super) fn new(archive: &Archive) -> Result<Self> {
        let walks = archive
            .walks(Depth::Verification, &Query::default())?
            .into();
        let check = Check {
            found: StructureReport::default(),
            open: HashMap::new(),
            flows: HashMap::new(),
            cut: HashSet::new(),
            side_cars: SideCars::strict(&archive.files),
            runs: SlotMap::default(),
            begun: None,
        };
        Ok(Self { walks, check })
    }

    /// Checks the next entry that can be read; `None` at the end.
    pub(super) fn step(&mut self) -> Result<Option<EntryPosition>> {
        let Self { walks, check } = self;
        check.begun = None;
        while let Some(walk) = walks.front_mut() {
            let stepped = unless_damaged(walk.step())?;
            if walk.take_passed_deleted() {
                check.pass_deleted(walk.deleted(false)?);
            }

            match stepped {
                Some(Some(position)) => {
                    check.item(position, walk.item())?;
                    return Ok(Some(position));
                }
                Some(None) => {
                    check.end_series(walk)?;
                    walks.pop_front();
                }
                None => check.found.damaged += 1,
            }
        }
        Ok(None)
    }

    /// The entry that was stepped to.
    pub(super) fn item(&self) -> Item<'_> {
        self.walks[0].item()
    }

    /// The object or run that begins with that entry.
    pub(super) fn begun(&self) -> Option<&ObjectInfo> {
        self.check.begun.as_ref()
    }

    /// The run of the record that was stepped to.
    pub(super) fn run(&self, slot: u16) -> &RunInfo {
        &self.check.run(slot).info
    }

    /// Checks the remaining entries.
    pub(super) fn finish(mut self) -> Result<StructureReport> {
        while self.step()?.is_some() {}
        Ok(self.check.found)
    }
}

struct CheckedRun {
    info: RunInfo,
    is_keyless: bool,
}

struct Check {
    found: StructureReport,
    open: HashMap<ObjectId, (FlowId, usize)>,
    /// Of each open flow, up to where its directions are in objects and gaps.
    flows: HashMap<FlowId, [u64; 2]>,
    /// Objects of which a part was deleted with its segment.
    cut: HashSet<ObjectId>,
    side_cars: SideCars,
    runs: SlotMap<CheckedRun>,
    /// The object or run that begins with the last entry.
    begun: Option<ObjectInfo>,
}

impl Check {
    /// Behind deleted segments each flow has a new entry with its state.
    fn pass_deleted(&mut self, deleted: &Deleted) {
        self.flows.clear();
        self.cut.extend(deleted.cut());
        self.cut.extend(self.open.drain().map(|(object, _)| object));
    }

    /// No flow or object continues in another series.
    fn end_series(&mut self, walk: &mut EntryIterator) -> Result<()> {
        self.found.open += self.open.len() as u64;
        self.found.orphans += walk.orphans();
        self.open.clear();
        self.flows.clear();
        self.cut.clear();

        let series = walk.series();
        match unless_damaged(walk.deleted(false))? {
            Some(deleted) => self.found.deleted += deleted.in_series(series).count() as u64,
            None => self.found.damaged += 1,
        }
        Ok(())
    }

    fn item(&mut self, position: EntryPosition, item: Item<'_>) -> Result<()> {
        self.found.entries += 1;
        match item {
            Item::Entry(entry) => self.entry(position, &entry)?,
            Item::Run(header) => self.begin_run(position, header)?,
            Item::Record(record) => self.record(&record),
        }
        Ok(())
    }

    fn begin_run(&mut self, position: EntryPosition, header: RunHeader) -> Result<()> {
        let slot = header.slot;
        let info = RunInfo::parse(header, position).expect("a walk yields only runs that parse");
        let is_keyless = self.is_keyless(&info.shared)?;

        self.begun = Some(info.shared.clone());
        self.runs.set(slot, Some(CheckedRun { info, is_keyless }));
        Ok(())
    }

    fn run(&self, slot: u16) -> &CheckedRun {
        let run = self.runs.get(slot);
        run.expect("a walk yields a record only after its run")
    }

    fn record(&mut self, record: &RunRecord<'_>) {
        let run = self.run(record.slot);
        let side = side_of(run.info.shared.direction);
        let is_keyless = run.is_keyless;
        self.found.keyless += u64::from(is_keyless);
        self.found.objects += 1;

        let fields = record.fields;
        let end = fields.offset.saturating_add(record.plaintext_bytes as u64);
        self.joins(fields.flow, side, |covered| covered == fields.offset);
        self.cover(fields.flow, side, end);
    }

    fn is_keyless(&mut self, info: &ObjectInfo) -> Result<bool> {
        let sequence = info.position.sequence;
        let key = unless_damaged(self.side_cars.find(sequence, &info.data_key_id))?;
        Ok(key.flatten().is_none() && !self.side_cars.are_deleted(sequence))
    }

    fn entry(&mut self, position: EntryPosition, entry: &Entry<'_>) -> Result<()> {
        match entry {
            Entry::Fragment(fragment) => self.fragment(position, fragment)?,
            Entry::FlowClosed(flow, closed) => {
                for (side, bytes) in closed.bytes.into_iter().enumerate() {
                    self.joins(*flow, side, |covered| {
                        covered == bytes || covered == UNKNOWN_OFFSET
                    });
                }
                self.flows.remove(flow);
                let before = self.open.len();
                self.open.retain(|_, (of, _)| of != flow);
                self.found.truncated += (before - self.open.len()) as u64;
            }
            Entry::Gap(flow, gap) => {
                self.found.gaps += 1;
                for (side, range) in gap.ranges.iter().enumerate() {
                    self.gap(*flow, side, *range, gap.cause);
                }
            }
            Entry::FlowOpened(flow, opened) => {
                if opened.continued {
                    for (side, begins) in opened.covered.into_iter().enumerate() {
                        self.joins(*flow, side, |covered| covered == begins);
                    }
                }
                self.flows.insert(*flow, opened.covered);
            }
            Entry::Mark(_) => {}
        }
        Ok(())
    }

    fn gap(&mut self, flow: FlowId, side: usize, range: Range, cause: GapCause) {
        if range.is_empty() {
            return;
        }
        // Behind an object that an unclean stop cut, the gap begins after its last whole chunk.
        let cut =
            cause == GapCause::UncleanStop && self.open.values().any(|open| *open == (flow, side));
        self.joins(flow, side, |covered| {
            range.from == covered || (cut && range.from > covered)
        });
        self.cover(flow, side, range.to);
    }

    /// Counts where what comes next does not begin at the end of what is covered.
    fn joins(&mut self, flow: FlowId, side: usize, joins: impl FnOnce(u64) -> bool) {
        let covered = self.flows.get(&flow).map(|covered| covered[side]);
        self.found.uncovered += u64::from(covered.is_some_and(|covered| !joins(covered)));
    }

    fn cover(&mut self, flow: FlowId, side: usize, to: u64) {
        if let Some(covered) = self.flows.get_mut(&flow) {
            covered[side] = to;
        }
    }

    fn fragment(&mut self, position: EntryPosition, fragment: &Fragment<'_>) -> Result<()> {
        if fragment.first
            && let Some(begun) = UnfinishedObject::parse(fragment, fragment.bytes.len(), position)
        {
            let is_keyless = self.is_keyless(&begun.info)?;
            self.found.keyless += u64::from(is_keyless);
            let flow = begun.info.flow;
            let offset = begun.info.offset;
            let side = side_of(begun.info.direction);
            self.joins(flow, side, |covered| covered == offset);
            self.cover(flow, side, offset);
            self.open.insert(fragment.object, (flow, side));
            self.begun = Some(begun.info);
        }
        let Some((flow, side)) = self.open.get(&fragment.object).copied() else {
            self.found.orphans += u64::from(!self.cut.contains(&fragment.object));
            return Ok(());
        };
        if let Some(trailer) = fragment.trailer {
            let begins = self.flows.get(&flow).map_or(0, |covered| covered[side]);
            self.cover(flow, side, begins.saturating_add(trailer.plaintext_bytes));
            self.open.remove(&fragment.object);
            self.found.objects += 1;
        }
        Ok(())
    }
}

/// The position of a direction in the pairs of flows and gaps.
fn side_of(direction: Direction) -> usize {
    match direction {
        Direction::ToService => 0,
        Direction::ToDevice => 1,
    }
}
