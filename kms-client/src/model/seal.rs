//! Seals, and the key ring that they protect.

use common::error::Error;
use net::identity::NodeId;
use ward_proto::admin::v1 as admin;
use zeroize::Zeroizing;

use super::{malformed_answer, nodes_from_wire, time_from_wire};

/// Where a seal's secret is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[non_exhaustive]
#[strum(serialize_all = "snake_case")]
pub enum SealKind {
    /// In a file on each node.
    File,
    /// Split into shares that are held by different people.
    Shares,
    /// Encrypted by a key in a PKCS#11 token.
    Pkcs11,
    /// A kind that this version does not know.
    Other,
}

impl SealKind {
    /// Its name in JSON and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// One wrap of the root key.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Seal {
    /// The kind and a fingerprint of the secret, such as `shares:5f0c1d2e3a4b6978`.
    pub name: String,
    /// Where the seal's secret is kept: in a file, in shares or in a PKCS#11 token.
    pub kind: SealKind,
    /// How many shares are needed; `None` for other kinds.
    pub threshold: Option<u32>,
    /// How many shares there are; `None` for other kinds.
    pub count: Option<u32>,
    /// The label of the key in the PKCS#11 token; `None` for other kinds.
    pub key_label: Option<String>,
    /// When it was added, in milliseconds since 1970-01-01 UTC.
    pub added_ms: u64,
    /// When it was last proved.
    pub proved_ms: Option<u64>,
    /// Whether it waits for its first proof, and so wraps nothing yet.
    pub pending: bool,
    /// The members that can open it without a person.
    pub opens_at: Vec<NodeId>,
}

/// The kind and parameters of a seal to add to the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum NewSeal {
    /// The leader's seal file with `.new` appended if that exists, else the file itself.
    File,
    /// A new secret, split into shares.
    Shares {
        /// How many are needed: 2 to `count`.
        threshold: u32,
        /// How many there are: at most 16.
        count: u32,
    },
    /// An AES key in the token of the leader's settings, generated if it is missing.
    Pkcs11 {
        /// The label of the AES key in the PKCS#11 token.
        key_label: String,
    },
}

/// A seal that wraps nothing until it is proved.
#[non_exhaustive]
pub struct PendingSeal {
    /// The new seal, which waits for its first proof.
    pub seal: Seal,
    /// The texts of its shares, secret; the cluster stores none of them. Empty for other kinds.
    pub shares: Vec<Zeroizing<String>>,
}

/// The result of a proof.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProvedSeal {
    /// The seal that was proved.
    pub seal: Seal,
    /// The names of the seals that it has replaced.
    pub removed: Vec<String>,
}

/// The step that a rotation of the key ring is at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[non_exhaustive]
#[strum(serialize_all = "snake_case")]
pub enum RotationStage {
    /// Nodes fetch the erase key of the new term.
    Distributing,
    /// Records are rewrapped under the new term.
    Rewrapping,
    /// Nodes purge their logs and overwrite the erase keys of former terms.
    Erasing,
    /// A step that this version does not know.
    Other,
}

impl RotationStage {
    /// Its name in JSON and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The root key and the terms.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyRingStatus {
    /// Starts at 1, and grows with each rotation of the root key.
    pub root_version: u64,
    /// The number of the key ring's newest term; each rotation begins a new one.
    pub term: u32,
    /// The step of the running rotation; `None` when none is running.
    pub stage: Option<RotationStage>,
    /// Records that the running or last rotation has rewrapped.
    pub rewrapped: u64,
    /// Sealed records when it began.
    pub records: u64,
    /// The members that have not confirmed the erasure of former terms.
    pub erasure_pending: Vec<NodeId>,
}

/// The seals of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Seals {
    /// Oldest first; a pending one is last.
    pub seals: Vec<Seal>,
    /// The root key and the terms.
    pub key_ring: KeyRingStatus,
    /// The members that did not answer, and so are in no [`Seal::opens_at`].
    pub unreachable: Vec<NodeId>,
}

pub(crate) fn seal_from_wire(seal: Option<admin::Seal>) -> Result<Seal, Error> {
    let seal = seal.ok_or_else(|| malformed_answer("seal"))?;
    let kind = match admin::SealKind::try_from(seal.kind) {
        Ok(admin::SealKind::File) => SealKind::File,
        Ok(admin::SealKind::Shares) => SealKind::Shares,
        Ok(admin::SealKind::Pkcs11) => SealKind::Pkcs11,
        Ok(admin::SealKind::Unspecified) | Err(_) => SealKind::Other,
    };
    Ok(Seal {
        name: seal.name,
        kind,
        threshold: (kind == SealKind::Shares).then_some(seal.threshold),
        count: (kind == SealKind::Shares).then_some(seal.count),
        key_label: (kind == SealKind::Pkcs11).then_some(seal.key_label),
        added_ms: seal.added_ms,
        proved_ms: time_from_wire(seal.proved_ms),
        pending: seal.pending,
        opens_at: nodes_from_wire(seal.opens_at),
    })
}

pub(crate) fn key_ring_from_wire(
    ring: Option<admin::KeyRingStatus>,
) -> Result<KeyRingStatus, Error> {
    let ring = ring.ok_or_else(|| malformed_answer("key ring"))?;
    let stage = match admin::RotationStage::try_from(ring.stage) {
        Ok(admin::RotationStage::Unspecified) => None,
        Ok(admin::RotationStage::Distributing) => Some(RotationStage::Distributing),
        Ok(admin::RotationStage::Rewrapping) => Some(RotationStage::Rewrapping),
        Ok(admin::RotationStage::Erasing) => Some(RotationStage::Erasing),
        Err(_) => Some(RotationStage::Other),
    };
    Ok(KeyRingStatus {
        root_version: ring.root_version,
        term: ring.term,
        stage,
        rewrapped: ring.rewrapped,
        records: ring.records,
        erasure_pending: nodes_from_wire(ring.erasure_pending),
    })
}
