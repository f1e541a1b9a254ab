//! The index of a closed segment: its summary, where each object begins, and the segment itself
//! without payloads. Made from the segment alone, and made again whenever it is missing.
//!
//! ```text
//! header ‖ summary ‖ checksum ‖ object ids, sorted ‖ outline ‖ checksum
//! ```
//!
//! The front can be read without the rest, and an id be found without the outline. The index of
//! a segment of format 2 has the ids of runs instead of their records, and may outline only gaps.

use super::entry::{ENTRY_HEADER_BYTES, Entry, EntryHeader, Fragment, checked};
use super::item::Item;
use super::run::RunHeader;
use super::run_record::{RECORD_HEADER_BYTES, RunRecord};
use super::summary::{SUMMARY_BYTES_MAX, Summary};
use super::{CHECKSUM_BYTES, TRAILER_BYTES};
use crate::FormatError;
use crate::id::ObjectId;
use crate::wire::Reader;

/// Length of an index's header.
pub const INDEX_HEADER_BYTES: usize = 24;

/// Length of one sorted id, with where in the segment its object begins.
pub const INDEX_ID_BYTES: usize = 24;

/// Longest index that is written or read; a segment that needs more has none, and is read itself.
pub const INDEX_BYTES_MAX: usize = 512 * 1024 * 1024;

pub(super) const MAGIC: [u8; 4] = *b"WIDX";
const WHAT: &str = "an archive index";

/// How long the parts of an index are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexHeader {
    pub(super) layout: Layout,
    pub(super) summary_bytes: usize,
    pub(super) objects: usize,
    pub(super) outline_bytes: usize,
}

/// The version of an index, and what its outline has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    V1,
    V2GapsOnly,
    V2Full,
}

/// An entry of a segment of either format as its index has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexedItem<'a> {
    /// Where in the segment it begins.
    pub offset: u64,
    /// The entry. A fragment has at most its prologue, and a record has no sealed bytes.
    pub item: Item<'a>,
    /// Object bytes of a fragment in the segment; 0 for other entries.
    pub fragment_bytes: usize,
}

/// An entry of a segment of format 1 as its index has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexedEntry<'a> {
    /// Where in the segment it begins.
    pub offset: u64,
    /// The entry. Of a fragment only the prologue is there, where it has one.
    pub entry: Entry<'a>,
    /// Object bytes of a fragment in the segment; 0 for other entries.
    pub fragment_bytes: usize,
}

impl IndexHeader {
    pub(super) fn encode(&self) -> [u8; INDEX_HEADER_BYTES] {
        let version_and_outline = match self.layout {
            Layout::V1 => [1, 0],
            Layout::V2GapsOnly => [2, 0],
            Layout::V2Full => [2, 1],
        };
        let mut out = [0; INDEX_HEADER_BYTES];
        let small = |number: usize| u32::try_from(number).expect("below INDEX_BYTES_MAX");
        out[..4].copy_from_slice(&MAGIC);
        out[4..6].copy_from_slice(&version_and_outline);
        out[8..12].copy_from_slice(&small(self.summary_bytes).to_be_bytes());
        out[12..16].copy_from_slice(&small(self.objects).to_be_bytes());
        out[16..].copy_from_slice(&(self.outline_bytes as u64).to_be_bytes());
        out
    }

    /// Reads a header.
    ///
    /// # Errors
    ///
    /// When the bytes are no index header, one of a newer version, or exceed a limit.
    pub fn parse(bytes: &[u8; INDEX_HEADER_BYTES]) -> Result<Self, FormatError> {
        let mut reader = Reader::new(WHAT, bytes);
        reader.magic(&MAGIC)?;
        let unknown = |field| FormatError::UnknownValue { what: WHAT, field };
        let layout = match reader.array::<2>()? {
            [1, 0] => Layout::V1,
            [1, _] => return Err(unknown("reserved")),
            [2, 0] => Layout::V2GapsOnly,
            [2, 1] => Layout::V2Full,
            [2, _] => return Err(unknown("outline")),
            [found, _] => return Err(FormatError::Version { what: WHAT, found }),
        };
        reader.zeros::<2>()?;

        let summary_bytes = reader.u32()? as usize;
        let objects = reader.u32()? as usize;
        let outline_bytes = usize::try_from(reader.u64()?).unwrap_or(usize::MAX);
        let all = objects
            .saturating_mul(INDEX_ID_BYTES)
            .saturating_add(outline_bytes)
            .saturating_add(summary_bytes);
        if summary_bytes > SUMMARY_BYTES_MAX || all > INDEX_BYTES_MAX {
            return Err(crate::wire::too_long(WHAT, INDEX_BYTES_MAX));
        }
        Ok(Self {
            layout,
            summary_bytes,
            objects,
            outline_bytes,
        })
    }

    /// Whether the outline has all entries except marks. Otherwise it has only the gaps.
    #[must_use]
    pub fn has_full_outline(&self) -> bool {
        self.layout != Layout::V2GapsOnly
    }

