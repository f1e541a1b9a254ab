//! The index of a closed segment: its summary, where each object begins, and the segment itself
//! without payloads. Made from the segment alone, and made again whenever it is missing.
//!
//! ```text
//! header ‖ summary ‖ checksum ‖ object ids, sorted ‖ outline ‖ checksum
//! ```
//!
//! The front can be read without the rest, and an id be found without the outline.

use super::entry::{ENTRY_HEADER_BYTES, Entry, EntryHeader, Fragment};
use super::summary::{SUMMARY_BYTES_MAX, Summary};
use super::{CHECKSUM_BYTES, TRAILER_BYTES, checksum};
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
pub(super) const VERSION: u8 = 1;
const WHAT: &str = "an archive index";

/// How long the parts of an index are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexHeader {
    pub(super) summary_bytes: usize,
    pub(super) objects: usize,
    pub(super) outline_bytes: usize,
}

/// An entry of a segment as its index has it.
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
        let mut out = [0; INDEX_HEADER_BYTES];
        let small = |number: usize| u32::try_from(number).expect("below INDEX_BYTES_MAX");
        out[..4].copy_from_slice(&MAGIC);
        out[4] = VERSION;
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
        reader.version(VERSION)?;
        super::header::zeros(&mut reader, WHAT)?;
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
            summary_bytes,
            objects,
            outline_bytes,
        })
    }

    /// How many objects begin in the segment.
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
        let covered = checked(front)?;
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
        let behind = checked(behind.ok_or(FormatError::Truncated { what: WHAT })?)?;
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

/// The bytes before the checksum at the end of `bytes`.
fn checked(bytes: &[u8]) -> Result<&[u8], FormatError> {
    let Some((covered, sum)) = bytes.split_last_chunk::<CHECKSUM_BYTES>() else {
        return Err(FormatError::Truncated { what: WHAT });
    };
    if checksum(covered).to_be_bytes() != *sum {
        return Err(FormatError::UnknownValue {
            what: WHAT,
            field: "checksum",
        });
    }
    Ok(covered)
}

#[cfg(test)]
mod tests;
