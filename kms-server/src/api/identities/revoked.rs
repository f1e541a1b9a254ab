//! Deletes the personal grants and requests of a revoked operator, so that the next person with
//! that id gets none of them. Policies are sealed, so apply cannot do that with the revocation.

use crate::api::approval_draft;
use crate::api::error::ApiError;
use crate::api::policies::record_deleted;
use crate::api::policy_refresh::refresh;
use crate::api::request::{RequestContext, finish_revocation};
use crate::limits::CONFLICT_RETRIES_MAX;
use crate::policy::Action;
use crate::raft::ProposeError;
use crate::state::commands::{Command, DeletePolicy, RejectRequest};
use crate::state::{IdentityState, Precondition, Proposal, Refusal, Role};

/// Does nothing unless the operator is revoked. It only takes rights away, so the permission to
/// revoke or invite the operator suffices.
///
/// # Errors
/// As any write; then some grants may be left.
pub(super) async fn delete_grants(call: &RequestContext, operator: &str) -> Result<(), ApiError> {
    let node = &call.node;
    let mut conflicts = 0;
    while is_revoked(call, operator) {
        // Read first: a grant may be replaced by a `forbid` at any moment, which must stay.
        let guard = Precondition {
            policy_epoch: node.replica.read(|index| index.counters().policy_epoch),
            role: call.caller.role,
            id: call.caller.id.id().to_owned(),
            spki_sha256: call.caller.spki_sha256,
        };
        refresh(node)?;
        let Some((action, resource, command)) = next_deletion(call, operator) else {
            break;
        };
        let policy = node.replica.read(|index| index.policy(&resource).cloned());
        let proposal = Proposal {
            guard: Some(guard),
            ..Proposal::internal(sys::clock::wall_ms(), command)
        };
        let made = match node.replica.propose(proposal).await {
            Err(ProposeError::Refused(Refusal::StaleGuard | Refusal::ApprovalNotFound))
                if conflicts < CONFLICT_RETRIES_MAX =>
            {
                conflicts += 1;
                continue;
            }
            made => made.map_err(ApiError::from),
        };
        let mut record = call.record(action.name(), &resource);
        record.order = Some(format!("revoked=operator/{operator}"));
        if let Some(policy) = policy.filter(|_| made.is_ok())
            && let Err(error) = record_deleted(call, &record, &policy.sealed).await
        {
            tracing::warn!(%error, resource, "the text of a deleted grant is not in the audit log");
        }
        finish_revocation(node, record, made).await?;
    }
    Ok(())
}

fn is_revoked(call: &RequestContext, operator: &str) -> bool {
    call.node.replica.read(|index| {
        let identity = index.identity(Role::Operator, operator);
        identity.is_some_and(|it| it.state == IdentityState::Revoked)
    })
}

/// The command, with action and resource of its audit record.
fn next_deletion(call: &RequestContext, operator: &str) -> Option<(Action, String, Command)> {
    let mut grants = call
        .node
        .policies
        .with_current(|set| set.personal_grants(operator));
    if let Some(policy_id) = grants.pop() {
        let resource = policy_id.clone();
        let command = Command::DeletePolicy(DeletePolicy { policy_id });
        return Some((Action::DeletePolicy, resource, command));
    }
    let now_ms = call.now_ms();
    let approval_id = call.node.replica.read(|index| {
        let own = index.approvals(now_ms).find(|it| it.proposer == operator);
        own.map(|it| it.approval_id)
    })?;
    let command = Command::RejectRequest(RejectRequest { approval_id });
    Some((
        Action::RejectRequest,
        approval_draft::resource(&approval_id),
        command,
    ))
}
