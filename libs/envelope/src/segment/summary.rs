//! What a segment contains, in short: of which devices, how much, until when. It is at the front of
//! its index, and in the record of its deletion.

use super::merkle::MerkleRoot;
use super::{TEXT_BYTES_MAX, checksum};
use crate::FormatError;
use crate::id::{FlowId, ObjectId, SegmentId};
use crate::wire::{Reader, put_prefixed};

/// Most devices and open objects of one summary.
pub const SUMMARY_ITEMS_MAX: usize = 262_144;

/// Longest summary that is read.
pub const SUMMARY_BYTES_MAX: usize = 96 * 1024 * 1024;

const SUMMARY: &str = "an archive summary";
const DELETION: &str = "the record of a deletion";

/// What a closed segment holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// The segment's id.
    pub segment_id: SegmentId,
    /// Length of the segment's file.
    pub segment_bytes: u64,
    /// When it was begun, in milliseconds since 1970-01-01 UTC.
    pub begun_ms: u64,
    /// When the last of it was written.
    pub last_ms: u64,
    /// The root over its header and entries, as its format defines that.
    pub root: MerkleRoot,
    /// The devices with an object, a flow or a gap in it; the name is empty for unknown ones.
    pub devices: Vec<DeviceShare>,
    /// Objects that continue in the next segment.
    pub open: Vec<OpenObject>,
}

/// What a segment holds of one device.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeviceShare {
    /// The device's id.
    pub device: String,
    /// Objects that begin in the segment.
    pub objects: u64,
    /// Sealed bytes of its objects in the segment.
    pub bytes: u64,
}

/// An object that has not ended where its segment does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenObject {
    /// The id of the object that continues in the next segment.
    pub object: ObjectId,
    /// The flow it is a part of; zeros when unknown.
    pub flow: FlowId,
    /// The index of its device in [`Summary::devices`].
    pub device: u32,
    /// Its sealed bytes in the segment; none where it was open all the time and nothing came.
    pub bytes: u64,
}

/// A segment that was deleted because everything in it had expired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deletion {
    /// The deleted segment's sequence number in the archive.
    pub sequence: u64,
    /// When, in milliseconds since 1970-01-01 UTC.
    pub deleted_ms: u64,
    /// The summary of what the segment held before it was deleted.
    pub summary: Summary,
}

impl Summary {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.segment_id.as_bytes());
        for number in [self.segment_bytes, self.begun_ms, self.last_ms] {
            out.extend_from_slice(&number.to_be_bytes());
        }
        out.extend_from_slice(&self.root);
        out.extend_from_slice(&count(self.devices.len()));
        for share in &self.devices {
            put_prefixed(out, SUMMARY, share.device.as_bytes(), TEXT_BYTES_MAX)
                .expect("a name comes from an entry, which has the same limit");
            out.extend_from_slice(&share.objects.to_be_bytes());
            out.extend_from_slice(&share.bytes.to_be_bytes());
        }
        out.extend_from_slice(&count(self.open.len()));
        for open in &self.open {
            out.extend_from_slice(open.object.as_bytes());
            out.extend_from_slice(open.flow.as_bytes());
            out.extend_from_slice(&open.device.to_be_bytes());
            out.extend_from_slice(&open.bytes.to_be_bytes());
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, FormatError> {
        let segment_id = SegmentId::from_bytes(reader.array()?);
        let [segment_bytes, begun_ms, last_ms] = [reader.u64()?, reader.u64()?, reader.u64()?];
        let root = reader.array()?;
        let devices = items(reader)?;
        let devices: Vec<_> = (0..devices)
            .map(|_| DeviceShare::decode(reader))
            .collect::<Result<_, _>>()?;
        let open = items(reader)?;
        // A summary ends with them, so its length shows whether they have sizes.
        let has_bytes = reader.left() != open * OpenObject::BYTES_BEFORE_SIZES;
        let open: Vec<_> = (0..open)
            .map(|_| OpenObject::decode(reader, has_bytes))
            .collect::<Result<_, _>>()?;
        if open
            .iter()
            .any(|open| open.device as usize >= devices.len())
        {
            return Err(FormatError::UnknownValue {
                what: SUMMARY,
                field: "device",
            });
        }
        Ok(Self {
            segment_id,
            segment_bytes,
            begun_ms,
            last_ms,
            root,
            devices,
            open,
        })
    }
}