    /// The number of sorted ids: of the runs, and of the objects with a first fragment here.
    #[must_use]
    pub fn objects(&self) -> usize {
        self.objects
    }

    /// Length of header, summary and their checksum; the sorted ids follow.
    #[must_use]
    pub fn front_bytes(&self) -> usize {
        INDEX_HEADER_BYTES + self.summary_bytes + CHECKSUM_BYTES
    }

    /// Length of the whole index.
    #[must_use]
    pub fn index_bytes(&self) -> usize {
        self.front_bytes() + self.objects * INDEX_ID_BYTES + self.outline_bytes + CHECKSUM_BYTES
    }

    /// Reads the summary out of the first [`front_bytes`](Self::front_bytes).
    ///
    /// # Errors
    ///
    /// When they are damaged.
    pub fn summary(&self, front: &[u8]) -> Result<Summary, FormatError> {
        let covered = checked(WHAT, front)?;
        let mut reader = Reader::new(WHAT, covered);
        reader.bytes(INDEX_HEADER_BYTES)?;
        let summary = Summary::decode(&mut reader)?;
        reader.end()?;
        Ok(summary)
    }

    /// Finds the outline in a whole index, once ids and outline are proven to be undamaged.
    ///
    /// # Errors
    ///
    /// When they are damaged.
    pub fn outline<'a>(&self, index: &'a [u8]) -> Result<&'a [u8], FormatError> {
        let behind = index.get(self.front_bytes()..);
        let behind = checked(WHAT, behind.ok_or(FormatError::Truncated { what: WHAT })?)?;
        let at = self.objects * INDEX_ID_BYTES;
        match behind.get(at..) {
            Some(outline) if outline.len() == self.outline_bytes => Ok(outline),
            Some(_) | None => Err(FormatError::Truncated { what: WHAT }),
        }
    }
}

/// Reads one of the sorted ids: the object, and where in the segment it begins.
#[must_use]
pub fn index_id(bytes: &[u8; INDEX_ID_BYTES]) -> (ObjectId, u64) {
    let (id, offset) = bytes.split_first_chunk().expect("an id has 16 bytes");
    let offset = offset.try_into().expect("8 bytes are left");
    (ObjectId::from_bytes(*id), u64::from_be_bytes(offset))
}

impl<'a> IndexedEntry<'a> {
    /// Takes the first entry of an outline apart, and answers the rest of the outline.
    ///
    /// # Errors
    ///
    /// When the bytes are no outline.
    pub fn next(outline: &'a [u8]) -> Result<(Self, &'a [u8]), FormatError> {
        let mut reader = Reader::new(WHAT, outline);
        let offset = reader.u64()?;
        let header = EntryHeader::parse(&reader.array::<ENTRY_HEADER_BYTES>()?)?;
        let length = reader.u32()? as usize;
        let body = reader.bytes(length)?;
        // A fragment's own length is in its header; the bytes that are here stand for the whole.
        let entry = EntryHeader {
            body_bytes: body.len(),
            ..header
        };
        let entry = entry.entry(body)?;
        let fragment_bytes = match &entry {
            Entry::Fragment(Fragment { trailer, .. }) => {
                let trailer = trailer.map_or(0, |_| TRAILER_BYTES);
                header.body_bytes.saturating_sub(trailer)
            }
            Entry::FlowOpened(..) | Entry::FlowClosed(..) | Entry::Gap(..) | Entry::Mark(_) => 0,
        };
        let outlined = Self {
            offset,
            entry,
            fragment_bytes,
        };
        Ok((outlined, reader.rest()))
    }
}

impl<'a> IndexedItem<'a> {
    /// Returns the first entry of an outline of either version, and the rest of the outline.
    ///
    /// # Errors
    ///
    /// When the bytes are no outline.
    pub fn next(outline: &'a [u8]) -> Result<(Self, &'a [u8]), FormatError> {
        let mut reader = Reader::new(WHAT, outline);
        let offset = reader.u64()?;
        let (item, fragment_bytes, rest) = match reader.peek()? {
            RunHeader::KIND => {
                let header = reader.array()?;
                let length = reader.u32()? as usize;
                let run = RunHeader::parse(&header, reader.bytes(length)?)?;
                (Item::Run(run), 0, reader.rest())
            }
            RunRecord::KIND => {
                let record = RunRecord::parse(reader.bytes(RECORD_HEADER_BYTES)?)?;
                (Item::Record(record), 0, reader.rest())
            }
            _ => {
                let (indexed, rest) = IndexedEntry::next(outline)?;
                (Item::Entry(indexed.entry), indexed.fragment_bytes, rest)
            }
        };
        let indexed = Self {
            offset,
            item,
            fragment_bytes,
        };
        Ok((indexed, rest))
    }
}

#[cfg(test)]
mod tests;
