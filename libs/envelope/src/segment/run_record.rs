//! The entry of a record in a segment of format 2: one small object of a run.
//!
//! ```text
//! header 40 ‖ nonce 12 ‖ ciphertext ‖ tag 16 ‖ checksum 4
//! ```

use super::entry::{CHECKSUM_BYTES, append_checksum};
use super::{RECORD_BYTES_MAX, RUN_RECORDS_MAX, SEGMENT_RUNS_MAX};
use crate::FormatError;
use crate::aead::{NONCE_BYTES, TAG_BYTES};
use crate::id::FlowId;
use crate::wire::{self, Reader};

/// Length of a record's header, which is the additional data of its encryption.
pub(super) const RECORD_HEADER_BYTES: usize = 40;

/// What distinguishes an object from the others of its run. Its tag covers all of this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordFields {
    /// The flow that the bytes belong to.
    pub flow: FlowId,
    /// The first byte's offset in its direction of the flow.
    pub offset: u64,
    /// When the first byte was seen, in milliseconds since 1970-01-01 UTC; at most 2⁴⁸ − 1.
    pub at_ms: u64,
    /// Whether the object is a whole message, or an opaque stretch that nothing cut short.
    pub complete: bool,
}

/// A whole object, sealed under the key of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunRecord<'a> {
    /// The slot of its run, whose entry precedes it in the segment.
    pub slot: u16,
    /// Its number in the run, from 1. A number that does not rise is damage.
    pub number: u32,
    /// Its flow, offset, time and completeness.
    pub fields: RecordFields,
    /// Length of the plaintext; at most [`RECORD_BYTES_MAX`].
    pub plaintext_bytes: usize,
    /// Nonce, ciphertext and tag. Empty if the record was read from an index.
    pub sealed: &'a [u8],
}

impl<'a> RunRecord<'a> {
    /// The first byte of its entry.
    pub(super) const KIND: u8 = 7;

    /// Returns the length of nonce, ciphertext and tag in the segment.
    #[must_use]
    pub fn sealed_bytes(&self) -> u64 {
        (NONCE_BYTES + self.plaintext_bytes + TAG_BYTES) as u64
    }

    /// Returns the length of the entry for a plaintext of this length.
    pub(super) fn entry_bytes(plaintext_bytes: usize) -> usize {
        RECORD_HEADER_BYTES + NONCE_BYTES + plaintext_bytes + TAG_BYTES + CHECKSUM_BYTES
    }

    /// Returns the length of the entry that begins with `start`.
    pub(super) fn measure(start: &[u8; 4]) -> Result<usize, FormatError> {
        let (_, plaintext_bytes) = parse_start(*start)?;
        Ok(Self::entry_bytes(plaintext_bytes))
    }

    /// Reads a header, and takes whatever follows it as the sealed bytes.
    pub(super) fn parse(bytes: &'a [u8]) -> Result<Self, FormatError> {
        let mut reader = Reader::new(WHAT, bytes);
        let (complete, plaintext_bytes) = parse_start(reader.array()?)?;
        let record = Self {
            slot: reader.u16()?,
            number: reader.u32()?,
            fields: RecordFields {
                flow: FlowId::from_bytes(reader.array()?),
                offset: reader.u64()?,
                at_ms: reader.u48()?,
                complete,
            },
            plaintext_bytes,
            sealed: reader.rest(),
        };
        record.check()?;
        Ok(record)
    }

    pub(super) fn append(&self, out: &mut Vec<u8>) {
        let has_payload = self.sealed.len() as u64 == self.sealed_bytes();
        assert!(has_payload, "a record is written with its sealed bytes");

        let start = out.len();
        out.extend_from_slice(&self.header());
        out.extend_from_slice(self.sealed);
        append_checksum(out, start);
    }

    pub(super) fn header(&self) -> [u8; RECORD_HEADER_BYTES] {
        let length = u16::try_from(self.plaintext_bytes).expect("at most RECORD_BYTES_MAX");
        let mut out = [0; RECORD_HEADER_BYTES];
        out[0] = Self::KIND;
        out[1] = u8::from(self.fields.complete);
        out[2..4].copy_from_slice(&length.to_be_bytes());
        out[4..6].copy_from_slice(&self.slot.to_be_bytes());
        out[6..10].copy_from_slice(&self.number.to_be_bytes());
        out[10..26].copy_from_slice(self.fields.flow.as_bytes());
        out[26..34].copy_from_slice(&self.fields.offset.to_be_bytes());
        out[34..].copy_from_slice(&wire::saturating_u48(self.fields.at_ms));
        out
    }

    /// Checks the limits that the types of the header's fields do not enforce.
    pub(super) fn check(&self) -> Result<(), FormatError> {
        if self.plaintext_bytes > RECORD_BYTES_MAX {
            return Err(unknown("length"));
        }
        if usize::from(self.slot) >= SEGMENT_RUNS_MAX {
            return Err(unknown("slot"));
        }
        if !(1..=RUN_RECORDS_MAX).contains(&self.number) {
            return Err(unknown("number"));
        }
        let end = self.fields.offset.checked_add(self.plaintext_bytes as u64);
        if end.is_none() {
            return Err(unknown("offset"));
        }
        Ok(())
    }
}

/// Returns whether the object is complete, and its length. The caller has matched the kind.
fn parse_start(start: [u8; 4]) -> Result<(bool, usize), FormatError> {
    let [_kind, complete, length @ ..] = start;
    if complete > 1 {
        return Err(unknown("complete"));
    }
    let plaintext_bytes = usize::from(u16::from_be_bytes(length));
    if plaintext_bytes > RECORD_BYTES_MAX {
        return Err(unknown("length"));
    }
    Ok((complete == 1, plaintext_bytes))
}

fn unknown(field: &'static str) -> FormatError {
    FormatError::UnknownValue { what: WHAT, field }
}

const WHAT: &str = "an archived message";
