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
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let operator = context.operator()?;
        let waiting = alive(context.index, &self.approval_id, context.now_ms)?;
        let signed = (self.request_sha256, self.target_revision, self.expires_ms);
        if signed
            != (
                waiting.request_sha256,
                waiting.target_revision,
                waiting.expires_ms,
            )
        {
            return Err(Refusal::Conflict);
        }
        let index = context.index;
        let key = &self.spki_sha256;
        let invited = index.is_invited_by(operator, key, &waiting.proposer);
        if operator == waiting.proposer || invited {
            return Err(Refusal::ApproverUnfit);
        }
        sessions::check_approver(index, waiting, operator, key)?;
        // The earlier approval may be void, which only the policies show.
        if waiting.approver.is_none() || context.index.format_version() >= FORMAT_LATEST_APPROVER {
            let mut record = waiting.clone();
            record.approver = Some(Approver {
                id: operator.to_owned(),
                spki_sha256: self.spki_sha256,
            });
            let record = Record::Approval(Box::new(record));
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
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let operator = context.operator()?;
        let approval = alive(context.index, &self.approval_id, context.now_ms)?;
        let approver = approval.approver.as_ref();
        let approver = approver.ok_or(Refusal::ApprovalNotFound)?;
        let nested = matches!(*self.command, Command::Approved(_));
        if nested || approval.proposer != operator {
            return Err(Refusal::ApprovalNotFound);
        }
        if !context.index.is_accepted(approver) {
            return Err(Refusal::ApproverUnfit);
        }
        sessions::check_executor(context, approver)?;
        // Something else changed it meanwhile: the approval was for the state before that.
        if self.command.target_revision(context.index) != approval.target_revision {
            return Err(Refusal::Conflict);
        }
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

/// One operator cannot use up the requests of all others, nor other requests those for emergencies.
fn check_capacity(
    index: &Index,
    now_ms: u64,
    proposer: &str,
    new: &RequestApproval,
) -> Result<(), Refusal> {
    let is_order = |message: &str, resource: &str| {
        index.format_version() >= FORMAT_SEPARATE_ORDERS
            && message == "PutPolicyRequest"
            && resource.starts_with(PLAIN_ORDER_PREFIX)
    };
    let new_is_order = is_order(&new.message, &new.resource);
    let mut counted: Vec<_> = index.approvals(now_ms).collect();
    counted.retain(|it| is_order(&it.message, &it.resource) == new_is_order);
    let own = counted.iter().filter(|it| it.proposer == proposer);
    if own.count() >= APPROVALS_OF_ONE_MAX || counted.len() >= APPROVALS_MAX {
        Err(Refusal::ApprovalsFull)
    } else {
        Ok(())
    }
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
