//! The reader of segments that earlier releases offered to applications. Its entries cannot
//! represent records, so it refuses format 2.

use std::io;
use std::path::Path;

use envelope::segment::{Entry, Item, SegmentHeader};

use super::item_reader::{ItemReader, Step, invalid};

/// Reads a segment of format 1. [`ItemReader`] reads both formats.
#[derive(Debug)]
pub struct SegmentReader(ItemReader);

impl SegmentReader {
    /// Opens the segment at `path` and reads its header.
    ///
    /// # Errors
    ///
    /// What the file system answers; `InvalidData` around a
    /// [`FormatError`](envelope::FormatError) when the file is no segment of format 1.
    pub fn open(path: &Path) -> io::Result<Self> {
        let reader = ItemReader::open(path)?;

        // This parser accepts only version 1.
        SegmentHeader::parse(&reader.header().encode_as(reader.format())).map_err(invalid)?;
        Ok(Self(reader))
    }

    /// The segment's header.
    #[must_use]
    pub fn header(&self) -> &SegmentHeader {
        self.0.header()
    }

    /// How long the file is now.
    ///
    /// # Errors
    ///
    /// What the file system answers.
    pub fn file_bytes(&self) -> io::Result<u64> {
        self.0.file_bytes()
    }

    /// Continues at `offset` of the file, where an entry begins.
    pub fn seek(&mut self, offset: u64) {
        self.0.restart_at(offset);
    }

    /// Goes to the next entry. At the end, call it again to see what was written since.
    ///
    /// # Errors
    ///
    /// What the file system answers.
    pub fn step(&mut self) -> io::Result<Step> {
        self.0.step()
    }

    /// The entry that was stepped to.
    ///
    /// # Panics
    ///
    /// When the last step was not to an entry.
    #[must_use]
    pub fn entry(&self) -> Entry<'_> {
        match self.0.item() {
            Item::Entry(entry) => entry,
            Item::Run(_) | Item::Record(_) => unreachable!("format 1 has no runs"),
        }
    }

    /// All bytes of the current entry, as in the file.
    #[must_use]
    pub fn entry_bytes(&self) -> &[u8] {
        self.0.entry_bytes()
    }
}
