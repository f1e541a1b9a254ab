//! An entry of a segment of either format. Its first byte decides how it is framed.

use super::body::CommitMark;
use super::entry::{self, CHECKSUM_BYTES, Entry, EntryHeader, EntryKind};
use super::format::SegmentFormat;
use super::run::RunHeader;
use super::run_record::RunRecord;
use crate::FormatError;
use crate::wire::{self, Reader};

/// A parsed entry of a segment of either format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item<'a> {
    /// An entry that both formats have. Only a mark is encoded differently in format 2.
    Entry(Entry<'a>),
    /// Defines a slot for the records that follow; only in format 2.
    Run(RunHeader),
    /// A whole small object; only in format 2.
    Record(RunRecord<'a>),
}

impl<'a> Item<'a> {
    /// Returns the length of the entry that `bytes` begin with, or `None` while they are too few to
    /// show it. [`ENTRY_HEADER_BYTES`](super::ENTRY_HEADER_BYTES) are always enough.
    ///
    /// # Errors
    ///
    /// When no entry of this format begins so.
    pub fn measure(format: SegmentFormat, bytes: &[u8]) -> Result<Option<usize>, FormatError> {
        let Some(kind) = bytes.first() else {
            return Ok(None);
        };
        match Frame::of(format, *kind)? {
            Frame::Entry => {
                let header = bytes.first_chunk().map(EntryHeader::parse).transpose()?;
                Ok(header.map(|header| header.entry_bytes()))
            }
            Frame::Run => bytes.first_chunk().map(RunHeader::measure).transpose(),
            Frame::Record => bytes.first_chunk().map(RunRecord::measure).transpose(),
            Frame::ShortMark => Ok(Some(SHORT_MARK_BYTES)),
        }
    }

    /// Returns the first entry of `bytes` and its length, or `None` if it is not whole yet.
    ///
    /// # Errors
    ///
    /// When the bytes are no entry of this format, or the checksum is not that of the entry.
    pub fn decode(
        format: SegmentFormat,
        bytes: &'a [u8],
    ) -> Result<Option<(Self, usize)>, FormatError> {
        let length = Self::measure(format, bytes)?;
        let Some(whole) = length.and_then(|length| bytes.get(..length)) else {
            return Ok(None);
        };
        let covered = entry::checked(entry::WHAT, whole)?;
        Ok(Some((Self::parse_covered(format, covered)?, whole.len())))
    }

    /// Reads exactly one entry whose checksum was compared before.
    ///
    /// # Errors
    ///
    /// When the bytes are no entry of this format, or more than one.
    pub fn parse(format: SegmentFormat, entry_bytes: &'a [u8]) -> Result<Self, FormatError> {
        let Some(length) = Self::measure(format, entry_bytes)? else {
            return Err(FormatError::Truncated { what: entry::WHAT });
        };
        let mut reader = Reader::new(entry::WHAT, entry_bytes);
        let covered = reader.bytes(length - CHECKSUM_BYTES)?;
        reader.bytes(CHECKSUM_BYTES)?;
        reader.end()?;
        Self::parse_covered(format, covered)
    }

    /// Appends the bytes that [`decode`](Self::decode) reads.
    ///
    /// # Panics
    ///
    /// For a run or a record in format 1, a record without its sealed bytes, and a fragment that is
    /// too long.
    pub fn append(&self, format: SegmentFormat, out: &mut Vec<u8>) {
        match (self, format) {
            (Self::Entry(entry), _) => append_entry(format, entry, out),
            (Self::Run(run), SegmentFormat::V2(_)) => run.append(out),
            (Self::Record(record), SegmentFormat::V2(_)) => record.append(out),
            (Self::Run(_) | Self::Record(_), SegmentFormat::V1) => panic!("format 1 has no runs"),
        }
    }

    /// Reads a measured entry, without its checksum.
    fn parse_covered(format: SegmentFormat, covered: &'a [u8]) -> Result<Self, FormatError> {
        let mut reader = Reader::new(entry::WHAT, covered);
        match Frame::of(format, reader.peek()?)? {
            Frame::Entry => {
                let header = EntryHeader::parse(&reader.array()?)?;
                header.entry(reader.rest()).map(Self::Entry)
            }
            Frame::Run => RunHeader::parse(&reader.array()?, reader.rest()).map(Self::Run),
            Frame::Record => RunRecord::parse(covered).map(Self::Record),
            Frame::ShortMark => {
                let _kind = reader.u8()?;
                let at_ms = reader.u48()?;
                Ok(Self::Entry(Entry::Mark(CommitMark { at_ms })))
            }
        }
    }
}

/// Appends `entry` as `format` encodes it.
pub(super) fn append_entry(format: SegmentFormat, entry: &Entry<'_>, out: &mut Vec<u8>) {
    if let (SegmentFormat::V2(_), Entry::Mark(mark)) = (format, entry) {
        let start = out.len();
        out.push(SHORT_MARK_KIND);
        out.extend_from_slice(&wire::saturating_u48(mark.at_ms));
        entry::append_checksum(out, start);
    } else {
        entry::append(out, entry);
    }
}

/// The layouts that an entry can have.
enum Frame {
    /// That of format 1, whose parser also refuses unknown kinds.
    Entry,
    Run,
    Record,
    ShortMark,
}

impl Frame {
    fn of(format: SegmentFormat, kind: u8) -> Result<Self, FormatError> {
        if format == SegmentFormat::V1 {
            return Ok(Self::Entry);
        }
        match kind {
            RunHeader::KIND => Ok(Self::Run),
            RunRecord::KIND => Ok(Self::Record),
            SHORT_MARK_KIND => Ok(Self::ShortMark),
            // Each value has one encoding.
            LONG_MARK_KIND => Err(entry::unknown("kind")),
            _ => Ok(Self::Entry),
        }
    }
}

const LONG_MARK_KIND: u8 = EntryKind::Mark as u8;
const SHORT_MARK_KIND: u8 = 8;
const SHORT_MARK_BYTES: usize = 1 + 6 + CHECKSUM_BYTES;
