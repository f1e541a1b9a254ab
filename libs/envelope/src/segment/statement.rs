//! What is signed of a closed segment: one hash that names each of its bytes. Written beside the
//! segment by its gateway, signed by a key of the KMS.

use super::merkle::MerkleRoot;
use super::summary::Summary;
use crate::FormatError;
use crate::id::{KeyId, KeyVersion, SegmentId};
use crate::wire::{Reader, put_prefixed};

const MAGIC: [u8; 4] = *b"WSIG";
const VERSION: u8 = 1;
const WHAT: &str = "a segment's signature";

/// Precedes what is signed, so that no signature is valid for two purposes.
const PURPOSE: &[u8] = b"ward/archive/segment/v1\0";

/// Longest signature that is read; the longest there is has 72 bytes.
const SIGNATURE_BYTES_MAX: usize = 512;

/// What a signature covers of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentStatement {
    /// Its number in the archive.
    pub sequence: u64,
    /// The segment's id.
    pub segment_id: SegmentId,
    /// The length of the segment's file, in bytes.
    pub segment_bytes: u64,
    /// When the last of it was written, in milliseconds since 1970-01-01 UTC.
    pub last_ms: u64,
    /// The root of the Merkle tree over its header and entries.
    pub root: MerkleRoot,
}

/// A statement with its signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedStatement {
    /// The facts about the segment that the signature covers.
    pub statement: SegmentStatement,
    /// The key that signed. The verifier must know from elsewhere which key may.
    pub key_id: KeyId,
    /// The version of the key that made the signature.
    pub key_version: KeyVersion,
    /// The signature over [`SegmentStatement::message`].
    pub signature: Vec<u8>,
}

impl SegmentStatement {
    /// The statement for a summary.
    #[must_use]
    pub fn of(sequence: u64, summary: &Summary) -> Self {
        Self {
            sequence,
            segment_id: summary.segment_id,
            segment_bytes: summary.segment_bytes,
            last_ms: summary.last_ms,
            root: summary.root,
        }
    }

    /// The bytes that are signed.
    #[must_use]
    pub fn message(&self) -> Vec<u8> {
        let mut message = PURPOSE.to_vec();
        self.encode(&mut message);
        message
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.sequence.to_be_bytes());
        out.extend_from_slice(self.segment_id.as_bytes());
        out.extend_from_slice(&self.segment_bytes.to_be_bytes());
        out.extend_from_slice(&self.last_ms.to_be_bytes());
        out.extend_from_slice(&self.root);
    }
}

impl SignedStatement {
    /// Writes magic, version, three zeros, the statement, key, version and signature.
    ///
    /// # Errors
    ///
    /// When the signature is longer than any.
    pub fn encode(&self) -> Result<Vec<u8>, FormatError> {
        let mut out = MAGIC.to_vec();
        out.extend_from_slice(&[VERSION, 0, 0, 0]);
        self.statement.encode(&mut out);
        out.extend_from_slice(self.key_id.as_bytes());
        out.extend_from_slice(&self.key_version.0.to_be_bytes());
        put_prefixed(&mut out, WHAT, &self.signature, SIGNATURE_BYTES_MAX)?;
        Ok(out)
    }

    /// Reads a signed statement; the signature is not verified.
    ///
    /// # Errors
    ///
    /// When the bytes are none, or one of a newer version.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let mut reader = Reader::new(WHAT, bytes);
        reader.magic(&MAGIC)?;
        reader.version(VERSION)?;
        reader.zeros::<3>()?;
        let statement = SegmentStatement {
            sequence: reader.u64()?,
            segment_id: SegmentId::from_bytes(reader.array()?),
            segment_bytes: reader.u64()?,
            last_ms: reader.u64()?,
            root: reader.array()?,
        };
        let signed = Self {
            statement,
            key_id: KeyId::from_bytes(reader.array()?),
            key_version: KeyVersion(reader.u32()?),
            signature: reader.prefixed(WHAT, SIGNATURE_BYTES_MAX)?.to_vec(),
        };
        reader.end()?;
        Ok(signed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signed() -> SignedStatement {
        let statement = SegmentStatement {
            sequence: 7,
            segment_id: SegmentId::from_bytes([0x5e; 16]),
            segment_bytes: 0x0102,
            last_ms: 0x0304,
            root: [0xaa; 32],
        };
        SignedStatement {
            statement,
            key_id: KeyId::from_bytes([0x11; 16]),
            key_version: KeyVersion(3),
            signature: vec![0x22; 64],
        }
    }

    #[test]
    fn the_vector_is_frozen_and_comes_back() {
        let statement = "0000000000000007".to_owned()
            + &"5e".repeat(16)
            + "00000000000001020000000000000304"
            + &"aa".repeat(32);
        let whole = "5753494701000000".to_owned()
            + &statement
            + &"11".repeat(16)
            + "000000030040"
            + &"22".repeat(64);
        let bytes = signed().encode().unwrap();
        assert_eq!(hex::encode(&bytes), whole);
        assert_eq!(SignedStatement::decode(&bytes), Ok(signed()));
        let message = hex::encode(b"ward/archive/segment/v1\0") + &statement;
        assert_eq!(hex::encode(signed().statement.message()), message);
    }

    #[test]
    fn truncated_or_extended_bytes_are_refused() {
        let mut bytes = signed().encode().unwrap();
        for length in 0..bytes.len() {
            assert!(SignedStatement::decode(&bytes[..length]).is_err());
        }
        bytes.push(0);
        assert!(SignedStatement::decode(&bytes).is_err());
    }
}
