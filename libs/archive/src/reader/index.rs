//! Reads the index of a closed segment: its summary, where an object begins, its entries without
//! payload. Where the index is missing, damaged or of another segment, the answer is `None`, and
//! the segment itself is read.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use common::error::Result;
use envelope::id::ObjectId;
use envelope::segment::{
    INDEX_HEADER_BYTES, INDEX_ID_BYTES, IndexHeader, IndexedItem, Item, Summary, index_id,
    index_name, segment_name,
};

use super::file::ArchiveFile;
use super::item_reader::{ItemReader, Step, invalid};
use super::location::{ArchiveLocation, unreadable};

/// An index whose front was read.
#[derive(Debug)]
pub struct Index {
    file: ArchiveFile,
    header: IndexHeader,
    summary: Summary,
}

/// The entries of a segment, out of its index.
#[derive(Clone, Debug)]
pub(super) struct IndexEntries {
    index: Arc<Vec<u8>>,
    /// What of it is left behind the entry that was stepped to.
    left: Range<usize>,
    /// The entry that was stepped to.
    entry: Range<usize>,
    segment_bytes: u64,
}

impl Index {
    /// Opens the index of segment `sequence`; `None` where there is none that can be used.
    ///
    /// # Errors
    ///
    /// What the file system answers for files that are there.
    pub fn open(dir: &Path, sequence: u64) -> io::Result<Option<Self>> {
        Self::of(&ArchiveLocation::in_dir(dir), sequence)
    }

    pub(super) fn of(files: &ArchiveLocation, sequence: u64) -> io::Result<Option<Self>> {
        let Some(mut file) = there(files.open(&index_name(sequence)))? else {
            return Ok(None);
        };
        let Some((header, summary)) = there(front(&mut file))? else {
            return Ok(None);
        };
        let is_whole = header.index_bytes() as u64 == file.bytes()?;
        let index = Self {
            file,
            header,
            summary,
        };
        let of_this = is_whole && (files.is_stored(sequence)? || index.is_of(files, sequence)?);
        Ok(of_this.then_some(index))
    }

    /// Whether the segment that is there now is the one that the index was made of.
    fn is_of(&self, files: &ArchiveLocation, sequence: u64) -> io::Result<bool> {
        let segment = files.open(&segment_name(sequence));
        let Some(segment) = there(segment.and_then(ItemReader::of))? else {
            return Ok(false);
        };
        Ok(self.summary.segment_id == segment.header().segment_id
            && self.summary.segment_bytes == segment.file_bytes()?)
    }

    /// Returns the summary of the segment: its devices, sizes and times.
    #[must_use]
    pub fn summary(&self) -> &Summary {
        &self.summary
    }

    /// Whether what follows the summary is undamaged too.
    ///
    /// # Errors
    ///
    /// What the file system answers.
    pub fn is_whole(self) -> io::Result<bool> {
        Ok(self.outline()?.is_some())
    }

    /// Whether the outline has more than the gaps.
    pub(super) fn has_full_outline(&self) -> bool {
        self.header.has_full_outline()
    }

    /// Finds where in the segment the object or run `id` begins.
    pub(super) fn find(&mut self, id: ObjectId) -> io::Result<Option<u64>> {
        let mut low = 0;
        let mut high = self.header.objects();
        // Ids are random, so the position of this one can be estimated: one read of a store gets
        // the ids around it.
        let about = guess(id, high);
        let mut next = [about.saturating_sub(NEAR), about + NEAR].into_iter();
        while low < high {
            let near = next.next().filter(|near| (low..high).contains(near));
            let middle = near.unwrap_or(low.midpoint(high));
            let at = self.header.front_bytes() + middle * INDEX_ID_BYTES;
            let mut bytes = [0; INDEX_ID_BYTES];
            self.file.read_exact_at(&mut bytes, at as u64)?;
            let (found, offset) = index_id(&bytes);
            match found.cmp(&id) {
                std::cmp::Ordering::Equal => return Ok(Some(offset)),
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Ok(None)
    }

    /// Reads the rest; `None` where it is damaged.
    pub(super) fn outline(mut self) -> io::Result<Option<IndexEntries>> {
        let mut index = vec![0; self.header.index_bytes()];
        self.file.read_exact_at(&mut index, 0)?;
        let Ok(outline) = self.header.outline(&index) else {
            return Ok(None);
        };
        let end = index.len() - envelope::segment::CHECKSUM_BYTES;
        Ok(Some(IndexEntries {
            left: end - outline.len()..end,
            entry: 0..0,
            segment_bytes: self.summary.segment_bytes,
            index: Arc::new(index),
        }))
    }
}

impl IndexEntries {
    /// Reads the outline of a segment; `None` where it has no index that is whole.
    pub(super) fn read(files: &ArchiveLocation, sequence: u64) -> Result<Option<Self>> {
        let index = Index::of(files, sequence);
        let outline = index.and_then(|index| index.map_or(Ok(None), Index::outline));
        outline.map_err(|error| unreadable(&files.path(&index_name(sequence)), error))
    }

    /// All bytes of the index.
    pub(super) fn index(&self) -> &[u8] {
        &self.index
    }

    /// Goes to the next entry.
    pub(super) fn step(&mut self) -> io::Result<Step> {
        let left = &self.index[self.left.clone()];
        if left.is_empty() {
            return Ok(Step::End(self.segment_bytes));
        }
        let (outlined, rest) = IndexedItem::next(left).map_err(invalid)?;
        let at = outlined.offset;
        let next = self.left.end - rest.len();
        self.entry = self.left.start..next;
        self.left.start = next;
        Ok(Step::Entry(at))
    }

    /// The entry that was stepped to, and how many object bytes a fragment has in the segment.
    pub(super) fn measured(&self) -> (Item<'_>, usize) {
        let read = IndexedItem::next(&self.index[self.entry.clone()]);
        let (outlined, _) = read.expect("the entry was taken apart when it was stepped to");
        (outlined.item, outlined.fragment_bytes)
    }

    pub(super) fn segment_bytes(&self) -> u64 {
        self.segment_bytes
    }
}

/// The position of this one among `count` sorted ids, if they are spread evenly.
fn guess(id: ObjectId, count: usize) -> usize {
    let [first, second, third, fourth, ..] = *id.as_bytes();
    let share = u64::from(u32::from_be_bytes([first, second, third, fourth]));
    usize::try_from((share * count as u64) >> 32).unwrap_or(usize::MAX)
}

/// How far from there the first search goes: of a hundred thousand ids nineteen in twenty are
/// nearer.
const NEAR: usize = 320;

fn front(file: &mut ArchiveFile) -> io::Result<(IndexHeader, Summary)> {
    let mut bytes = vec![0; INDEX_HEADER_BYTES];
    file.read_exact_at(&mut bytes, 0)?;
    let header = bytes.first_chunk().expect("as long as a header");
    let header = IndexHeader::parse(header).map_err(invalid)?;
    bytes.resize(header.front_bytes(), 0);
    file.read_exact_at(&mut bytes, 0)?;
    let summary = header.summary(&bytes).map_err(invalid)?;
    Ok((header, summary))
}

/// A missing file, or one of another kind, is `None`.
fn there<T>(opened: io::Result<T>) -> io::Result<Option<T>> {
    use io::ErrorKind::{InvalidData, IsADirectory, NotFound, UnexpectedEof};
    let is_none = |kind| [NotFound, InvalidData, IsADirectory, UnexpectedEof].contains(&kind);
    match opened {
        Ok(opened) => Ok(Some(opened)),
        Err(error) if is_none(error.kind()) => Ok(None),
        Err(error) => Err(error),
    }
}
