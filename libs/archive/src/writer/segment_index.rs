//! The root and the index of a segment, made from its entries while they are written.
//!
//! Where that is not possible, the retention job reads the closed segment, and gives its entries to
//! the same builder.

use std::io;
use std::path::Path;

use envelope::segment::{
    IndexBuilder, SEGMENT_HEADER_BYTES, SegmentFormat, SegmentHeader, Summary, index_name,
};
use sys::disk::Space;

pub(super) struct SegmentIndex {
    builder: IndexBuilder,
    /// The length of the segment with all entries so far.
    length: u64,
    knows_segment_before: bool,
}

impl SegmentIndex {
    /// `None` in format 1, whose index is half as large as a segment of small messages. `before` is
    /// the summary of the segment before, if this run has made that.
    pub(super) fn new(
        header: &SegmentHeader,
        format: SegmentFormat,
        before: Option<&Summary>,
    ) -> Option<Self> {
        (format != SegmentFormat::V1).then(|| Self {
            builder: IndexBuilder::with_format(header, format, before),
            length: SEGMENT_HEADER_BYTES as u64,
            knows_segment_before: before.is_some(),
        })
    }

    /// Takes the next entries. `None` if they cannot be read, which leaves the segment to a scan.
    pub(super) fn with(mut self, entries: &[u8]) -> Option<Self> {
        if let Err(error) = self.builder.encoded(self.length, entries) {
            tracing::error!(%error, "the entries of an open segment cannot be indexed");
            return None;
        }

        self.length += entries.len() as u64;
        self.builder
            .limit_unneeded_outline(self.length, UNNEEDED_OUTLINE_BYTES_MAX);
        Some(self)
    }

    /// The summary, and the index if a scan would make no better one.
    pub(super) fn finish(self) -> (Summary, Option<Vec<u8>>) {
        let (summary, index) = self.builder.finish(self.length);

        // Only the segment before names the device of an object that continues here.
        let names_all = summary.devices.iter().all(|it| !it.device.is_empty());
        let index = index.filter(|_| self.knows_segment_before || names_all);
        (summary, index)
    }
}

/// An index can be large and is made again, so it must not use the reserve of the gateway's state.
pub(crate) fn store_index(dir: &Path, sequence: u64, index: &[u8]) -> io::Result<()> {
    if Space::of(dir).is_ok_and(|space| space.free_bytes < index.len() as u64) {
        return Err(io::ErrorKind::StorageFull.into());
    }
    sys::file::write_atomic(&dir.join(index_name(sequence)), index, 0o600)
}

/// A segment of small messages gets no outline of them, which would grow in memory for an hour.
const UNNEEDED_OUTLINE_BYTES_MAX: usize = 256 * 1024;
