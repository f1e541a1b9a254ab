//! The ledger of an archive: a chain of hashes over every segment that was closed and every one
//! that was deleted. The gateway appends to it; the KMS follows the same chain and stores how far
//! it has come, so nobody at the gateway can remove an entry again.
//!
//! ```text
//! ledger    header ‖ record ‖ record ‖ …
//! record    entry ‖ head          head = SHA-256(head before ‖ entry)
//! ```

use ring::digest::{Context, SHA256};

use super::merkle::MerkleRoot;
use super::summary::Summary;
use crate::FormatError;
use crate::id::{ArchiveId, SegmentId};
use crate::wire::Reader;

/// Most entries that the cluster takes at once. All its nodes must agree on that: another number
/// needs another format of its state.
pub const LEDGER_PART_ENTRIES: usize = 256;

/// Length of a ledger's header.
pub const LEDGER_HEADER_BYTES: usize = 24;

/// The length of an encoded ledger entry, in bytes.
pub const LEDGER_ENTRY_BYTES: usize = 64;

/// Length of an entry with the head behind it, as the file has it.
pub const LEDGER_RECORD_BYTES: usize = LEDGER_ENTRY_BYTES + 32;

const MAGIC: [u8; 4] = *b"WLDG";
const VERSION: u8 = 1;
const WHAT: &str = "an archive's ledger";

/// How far a chain has come: two that are equal here have the same entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerChain {
    /// How many entries there are.
    pub entries: u64,
    /// The hash that names all of them and their order.
    pub head: [u8; 32],
}

/// What became of one segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerEntry {
    /// Whether the segment was closed or deleted.
    pub event: LedgerEvent,
    /// The segment's number in the archive.
    pub sequence: u64,
    /// The segment's id.
    pub segment_id: SegmentId,
    /// The root of the Merkle tree over its header and entries.
    pub root: MerkleRoot,
}

/// What can become of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LedgerEvent {
    /// Nothing is written to it any more.
    Closed = 1,
    /// Everything in it had expired.
    Deleted = 2,
}

impl LedgerChain {
    /// The chain of an archive before its first entry.
    #[must_use]
    pub fn begin(archive: ArchiveId) -> Self {
        Self {
            entries: 0,
            head: digest(&[&ledger_header(archive)]),
        }
    }

    /// Extends the chain by one encoded entry, updating its hash and count.
    pub fn push(&mut self, entry: &[u8; LEDGER_ENTRY_BYTES]) {
        self.head = digest(&[&self.head, entry]);
        self.entries = self.entries.saturating_add(1);
    }
}

impl LedgerEntry {
    /// The entry for the segment with this summary.
    #[must_use]
    pub fn of(event: LedgerEvent, sequence: u64, summary: &Summary) -> Self {
        Self {
            event,
            sequence,
            segment_id: summary.segment_id,
            root: summary.root,
        }
    }

    /// Writes the event, seven zeros, number, id and root.
    #[must_use]
    pub fn encode(&self) -> [u8; LEDGER_ENTRY_BYTES] {
        let mut out = [0; LEDGER_ENTRY_BYTES];
        out[0] = self.event as u8;
        out[8..16].copy_from_slice(&self.sequence.to_be_bytes());
        out[16..32].copy_from_slice(self.segment_id.as_bytes());
        out[32..].copy_from_slice(&self.root);
        out
    }

    /// Reads an entry.
    ///
    /// # Errors
    ///
    /// When it has an event that this version does not know.
    pub fn decode(bytes: &[u8; LEDGER_ENTRY_BYTES]) -> Result<Self, FormatError> {
        let unknown = |field| FormatError::UnknownValue { what: WHAT, field };
        let mut reader = Reader::new(WHAT, bytes);
        let event = match reader.u8()? {
            1 => LedgerEvent::Closed,
            2 => LedgerEvent::Deleted,
            _ => return Err(unknown("event")),
        };
        if reader.array()? != [0; 7] {
            return Err(unknown("reserved"));
        }
        Ok(Self {
            event,
            sequence: reader.u64()?,
            segment_id: SegmentId::from_bytes(reader.array()?),
            root: reader.array()?,
        })
    }
}

/// Writes the first bytes of a ledger: magic, version, three zeros and the archive's id.
#[must_use]
pub fn ledger_header(archive: ArchiveId) -> [u8; LEDGER_HEADER_BYTES] {
    let mut out = [0; LEDGER_HEADER_BYTES];
    out[..4].copy_from_slice(&MAGIC);
    out[4] = VERSION;
    out[8..].copy_from_slice(archive.as_bytes());
    out
}

/// Reads whose ledger it is out of its header.
///
/// # Errors
///
/// When the bytes are no ledger's, or those of a newer version.
pub fn ledger_of(header: &[u8; LEDGER_HEADER_BYTES]) -> Result<ArchiveId, FormatError> {
    let mut reader = Reader::new(WHAT, header);
    reader.magic(&MAGIC)?;
    reader.version(VERSION)?;
    reader.zeros::<3>()?;
    Ok(ArchiveId::from_bytes(reader.array()?))
}

fn digest(parts: &[&[u8]]) -> [u8; 32] {
    let mut context = Context::new(&SHA256);
    parts.iter().for_each(|part| context.update(part));
    let digest = context.finish();
    digest.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    const ARCHIVE: ArchiveId = ArchiveId::from_bytes([0xa1; 16]);

    fn entry() -> LedgerEntry {
        LedgerEntry {
            event: LedgerEvent::Deleted,
            sequence: 0x0102,
            segment_id: SegmentId::from_bytes([0x5e; 16]),
            root: [0xaa; 32],
        }
    }

    // The heads were computed with another implementation of SHA-256.
    #[test]
    fn the_vector_is_frozen_and_comes_back() {
        let header = "574c444701000000".to_owned() + &"a1".repeat(16);
        assert_eq!(hex::encode(ledger_header(ARCHIVE)), header);
        assert_eq!(ledger_of(&ledger_header(ARCHIVE)), Ok(ARCHIVE));
        let bytes = entry().encode();
        let expected = "02000000000000000000000000000102".to_owned();
        let expected = expected + &"5e".repeat(16) + &"aa".repeat(32);
        assert_eq!(hex::encode(bytes), expected);
        assert_eq!(LedgerEntry::decode(&bytes), Ok(entry()));
        let mut chain = LedgerChain::begin(ARCHIVE);
        assert_eq!((chain.entries, hex::encode(chain.head)), (0, FIRST.into()));
        chain.push(&bytes);
        assert_eq!((chain.entries, hex::encode(chain.head)), (1, SECOND.into()));
    }

    const FIRST: &str = "9158ad47e3b491f4dc27133a0311e61dbc204f805421e95af9c414f043c148bf";
    const SECOND: &str = "6007459d7b52b0592f20b2109a1f8366fbbd82aeba598a81f9f8ceb5772de030";

    #[test]
    fn unknown_versions_are_refused() {
        for (at, byte) in [(0, 0), (0, 3), (1, 1), (7, 1)] {
            let mut bytes = entry().encode();
            bytes[at] = byte;
            assert!(LedgerEntry::decode(&bytes).is_err(), "byte {at}");
        }
        for at in [0, 4, 5] {
            let mut header = ledger_header(ARCHIVE);
            header[at] ^= 2;
            assert!(ledger_of(&header).is_err(), "byte {at}");
        }
    }
}
