//! The seals, the terms, and how far a rotation is.

use serde::{Deserialize, Serialize};

use crate::NodeId;

/// What is known of the key ring without opening it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRingRecord {
    /// Grows with each change of the seals or the terms; nodes then open the ring again.
    pub revision: u64,
    /// Grows with each new root key.
    pub root_version: u64,
    /// Each wraps the same root; never empty.
    pub seals: Vec<SealRecord>,
    /// A seal that was added and not proved.
    pub pending_seal: Option<PendingSeal>,
    /// The oldest term that records may be under.
    pub oldest_term: u32,
    /// The terms between the oldest and the active one that records may be under.
    pub middle_terms: Vec<u32>,
    /// The term of every record that is stored from now on.
    pub active_term: u32,
    /// The next term, until a quorum has its erase key.
    pub staged_term: Option<u32>,
    /// Sealed records when the active term began.
    pub records: u64,
    /// Records that were rewrapped since then.
    pub rewrapped: u64,
    /// Terms up to this one have wrapped destroyed material, and must be erased.
    pub erase_through: u32,
    /// What was created until this time was once under a term without an erase key.
    pub unerasable_until_ms: u64,
    /// Every node has erased the terms below this one.
    pub erased_below: u32,
    /// The nodes that have erased the terms below the oldest one.
    pub erased_by: Vec<NodeId>,
}

impl KeyRingRecord {
    /// The terms that records may be under, in order.
    pub fn live_terms(&self) -> Vec<u32> {
        let mut terms = vec![self.oldest_term];
        terms.extend(&self.middle_terms);
        terms.push(self.active_term);
        terms.dedup();
        terms
    }

    /// The staged term, or else the active one.
    pub fn newest_term(&self) -> u32 {
        self.staged_term.unwrap_or(self.active_term)
    }

    pub fn seal(&self, name: &str) -> Option<&SealRecord> {
        self.seals.iter().find(|seal| seal.name == name)
    }

    pub fn seal_kinds(&self) -> Vec<(String, SealKind)> {
        let seals = self.seals.iter();
        seals
            .map(|seal| (seal.name.clone(), seal.kind.clone()))
            .collect()
    }

    /// The term below which a node has confirmed the erasure of all terms.
    pub fn erased_below_at(&self, node: NodeId) -> u32 {
        if self.erased_by.contains(&node) {
            self.oldest_term
        } else {
            self.erased_below
        }
    }
}

/// The first term with an erase key. Term 1 is that of clusters that were made without them.
pub const FIRST_ERASABLE_TERM: u32 = 2;

/// A seal, and its wrap of the root key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealRecord {
    /// Its kind and a fingerprint of its secret.
    pub name: String,
    pub kind: SealKind,
    pub wrap: RootWrap,
    /// Milliseconds since 1970-01-01 UTC.
    pub added_ms: u64,
    /// When an operator last proved it; 0 for never.
    pub proved_ms: u64,
}

/// Where a seal's secret is. New variants go to the end: their numbers are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SealKind {
    /// In a file on each node.
    File,
    Shares {
        threshold: u8,
        count: u8,
    },
    /// Here, encrypted by a key in a PKCS#11 token.
    Pkcs11 {
        /// The label of that key.
        key_label: String,
        /// What the token made of the secret.
        #[serde(with = "serde_bytes")]
        ciphertext: Vec<u8>,
    },
}

impl SealKind {
    /// The first part of a seal's name.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Shares { .. } => "shares",
            Self::Pkcs11 { .. } => "pkcs11",
        }
    }
}

/// How a seal wraps the root key. New variants go to the end: their numbers are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RootWrap {
    /// A sealed record under the seal's secret, as a cluster begins. Wrapping another root needs
    /// that secret.
    UnderSecret(#[serde(with = "serde_bytes")] Vec<u8>),
    /// Encrypted to a public key that is derived from the secret.
    ToPublicKey {
        /// HPKE.
        #[serde(with = "serde_bytes")]
        root: Vec<u8>,
        /// The public key, a sealed record under the root. Whoever could replace it would receive
        /// the next root, and whoever could read it could forge a backup that this seal opens.
        #[serde(with = "serde_bytes")]
        public_key: Vec<u8>,
    },
}

/// A seal that wraps nothing until it is proved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingSeal {
    /// Its kind and a fingerprint of its secret.
    pub name: String,
    pub kind: SealKind,
    /// Whether it replaces the other seals of its kind.
    pub replaces: bool,
    /// Milliseconds since 1970-01-01 UTC.
    pub added_ms: u64,
}

/// Present while the cluster is sealed by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManualSeal {
    /// The operator's id.
    pub by: String,
    /// By the state's clock.
    pub sealed_ms: u64,
}

/// A node that was removed or lost. Its disk may still have erase keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DepartedNode {
    pub node_id: NodeId,
    /// It had erased the terms below this one.
    pub erased_below: u32,
    /// The newest term whose erase key it may have.
    pub newest_term: u32,
    /// When a later term became active, by the state's clock.
    pub superseded_ms: Option<u64>,
}

impl DepartedNode {
    /// A node that leaves while the key ring is `ring`.
    pub fn new(node_id: NodeId, ring: &KeyRingRecord) -> Self {
        Self {
            node_id,
            erased_below: ring.erased_below_at(node_id),
            newest_term: ring.newest_term(),
            superseded_ms: None,
        }
    }

    /// Whether it may have an erase key of material that was created at `created_ms` and last
    /// wrapped under `term`.
    pub fn may_open(&self, created_ms: u64, term: u32) -> bool {
        self.erased_below <= term && self.superseded_ms.is_none_or(|at_ms| created_ms <= at_ms)
    }
}
