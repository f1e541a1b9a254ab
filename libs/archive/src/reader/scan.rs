//! Reads a whole segment and summarises it: for its index, or instead of one.

use std::io;
use std::path::Path;

use envelope::segment::{IndexBuilder, Summary, segment_name};

use super::item_reader::{ItemReader, Step};
use super::location::ArchiveLocation;
use super::runs::RunOrder;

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

/// Reads segment `sequence` of the archive in `dir`. `before` is what the previous segment of its
/// series holds, where that is known.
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
    Scanner::of(files, sequence, before)?.finish()
}

/// As [`survey_of`], for a segment that may still be written: a part of an entry at its end is no
/// damage.
pub(super) fn survey_of_newest(
    files: &ArchiveLocation,
    sequence: u64,
    before: Option<&Summary>,
) -> io::Result<SegmentScan> {
    let mut scanner = Scanner::of(files, sequence, before)?;
    while scanner.step()? {}
    let damaged_at = scanner.damaged_at;
    Ok(SegmentScan {
        damaged_at,
        ..scanner.finish()?
    })
}

/// A scan, also of a segment that is still written.
#[derive(Debug)]
struct Scanner {
    reader: ItemReader,
    builder: IndexBuilder,
    runs: RunOrder,
    damaged_at: Option<u64>,
    /// The end of what was read.
    position: u64,
}

impl Scanner {
    fn of(files: &ArchiveLocation, sequence: u64, before: Option<&Summary>) -> io::Result<Self> {
        let reader = ItemReader::of(files.open(&segment_name(sequence))?)?;
        Ok(Self {
            builder: IndexBuilder::with_format(reader.header(), reader.format(), before),
            runs: RunOrder::default(),
            reader,
            damaged_at: None,
            position: 0,
        })
    }

    /// Takes the next entry; `false` where no whole one follows yet.
    fn step(&mut self) -> io::Result<bool> {
        match self.reader.step()? {
            Step::Entry(at) => {
                let bytes = self.reader.entry_bytes();
                let item = self.reader.item();
                if self.runs.check(&item).is_err() {
                    self.damaged_at = self.damaged_at.or(Some(at));
                }
                self.builder.item(at, bytes, &item);
                self.position = at + bytes.len() as u64;
            }
            Step::Damaged(at) => {
                self.damaged_at = self.damaged_at.or(Some(at));
                self.builder.damaged();
            }
            Step::End(at) => {
                self.position = at;
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Reads the rest of the segment.
    fn finish(mut self) -> io::Result<SegmentScan> {
        while self.step()? {}
        let length = self.reader.file_bytes()?;
        let (summary, index) = self.builder.finish(length);
        // A part of an entry at the end belongs to a segment that is written. A file that is
        // shorter than what was read has been truncated since.
        let cut_at = (self.position != length).then_some(self.position.min(length));
        let damaged_at = self.damaged_at.or(cut_at);
        Ok(SegmentScan {
            summary,
            index: index.filter(|_| damaged_at.is_none()),
            damaged_at,
        })
    }
}
