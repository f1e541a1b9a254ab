//! The side-car of a segment: its wrapped data keys, apart from the payload, so that rewrapping
//! them touches no payload.
//!
//! ```text
//! version 1, written whole   prefix ‖ count ‖ keys ‖ checksum
//! version 2, which grows     prefix ‖ count ‖ checksum ‖ keys ‖ perhaps an interrupted write
//! ```

use super::SIDE_CAR_KEYS_MAX;
use super::entry::{append_checksum, checked};
use crate::FormatError;
use crate::context::EncryptionContext;
use crate::id::{DataKeyId, SegmentId};
use crate::limits::{BLOB_BYTES_MAX, CONTEXT_BYTES_MAX};
use crate::wire::Reader;

const MAGIC: [u8; 4] = *b"WKEY";
const WHAT: &str = "an archive side-car";

/// Bytes of magic, version, three zeros and segment id.
const PREFIX_BYTES: usize = 24;

/// Bytes of the head of version 2: count and checksum.
const HEAD_BYTES: usize = 8;

/// A wrapped data key in a side-car, with its id and encryption context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SideCarKey {
    /// The data key's id, by which objects refer to it.
    pub data_key_id: DataKeyId,
    /// The wrapped data key: a ciphertext blob of purpose 1.
    pub wrapped: Vec<u8>,
    /// The whole context it was wrapped under.
    pub context: EncryptionContext,
}

/// The data keys of every object that has a fragment or record in the segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SideCar {
    /// The id of the segment that the side-car belongs to.
    pub segment_id: SegmentId,
    /// In the order of first use.
    pub keys: Vec<SideCarKey>,
}

impl SideCar {
    /// Writes version 1: magic, version, three zeros, segment id, count, the keys and a checksum.
    ///
    /// # Panics
    ///
    /// When a wrapped key is longer than 65 535 bytes, which no ciphertext blob is.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(64 + self.keys.len() * 512);
        out.extend_from_slice(&self.prefix(Version::Whole));
        out.extend_from_slice(&encode_count(self.keys.len()));
        for key in &self.keys {
            key.encode(&mut out);
        }
        append_checksum(&mut out, 0);
        out
    }

    /// Reads a side-car of either version.
    ///
    /// # Errors
    ///
    /// When the bytes are no side-car, one of a newer version, or damaged. One of version 2 can
    /// also seem damaged if it was read while it grew.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let (version, segment_id) = parse_prefix(bytes)?;
        let keys = match version {
            Version::Whole => decode_whole(bytes)?,
            Version::Growing => decode_growing(bytes)?,
        };
        Ok(Self { segment_id, keys })
    }

    /// Reads the keys of a damaged side-car of version 2 up to the first that does not parse,
    /// ignoring count and checksum. Returns `None` for any other file.
    ///
    /// Keys may be missing or changed. A changed one cannot be unwrapped.
    #[must_use]
    pub fn salvage(bytes: &[u8]) -> Option<Self> {
        let Ok((Version::Growing, segment_id)) = parse_prefix(bytes) else {
            return None;
        };
        let mut reader = Reader::new(WHAT, bytes.get(PREFIX_BYTES + HEAD_BYTES..)?);
        let keys = (0..SIDE_CAR_KEYS_MAX)
            .map_while(|_| SideCarKey::decode(&mut reader).ok())
            .collect();
        Some(Self { segment_id, keys })
    }

    /// Returns the wrapped data key with this id; `None` if the side-car lacks it.
    #[must_use]
    pub fn find(&self, id: &DataKeyId) -> Option<&SideCarKey> {
        self.keys.iter().find(|key| key.data_key_id == *id)
    }

    fn prefix(&self, version: Version) -> [u8; PREFIX_BYTES] {
        let mut out = [0; PREFIX_BYTES];
        out[..4].copy_from_slice(&MAGIC);
        out[4] = version as u8;
        out[8..].copy_from_slice(self.segment_id.as_bytes());
        out
    }
}

/// Encodes a side-car of version 2, and the writes that add keys to it.
#[derive(Clone, Debug)]
pub struct SideCarAppender {
    count: usize,
    file_bytes: u64,
    /// Of the prefix and all keys so far.
    checksum: crc32fast::Hasher,
}

/// The two writes that add keys to a side-car. The keys must be durable before the head is written.
#[derive(Debug)]
pub struct SideCarAppend {
    /// The offset of `keys` in the file.
    pub keys_at: u64,
    /// The new keys, encoded.
    pub keys: Vec<u8>,
    /// The offset of `head` in the file.
    pub head_at: u64,
    /// The count and checksum that include the new keys.
    pub head: [u8; HEAD_BYTES],
}

