//! Makes the outline of an index: the entries of a segment without payloads.
//!
//! An outline of small messages would add much to their size, and save a reader little. So in
//! format 2, a segment that is not mostly fragments gets an outline of its gaps only.

use std::ops::Range;

use super::entry::{CHECKSUM_BYTES, ENTRY_HEADER_BYTES};
use super::format::SegmentFormat;
use super::index::Layout;
use super::run_record::RECORD_HEADER_BYTES;

/// Builds both outlines, since only the end of a segment decides between them. Each method takes an
/// entry's offset in the segment, and all its bytes.
#[derive(Debug)]
pub(super) struct OutlineBuilder {
    format: SegmentFormat,
    full: FullOutline,
    gaps: Vec<u8>,
    /// The length of all entries of fragments.
    fragment_bytes: u64,
}

#[derive(Debug)]
enum FullOutline {
    Growing(Vec<u8>),
    /// It has exceeded the limit of format 2.
    TooLong,
    /// It was freed while it seemed unneeded.
    Freed,
}

impl OutlineBuilder {
    pub(super) fn new(format: SegmentFormat) -> Self {
        Self {
            format,
            full: FullOutline::Growing(Vec::new()),
            gaps: Vec::new(),
            fragment_bytes: 0,
        }
    }

    /// Adds an entry with its whole body.
    pub(super) fn entry(&mut self, offset: u64, bytes: &[u8]) {
        self.extend_full(|full| append(full, offset, bytes, NO_PAYLOAD));
    }

    pub(super) fn gap(&mut self, offset: u64, bytes: &[u8]) {
        self.entry(offset, bytes);
        append(&mut self.gaps, offset, bytes, NO_PAYLOAD);
    }

    /// Adds a fragment without `payload`, which is a range of its body.
    pub(super) fn fragment(&mut self, offset: u64, bytes: &[u8], payload: Range<usize>) {
        self.fragment_bytes += bytes.len() as u64;
        self.extend_full(|full| append(full, offset, bytes, payload));
    }

    pub(super) fn record(&mut self, offset: u64, bytes: &[u8]) {
        self.extend_full(|full| {
            full.extend_from_slice(&offset.to_be_bytes());
            full.extend_from_slice(&bytes[..RECORD_HEADER_BYTES]);
        });
    }

    pub(super) fn limit_unneeded(&mut self, segment_bytes: u64, bytes_max: usize) {
        let is_long = matches!(&self.full, FullOutline::Growing(full) if full.len() > bytes_max);
        if is_long && !self.needs_full(segment_bytes) {
            self.full = FullOutline::Freed;
        }
    }

    /// `None` if the segment needs the outline that was freed.
    pub(super) fn finish(self, segment_bytes: u64) -> Option<(Layout, Vec<u8>)> {
        let needs_full = self.needs_full(segment_bytes);
        match self.full {
            FullOutline::Growing(full) if self.format == SegmentFormat::V1 => {
                Some((Layout::V1, full))
            }
            FullOutline::Growing(full) if needs_full => Some((Layout::V2Full, full)),
            FullOutline::Freed if needs_full => None,
            FullOutline::Growing(_) | FullOutline::TooLong | FullOutline::Freed => {
                Some((Layout::V2GapsOnly, self.gaps))
            }
        }
    }

    fn needs_full(&self, segment_bytes: u64) -> bool {
        self.format == SegmentFormat::V1 || 2 * self.fragment_bytes >= segment_bytes
    }

    fn extend_full(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let FullOutline::Growing(full) = &mut self.full else {
            return;
        };
        write(full);
        if self.format != SegmentFormat::V1 && full.len() > FULL_BYTES_MAX {
            self.full = FullOutline::TooLong;
        }
    }
}

/// Appends an entry's offset and header, a length, and its body without the range `payload`.
fn append(outline: &mut Vec<u8>, offset: u64, bytes: &[u8], payload: Range<usize>) {
    let (header, body) = bytes[..bytes.len() - CHECKSUM_BYTES].split_at(ENTRY_HEADER_BYTES);
    let length = u32::try_from(body.len() - payload.len()).expect("no more than an entry has");
    outline.extend_from_slice(&offset.to_be_bytes());
    outline.extend_from_slice(header);
    outline.extend_from_slice(&length.to_be_bytes());
    outline.extend_from_slice(&body[..payload.start]);
    outline.extend_from_slice(&body[payload.end..]);
}

const NO_PAYLOAD: Range<usize> = 0..0;

/// Longest full outline in format 2.
const FULL_BYTES_MAX: usize = 8 * 1024 * 1024;
