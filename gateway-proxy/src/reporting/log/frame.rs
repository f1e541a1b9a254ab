//! Records in the files of an event log.
//!
//! ```text
//! "WEVT" | length: u32, little endian | the first 8 bytes of the record's SHA-256 | record
//! ```

use collector_api::v1;
use memchr::memmem;
use prost::Message;
use ring::digest::{SHA256, digest};

use crate::reporting::limits::RECORD_BYTES_MAX;

/// The end of a log: what the next record follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::reporting) struct Head {
    pub(super) log_id: u64,
    /// 0 in an empty log.
    pub(super) sequence: u64,
    sha256: [u8; 32],
}

/// A record whose checksum is right.
pub(super) struct Frame<'a> {
    pub(super) record: &'a [u8],
    /// The log up to this record.
    pub(super) head: Head,
    /// Where the next frame begins.
    pub(super) end: usize,
}

/// The first fields of [`v1::Record`]. The rest may be of a newer version, and is sent unread.
#[derive(Message)]
struct Numbers {
    #[prost(fixed64, tag = "1")]
    log_id: u64,
    #[prost(uint64, tag = "2")]
    sequence: u64,
}

impl Head {
    pub(in crate::reporting) fn random() -> Self {
        let id = common::ids::FlowId::random();
        let id = id
            .as_bytes()
            .iter()
            .fold(0, |id: u64, byte| id << 8 | u64::from(*byte));
        Self {
            log_id: id,
            sequence: 0,
            sha256: [0; 32],
        }
    }

    /// Makes an event the next record, and returns its encoding.
    pub(in crate::reporting) fn link(&mut self, event: &mut v1::Record) -> Vec<u8> {
        event.previous_sha256 = match self.sequence {
            0 => Vec::new(),
            _ => self.sha256.to_vec(),
        };
        self.sequence += 1;
        (event.log_id, event.sequence) = (self.log_id, self.sequence);
        let record = event.encode_to_vec();
        self.sha256 = sha256(&record);
        record
    }

    /// The same, appended to `out` as a frame.
    pub(super) fn write(&mut self, event: &mut v1::Record, out: &mut Vec<u8>) {
        let record = self.link(event);
        out.extend_from_slice(MAGIC);
        out.extend_from_slice(&(record.len() as u32).to_le_bytes());
        out.extend_from_slice(&self.sha256[..8]);
        out.extend_from_slice(&record);
    }
}

/// The frames in a part of a file. What is damaged between them is skipped.
pub(super) fn frames(bytes: &[u8]) -> impl Iterator<Item = Frame<'_>> {
    let mut at = 0;
    std::iter::from_fn(move || {
        loop {
            at += memmem::find(&bytes[at..], MAGIC)? + MAGIC.len();
            if let Some(frame) = frame(bytes, at) {
                at = frame.end;
                return Some(frame);
            }
        }
    })
}

/// The frame whose length is at `at`.
fn frame(bytes: &[u8], at: usize) -> Option<Frame<'_>> {
    let (length, rest) = bytes[at..].split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk::<8>()?;
    let length = u32::from_le_bytes(*length) as usize;
    let record = rest.get(..length).filter(|_| length <= RECORD_BYTES_MAX)?;
    let sha256 = Some(sha256(record)).filter(|sha256| sha256.starts_with(checksum))?;
    let Numbers { log_id, sequence } = Numbers::decode(record).ok()?;
    let head = Head {
        log_id,
        sequence,
        sha256,
    };
    let end = at + 4 + checksum.len() + length;
    Some(Frame { record, head, end })
}

pub(super) fn sha256(bytes: &[u8]) -> [u8; 32] {
    let mut sha256 = [0; 32];
    sha256.copy_from_slice(digest(&SHA256, bytes).as_ref());
    sha256
}

const MAGIC: &[u8] = b"WEVT";
