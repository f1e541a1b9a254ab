//! BLAKE3 without AVX-512, for the processors that lower their clock for it (ADR 0118).
//!
//! The library chooses its instructions itself, and can omit AVX-512 only for all processors. So
//! its function for AVX2 hashes each whole block here, and its `hazmat` module joins the blocks.

use blake3::hazmat::{
    ChainingValue, HasherExt, Mode, merge_subtrees_non_root, merge_subtrees_root,
};
use blake3::platform::Platform;
use blake3::{BLOCK_LEN, CHUNK_LEN, Hasher, IncrementCounter, OUT_LEN};

use super::merkle::MerkleRoot;

/// Gives the same hash as [`blake3::Hasher`].
pub(super) struct Blake3Avx2 {
    platform: Platform,
    /// The blocks that were hashed.
    blocks: u64,
    /// The complete subtrees over them, the largest first.
    subtrees: Vec<ChainingValue>,
    /// Up to one block. It is hashed once more bytes follow, since the last one may be the root.
    pending: Vec<u8>,
}

impl Blake3Avx2 {
    /// `None` where the processor lacks AVX2.
    pub(super) fn new() -> Option<Self> {
        Some(Self {
            platform: Platform::avx2()?,
            blocks: 0,
            subtrees: Vec::new(),
            pending: Vec::new(),
        })
    }

    /// Whether this is a Skylake, Cascade Lake or Cooper Lake. After an instruction of 512 bits,
    /// all threads of such a core run a quarter slower. VBMI2 came with their successors.
    pub(super) fn is_needed() -> bool {
        is_x86_feature_detected!("avx512f") && !is_x86_feature_detected!("avx512vbmi2")
    }

    pub(super) fn update(&mut self, mut bytes: &[u8]) {
        while self.pending.len() + bytes.len() > BLOCK_BYTES {
            let (head, rest) = bytes.split_at(BLOCK_BYTES - self.pending.len());
            let value = if self.pending.is_empty() {
                self.hash_block(head)
            } else {
                self.pending.extend_from_slice(head);
                self.hash_block(&self.pending)
            };

            self.add_block(value);
            self.pending.clear();
            bytes = rest;
        }
        self.pending.extend_from_slice(bytes);
    }

    pub(super) fn finish(self) -> MerkleRoot {
        let mut last = Hasher::new();
        last.set_input_offset(self.blocks * BLOCK_BYTES as u64);
        // The library hashes a single chunk with narrow vectors.
        for chunk in self.pending.chunks(CHUNK_LEN) {
            last.update(chunk);
        }

        let Some((largest, others)) = self.subtrees.split_first() else {
            return last.finalize().into();
        };
        let right = others
            .iter()
            .rfold(last.finalize_non_root(), |right, left| {
                merge_subtrees_non_root(left, &right, Mode::Hash)
            });
        merge_subtrees_root(largest, &right, Mode::Hash).into()
    }

    /// Hashes the chunks of the next block, and then each level of their parents.
    fn hash_block(&self, block: &[u8]) -> ChainingValue {
        let chunks: Vec<&[u8; CHUNK_LEN]> = block.as_chunks().0.iter().collect();
        let first_chunk = self.blocks * chunks.len() as u64;
        let mut level = vec![0; chunks.len() * OUT_LEN];
        self.platform.hash_many(
            &chunks,
            &IV,
            first_chunk,
            IncrementCounter::Yes,
            0,
            CHUNK_START,
            CHUNK_END,
            &mut level,
        );

        while level.len() > OUT_LEN {
            let pairs: Vec<&[u8; BLOCK_LEN]> = level.as_chunks().0.iter().collect();
            let mut parents = vec![0; pairs.len() * OUT_LEN];
            let counter = IncrementCounter::No;
            self.platform
                .hash_many(&pairs, &IV, 0, counter, PARENT, 0, 0, &mut parents);
            level = parents;
        }
        level.try_into().expect("one value is left")
    }

    /// Joins the subtrees that a block completes: one for each carry in the count of blocks.
    fn add_block(&mut self, mut value: ChainingValue) {
        self.blocks += 1;
        for _ in 0..self.blocks.trailing_zeros() {
            let left = self.subtrees.pop().expect("each bit of the count has one");
            value = merge_subtrees_non_root(&left, &value, Mode::Hash);
        }
        self.subtrees.push(value);
    }
}

/// A power of two, so that a block is a subtree.
const BLOCK_BYTES: usize = 64 * CHUNK_LEN;

/// The initial value and the flags of BLAKE3's specification, tables 1 and 3.
const IV: [u32; 8] = [
    0x6a09_e667,
    0xbb67_ae85,
    0x3c6e_f372,
    0xa54f_f53a,
    0x510e_527f,
    0x9b05_688c,
    0x1f83_d9ab,
    0x5be0_cd19,
];
const CHUNK_START: u8 = 1;
const CHUNK_END: u8 = 2;
const PARENT: u8 = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_the_librarys_for_each_shape_of_the_tree() {
        let bytes: Vec<u8> = (0..300_000_u32).flat_map(u32::to_be_bytes).collect();
        let ends = (0..=17).map(|blocks| blocks * BLOCK_BYTES);
        let lengths = ends.flat_map(|end| [end.saturating_sub(1), end, end + 1, end + 5_000]);

        for length in lengths {
            for piece_bytes in [1_000, BLOCK_BYTES, 3 * BLOCK_BYTES + 1] {
                let Some(mut hasher) = Blake3Avx2::new() else {
                    return testkit::skip("a processor with AVX2");
                };
                for piece in bytes[..length].chunks(piece_bytes) {
                    hasher.update(piece);
                }
                let expected: MerkleRoot = blake3::hash(&bytes[..length]).into();
                assert_eq!(hasher.finish(), expected, "{length}, {piece_bytes}");
            }
        }
    }
}
