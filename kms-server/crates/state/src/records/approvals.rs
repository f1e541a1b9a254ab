//! Requests that wait for a second operator, and who invited whom: an approver is nobody whom the
//! one who asks brought in.

use envelope::approval::APPROVAL_ID_BYTES;
use serde::{Deserialize, Serialize};

use crate::{Sealed, SpkiHash};

pub type ApprovalId = [u8; APPROVAL_ID_BYTES];

/// How long a request waits, and an approval holds.
pub const APPROVAL_TTL_MS: u64 = 24 * 60 * 60 * 1_000;

/// Operators, by their ids.
pub type Operators = Vec<String>;

/// A request that waits, or was approved and is not carried out yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRecord {
    /// Of proposer and request: asking again makes no second one.
    pub approval_id: ApprovalId,
    pub proposer: String,
    /// The name of the request's message.
    pub message: String,
    /// What it is about, as audit records name it.
    pub resource: String,
    pub request_sha256: [u8; 32],
    /// The request itself: a sealed record of purpose approval.
    pub sealed: Sealed,
    /// The revision of what it changes.
    pub target_revision: u64,
    /// By the state's clock.
    pub expires_ms: u64,
    pub approver: Option<Approver>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approver {
    pub id: String,
    /// The public key whose signature the leader verified; it must still be accepted when the
    /// request is carried out.
    pub spki_sha256: SpkiHash,
}
