//! The transparent routes on which a device passes its edge, as the edges report them. No
//! containment order reaches those connections (ADR 0030).

use std::collections::BTreeSet;

use common::released_text::route_errors::RouteFault;
use routes::BYPASSED_WAIT;
use ward_proto::admin::v1::BypassedRoute;

use crate::containment::Pending;
use crate::state::{GatewayRole, Index, RouteReportRecord};

/// Those of the edges that may serve the device.
pub(super) fn routes(index: &Index, device_id: &str) -> Vec<BypassedRoute> {
    let assigned = index.device(device_id).map_or("", |device| &device.gateway);
    let mut routes = Vec::new();
    let ids = index.ungrouped_gateways();
    let ids: BTreeSet<_> = ids.chain(index.members_named(assigned)).collect();
    for id in ids {
        if index
            .gateway(id)
            .is_some_and(|it| it.role == GatewayRole::Edge)
            && index.may_connect(id, assigned)
            && index.is_active_gateway(id)
            && let Some(report) = index.route_report(id)
        {
            routes.extend(
                services(report, device_id)
                    .into_iter()
                    .map(|service| BypassedRoute {
                        gateway_id: id.to_owned(),
                        service,
                    }),
            );
        }
    }
    routes
}

/// Adds the edges of such routes to the gateways that an order waits for.
pub(super) fn add_edges(index: &Index, device_id: &str, pending: &mut Vec<Pending>) {
    for route in routes(index, device_id) {
        pending.retain(|gateway| gateway.gateway_id != route.gateway_id);
        pending.push(Pending {
            gateway_id: route.gateway_id,
            remaining: BYPASSED_WAIT,
        });
    }
}

/// An empty name if the report was cut, and may have left out a route of the device.
fn services(report: &RouteReportRecord, device_id: &str) -> Vec<String> {
    let errors = report.errors.iter();
    let mut bypassed = errors.filter(|error| {
        RouteFault::from_message(&error.message) == Some(RouteFault::NoFirewallRules)
    });
    let own = bypassed
        .clone()
        .filter(|error| error.entry.device_id == device_id);
    let own: Vec<_> = own.map(|error| error.entry.service.clone()).collect();
    if own.is_empty() && report.more_errors && bypassed.next().is_some() {
        return vec![String::new()];
    }
    own
}
