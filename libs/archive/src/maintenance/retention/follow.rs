//! Reads an open segment for its index while a large transfer fills it, and frees the page cache
//! behind. The writer then gets the same few pages again and again, which costs far less than
//! fresh ones, and the hashing runs beside the writer instead of after it.
//!
//! It only saves time: wherever it fails, the closed segment is read from its beginning.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use envelope::segment::{SegmentFormat, Summary, segment_name};

use crate::reader::{ItemReader, Scanner, SegmentScan};

/// Less than this is left for later, or for when the segment is closed.
const UNREAD_BYTES_MIN: u64 = 2 * 1024 * 1024;

/// A segment that grows by less between two steps, at most a second, gets no large transfer. To
/// follow it would save little time, and its index would grow in memory until it is closed.
const TRANSFER_BYTES_MIN: u64 = 512 * 1024;

/// So much is read in one step of the job.
const STEP_BYTES: u64 = 8 * 1024 * 1024;

/// In format 1, a segment of small messages is not followed further: its index is half as large as
/// the segment, and would stay in memory for up to an hour.
pub(super) const FORMAT_1_ENTRIES_MAX: usize = 16_384;

/// How far one open segment was read.
#[derive(Default)]
pub(super) struct Follower {
    sequence: u64,
    scanner: Option<Scanner>,
    /// Of the file that the scanner reads.
    inode: u64,
    /// How many more entries the scanner may read while the segment is open.
    entries_left: usize,
    /// The length of the file at the last step.
    length: u64,
    /// Its length when it last grew as in a large transfer.
    transfer_end: u64,
}

impl Follower {
    /// Reads more of the open segment; returns whether there is more to read at once. `before` is
    /// the summary of the segment before it.
    pub(super) fn follow(&mut self, dir: &Path, sequence: u64, before: Option<&Summary>) -> bool {
        if self.sequence != sequence {
            *self = Self {
                sequence,
                ..Self::default()
            };
        }
        self.read(dir, before).unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::debug!(sequence, %error, "the open segment cannot be read yet");
            }
            self.scanner = None;
            false
        })
    }

    /// The scan of a segment that is now closed, if it was followed and is whole.
    pub(super) fn finish(&mut self, dir: &Path, sequence: u64) -> Option<SegmentScan> {
        let scanner = self.scanner.take_if(|_| self.sequence == sequence)?;

        // A segment whose creation had timed out is replaced by another.
        let file = dir.join(segment_name(sequence)).metadata().ok()?;
        if file.ino() != self.inode {
            return None;
        }
        scanner.finish().ok().filter(|it| it.damaged_at.is_none())
    }

    fn read(&mut self, dir: &Path, before: Option<&Summary>) -> io::Result<bool> {
        let path = dir.join(segment_name(self.sequence));
        let file = path.metadata()?;
        let length = file.len();
        if length >= self.length + TRANSFER_BYTES_MIN {
            self.transfer_end = length;
        }
        self.length = length;

        let from = self.scanner.as_ref().map_or(0, Scanner::position);
        if self.transfer_end < from + UNREAD_BYTES_MIN {
            return Ok(false);
        }
        let scanner = match &mut self.scanner {
            Some(scanner) => scanner,
            none => {
                self.entries_left = entries_max(ItemReader::open(&path)?.format());
                self.inode = file.ino();
                none.insert(Scanner::open(dir, self.sequence, before)?)
            }
        };
        if self.entries_left == 0 {
            return Ok(false);
        }

        let mut has_more = true;
        while has_more && self.entries_left > 0 && scanner.position() < from + STEP_BYTES {
            has_more = scanner.step()?;
            self.entries_left -= 1;
        }
        sys::page_cache::release(&path, scanner.position());
        Ok(has_more)
    }
}

fn entries_max(format: SegmentFormat) -> usize {
    match format {
        SegmentFormat::V1 => FORMAT_1_ENTRIES_MAX,
        SegmentFormat::V2(_) => usize::MAX,
    }
}
