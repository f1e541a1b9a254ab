//! ListRoutes: routes and services, each with the gateways at which it is not in force.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use common::released_text::route_errors::RouteFault;
use prost::Message;
use ward_proto::admin::v1::{
    EntryStatus, GatewayError, GatewayRoutes, ListRoutesRequest, ListRoutesResponse, StoredRoute,
    StoredService,
};
use ward_proto::v1;

use super::reverse_table;
use crate::api::cluster::status::{Outages, outages};
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::api::route_entries::{decode, name_of};
use crate::api::{convert, member_scope};
use crate::limits::PAGE_BYTES_MAX;
use crate::policy::Action;
use crate::state::{EntryRecord, GatewayRecord, GatewayRole, Index, RouteKey};

pub(crate) async fn list(
    call: &RequestContext,
    request: ListRoutesRequest,
) -> Result<ListRoutesResponse, ApiError> {
    let action = Action::ReadRoutes;
    call.authorize_read(call.record(action.name(), "routes"), action)
        .await?;
    let outages = Box::pin(outages(&call.node)).await;
    let applied = convert::applied(call.node.replica.applied_index());
    let page = call
        .node
        .replica
        .read(|index| page(index, &outages, &request))?;
    Ok(ListRoutesResponse { applied, ..page })
}

/// Counts all entries by their state, for the cluster's status.
pub(super) fn counts(node: &NodeContext, outages: &Outages) -> Result<v1::RouteCounts, ApiError> {
    let mut counts = v1::RouteCounts::default();
    let mut request = ListRoutesRequest::default();
    loop {
        let listed = node.replica.read(|index| page(index, outages, &request))?;
        let services = listed.services.iter().map(|it| &it.status);
        let routes = listed.routes.iter().map(|it| &it.status);
        let reverse = listed.reverse_routes.iter().map(|it| &it.status);

        for entry in services.chain(routes).chain(reverse).flatten() {
            if !entry.errors.is_empty() {
                counts.failed += 1;
            } else if !entry.pending.is_empty() {
                counts.pending += 1;
            } else {
                counts.in_force += 1;
            }
        }

        if listed.next_page_token.is_empty() {
            return Ok(counts);
        }
        request.page_token = listed.next_page_token;
    }
}

fn page(
    index: &Index,
    outages: &Outages,
    request: &ListRoutesRequest,
) -> Result<ListRoutesResponse, ApiError> {
    let absent = &outages.absent;
    let is_selected = selection(request);
    let mut page = ListRoutesResponse::default();
    let mut services = BTreeMap::new();
    for (key, entry) in index.routes_of("") {
        let service: v1::Service = decode(&entry.message)?;
        let cores = cores_of(index, &service);
        if request.page_token.is_empty() {
            page.services.push(StoredService {
                service: Some(service),
                status: Some(status(index, absent, entry, entry.revision, &[key], &cores)),
            });
        }
        services.insert(key.service.as_str(), (key, entry.revision, cores));
    }
    if request.page_token.is_empty() {
        page.gateways = gateways(index).map(|it| report_of(index, it)).collect();
        page.groups = member_scope::groups(index);
        page.reverse_routes =
            reverse_table::listed(index, &request.device_id, &is_selected, |key, entry, at| {
                status(index, absent, entry, entry.revision, &[key], at)
            })?;
    }
    // A token is the key of the page's first route.
    let token = request.page_token.split_once('/');
    let (device_id, service) = token.unwrap_or((&request.device_id, ""));
    let first = RouteKey {
        device_id: device_id.to_owned(),
        service: service.to_owned(),
    };
    let routes = index
        .route_entries(first)
        .filter(|(key, _)| !key.is_service());
    let is_requested =
        |key: &RouteKey| request.device_id.is_empty() || key.device_id == request.device_id;
    let mut bytes = page.encoded_len();
    let routes = routes.take_while(|(key, _)| is_requested(key));
    for (key, entry) in routes.filter(|(key, entry)| is_selected(key, entry)) {
        if bytes > PAGE_BYTES_MAX {
            page.next_page_token = format!("{}/{}", key.device_id, key.service);
            break;
        }
        let service = services.get(key.service.as_str());
        let (service, revision, cores) =
            service.ok_or_else(|| ApiError::internal("a stored route has no service"))?;
        let concerned = [&index.edges_named(&entry.edge)[..], cores].concat();
        let revision = entry.revision.max(*revision);

        let route: v1::Route = decode(&entry.message)?;
        let mut status = status(index, absent, entry, revision, &[key, service], &concerned);
        status
            .errors
            .extend(address_error(outages, &route, &concerned));

        let route = StoredRoute {
            route: Some(route),
            status: Some(status),
        };
        bytes += route.encoded_len();
        page.routes.push(route);
    }
    Ok(page)
}

