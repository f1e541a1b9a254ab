//! The types openraft is instantiated with.

use kms_server_state::{Addresses, NodeId, Outcome, Proposal, Refusal};
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    /// The types that Ward's Raft uses.
    pub TypeConfig:
        D = Proposal,
        R = ApplyResult,
        NodeId = NodeId,
        Node = Member,
);

/// A member as the Raft membership records it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub addresses: Addresses,
    /// SubjectPublicKeyInfo, DER; peers know it by this and by nothing else.
    pub public_key: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ApplyResult {
    /// A blank or membership entry.
    Nothing,
    /// It was done, here or by an earlier entry that this one repeats.
    Done {
        /// The log index at which the answer first stood.
        index: u64,
        outcome: Outcome,
    },
    Refused(Refusal),
}