impl SideCarAppender {
    /// Returns the whole file for `side_car`, and the appender that continues it.
    ///
    /// # Panics
    ///
    /// As [`SideCar::encode`].
    #[must_use]
    pub fn new(side_car: &SideCar) -> (Self, Vec<u8>) {
        let prefix = side_car.prefix(Version::Growing);
        let mut appender = Self {
            count: 0,
            file_bytes: (PREFIX_BYTES + HEAD_BYTES) as u64,
            checksum: crc32fast::Hasher::new(),
        };
        appender.checksum.update(&prefix);

        let first = appender.append(&side_car.keys);
        let file = [prefix.as_slice(), &first.head, &first.keys].concat();
        (appender, file)
    }

    /// Returns the writes that add `keys`. If one of them fails, this appender no longer matches
    /// the file, and the caller begins again with [`new`](Self::new).
    ///
    /// # Panics
    ///
    /// As [`SideCar::encode`].
    pub fn append(&mut self, keys: &[SideCarKey]) -> SideCarAppend {
        let mut encoded = Vec::new();
        for key in keys {
            key.encode(&mut encoded);
        }
        let keys_at = self.file_bytes;
        self.file_bytes += encoded.len() as u64;
        self.count += keys.len();
        self.checksum.update(&encoded);

        let mut head = [0; HEAD_BYTES];
        head[..4].copy_from_slice(&encode_count(self.count));
        head[4..].copy_from_slice(&self.checksum.clone().finalize().to_be_bytes());
        SideCarAppend {
            keys_at,
            keys: encoded,
            head_at: PREFIX_BYTES as u64,
            head,
        }
    }
}

impl SideCarKey {
    fn encode(&self, out: &mut Vec<u8>) {
        let context = self.context.encode();
        let wrapped_length = u16::try_from(self.wrapped.len()).expect("blobs are below 64 KiB");
        let context_length = u16::try_from(context.len()).expect("contexts are at most 16 KiB");
        out.extend_from_slice(self.data_key_id.as_bytes());
        out.extend_from_slice(&wrapped_length.to_be_bytes());
        out.extend_from_slice(&self.wrapped);
        out.extend_from_slice(&context_length.to_be_bytes());
        out.extend_from_slice(&context);
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, FormatError> {
        let data_key_id = DataKeyId::from_bytes(reader.array()?);
        let wrapped = reader
            .prefixed("a wrapped data key", BLOB_BYTES_MAX)?
            .to_vec();
        let context = reader.prefixed("an encryption context", CONTEXT_BYTES_MAX)?;
        let context = EncryptionContext::decode(context)?;
        Ok(Self {
            data_key_id,
            wrapped,
            context,
        })
    }
}

#[derive(Clone, Copy)]
enum Version {
    Whole = 1,
    Growing = 2,
}

fn parse_prefix(bytes: &[u8]) -> Result<(Version, SegmentId), FormatError> {
    let mut reader = Reader::new(WHAT, bytes);
    reader.magic(&MAGIC)?;
    let version = match reader.u8()? {
        1 => Version::Whole,
        2 => Version::Growing,
        found => return Err(FormatError::Version { what: WHAT, found }),
    };
    reader.zeros::<3>()?;
    Ok((version, SegmentId::from_bytes(reader.array()?)))
}

fn decode_whole(bytes: &[u8]) -> Result<Vec<SideCarKey>, FormatError> {
    let mut reader = Reader::new(WHAT, checked(WHAT, bytes)?);
    reader.bytes(PREFIX_BYTES)?;
    let count = reader.u32()?;
    let keys = decode_keys(&mut reader, count)?;
    reader.end()?;
    Ok(keys)
}

fn decode_growing(bytes: &[u8]) -> Result<Vec<SideCarKey>, FormatError> {
    let mut reader = Reader::new(WHAT, bytes);
    let prefix = reader.bytes(PREFIX_BYTES)?;
    let count = reader.u32()?;
    let stored_checksum = reader.u32()?;
    let keys = decode_keys(&mut reader, count)?;
    let keys_end = bytes.len() - reader.left();

    let mut checksum = crc32fast::Hasher::new();
    checksum.update(prefix);
    checksum.update(&bytes[PREFIX_BYTES + HEAD_BYTES..keys_end]);
    if checksum.finalize() != stored_checksum {
        return Err(FormatError::UnknownValue {
            what: WHAT,
            field: "checksum",
        });
    }
    Ok(keys)
}

fn decode_keys(reader: &mut Reader<'_>, count: u32) -> Result<Vec<SideCarKey>, FormatError> {
    if count as usize > SIDE_CAR_KEYS_MAX {
        return Err(FormatError::TooMany {
            what: "keys in a side-car",
            max: SIDE_CAR_KEYS_MAX,
        });
    }
    (0..count).map(|_| SideCarKey::decode(reader)).collect()
}

fn encode_count(count: usize) -> [u8; 4] {
    let count = u32::try_from(count).expect("the writer rotates at SIDE_CAR_KEYS_MAX");
    count.to_be_bytes()
}
