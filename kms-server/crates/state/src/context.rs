//! What a command's `apply` works on: the state before it, the clock, the caller.

use envelope::id::ClusterId;
use serde::{Deserialize, Serialize};

use crate::{Counters, Index, Refusal, Role, SpkiHash, Writes};

pub(super) struct ApplyContext<'a> {
    /// The state before this entry.
    pub(super) index: &'a Index,
    /// The cluster that has begun, or that this entry begins.
    pub(super) cluster_id: ClusterId,
    /// The state's clock at this entry.
    pub(super) now_ms: u64,
    /// The entry's own time, which may be before the state's.
    pub(super) leader_time_ms: u64,
    pub(super) caller: Option<&'a Precondition>,
    /// The second operator, where it was approved.
    pub(super) approver: Option<String>,
    /// Stored with this entry if it is not refused.
    pub(super) counters: Counters,
    /// What this entry changes if it is not refused.
    pub(super) writes: Writes,
}

impl<'a> ApplyContext<'a> {
    /// The operator who requested it.
    ///
    /// # Errors
    /// A refusal for other callers, which the leader's policies have already refused.
    pub(super) fn operator(&self) -> Result<&'a str, Refusal> {
        let operator = self.caller.filter(|caller| caller.role == Role::Operator);
        operator.map(|it| &*it.id).ok_or(Refusal::IdentityNotFound)
    }
}

/// What an authorization was based on; apply refuses the write if it has changed.
///
/// It names the caller and not an epoch of all identities, so that changes of other identities do
/// not delay the write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Precondition {
    pub policy_epoch: u64,
    pub role: Role,
    pub id: String,
    /// The public key that it proved.
    pub spki_sha256: SpkiHash,
}

impl Precondition {
    /// Whether the policies are the same and the caller is still accepted with this key.
    pub(super) fn holds(&self, index: &Index) -> bool {
        self.policy_epoch == index.counters().policy_epoch
            && index.accepts(self.role, &self.id, &self.spki_sha256) == Some(true)
    }
}
