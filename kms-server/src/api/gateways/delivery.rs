//! ReportDelivery: a gateway reports whether the traffic of its routes arrives (ADR 0111).

use ward_proto::v1::{ReportDeliveryRequest, ReportDeliveryResponse};

use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::policy::Action;
use crate::state::GatewayRole;

/// Serves ReportDelivery. It changes and releases nothing, so it needs no read barrier, and only a
/// refusal leaves an audit record.
pub(crate) async fn report(
    call: &RequestContext,
    request: ReportDeliveryRequest,
) -> Result<ReportDeliveryResponse, ApiError> {
    let action = Action::FollowRoutes;
    if let Err(refused) = call.authorize_on_cluster(action) {
        let record = call.record(action.name(), "cluster");
        let (response, _durable) = call.finish(record, Err(refused)).await?;
        return Ok(response);
    }

    let node = &call.node;
    let id = call.caller.id.id();
    let now = sys::clock::monotonic();
    let report = request.report.unwrap_or_default().into();
    node.deliveries.store(id, report, now);

    let role = node
        .replica
        .read(|index| index.gateway(id).map(|it| it.role));
    let mut checks = node.service_checks.recent(now);
    checks.retain(|_| role == Some(GatewayRole::Core));

    let service_checks = checks.into_iter().map(Into::into).collect();
    Ok(ReportDeliveryResponse { service_checks })
}
