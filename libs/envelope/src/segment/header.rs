//! The first 32 bytes of a segment file.

use super::format::{RootHash, SegmentFormat};
use crate::FormatError;
use crate::id::SegmentId;
use crate::wire::Reader;

/// Length of a segment's header.
pub const SEGMENT_HEADER_BYTES: usize = 32;

const MAGIC: [u8; 4] = *b"WSEG";
const WHAT: &str = "an archive segment";

/// The header of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentHeader {
    /// Random; the same in the side-car.
    pub segment_id: SegmentId,
    /// When it was begun, in milliseconds since 1970-01-01 UTC.
    pub created_ms: u64,
}

impl SegmentHeader {
    /// Writes the header of a segment of format 1.
    #[must_use]
    pub fn encode(&self) -> [u8; SEGMENT_HEADER_BYTES] {
        self.encode_as(SegmentFormat::V1)
    }

    /// Writes magic, version, hash, two zeros, segment id and time.
    #[must_use]
    pub fn encode_as(&self, format: SegmentFormat) -> [u8; SEGMENT_HEADER_BYTES] {
        let version_and_hash = match format {
            SegmentFormat::V1 => [1, 0],
            SegmentFormat::V2(RootHash::Sha256) => [2, 1],
            SegmentFormat::V2(RootHash::Blake3) => [2, 2],
        };
        let mut out = [0; SEGMENT_HEADER_BYTES];
        out[..4].copy_from_slice(&MAGIC);
        out[4..6].copy_from_slice(&version_and_hash);
        out[8..24].copy_from_slice(self.segment_id.as_bytes());
        out[24..].copy_from_slice(&self.created_ms.to_be_bytes());
        out
    }

    /// Reads the header of a segment of format 1.
    ///
    /// # Errors
    ///
    /// When the bytes are no segment header, or one of another format.
    pub fn parse(bytes: &[u8; SEGMENT_HEADER_BYTES]) -> Result<Self, FormatError> {
        let mut reader = Reader::new(WHAT, bytes);
        reader.magic(&MAGIC)?;
        reader.version(1)?;
        Self::parse_any(bytes).map(|(header, _)| header)
    }

    /// Reads the header of a segment of either format.
    ///
    /// # Errors
    ///
    /// When the bytes are no segment header, or one of a newer version.
    pub fn parse_any(
        bytes: &[u8; SEGMENT_HEADER_BYTES],
    ) -> Result<(Self, SegmentFormat), FormatError> {
        let unknown = |field| FormatError::UnknownValue { what: WHAT, field };
        let mut reader = Reader::new(WHAT, bytes);
        reader.magic(&MAGIC)?;
        let format = match reader.array::<2>()? {
            [1, 0] => SegmentFormat::V1,
            [1, _] => return Err(unknown("reserved")),
            [2, 1] => SegmentFormat::V2(RootHash::Sha256),
            [2, 2] => SegmentFormat::V2(RootHash::Blake3),
            [2, _] => return Err(unknown("hash")),
            [found, _] => return Err(FormatError::Version { what: WHAT, found }),
        };
        reader.zeros::<2>()?;

        let header = Self {
            segment_id: SegmentId::from_bytes(reader.array()?),
            created_ms: reader.u64()?,
        };
        reader.end()?;
        Ok((header, format))
    }
}