/// Whether a route has one of the requested devices and edges.
fn selection(request: &ListRoutesRequest) -> impl Fn(&RouteKey, &EntryRecord) -> bool {
    let device_ids = BTreeSet::from_iter(&request.device_ids);
    let edges = BTreeSet::from_iter(&request.edges);

    move |key, entry| {
        (device_ids.is_empty() || device_ids.contains(&key.device_id))
            && (edges.is_empty() || edges.contains(&entry.edge))
    }
}

/// The error of a route that listens on a floating address which none of its gateways has.
fn address_error(
    outages: &Outages,
    route: &v1::Route,
    gateways: &[String],
) -> Option<GatewayError> {
    let address = route.listen.parse::<SocketAddr>().ok()?.ip();
    let is_unassigned = gateways
        .iter()
        .any(|id| outages.unassigned.contains(id, address));

    is_unassigned.then(|| GatewayError {
        gateway_id: String::new(),
        message: RouteFault::AddressUnassigned.message(&format!(
            " {address}; check keepalived and the cables at the hosts of {}",
            route.edge
        )),
    })
}

/// How far the other ends of routes have applied them, for a gateway that has `known_revision`.
/// A core gets those of all services: one of its own routes may have been led to another.
pub(super) fn changing_routes(
    index: &Index,
    gateway_id: &str,
    known_revision: u64,
) -> Result<Vec<v1::ChangingRoute>, ApiError> {
    let is_core = index
        .gateway(gateway_id)
        .is_some_and(|it| it.role == GatewayRole::Core);
    // A handover follows the reports alone: a gateway without a lease may still forward.
    let absent = BTreeSet::new();
    let mut services = BTreeMap::new();
    let mut changing = Vec::new();
    for (key, entry) in index.route_entries_of(gateway_id) {
        if key.is_service() {
            let cores = cores_of(index, &decode(&entry.message)?);
            services.insert(&key.service, (key, entry.revision, cores));
            continue;
        }
        let Some((service, revision, cores)) = services.get(&key.service) else {
            continue;
        };
        let others = if is_core {
            index.edges_named(&entry.edge)
        } else {
            cores.clone()
        };
        let revision = entry.revision.max(*revision);
        let EntryStatus {
            pending, errors, ..
        } = status(index, &absent, entry, revision, &[key, service], &others);
        // Any member of a group may be the active one, so a core waits for all of them.
        let is_awaited = is_core && !pending.is_empty();
        let has_it = |id: &&String| {
            !is_awaited && !pending.contains(id) && errors.iter().all(|it| it.gateway_id != **id)
        };
        if !pending.is_empty() || !errors.is_empty() || (is_core && revision > known_revision) {
            changing.push(v1::ChangingRoute {
                entry: Some(name_of(key)),
                revision,
                in_force_at: others.iter().filter(has_it).cloned().collect(),
                pending: !pending.is_empty(),
            });
        }
    }
    Ok(changing)
}

