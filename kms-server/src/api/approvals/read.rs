//! ListApprovals and DescribeApproval: requests that wait for a second operator, or are approved.

use bytes::Bytes;
use ward_proto::admin::v1::{
    Approval, DescribeApprovalRequest, DescribeApprovalResponse, ListApprovalsRequest,
    ListApprovalsResponse,
};

use super::effects;
use crate::api::approval_draft::{has_void_approval, resource};
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::policy::Action;
use crate::state::{ApprovalId, ApprovalRecord, RecordPath, Refusal};

pub(crate) async fn list(
    call: &RequestContext,
    _: ListApprovalsRequest,
) -> Result<ListApprovalsResponse, ApiError> {
    authorize(call, "ListApprovals", "cluster").await?;
    let now_ms = call.now_ms();
    let stored: Vec<_> = call
        .node
        .replica
        .read(|index| index.approvals(now_ms).cloned().collect());
    let approvals = stored.iter().map(|it| approval_message(call, it)).collect();
    let applied = convert::applied(call.node.replica.applied_index());
    Ok(ListApprovalsResponse { approvals, applied })
}

pub(crate) async fn describe(
    call: &RequestContext,
    request: DescribeApprovalRequest,
) -> Result<DescribeApprovalResponse, ApiError> {
    let id = parse_id(&request.approval_id)?;
    authorize(call, "DescribeApproval", &resource(&id)).await?;
    let found = unexpired(call, &id)?;
    let opened = call
        .node
        .crypto
        .open_record(&RecordPath::approval(&id), &found.sealed)?;
    let mut effects = effects::of(&call.node, &found.message, opened.expose());
    effects.extend(effects::obstacle(call, &found));
    Ok(DescribeApprovalResponse {
        approval: Some(approval_message(call, &found)),
        effects,
        request: Bytes::copy_from_slice(opened.expose()),
        cluster_id: Bytes::copy_from_slice(call.node.cluster_id.as_bytes()),
        applied: convert::applied(call.node.replica.applied_index()),
    })
}

/// A pending or approved request, unless it has expired.
///
/// # Errors
/// APPROVAL_NOT_FOUND.
pub(super) fn unexpired(
    call: &RequestContext,
    id: &ApprovalId,
) -> Result<ApprovalRecord, ApiError> {
    let now_ms = call.now_ms();
    let found = call.node.replica.read(|index| {
        let found = index.approval(id).filter(|it| it.expires_ms > now_ms);
        found.cloned()
    });
    found.ok_or_else(|| Refusal::ApprovalNotFound.into())
}

/// An approval as a message of the contract. With a void approval, the request waits again.
pub(super) fn approval_message(call: &RequestContext, record: &ApprovalRecord) -> Approval {
    let approver = record.approver.as_ref();
    let approver = approver.filter(|_| !has_void_approval(call, record));
    Approval {
        approval_id: Bytes::copy_from_slice(&record.approval_id),
        proposer: record.proposer.clone(),
        message: record.message.clone(),
        resource: record.resource.clone(),
        request_sha256: Bytes::copy_from_slice(&record.request_sha256),
        target_revision: record.target_revision,
        expires_ms: record.expires_ms,
        approver: approver.map_or_else(String::new, |approver| approver.id.clone()),
    }
}

/// Reads the id of an approval.
///
/// # Errors
/// INVALID_ARGUMENT.
pub(super) fn parse_id(bytes: &[u8]) -> Result<ApprovalId, ApiError> {
    ApprovalId::try_from(bytes).map_err(|_| ApiError::invalid("the id of an approval has 16 bytes"))
}

async fn authorize(call: &RequestContext, verb: &str, resource: &str) -> Result<(), ApiError> {
    let record = call.record(verb, resource);
    call.authorize_read(record, Action::ReadApprovals).await
}
