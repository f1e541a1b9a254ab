//! GetClusterStatus with the counts of routes, whose states depend on the rest of that status.

use ward_proto::v1::{GetClusterStatusRequest, GetClusterStatusResponse};

use super::list::counts;
use crate::api::cluster::status::{is_for_operations, outages_in, status};
use crate::api::documents::has_enforced_segments;
use crate::api::error::ApiError;
use crate::api::path_guard;
use crate::api::request::RequestContext;

/// A monitoring job can poll it without an audit record. The counts name nothing, and life support
/// is named only while it has no path.
pub(crate) async fn with_routes(
    call: &RequestContext,
    request: GetClusterStatusRequest,
) -> Result<GetClusterStatusResponse, ApiError> {
    let is_requested = request.with_security && !request.addresses_only;
    let mut response = status(call, request).await?;

    if is_requested && is_for_operations(call) {
        // The status must work when nothing else does. Without counts, the routes are unknown.
        let outages = outages_in(&call.node, &response);
        response.route_counts = counts(&call.node, &outages).ok();
        response.has_enforced_segments = has_enforced_segments(&call.node);
        response.path_fault = path_guard::status(&call.node).map(Into::into);
    }
    Ok(response)
}
