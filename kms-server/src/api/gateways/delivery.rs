//! ReportDelivery: a gateway reports whether the traffic of its routes arrives (ADR 0111).

use std::time::Duration;

use routes::delivery::{DeliveryQuery, DeliveryReport, Partner, QUERY_DEVICES_MAX};
use ward_proto::v1::{ReportDeliveryRequest, ReportDeliveryResponse};

use crate::api::context::NodeContext;
use crate::api::delivery_reports;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::delivery::{Received, does_better};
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
    let report: DeliveryReport = request.report.unwrap_or_default().into();
    let has_floating_address = !report.own_addresses.is_empty();
    let own = has_floating_address.then(|| Received {
        gateway: id.to_owned(),
        age: Duration::ZERO,
        report: report.clone(),
    });
    node.deliveries.store(id, report, now);

    let role = node
        .replica
        .read(|index| index.gateway(id).map(|it| it.role));
    let mut checks = node.service_checks.recent(now);
    checks.retain(|_| role == Some(GatewayRole::Core));

    let partners = match own {
        Some(own) => partners_of(node, &own).await,
        None => Vec::new(),
    };

    Ok(ReportDeliveryResponse {
        service_checks: checks.into_iter().map(Into::into).collect(),
        partners: partners.into_iter().map(Into::into).collect(),
    })
}

/// The other members of the caller's group that have a floating address.
async fn partners_of(node: &NodeContext, own: &Received) -> Vec<Partner> {
    let id = own.gateway.as_str();
    let mut gateways = node
        .replica
        .read(|index| index.edges_named(index.group_of(id).unwrap_or(id)));
    gateways.retain(|other| other != id);
    if gateways.is_empty() {
        return Vec::new();
    }

    // The report lists life support and other problems first.
    let failing = own.report.routes.iter().filter(|it| it.has_failure());
    let query = DeliveryQuery {
        devices: failing
            .map(|it| it.device.clone())
            .take(QUERY_DEVICES_MAX)
            .collect(),
        gateways,
        ..DeliveryQuery::default()
    };

    let mut received = delivery_reports::at_all_nodes(node, &query).await;
    received.sort_by(|one, other| (&one.gateway, one.age).cmp(&(&other.gateway, other.age)));
    received.dedup_by(|older, newer| older.gateway == newer.gateway);
    received.retain(|it| !it.report.own_addresses.is_empty());
    received.truncate(PARTNERS_MAX);

    let partner = |received: Received| Partner {
        does_better: does_better(&received, own),
        own_addresses: received.report.own_addresses,
        probed_ports: received.report.probed_ports,
    };
    received.into_iter().map(partner).collect()
}

const PARTNERS_MAX: usize = 3;
