//! Requests that wait for a second operator: made, approved, rejected, executed.

use routes::flow_policy::PLAIN_ORDER_PREFIX;
use serde::{Deserialize, Serialize};

use super::{Command, sealed, sessions};
use crate::context::ApplyContext;
use crate::{
    APPROVAL_TTL_MS, ApprovalId, ApprovalRecord, Approver, Index, Outcome, Record, RecordId,
    RecordPath, Refusal, SpkiHash, Writes,
};

/// An approval whose signature the leader has verified. Who approves is the guard's caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApproveRequest {
    pub approval_id: ApprovalId,
    pub request_sha256: [u8; 32],
    pub target_revision: u64,
    pub expires_ms: u64,
    /// The key that signed.
    pub spki_sha256: SpkiHash,
}

/// Ends a request, whether or not it was approved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RejectRequest {
    pub approval_id: ApprovalId,
}

impl ApproveRequest {
    /// Records that the calling operator approves a request which needs two people. The request is
    /// not executed here: the operator who made it (the proposer) sends it again afterwards.
    ///
    /// # Errors
    /// Refuses if the request is unknown or has expired, if it differs from the request that the
    /// approver has signed, or if the approver is not known to be independent of the proposer.
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let operator = context.operator()?;
        let waiting = alive(index, &self.approval_id, context.now_ms)?;

        // The request may have been replaced under the same id since the approver read it.
        let is_as_signed = self.request_sha256 == waiting.request_sha256
            && self.target_revision == waiting.target_revision
            && self.expires_ms == waiting.expires_ms;
        if !is_as_signed {
            return Err(Refusal::Conflict);
        }

        // One person could otherwise invite a second identity, and approve with that.
        let key_hash = &self.spki_sha256;
        let is_invited_by_proposer = index.is_invited_by(operator, key_hash, &waiting.proposer);
        if operator == waiting.proposer || is_invited_by_proposer {
            return Err(Refusal::ApproverUnfit);
        }
        sessions::check_approver(index, waiting, operator, key_hash)?;

        // A later approval replaces an earlier one, whose author may have lost the permission
        // since. With an older format of the state the first approval stays, as it does on older
        // nodes.
        let is_first_approval = waiting.approver.is_none();
        if is_first_approval || index.format_version() >= FORMAT_LATEST_APPROVER {
            let mut approved = waiting.clone();
            approved.approver = Some(Approver {
                id: operator.to_owned(),
                spki_sha256: self.spki_sha256,
            });
            let record = Record::Approval(Box::new(approved));
            context
                .writes
                .put(RecordId::Approval(self.approval_id), record);
        }

        Ok(Outcome::RequestApproved)
    }
}

impl RejectRequest {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let waiting = alive(context.index, &self.approval_id, context.now_ms)?;
        remove(&mut context.writes, waiting.expires_ms, self.approval_id);
        Ok(Outcome::RequestRejected)
    }
}

/// A request that has not expired.
pub(super) fn alive<'a>(
    index: &'a Index,
    id: &ApprovalId,
    now_ms: u64,
) -> Result<&'a ApprovalRecord, Refusal> {
    let found = index.approval(id).filter(|it| it.expires_ms > now_ms);
    found.ok_or(Refusal::ApprovalNotFound)
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approved {
    /// Used up if the command is not refused.
    pub approval_id: ApprovalId,
    /// What was approved, as the leader decided it; never this command again.
    pub command: Box<Command>,
}

impl Approved {
    /// Executes a command that a second operator has approved, and uses up the approval.
    ///
    /// # Errors
    /// Refuses unless the approval exists, has not expired, and was requested by the calling
    /// operator. Also refuses if the approver no longer counts, if the command's target has changed
    /// since the request, or if the command itself is refused.
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let operator = context.operator()?;
        let approval = alive(context.index, &self.approval_id, context.now_ms)?;
        let Some(approver) = &approval.approver else {
            return Err(Refusal::ApprovalNotFound);
        };

        let wraps_another_approval = matches!(*self.command, Command::Approved(_));
        let is_own_request = approval.proposer == operator;
        if wraps_another_approval || !is_own_request {
            return Err(Refusal::ApprovalNotFound);
        }

        // Since the approval, the approver may have been revoked, or a login may have shown that
        // both operators are one person.
        if !context.index.is_accepted(approver) {
            return Err(Refusal::ApproverUnfit);
        }
        sessions::check_executor(context, approver)?;

        // An approval to replace revision 3 of a policy, for example, must not overwrite revision
        // 4.
        let current_revision = self.command.target_revision(context.index);
        if current_revision != approval.target_revision {
            return Err(Refusal::Conflict);
        }

        // If the command is refused, all writes are discarded, so the approval is not used up.
        context.approver = Some(approver.id.clone());
        remove(&mut context.writes, approval.expires_ms, self.approval_id);
        self.command.apply(context)
    }
}