/// The cores that must apply a service; an empty id where there is none.
fn cores_of(index: &Index, service: &v1::Service) -> Vec<String> {
    if !service.cores.is_empty() {
        return service.cores.clone();
    }
    let cores = index.cores().filter(|id| index.is_active_gateway(id));
    let cores: Vec<_> = cores.map(str::to_owned).collect();
    if cores.is_empty() {
        vec![String::new()]
    } else {
        cores
    }
}

/// An entry is in force at a gateway that has reported `revision` and no error for any of `keys`,
/// unless the gateway is `absent`.
fn status(
    index: &Index,
    absent: &BTreeSet<String>,
    entry: &EntryRecord,
    revision: u64,
    keys: &[&RouteKey],
    gateways: &[String],
) -> EntryStatus {
    let mut status = EntryStatus {
        revision: entry.revision,
        changed_ms: entry.changed_ms,
        changed_by: entry.by.clone(),
        ..EntryStatus::default()
    };
    for gateway_id in gateways {
        let report = index.route_report(gateway_id);
        let report = report.filter(|report| report.revision >= revision);
        let reported =
            report.and_then(|it| keys.iter().find_map(|key| Some((*key, it.error(key)?))));
        let message = match (reported, report) {
            _ if gateway_id.is_empty() => "no core gateway has announced itself; start one",
            _ if !index.is_active_gateway(gateway_id) => "this gateway is revoked",
            _ if is_unassigned_at_member(index, gateway_id, keys) => {
                "a member serves only devices that are assigned to its group; assign this one with \
                 `ward device move DEVICE --gateway GROUP`"
            }
            (Some((key, message)), _) if !is_waiting(index, gateway_id, key) => message,
            (None, Some(report)) if report.bounds.is_empty() => {
                "its gateway.toml has no `[bounds]`, so it takes no routes from the cluster"
            }
            (None, Some(report)) if !report.more_errors && !absent.contains(gateway_id) => continue,
            (_, _) => {
                status.pending.push(gateway_id.clone());
                continue;
            }
        };
        status.errors.push(GatewayError {
            gateway_id: gateway_id.clone(),
            message: message.to_owned(),
        });
    }
    status
}

fn is_unassigned_at_member(index: &Index, gateway_id: &str, keys: &[&RouteKey]) -> bool {
    let mut devices = keys.iter().filter_map(|key| index.device(&key.device_id));
    index.group_of(gateway_id).is_some() && devices.any(|device| device.gateway.is_empty())
}

fn is_waiting(index: &Index, gateway_id: &str, key: &RouteKey) -> bool {
    let progress = index.route_progress(gateway_id);
    progress.is_some_and(|it| it.waiting.binary_search(key).is_ok())
}

fn report_of(index: &Index, gateway: &GatewayRecord) -> GatewayRoutes {
    let report = index.route_report(&gateway.gateway_id);
    let flows = |(key, count): &(RouteKey, u32)| v1::OutdatedFlows {
        entry: Some(name_of(key)),
        count: *count,
    };
    let progress = index.route_progress(&gateway.gateway_id);
    // A member does not report the changes of others: with its own, it has applied them all.
    let is_current = |revision: u64| revision >= index.routes_revision_of(&gateway.gateway_id);
    let revision = report.map(|report| {
        if is_current(report.revision) {
            index.routes_revision()
        } else {
            report.revision
        }
    });
    GatewayRoutes {
        gateway_id: gateway.gateway_id.clone(),
        core: gateway.role == GatewayRole::Core,
        revision,
        bounds: report.map(|it| it.bounds.clone()).unwrap_or_default(),
        progress: progress.map(|progress| v1::RouteProgress {
            waiting: progress.waiting.iter().map(name_of).collect(),
            outdated_flows: progress.outdated_flows.iter().map(flows).collect(),
        }),
    }
}

/// The gateways that have announced themselves and are not revoked.
fn gateways(index: &Index) -> impl Iterator<Item = &GatewayRecord> {
    let all = index.gateways();
    all.filter(|gateway| index.is_active_gateway(&gateway.gateway_id))
}
