//! Finds where an object begins: by the indexes, and in the segments that have none.

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::id::ObjectId;
use envelope::segment::{Entry, index_name};

use super::Archive;
use super::entries::EntryIterator;
use super::index::Index;
use super::location::{is_unanswered, unreadable};
use super::object::{EntryPosition, UnfinishedObject};

impl Archive {
    /// Finds the beginning of an object.
    pub(super) fn find(&self, id: ObjectId) -> Result<UnfinishedObject> {
        for sequence in self.files.segments()? {
            let found = match self.find_in_index(sequence, id) {
                Ok(Some(None)) => continue,
                Ok(Some(Some(offset))) => self.at(EntryPosition { sequence, offset }, id)?,
                Err(error) if is_unanswered(&error) => return Err(error),
                // Without a readable index, the segment itself is searched.
                Ok(None) | Err(_) => self.search(sequence, id)?,
            };
            if let Some(begun) = found {
                return Ok(begun);
            }
        }
        self.search_all(id)
    }

    /// Where in a segment an object begins, as its index has it; `None` where there is no index.
    fn find_in_index(&self, sequence: u64, id: ObjectId) -> Result<Option<Option<u64>>> {
        let index = Index::of(&self.files, sequence);
        let found = index.and_then(|index| index.map(|mut index| index.find(id)).transpose());
        found.map_err(|error| unreadable(&self.files.path(&index_name(sequence)), error))
    }

    /// Reads the object that should begin at `position`.
    fn at(&self, position: EntryPosition, id: ObjectId) -> Result<Option<UnfinishedObject>> {
        let Some(mut walk) = unless_damaged(EntryIterator::from(&self.files, position))? else {
            return Ok(None);
        };
        let found = unless_damaged(walk.step())?.flatten();
        Ok(found.and_then(|found| begins(&walk, id, found)))
    }

    /// Reads a segment from its beginning.
    fn search(&self, sequence: u64, id: ObjectId) -> Result<Option<UnfinishedObject>> {
        match unless_damaged(EntryIterator::within(&self.files, sequence))? {
            Some(walk) => search(walk, id),
            None => Ok(None),
        }
    }

    /// The ids of an index are read one by one, and one may be damaged: before an object counts as
    /// missing, the whole index and its checksum are read.
    fn search_all(&self, id: ObjectId) -> Result<UnfinishedObject> {
        let found = search(EntryIterator::without_payload(&self.files)?, id)?;
        found.ok_or_else(|| not_found(id))
    }
}

/// Reads on until the object begins; it may be behind damage.
fn search(mut walk: EntryIterator, id: ObjectId) -> Result<Option<UnfinishedObject>> {
    while let Some(position) = walk.step_over_damage()? {
        if let Some(begun) = begins(&walk, id, position) {
            return Ok(Some(begun));
        }
    }
    Ok(None)
}

/// Damage is no answer; a store that gives none is an error.
fn unless_damaged<T>(read: Result<T>) -> Result<Option<T>> {
    match read {
        Err(error) if is_unanswered(&error) => Err(error),
        read => Ok(read.ok()),
    }
}

fn begins(walk: &EntryIterator, id: ObjectId, position: EntryPosition) -> Option<UnfinishedObject> {
    match walk.measured() {
        (Entry::Fragment(part), length) if part.object == id && part.first => {
            UnfinishedObject::parse(&part, length, position)
        }
        _other => None,
    }
}

fn not_found(id: ObjectId) -> Error {
    let message = format!("no object {id} in this archive: list it to see its objects");
    Error::new(Reason::ObjectNotFound, message)
}
