//! Plaintext orders: a policy that permits flows of a device without TLS. It takes two operators,
//! and its text has an end that gateways enforce (ADR 0040).

use routes::flow_policy::{PLAIN_ORDER_PREFIX, plain_order_id};
use ward_proto::admin::v1::PutPolicyRequest;

use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::policy::{Action, Authorized, PolicySet};
use crate::state::is_id;

/// The device of a plaintext order; none for any other policy. An order is the only policy in its
/// text, and its id follows from the device, so that operators find it to list and to end it.
///
/// # Errors
/// INVALID_ARGUMENT for an order with other policies or another id, and for another policy with the
/// id of an order.
pub(super) fn device(policy_id: &str, set: &PolicySet) -> Result<Option<String>, ApiError> {
    match &set.in_plain()[..] {
        [] if !is_order_id(policy_id) => Ok(None),
        [] => {
            let message = "a policy whose id begins with plain- orders plain text for a device: \
                           choose another id";
            Err(ApiError::invalid(message))
        }
        [device] if is_single_order(policy_id, device, set) => Ok(Some(device.clone())),
        _ => {
            let message = "an order for plain text is a single policy for one device, with an id \
                           derived from the device's: write `ward device allow-plaintext ID \
                           --for TIME --reason WHY`";
            Err(ApiError::invalid(message))
        }
    }
}

fn is_single_order(policy_id: &str, device: &str, set: &PolicySet) -> bool {
    set.added().count() == 1 && is_id(device) && plain_order_id(device) == policy_id
}

/// Whether the policy with this id is a plaintext order; [`device`] refuses the id for others.
pub(super) fn is_order_id(policy_id: &str) -> bool {
    policy_id.starts_with(PLAIN_ORDER_PREFIX)
}

/// The text of the order with its end. Gateways get the end as they get any change of policies, and
/// one that is cut off reads it in the text.
///
/// # Errors
/// INVALID_ARGUMENT without an end or with one that is too late, APPROVAL_REQUIRED without a second
/// operator.
pub(super) fn with_end(
    call: &RequestContext,
    request: &PutPolicyRequest,
    device: &str,
) -> Result<(Authorized, String), ApiError> {
    if !(1..=TTL_MS_MAX).contains(&request.ttl_ms) {
        let message = "an order for plain text must expire within 24 hours: set its duration";
        return Err(ApiError::invalid(message));
    }
    let authorized = call.authorize_on_cluster(Action::OrderPlain)?;
    let ends_ms = call.now_ms().saturating_add(request.ttl_ms);
    let Some(ends) = common::time::timestamp(ends_ms) else {
        return Err(ApiError::internal("the cluster's clock is out of range"));
    };
    let text = format!(
        "{}\n// Added by the cluster:\n@id(\"{}:ends\")\nforbid (principal == \
         Ward::Device::\"{device}\", action == Ward::Action::\"ConnectPlain\", resource)\nwhen {{ \
         context.now >= datetime(\"{ends:.3}\") }};\n",
        request.text, request.policy_id
    );
    Ok((authorized, text))
}

const TTL_MS_MAX: u64 = 24 * 60 * 60 * 1_000;
