//! The entry of a run in a segment of format 2: what its records have in common.

use super::SEGMENT_RUNS_MAX;
use super::entry::{CHECKSUM_BYTES, ENTRY_HEADER_BYTES, Flags, framed};
use crate::FormatError;
use crate::context::{EncryptionContext, reserved};
use crate::id::{DataKeyId, ObjectId};
use crate::limits::CONTEXT_BYTES_MAX;
use crate::wire::Reader;

/// Describes a run: small objects that are sealed under one derived key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunHeader {
    /// The number by which records name the run within a segment. Its first definition holds.
    pub slot: u16,
    /// 12 random bytes, with which the ids of its objects begin, and 4 zeros.
    pub id: ObjectId,
    /// The data key that the run's key is derived from; the context names it under `ward:dk`.
    pub data_key_id: DataKeyId,
    /// The context of its objects, without their flows, offsets and times.
    pub context: EncryptionContext,
    /// Random, so that no two runs have the same key.
    pub salt: [u8; 24],
    /// Commits to the data key, the ids, the context and the salt.
    pub commitment: [u8; 32],
}

impl RunHeader {
    /// The first byte of its entry.
    pub(super) const KIND: u8 = 6;

    /// Returns the id of the object in the record with this number.
    #[must_use]
    pub fn object_id(&self, number: u32) -> ObjectId {
        with_number(self.id, number)
    }

    /// Returns the id of the run that has this object, if the object is a record.
    #[must_use]
    pub fn id_of(object: ObjectId) -> ObjectId {
        with_number(object, 0)
    }

    /// Returns the length of the entry that begins with `header`.
    pub(super) fn measure(header: &[u8; ENTRY_HEADER_BYTES]) -> Result<usize, FormatError> {
        let (body_bytes, _) = parse_header(header)?;
        Ok(ENTRY_HEADER_BYTES + body_bytes + CHECKSUM_BYTES)
    }

    pub(super) fn parse(
        header: &[u8; ENTRY_HEADER_BYTES],
        body: &[u8],
    ) -> Result<Self, FormatError> {
        let (body_bytes, id) = parse_header(header)?;
        if body_bytes != body.len() {
            return Err(unknown("length"));
        }

        let mut reader = Reader::new(WHAT, body);
        let run = Self {
            id,
            slot: reader.u16()?,
            data_key_id: DataKeyId::from_bytes(reader.array()?),
            salt: reader.array()?,
            commitment: reader.array()?,
            context: EncryptionContext::decode(reader.rest())?,
        };
        run.check()?;
        Ok(run)
    }

    pub(super) fn append(&self, out: &mut Vec<u8>) {
        let id = *self.id.as_bytes();
        framed(out, Self::KIND, Flags::default(), id, |out| {
            out.extend_from_slice(&self.slot.to_be_bytes());
            out.extend_from_slice(self.data_key_id.as_bytes());
            out.extend_from_slice(&self.salt);
            out.extend_from_slice(&self.commitment);
            out.extend_from_slice(&self.context.encode());
        });
    }

    /// Checks the rules that the types of the fields do not enforce.
    pub(super) fn check(&self) -> Result<(), FormatError> {
        if usize::from(self.slot) >= SEGMENT_RUNS_MAX {
            return Err(FormatError::TooMany {
                what: "runs in a segment",
                max: SEGMENT_RUNS_MAX,
            });
        }
        if Self::id_of(self.id) != self.id {
            return Err(unknown("id"));
        }
        if !self.context.names_data_key(self.data_key_id) {
            return Err(FormatError::DataKeyNotNamed);
        }

        // Each record has these itself, and readers could disagree on which value counts.
        let of_records = [reserved::FLOW, reserved::OFFSET, reserved::TIME];
        if of_records.iter().any(|it| self.context.get(it).is_some()) {
            return Err(unknown("context"));
        }
        Ok(())
    }
}

/// Returns the length of the body, and the run's id. The caller has matched the kind.
fn parse_header(header: &[u8; ENTRY_HEADER_BYTES]) -> Result<(usize, ObjectId), FormatError> {
    let mut reader = Reader::new(WHAT, &header[1..]);
    reader.zeros::<3>()?;
    let body_bytes = reader.u32()? as usize;
    if body_bytes > FIXED_BYTES + CONTEXT_BYTES_MAX {
        return Err(unknown("length"));
    }
    Ok((body_bytes, ObjectId::from_bytes(reader.array()?)))
}

fn with_number(id: ObjectId, number: u32) -> ObjectId {
    let mut bytes = *id.as_bytes();
    bytes[12..].copy_from_slice(&number.to_be_bytes());
    ObjectId::from_bytes(bytes)
}

fn unknown(field: &'static str) -> FormatError {
    FormatError::UnknownValue { what: WHAT, field }
}

/// Bytes of the body before the context: slot, data key id, salt and commitment.
const FIXED_BYTES: usize = 2 + 16 + 24 + 32;

const WHAT: &str = "a run of archived messages";
