//! The root of a segment of either format, which its ledger entry and its signature name.

use std::fmt;

use ring::digest::{Context, SHA256};

#[cfg(target_arch = "x86_64")]
use super::blake3_avx2::Blake3Avx2;
use super::format::{RootHash, SegmentFormat};
use super::header::SegmentHeader;
use super::merkle::{self, MerkleRoot, MerkleTree};

/// Computes the root of a segment from its header and its entries, in order.
///
/// # Security
///
/// The root covers only what is pushed. A verifier must itself refuse a file that has other bytes
/// between or after its entries.
pub struct RootHasher(State);

enum State {
    Tree(MerkleTree),
    Sha256(Box<Context>),
    Blake3(Box<AlignedBlake3>),
    #[cfg(target_arch = "x86_64")]
    Blake3Avx2(Blake3Avx2),
}

impl State {
    fn blake3() -> Self {
        #[cfg(target_arch = "x86_64")]
        if let Some(hasher) = Blake3Avx2::new().filter(|_| Blake3Avx2::is_needed()) {
            return Self::Blake3Avx2(hasher);
        }
        Self::Blake3(Box::default())
    }
}

impl RootHasher {
    /// Begins with the segment's header.
    #[must_use]
    pub fn new(header: &SegmentHeader, format: SegmentFormat) -> Self {
        let mut hasher = Self(match format {
            SegmentFormat::V1 => State::Tree(MerkleTree::default()),
            SegmentFormat::V2(RootHash::Sha256) => State::Sha256(Box::new(Context::new(&SHA256))),
            SegmentFormat::V2(RootHash::Blake3) => State::blake3(),
        });
        hasher.push(&header.encode_as(format));
        hasher
    }

    /// Adds the next entry, including its checksum. In format 2 it may be several.
    pub fn push(&mut self, entry_bytes: &[u8]) {
        match &mut self.0 {
            State::Tree(tree) => tree.push(entry_bytes),
            State::Sha256(context) => context.update(entry_bytes),
            State::Blake3(hasher) => hasher.update(entry_bytes),
            #[cfg(target_arch = "x86_64")]
            State::Blake3Avx2(hasher) => hasher.update(entry_bytes),
        }
    }

    /// Returns the root.
    #[must_use]
    pub fn finish(self) -> MerkleRoot {
        match self.0 {
            State::Tree(tree) => tree.root(),
            State::Sha256(context) => merkle::finish(*context),
            State::Blake3(hasher) => hasher.finish(),
            #[cfg(target_arch = "x86_64")]
            State::Blake3Avx2(hasher) => hasher.finish(),
        }
    }
}

impl fmt::Debug for RootHasher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RootHasher").finish_non_exhaustive()
    }
}

/// Passes only whole blocks to BLAKE3, which fills the processor's vectors only with large inputs
/// that begin at a multiple of their size.
#[derive(Default)]
struct AlignedBlake3 {
    hasher: blake3::Hasher,
    /// Less than one block between calls.
    pending: Vec<u8>,
}

impl AlignedBlake3 {
    fn update(&mut self, bytes: &[u8]) {
        let missing = BLOCK_BYTES - self.pending.len();
        let Some((head, rest)) = bytes.split_at_checked(missing) else {
            self.pending.extend_from_slice(bytes);
            return;
        };
        self.pending.extend_from_slice(head);
        self.hasher.update(&self.pending);
        self.pending.clear();

        let (blocks, tail) = rest.as_chunks::<BLOCK_BYTES>();
        self.hasher.update(blocks.as_flattened());
        self.pending.extend_from_slice(tail);
    }

    fn finish(mut self) -> MerkleRoot {
        self.hasher.update(&self.pending).finalize().into()
    }
}

const BLOCK_BYTES: usize = 64 * 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::SegmentId;

    #[test]
    fn the_root_of_format_2_is_the_hash_of_the_file_wherever_its_entries_end() {
        let header = SegmentHeader {
            segment_id: SegmentId::from_bytes([0x5e; 16]),
            created_ms: 7,
        };
        let entries: Vec<u8> = (0..100_000_u32).flat_map(u32::to_be_bytes).collect();
        for hash in [RootHash::Sha256, RootHash::Blake3] {
            let format = SegmentFormat::V2(hash);
            let file = [&header.encode_as(format), entries.as_slice()].concat();
            let expected = match hash {
                RootHash::Sha256 => ring::digest::digest(&SHA256, &file).as_ref().to_vec(),
                RootHash::Blake3 => blake3::hash(&file).as_bytes().to_vec(),
            };

            for entry_bytes in [11, 32, BLOCK_BYTES, 2 * BLOCK_BYTES - 32, 327_725] {
                let mut hasher = RootHasher::new(&header, format);
                for entry in entries.chunks(entry_bytes) {
                    hasher.push(entry);
                }
                assert_eq!(
                    hasher.finish().to_vec(),
                    expected,
                    "{hash:?}, {entry_bytes}"
                );
            }
        }
    }
}
