//! The Merkle tree over a segment: the header and each entry are its leaves, hashed as in RFC 6962,
//! section 2.1. The root determines all of them and their order.

use ring::digest::{Context, SHA256};

/// The root of a segment: the hash of its Merkle tree, or in format 2 of its file.
pub type MerkleRoot = [u8; 32];

/// A tree that grows leaf by leaf, and stores only a hash for each of its complete subtrees.
#[derive(Clone, Debug, Default)]
pub struct MerkleTree {
    /// Roots of complete subtrees, the largest first; their sizes are the bits of `leaves`.
    parts: Vec<MerkleRoot>,
    leaves: u64,
}

impl MerkleTree {
    /// Adds the next leaf.
    pub fn push(&mut self, leaf: &[u8]) {
        let mut hash = digest(LEAF, &[leaf]);
        // Two whole trees of one size make one of the next.
        for _ in 0..self.leaves.trailing_ones() {
            let left = self
                .parts
                .pop()
                .expect("each bit of the count has its part");
            hash = digest(NODE, &[&left, &hash]);
        }
        self.parts.push(hash);
        self.leaves += 1;
    }

    /// How many leaves there are.
    #[must_use]
    pub fn leaves(&self) -> u64 {
        self.leaves
    }

    /// The root over all leaves so far; the hash of nothing where there is none.
    #[must_use]
    pub fn root(&self) -> MerkleRoot {
        let joined = |right: MerkleRoot, left: &MerkleRoot| digest(NODE, &[left, &right]);
        let mut parts = self.parts.iter().rev();
        match parts.next() {
            Some(last) => parts.fold(*last, joined),
            None => finish(Context::new(&SHA256)),
        }
    }
}

/// What a leaf and what a node begins with, so that neither is mistaken for the other.
const LEAF: u8 = 0;
const NODE: u8 = 1;

fn digest(kind: u8, parts: &[&[u8]]) -> MerkleRoot {
    let mut context = Context::new(&SHA256);
    context.update(&[kind]);
    for part in parts {
        context.update(part);
    }
    finish(context)
}

pub(super) fn finish(context: Context) -> MerkleRoot {
    let digest = context.finish();
    digest.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The definition of RFC 6962, section 2.1, literally.
    fn defined(leaves: &[&[u8]]) -> MerkleRoot {
        match leaves {
            [] => finish(Context::new(&SHA256)),
            [leaf] => digest(LEAF, &[leaf]),
            _ => {
                let split = leaves.len().next_power_of_two() / 2;
                let (left, right) = leaves.split_at(split);
                digest(NODE, &[&defined(left), &defined(right)])
            }
        }
    }

    // The leaves and roots that Certificate Transparency's implementations test with.
    #[test]
    fn the_roots_are_those_of_other_implementations() {
        let leaves = [
            "",
            "00",
            "10",
            "2021",
            "3031",
            "40414243",
            "5051525354555657",
            "606162636465666768696a6b6c6d6e6f",
        ];
        let roots = [
            "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
            "6e340b9cffb37a989ca544e6bb780a2c78901d3fb33738768511a30617afa01d",
            "fac54203e7cc696cf0dfcb42c92a1d9dbaf70ad9e621f4bd8d98662f00e3c125",
            "aeb6bcfe274b70a14fb067a5e5578264db0fa9b51af5e0ba159158f329e06e77",
            "d37ee418976dd95753c1c73862b9398fa2a2cf9b4ff0fdfe8b30cd95209614b7",
            "4e3bbb1f7b478dcfe71fb631631519a3bca12c9aefca1612bfce4c13a86264d4",
            "76e67dadbcdf1e10e1b74ddc608abd2f98dfb16fbce75277b5232a127f2087ef",
            "ddb89be403809e325750d3d263cd78929c2942b7942a34b77e122c9594a74c8c",
            "5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328",
        ];
        let mut tree = MerkleTree::default();
        for (count, root) in roots.iter().enumerate() {
            assert_eq!(hex::encode(tree.root()), *root, "{count} leaves");
            if let Some(leaf) = leaves.get(count) {
                tree.push(&hex::decode(leaf).unwrap());
            }
        }
    }

    #[test]
    fn any_number_of_leaves_gives_the_defined_root() {
        let leaves: Vec<Vec<u8>> = (0..70_u8).map(|number| vec![number; 3]).collect();
        let leaves: Vec<&[u8]> = leaves.iter().map(Vec::as_slice).collect();
        let mut tree = MerkleTree::default();
        for count in 0..=leaves.len() {
            assert_eq!(tree.root(), defined(&leaves[..count]), "{count} leaves");
            if let Some(leaf) = leaves.get(count) {
                tree.push(leaf);
            }
        }
        assert_eq!(tree.leaves(), 70);
    }
}
