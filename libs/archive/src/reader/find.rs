//! Finds where an object begins: by the indexes, and in the segments that have none.

use std::io;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::id::ObjectId;
use envelope::segment::{Entry, Item, RUN_RECORDS_MAX, RunHeader, index_name};

use super::Archive;
use super::entries::EntryIterator;
use super::index::{Index, IndexEntries};
use super::location::{unless_damaged, unreadable};
use super::object::{EntryPosition, ObjectInfo, UnfinishedObject};
use super::runs::{RunInfo, SlotMap, TimeFormatter};

/// What the index of a segment knows of an object.
enum Indexed {
    Absent,
    BeginsAt(u64),
    /// The segment has the object's run, or no index.
    Possible,
}

impl Archive {
    /// Finds the beginning of an object.
    pub(super) fn find(&self, id: ObjectId) -> Result<ObjectInfo> {
        let mut excluded = Vec::new();
        for sequence in self.files.segments()? {
            let indexed = self.find_in_index(sequence, id);
            let path = || self.files.path(&index_name(sequence));
            match unless_damaged(indexed.map_err(|error| unreadable(&path(), error)))? {
                Some(Indexed::Absent) => {
                    excluded.push(sequence);
                    continue;
                }
                Some(Indexed::BeginsAt(offset)) => {
                    let begun = self.at(EntryPosition { sequence, offset }, id);
                    if let Some(info) = unless_damaged(begun)?.flatten() {
                        return Ok(info);
                    }
                }
                Some(Indexed::Possible) | None => {}
            }

            if let Some(info) = self.search(sequence, id)? {
                return Ok(info);
            }
        }
        self.search_excluded(&excluded, id)
    }

    fn find_in_index(&self, sequence: u64, id: ObjectId) -> io::Result<Indexed> {
        let Some(mut index) = Index::of(&self.files, sequence)? else {
            return Ok(Indexed::Possible);
        };

        if let Some(offset) = index.find(id)? {
            return Ok(Indexed::BeginsAt(offset));
        }
        if may_be_record(id) && index.find(RunHeader::id_of(id))?.is_some() {
            return Ok(Indexed::Possible);
        }
        Ok(Indexed::Absent)
    }

    /// Reads the object whose first fragment should be at `position`.
    fn at(&self, position: EntryPosition, id: ObjectId) -> Result<Option<ObjectInfo>> {
        let mut walk = EntryIterator::from(&self.files, position)?;
        let Some(position) = walk.step()? else {
            return Ok(None);
        };

        let (item, length) = walk.measured();
        Ok(begins(&item, length, position, id))
    }

    /// Reads a segment until the object begins; it may be behind damage. Also for a record this
    /// starts at the first entry, since only the first run in a slot counts.
    fn search(&self, sequence: u64, id: ObjectId) -> Result<Option<ObjectInfo>> {
        let mut walk = EntryIterator::within(&self.files, sequence);
        let mut runs: SlotMap<RunInfo> = SlotMap::default();
        while let Some(position) = walk.step_over_damage()? {
            let (item, length) = walk.measured();
            if let Some(info) = begins(&item, length, position, id) {
                return Ok(Some(info));
            }

            match item {
                Item::Run(header) if header.id == RunHeader::id_of(id) => {
                    runs.set(header.slot, RunInfo::parse(header, position));
                }
                Item::Record(record) => {
                    if let Some(run) = runs.get(record.slot)
                        && run.header.object_id(record.number) == id
                    {
                        let mut times = TimeFormatter::default();
                        return Ok(Some(run.describe(&record, position, &mut times)));
                    }
                }
                Item::Run(_) | Item::Entry(_) => {}
            }
        }
        Ok(None)
    }

    /// The ids of an index are read one by one, and one may be damaged: before an object counts as
    /// missing, the checksum of each index that has excluded it is compared.
    fn search_excluded(&self, excluded: &[u64], id: ObjectId) -> Result<ObjectInfo> {
        for &sequence in excluded {
            let outline = unless_damaged(IndexEntries::read(&self.files, sequence))?;
            let is_damaged = outline.flatten().is_none();
            if is_damaged && let Some(info) = self.search(sequence, id)? {
                return Ok(info);
            }
        }

        let message = format!("no object {id} in this archive: list it to see its objects");
        Err(Error::new(Reason::ObjectNotFound, message))
    }
}

/// Whether an id ends in the number of a record. Few random ones do, which saves a second search.
fn may_be_record(id: ObjectId) -> bool {
    let [.., first, second, third, fourth] = *id.as_bytes();
    u32::from_be_bytes([first, second, third, fourth]) <= RUN_RECORDS_MAX
}

/// The object `id`, if `item` is its first fragment.
fn begins(
    item: &Item<'_>,
    length: usize,
    position: EntryPosition,
    id: ObjectId,
) -> Option<ObjectInfo> {
    match item {
        Item::Entry(Entry::Fragment(part)) if part.object == id && part.first => {
            UnfinishedObject::parse(part, length, position).map(|begun| begun.info)
        }
        Item::Entry(_) | Item::Run(_) | Item::Record(_) => None,
    }
}
