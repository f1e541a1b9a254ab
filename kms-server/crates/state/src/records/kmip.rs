//! KMIP's scopes, clients and objects (ADR 0124). An object's value is a sealed record of its own.

use common::kmip::{Content, ObjectKind};
use serde::{Deserialize, Serialize};

use crate::SpkiHash;

/// The owner of objects. It exists while it has an object, or a client that is not revoked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmipScope {
    /// The most objects that it may have.
    pub quota: u32,
    /// With the destroyed ones.
    pub objects: u32,
    pub destroyed: u32,
    /// What they take of each node's memory.
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmipClient {
    pub scope: String,
    /// Oldest first. Revoked ones remain, so that their refusals name the client.
    pub keys: Vec<PinnedKey>,
    pub revision: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinnedKey {
    pub spki_sha256: SpkiHash,
    pub added_ms: u64,
    pub is_revoked: bool,
}

/// An object without its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmipObject {
    pub kind: ObjectKind,
    pub revision: u64,
    /// The count of [`crate::Index::changes`] that includes its creation.
    pub change: u64,
    pub created_ms: u64,
    /// The client's name.
    pub created_by: String,
    pub content: Content,
    pub destruction: Option<KmipDestruction>,
}

/// That an object is hidden from clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmipDestruction {
    /// `client:NAME` or `operator:ID`.
    pub by: String,
    pub destroyed_ms: u64,
    /// When the wait for its erasure began. A restore lets it begin again.
    pub waits_since_ms: u64,
}

/// What listeners show to clients. The private keys are sealed records of their own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmipCertificate {
    pub revision: u64,
    /// In DER, the listeners' own certificate first.
    pub chain: Vec<Vec<u8>>,
    /// The certificate of the authority that Ward has made for KMIP, also while the chain is from
    /// another one; empty if it has made none.
    pub authority: Vec<u8>,
}

/// Whose private key a sealed record has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum KmipKeyOwner {
    Listeners,
    Authority,
}

impl KmipScope {
    /// The memory that its objects may take.
    pub fn bytes_max(&self) -> u64 {
        (u64::from(self.quota) * AVERAGE_OBJECT_BYTES).max(SCOPE_BYTES_MIN)
    }
}

impl KmipClient {
    pub fn is_revoked(&self) -> bool {
        self.keys.iter().all(|key| key.is_revoked)
    }
}

impl KmipCertificate {
    /// Whether the chain is from Ward's own authority.
    pub fn is_issued(&self) -> bool {
        self.chain.last() == Some(&self.authority)
    }
}

impl KmipObject {
    pub fn is_destroyed(&self) -> bool {
        self.destruction.is_some()
    }
}

const AVERAGE_OBJECT_BYTES: u64 = 4 << 10;
const SCOPE_BYTES_MIN: u64 = 1 << 20;