impl DeviceShare {
    fn decode(reader: &mut Reader<'_>) -> Result<Self, FormatError> {
        let device = reader.prefixed_text("a name in the archive", TEXT_BYTES_MAX)?;
        Ok(Self {
            device: device.to_owned(),
            objects: reader.u64()?,
            bytes: reader.u64()?,
        })
    }
}

impl OpenObject {
    /// The length of one in the former layout, without a size.
    const BYTES_BEFORE_SIZES: usize = 16 + 16 + 4;

    fn decode(reader: &mut Reader<'_>, has_bytes: bool) -> Result<Self, FormatError> {
        Ok(Self {
            object: ObjectId::from_bytes(reader.array()?),
            flow: FlowId::from_bytes(reader.array()?),
            device: reader.u32()?,
            // An unknown size is not 0, so that nothing expires too early.
            bytes: if has_bytes { reader.u64()? } else { 1 },
        })
    }
}

impl Deletion {
    /// Appends the record: its length, number, time and summary, and a checksum.
    pub fn append(&self, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(&[0; 4]);
        out.extend_from_slice(&self.sequence.to_be_bytes());
        out.extend_from_slice(&self.deleted_ms.to_be_bytes());
        self.summary.encode(out);
        let length = u32::try_from(out.len() - start - 4).expect("a summary is below 4 GiB");
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
        let sum = checksum(&out[start..]);
        out.extend_from_slice(&sum.to_be_bytes());
    }

    /// Takes the first record of `bytes` apart; `None` when it is not whole. The length is that of
    /// the record.
    ///
    /// # Errors
    ///
    /// When the bytes are no such record, or damaged.
    pub fn decode(bytes: &[u8]) -> Result<Option<(Self, usize)>, FormatError> {
        let Some(record) = checked(bytes)? else {
            return Ok(None);
        };
        let mut reader = Reader::new(DELETION, record);
        let deletion = Self {
            sequence: reader.u64()?,
            deleted_ms: reader.u64()?,
            summary: Summary::decode(&mut reader)?,
        };
        reader.end()?;
        Ok(Some((deletion, 4 + record.len() + 4)))
    }

    /// Whether `bytes` begin with a record as it was written, also where this version cannot take
    /// it apart.
    #[must_use]
    pub fn is_whole(bytes: &[u8]) -> bool {
        matches!(checked(bytes), Ok(Some(_)))
    }
}

/// The content of the first record of `bytes`, once its checksum is right; `None` when it is not
/// whole.
fn checked(bytes: &[u8]) -> Result<Option<&[u8]>, FormatError> {
    let Some(length) = bytes.first_chunk() else {
        return Ok(None);
    };
    let length = u32::from_be_bytes(*length) as usize;
    if length > SUMMARY_BYTES_MAX {
        return Err(crate::wire::too_long(DELETION, SUMMARY_BYTES_MAX));
    }
    let Some(whole) = bytes.get(..4 + length + 4) else {
        return Ok(None);
    };
    let (covered, sum) = whole.split_at(4 + length);
    if checksum(covered).to_be_bytes() != sum {
        return Err(FormatError::UnknownValue {
            what: DELETION,
            field: "checksum",
        });
    }
    Ok(Some(&covered[4..]))
}

/// Reads how many items follow.
fn items(reader: &mut Reader<'_>) -> Result<usize, FormatError> {
    let count = reader.u32()? as usize;
    if count > SUMMARY_ITEMS_MAX {
        return Err(FormatError::TooMany {
            what: "items in an archive summary",
            max: SUMMARY_ITEMS_MAX,
        });
    }
    Ok(count)
}

fn count(items: usize) -> [u8; 4] {
    let count = u32::try_from(items).expect("the index has no more than SUMMARY_ITEMS_MAX");
    count.to_be_bytes()
}
