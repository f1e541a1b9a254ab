//! ReportOrders: after a restore, a gateway reports the orders that it has from a former
//! generation.

use ward_proto::v1::{ReportOrdersRequest, ReportOrdersResponse};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;

/// Serves ReportOrders.
pub(crate) async fn report(
    call: &RequestContext,
    _: ReportOrdersRequest,
) -> Result<ReportOrdersResponse, ApiError> {
    let applied = convert::applied(call.barrier().await?.index());
    Ok(ReportOrdersResponse { applied })
}
