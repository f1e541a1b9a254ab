//! Reads a whole segment and summarises it: for its index, or instead of one.

use std::io;
use std::path::Path;

use envelope::segment::{IndexBuilder, Summary, segment_name};

use super::location::ArchiveLocation;
use super::segment_reader::{SegmentReader, Step};

/// The result of reading a whole segment: its summary, index and any damage.
#[derive(Debug)]
pub struct SegmentScan {
    /// The segment's devices, sizes and times.
    pub summary: Summary,
    /// The index of a segment that is whole; a damaged one has none, so that readers see the
    /// damage.
    pub index: Option<Vec<u8>>,
    /// Where the first damage is, or the end of what is whole.
    pub damaged_at: Option<u64>,
}

/// Reads segment `sequence` of the archive in `dir`. `before` is what the segment before holds,
/// where that is known.
///
/// # Errors
///
/// What the file system answers; `InvalidData` when it is no segment that this version can read.
pub fn scan(dir: &Path, sequence: u64, before: Option<&Summary>) -> io::Result<SegmentScan> {
    survey_of(&ArchiveLocation::in_dir(dir), sequence, before)
}

pub(super) fn survey_of(
    files: &ArchiveLocation,
    sequence: u64,
    before: Option<&Summary>,
) -> io::Result<SegmentScan> {
    let mut reader = SegmentReader::of(files.open(&segment_name(sequence))?)?;
    let mut builder = IndexBuilder::new(reader.header(), before);
    let mut damaged_at = None;
    let end = loop {
        match reader.step()? {
            Step::Entry(at) => builder.entry(at, reader.entry_bytes(), &reader.entry()),
            Step::Damaged(at) => {
                damaged_at = damaged_at.or(Some(at));
                builder.damaged();
            }
            Step::End(at) => break at,
        }
    };
    let length = reader.file_bytes()?;
    let (summary, index) = builder.finish(length);
    // A part of an entry at the end belongs to a segment that is written.
    let damaged_at = damaged_at.or((end < length).then_some(end));
    Ok(SegmentScan {
        summary,
        index: index.filter(|_| damaged_at.is_none()),
        damaged_at,
    })
}
