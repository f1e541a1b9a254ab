//! Authorizes a request that policies can tell from the usual one of its action, and says so where
//! only that difference is refused.

use common::reason::Reason;

use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::policy::{Action, Authorized, RequestAttributes, Resource};

/// Decides a request on the cluster by its `actual` attributes.
///
/// # Errors
/// As [`RequestContext::authorize`]; with the message `advice` if the `usual` ones are not denied.
pub(super) fn authorize(
    call: &RequestContext,
    action: Action,
    [actual, usual]: [RequestAttributes<'_>; 2],
    advice: &'static str,
) -> Result<Authorized, ApiError> {
    let is_denied = |error: &ApiError| error.reason == Reason::Denied;
    let decided = call.authorize(action, Resource::Cluster, actual);
    decided.map_err(|error| {
        let usual = call.authorize(action, Resource::Cluster, usual);
        if !is_denied(&error) || usual.as_ref().is_err_and(is_denied) {
            return error;
        }
        ApiError {
            denied_by: error.denied_by,
            ..ApiError::new(Reason::Denied, advice)
        }
    })
}
