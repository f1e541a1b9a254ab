//! The reverse routes in a gateway's table, in its report, and in the list for operators.

use routes::REPORTED_ERRORS_MAX;
use ward_proto::admin::v1::{EntryStatus, StoredReverseRoute};
use ward_proto::v1;

use crate::api::error::ApiError;
use crate::api::route_entries::reverse_message;
use crate::state::{EntryRecord, Index, ReportedError, RouteKey, RouteReportRecord};

/// For an edge those that it serves, and for a core those that it listens for.
pub(super) fn of_gateway(
    index: &Index,
    gateway_id: &str,
) -> Result<Vec<v1::ReverseRoute>, ApiError> {
    if index.group_of(gateway_id).is_some() {
        let own = index.reverse_routes_served_by(gateway_id);
        return own.into_iter().map(reverse_message).collect();
    }
    let mut routes = Vec::new();
    for (_, entry) in index.reverse_routes(None) {
        let route = reverse_message(entry)?;
        let listens = route.listeners.iter().any(|it| it.core == gateway_id);
        if listens || index.serves(gateway_id, &entry.edge) {
            routes.push(route);
        }
    }
    Ok(routes)
}

/// Adds an error for each reverse route of a gateway that has ignored them. Without it they would
/// count as in force.
pub(super) fn add_upgrade_errors(
    index: &Index,
    gateway_id: &str,
    report: &mut RouteReportRecord,
) -> Result<(), ApiError> {
    let routes = of_gateway(index, gateway_id)?.into_iter();
    report.errors.extend(routes.map(|route| ReportedError {
        entry: RouteKey {
            device_id: route.device_id,
            service: route.service,
        },
        message: UPGRADE.to_owned(),
    }));
    report.more_errors |= report.errors.len() > REPORTED_ERRORS_MAX;
    report.errors.truncate(REPORTED_ERRORS_MAX);
    report
        .errors
        .sort_by(|one, other| one.entry.cmp(&other.entry));
    Ok(())
}

/// The selected ones of a device, or of all for an empty id. `status` decides on a route at these
/// gateways.
pub(super) fn listed(
    index: &Index,
    device_id: &str,
    is_selected: impl Fn(&RouteKey, &EntryRecord) -> bool,
    status: impl Fn(&RouteKey, &EntryRecord, &[String]) -> EntryStatus,
) -> Result<Vec<StoredReverseRoute>, ApiError> {
    let mut routes = Vec::new();
    for (key, entry) in index.reverse_routes((!device_id.is_empty()).then_some(device_id)) {
        if !is_selected(key, entry) {
            continue;
        }

        let route = reverse_message(entry)?;
        let mut gateways = index.edges_named(&entry.edge);
        // A group without members must not count as having applied it.
        if gateways.is_empty() {
            gateways.push(entry.edge.clone());
        }
        gateways.extend(route.listeners.iter().map(|it| it.core.clone()));
        routes.push(StoredReverseRoute {
            route: Some(route),
            status: Some(status(key, entry, &gateways)),
            gateways,
        });
    }
    Ok(routes)
}

const UPGRADE: &str = "its version takes no reverse routes from the cluster; upgrade it";
