//! How often an id was enrolled again, and which gateways have the keys of a device's certificates.
//!
//! An id of a gateway or device continues after a revocation, and a device at another gateway, as
//! another incarnation (ADR 0044). Certificates name it; those of the former ones are refused by
//! nodes, and by gateways that receive [`Index::ended_incarnation`].

use serde::{Deserialize, Serialize};

use crate::SpkiHash;

/// The incarnations of an id. An id without this record is in its first incarnation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncarnationRecord {
    /// Which incarnation has the id now, or had it last.
    pub current: u32,
    /// Up to this one all are refused; 0 for none.
    pub ended: u32,
    /// The id of the join token that may enrol a revoked id again. Every other one was made
    /// before the revocation.
    pub readmission: Option<[u8; 16]>,
}

impl Default for IncarnationRecord {
    fn default() -> Self {
        Self {
            current: 1,
            ended: 0,
            readmission: None,
        }
    }
}

/// One public key that a gateway has, or had, for a device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldKey {
    pub spki_sha256: SpkiHash,
    pub gateway_id: String,
    pub incarnation: u32,
}
