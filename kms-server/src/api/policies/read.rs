//! ListPolicies and DescribePolicy: the policies that the hospital has added.

use ward_proto::admin::v1::{
    DescribePolicyRequest, DescribePolicyResponse, ListPoliciesRequest, ListPoliciesResponse,
    Policy,
};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::policy_refresh::refresh;
use crate::api::request::RequestContext;
use crate::policy::Action;
use crate::state::{RecordPath, Refusal};

pub(crate) async fn list(
    call: &RequestContext,
    _: ListPoliciesRequest,
) -> Result<ListPoliciesResponse, ApiError> {
    authorize(call, "ListPolicies", "cluster").await?;
    let applied = convert::applied(call.node.replica.applied_index());
    let policies = call.node.replica.read(|index| {
        let policies = index.policies().map(|policy| Policy {
            policy_id: policy.policy_id.clone(),
            revision: policy.revision,
            text: String::new(),
            ends_ms: index.policy_end(&policy.policy_id).unwrap_or_default(),
        });
        policies.collect()
    });
    refresh(&call.node)?;
    let warnings = call.node.policies.with_current(|set| {
        let unreadable = set.unreadable();
        let warnings = unreadable.map(|(policy, why)| {
            format!(
                "{policy} cannot be read, and forbids all that it may have forbidden: replace or \
                 delete it ({why})"
            )
        });
        warnings.collect()
    });
    Ok(ListPoliciesResponse {
        policies,
        applied,
        warnings,
    })
}

pub(crate) async fn describe(
    call: &RequestContext,
    request: DescribePolicyRequest,
) -> Result<DescribePolicyResponse, ApiError> {
    authorize(call, "DescribePolicy", &request.policy_id).await?;
    let applied = convert::applied(call.node.replica.applied_index());
    let (stored, ends_ms) = call.node.replica.read(|index| {
        let id = &request.policy_id;
        (index.policy(id).cloned(), index.policy_end(id))
    });
    let stored = stored.ok_or(Refusal::PolicyNotFound)?;
    let path = RecordPath::policy(&stored.policy_id);
    let text = call.node.crypto.open_record(&path, &stored.sealed)?;
    let text = std::str::from_utf8(text.expose())
        .map_err(|_| ApiError::internal("a stored policy is not text"))?;
    Ok(DescribePolicyResponse {
        policy: Some(Policy {
            policy_id: stored.policy_id,
            revision: stored.revision,
            text: text.to_owned(),
            ends_ms: ends_ms.unwrap_or_default(),
        }),
        applied,
    })
}

/// Checks that the caller may read policies, and records the request.
pub(super) async fn authorize(
    call: &RequestContext,
    verb: &str,
    resource: &str,
) -> Result<(), ApiError> {
    let record = call.record(verb, resource);
    call.authorize_read(record, Action::ReadPolicies).await
}
