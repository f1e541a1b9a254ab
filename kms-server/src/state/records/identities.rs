//! Identities by role and id, with the hashes of their public keys; join tokens, nodes, devices and
//! gateways.

use envelope::id::KeyId;
use serde::{Deserialize, Serialize};

use crate::state::{Addresses, GatewayRole, NodeId, Role, Sealed};

/// SHA-256 of a SubjectPublicKeyInfo in DER.
pub type SpkiHash = [u8; 32];

/// Whether an identity is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdentityState {
    /// It is.
    Active,
    /// It is permanently refused.
    Revoked,
}

/// One public key an identity has a certificate for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityKey {
    /// Which key.
    pub spki_sha256: SpkiHash,
    /// When the newest certificate for it ends, milliseconds since 1970-01-01 UTC.
    pub not_after_ms: u64,
}

/// An identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityRecord {
    /// What it is.
    pub role: Role,
    /// Which one.
    pub id: String,
    /// Whether it is accepted.
    pub state: IdentityState,
    /// Its public keys, newest last; the oldest is dropped beyond a limit.
    pub keys: Vec<IdentityKey>,
}

impl IdentityRecord {
    /// Whether a caller that proved this public key is this identity, and is accepted.
    pub fn accepts(&self, spki_sha256: &SpkiHash) -> bool {
        self.state == IdentityState::Active
            && self.keys.iter().any(|key| &key.spki_sha256 == spki_sha256)
    }
}

/// A node as it joined; the Raft membership has its present address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// Its id.
    pub node_id: NodeId,
    /// Its addresses when it joined.
    pub addresses: Addresses,
    /// SubjectPublicKeyInfo, DER; peers know it by this.
    #[serde(with = "serde_bytes")]
    pub public_key: Vec<u8>,
    /// The member that it replaces: removed once this one votes and that one does not answer.
    pub replaces: Option<NodeId>,
}

/// A join token; its secret is not here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRecord {
    /// SHA-256 of the secret.
    pub secret_sha256: [u8; 32],
    /// What the joiner becomes.
    pub role: Role,
    /// Which one; empty for a node, whose id is given when the token is consumed.
    pub id: String,
    /// For a node: the member that it replaces.
    pub replaces: Option<NodeId>,
    /// By the state's clock.
    pub expires_ms: u64,
    /// By whom, once consumed.
    pub consumed: Option<Consumption>,
}

/// How a token was consumed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consumption {
    /// The only public key that may repeat the join.
    pub spki_sha256: SpkiHash,
    /// The identity it got.
    pub id: String,
}

/// Whether a device may communicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeviceState {
    /// It may.
    Active,
    /// It is permanently forbidden to communicate.
    Revoked,
}

/// An enrolled device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceRecord {
    /// Its id.
    pub device_id: String,
    /// Whether it may communicate.
    pub state: DeviceState,
    /// Its key, `device/<id>`.
    #[serde(with = "crate::state::wire::id16")]
    pub key_id: KeyId,
    /// The edge gateway that connects it; empty means any.
    pub gateway: String,
    /// By the state's clock.
    pub enrolled_ms: u64,
    /// Previous plus one at each change.
    pub revision: u64,
    /// The inventory: a sealed record of purpose device metadata.
    pub sealed: Sealed,
}

/// The last announcement of a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayRecord {
    /// Its id, as its certificate says.
    pub gateway_id: String,
    /// Its role.
    pub role: GatewayRole,
    /// Where its tunnel listener is (core), or empty.
    pub address: String,
    /// Its process id when it announced itself.
    pub pid: u32,
    /// By the state's clock.
    pub announced_ms: u64,
}