/// A request, sealed by the leader. The requester is the caller in the proposal's precondition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestApproval {
    pub approval_id: ApprovalId,
    /// The name of the request's message.
    pub message: String,
    /// What it is about, as audit records name it.
    pub resource: String,
    pub request_sha256: [u8; 32],
    /// The sealed record of the request; of the next revision where one waits already.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
    /// The revision of what it changes.
    pub target_revision: u64,
}

impl RequestApproval {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let proposer = context.operator()?.to_owned();
        let id = self.approval_id;
        sessions::record_request(context, id);
        let former = context.index.approval(&id);
        let alive = former.filter(|former| former.expires_ms > context.now_ms);
        let same = alive.filter(|former| {
            let approver = former.approver.as_ref();
            former.target_revision == self.target_revision
                && approver.is_none_or(|approver| context.index.is_accepted(approver))
        });
        if let Some(waiting) = same {
            return Ok(requested(id, waiting.expires_ms));
        }
        if alive.is_none() {
            check_capacity(context.index, context.now_ms, &proposer, self)?;
        }
        let path = RecordPath::approval(&id);
        let former_sealed = former.map(|former| &former.sealed);
        let expires_ms = context.now_ms.saturating_add(APPROVAL_TTL_MS);
        let record = ApprovalRecord {
            approval_id: id,
            proposer,
            message: self.message.clone(),
            resource: self.resource.clone(),
            request_sha256: self.request_sha256,
            sealed: sealed::check_sealed(context.cluster_id, &path, former_sealed, &self.sealed)?,
            target_revision: self.target_revision,
            expires_ms,
            approver: None,
        };
        if let Some(former) = former {
            remove(&mut context.writes, former.expires_ms, id);
        }
        let record = Record::Approval(Box::new(record));
        context.writes.put(RecordId::Approval(id), record);
        let expiry = RecordId::ApprovalExpiry(expires_ms, id);
        context.writes.put(expiry, Record::ApprovalExpiry);
        Ok(requested(id, expires_ms))
    }
}

fn requested(approval_id: ApprovalId, expires_ms: u64) -> Outcome {
    Outcome::ApprovalRequested {
        approval_id,
        expires_ms,
    }
}

/// Checks that one more request of the operator `proposer` may wait for a second operator's
/// approval. There is a limit for all operators together, and a lower one for each, so that one
/// operator cannot block the others.
///
/// Requests for a plaintext order, which lets devices send without encryption in an emergency, are
/// counted separately against the same limits. Routine requests therefore cannot block them.
///
/// # Errors
/// `ApprovalsFull` if one of the limits is reached.
fn check_capacity(
    index: &Index,
    now_ms: u64,
    proposer: &str,
    new: &RequestApproval,
) -> Result<(), Refusal> {
    // With an older format of the state all requests count together, as they do on older nodes.
    let is_plaintext_order = |message: &str, resource: &str| {
        index.format_version() >= FORMAT_SEPARATE_ORDERS
            && message == "PutPolicyRequest"
            && resource.starts_with(PLAIN_ORDER_PREFIX)
    };

    let is_emergency = is_plaintext_order(&new.message, &new.resource);
    let of_same_kind: Vec<_> = index
        .approvals(now_ms)
        .filter(|waiting| is_plaintext_order(&waiting.message, &waiting.resource) == is_emergency)
        .collect();
    let own_count = of_same_kind
        .iter()
        .filter(|waiting| waiting.proposer == proposer)
        .count();

    if own_count >= APPROVALS_OF_ONE_MAX || of_same_kind.len() >= APPROVALS_MAX {
        return Err(Refusal::ApprovalsFull);
    }
    Ok(())
}

/// Deletes expired requests; every entry deletes a few.
pub(crate) fn sweep(index: &Index, now_ms: u64, writes: &mut Writes) {
    for (at, id) in index.expired_approvals(now_ms).take(SWEEP_MAX) {
        // The same request may have been made again by this entry.
        if !writes.touches(&RecordId::Approval(id)) {
            remove(writes, at, id);
        }
    }
}

pub(super) fn remove(writes: &mut Writes, expires_ms: u64, id: ApprovalId) {
    writes.remove(RecordId::Approval(id));
    writes.remove(RecordId::ApprovalExpiry(expires_ms, id));
}

/// From this format on, a later approval of a request replaces an earlier one.
pub const FORMAT_LATEST_APPROVER: u32 = 11;
/// From this format on, requests for plaintext orders are counted separately.
const FORMAT_SEPARATE_ORDERS: u32 = 11;

/// Requests that wait at once: an approver must read them all.
pub(super) const APPROVALS_MAX: usize = 64;
/// Of them, one operator's.
pub(super) const APPROVALS_OF_ONE_MAX: usize = 16;
const SWEEP_MAX: usize = 2;
