//! Lists objects in the order in which they began.

use std::collections::VecDeque;

use common::error::{Error, Result};
use envelope::segment::{Entry, Item, RunRecord};

use super::Archive;
use super::entries::EntryIterator;
use super::location::unless_damaged;
use super::merge::{Merge, SeriesList};
use super::object::{EntryPosition, ObjectInfo};
use super::query::{Matcher, Query};
use super::reorder::ReorderBuffer;
use super::runs::{RunInfo, SlotMap, TimeFormatter};
use super::segment_walk::Depth;
use super::side_cars::SideCars;

/// The objects of an archive that have ended, oldest first.
///
/// An open object delays those that began after it, so that they are listed in order; at the end of
/// the archive they are released. An error names damaged data; the iteration continues behind it.
/// Without a readable side-car only the key versions are missing, and the error comes at the end.
#[derive(Debug)]
pub struct Objects(Merge<SeriesObjects>);

impl Objects {
    pub(super) fn new(archive: &Archive, query: &Query) -> Result<Self> {
        let lists = SeriesObjects::all(archive, Depth::Outline, query)?;
        Ok(Self(Merge::new(lists)))
    }
}

impl Iterator for Objects {
    type Item = Result<ObjectInfo>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next()
    }
}

/// The objects of one series.
#[derive(Debug)]
pub(super) struct SeriesObjects {
    walk: EntryIterator,
    matcher: Matcher,
    /// The runs of the segment whose records may be selected.
    runs: SlotMap<RunInfo>,
    times: TimeFormatter,
    order: ReorderBuffer,
    /// The segment in which a second walk has found the ends of objects, until this one is there.
    /// It skips nothing meanwhile, so that it reports the damage that the other has met.
    read_ahead_to: Option<u64>,
    versions: KeyVersions,
    end_error: Option<Error>,
}

impl SeriesObjects {
    /// One list for each series, in the order of their numbers.
    pub(super) fn all(archive: &Archive, depth: Depth, query: &Query) -> Result<Vec<Self>> {
        let walks = archive.walks(depth, query)?;
        let lists = walks.into_iter().map(|walk| Self {
            walk: walk.only_of(query.device.clone()),
            matcher: Matcher::new(query.clone()),
            runs: SlotMap::default(),
            times: TimeFormatter::default(),
            order: ReorderBuffer::default(),
            read_ahead_to: None,
            versions: KeyVersions {
                side_cars: Some(SideCars::salvaging(&archive.files)),
                unreadable: None,
                errors: VecDeque::new(),
            },
            end_error: None,
        });
        Ok(lists.collect())
    }

    /// Reads no side-cars from now on.
    pub(super) fn omit_key_versions(&mut self) {
        self.versions.side_cars = None;
    }

    /// The next object. A selected record is shown to `lists_record`, and described only if that
    /// returns true: to describe it costs more than to read it.
    pub(super) fn next_where(
        &mut self,
        mut lists_record: impl FnMut(&RunInfo, &RunRecord<'_>) -> bool,
    ) -> Result<Option<ObjectInfo>> {
        loop {
            if let Some(info) = self.order.release() {
                return Ok(Some(info));
            }

            if self.order.is_full() {
                let found = self.read_ahead();
                self.order.pass_open();
                found?;
            } else if let Some(position) = self.step()? {
                self.take_entry(position, &mut lists_record);
            } else if self.order.is_empty() {
                return Ok(None);
            } else {
                self.order.pass_open();
            }
        }
    }

    fn step(&mut self) -> Result<Option<EntryPosition>> {
        let follows_objects = self.order.has_open() || self.read_ahead_to.is_some();
        self.walk.follow_objects(follows_objects);
        let Some(position) = self.walk.step()? else {
            if let Err(error) = self.walk.check_end() {
                self.end_error = Some(error);
            }
            return Ok(None);
        };

        if self.walk.take_passed_deleted() {
            self.order.pass_open();
        }
        self.read_ahead_to = self.read_ahead_to.filter(|it| *it > position.sequence);
        Ok(Some(position))
    }

    fn take_entry(
        &mut self,
        position: EntryPosition,
        lists_record: &mut impl FnMut(&RunInfo, &RunRecord<'_>) -> bool,
    ) {
        let (item, length) = self.walk.measured();
        match item {
            Item::Entry(entry) => {
                if let Entry::Fragment(fragment) = &entry
                    && let Some(mut begun) = self.matcher.select_object(fragment, length, position)
                {
                    self.versions.fill(&mut begun.info);
                    self.order.begin(begun);
                }
                self.order.apply(&entry, length);
            }
            Item::Run(header) => {
                let slot = header.slot;
                let mut selected = self.matcher.select_run(header, position);
                if let Some(run) = &mut selected {
                    self.versions.fill(&mut run.shared);
                }
                self.runs.set(slot, selected);
            }
            Item::Record(record) => {
                if let Some(run) = self.runs.get(record.slot)
                    && self.matcher.selects_time(record.fields.at_ms)
                    && lists_record(run, &record)
                {
                    let info = run.describe(&record, position, &mut self.times);
                    self.order.push_ended(info);
                }
            }
        }
    }

    /// Finds the ends of the open objects with a second walk, so that no others wait for them.
    fn read_ahead(&mut self) -> Result<()> {
        let mut ahead = self.walk.fork();
        while self.order.has_open() {
            let Some(stepped) = unless_damaged(ahead.step())? else {
                continue;
            };

            let reached = stepped.map_or(u64::MAX, |position| position.sequence);
            self.read_ahead_to = self.read_ahead_to.max(Some(reached));
            if stepped.is_none() || ahead.take_passed_deleted() {
                break;
            }

            if let (Item::Entry(entry), length) = ahead.measured() {
                self.order.apply(&entry, length);
            }
        }
        Ok(())
    }
}

impl SeriesList for SeriesObjects {
    type Item = ObjectInfo;

    fn time_ms(object: &ObjectInfo) -> u64 {
        object.time_ms()
    }

    fn next_item(&mut self) -> Result<Option<ObjectInfo>> {
        self.next_where(|_, _| true)
    }

    fn next_late_error(&mut self) -> Option<Error> {
        let of_end = self.end_error.take();
        of_end.or_else(|| self.versions.errors.pop_front())
    }
}

/// Finds the key versions of objects, which are listed also without them.
#[derive(Debug)]
struct KeyVersions {
    /// `None` if no versions are needed.
    side_cars: Option<SideCars>,
    /// The last segment whose side-car could not be read.
    unreadable: Option<u64>,
    /// One for each such side-car.
    errors: VecDeque<Error>,
}

impl KeyVersions {
    fn fill(&mut self, info: &mut ObjectInfo) {
        let Some(side_cars) = &mut self.side_cars else {
            return;
        };

        let sequence = info.position.sequence;
        match side_cars.key_version(info) {
            Ok(version) => info.key_version = version,
            Err(_) if self.unreadable == Some(sequence) => {}
            Err(error) => {
                self.unreadable = Some(sequence);
                self.errors.push_back(error);
            }
        }
    }
}
