//! GetRouteTable and ReportRoutes: how gateways follow routes and services. Reading leaves no audit
//! record: each gateway does it every second.

use std::collections::BTreeSet;
use std::time::Duration;

use routes::{MESSAGE_BYTES_MAX, REPORTED_ERRORS_MAX, ROUTES_MAX};
use tokio::sync::broadcast::error::RecvError;
use ward_proto::v1::{
    self, GetRouteTableRequest, GetRouteTableResponse, ReportRoutesRequest, ReportRoutesResponse,
};

use super::list::changing_routes;
use super::reverse_table;
use crate::api::error::ApiError;
use crate::api::forwarded_write::{ForwardedCaller, ForwardedWrite};
use crate::api::propose::{OnConflict, WriteIntent, execute_for_cluster};
use crate::api::request::RequestContext;
use crate::api::rewraps::report::authorize_gateway;
use crate::api::route_entries::{checked_key, decode, name_of};
use crate::api::{convert, forward};
use crate::limits::{REPORTED_BOUNDS_MAX, ROUTE_WAIT_MAX};
use crate::policy::Action;
use crate::state::commands::{Command, ReportRouteProgress, ReportRoutes};
use crate::state::{
    Event, FORMAT_ROUTE_PROGRESS, FORMAT_ROUTES, GatewayRole, Index, Refusal, ReportedError,
    RouteKey, RouteProgressRecord, RouteReportRecord,
};

pub(crate) async fn table(
    call: &RequestContext,
    request: GetRouteTableRequest,
) -> Result<GetRouteTableResponse, ApiError> {
    let replica = &call.node.replica;
    authorize_gateway(call, Action::FollowRoutes).await?;
    let gateway_id = call.caller.id.id();
    let mut changes = replica.changes_of(gateway_id);
    let is_known =
        |index: &Index| request.known_revision == Some(index.routes_revision_of(gateway_id));
    let changed = async {
        while replica.read(is_known) {
            loop {
                match changes.recv().await.map(|change| change.event) {
                    Ok(Event::Routes | Event::GroupRoutes(_) | Event::Everything)
                    | Err(RecvError::Lagged(_)) => break,
                    Ok(_) => {}
                    Err(RecvError::Closed) => return,
                }
            }
        }
    };
    let wait = Duration::from_millis(request.wait_ms.into()).min(ROUTE_WAIT_MAX);
    // Without a change, the response has the known revision.
    drop(tokio::time::timeout(wait, changed).await);
    call.check_caller()?;
    let applied = convert::applied(replica.applied_index());
    replica.read(|index| {
        let (routes, services) = if is_known(index) {
            Default::default()
        } else {
            entries_of(index, call.caller.id.id())?
        };
        let reverse_routes = if is_known(index) {
            Vec::new()
        } else {
            reverse_table::of_gateway(index, call.caller.id.id())?
        };
        // An edge that waits for its cores must be able to report that.
        let has_changing = index.format_version() >= FORMAT_ROUTE_PROGRESS
            && (request.with_changing || !is_known(index));
        let known = request.known_revision.unwrap_or(u64::MAX);
        let changing = if has_changing {
            changing_routes(index, call.caller.id.id(), known)?
        } else {
            Vec::new()
        };
        Ok(GetRouteTableResponse {
            changing,
            end_flows: flows_to_end(index, gateway_id, known),
            revision: index.routes_revision_of(gateway_id),
            routes,
            services,
            reverse_routes,
            applied,
        })
    })
}

/// The entries of the orders to end flows that came after the `known` revision.
fn flows_to_end(index: &Index, gateway_id: &str, known: u64) -> Vec<v1::EntryName> {
    if known >= index.routes_revision_of(gateway_id) {
        return Vec::new();
    }
    let is_member = index.group_of(gateway_id).is_some();
    let own = is_member.then(|| index.route_entries_of(gateway_id));
    let uses = |key: &RouteKey| {
        own.as_ref()
            .is_none_or(|own| own.iter().any(|it| it.0 == key))
    };
    let is_concerned = |key: &RouteKey| {
        (key.is_service() && uses(key))
            || index.sees(gateway_id, &key.device_id)
            || index
                .gateways_with_outdated_flows(key)
                .contains(&gateway_id)
    };
    let orders = index.flow_end_orders().iter();
    let orders = orders.filter(|(key, revision)| *revision > known && is_concerned(key));
    orders.map(|(key, _)| name_of(key)).collect()
}

/// An edge learns only its own routes and their services.
fn entries_of(
    index: &Index,
    gateway_id: &str,
) -> Result<(Vec<v1::Route>, Vec<v1::Service>), ApiError> {
    let role = index.gateway(gateway_id).map(|gateway| gateway.role);
    let is_core = role == Some(GatewayRole::Core);
    let entries = index.route_entries_of(gateway_id);
    let services = entries.iter().filter(|(key, _)| key.is_service());
    let services = services.map(|(_, it)| decode(&it.message));
    let mut services = services.collect::<Result<Vec<v1::Service>, _>>()?;
    if is_core {
        services.retain(|it| it.cores.is_empty() || it.cores.iter().any(|core| core == gateway_id));
    }
    let names: BTreeSet<_> = services.iter().map(|it| it.name.clone()).collect();
    let routes = entries
        .iter()
        .filter(|(key, _)| !key.is_service() && names.contains(&key.service));
    let routes = routes.map(|(_, route)| decode(&route.message));
    let routes = routes.collect::<Result<Vec<v1::Route>, _>>()?;
    Ok((routes, services))
}

/// Serves ReportRoutes. A report that is stored already is not written again.
pub(crate) async fn report(
    call: &RequestContext,
    mut request: ReportRoutesRequest,
) -> Result<ReportRoutesResponse, ApiError> {
    authorize_gateway(call, Action::FollowRoutes).await?;
    let replica = &call.node.replica;
    let gateway_id = call.caller.id.id();
    let format = replica.read(|index| index.format_version());
    let progress = request
        .progress
        .take_if(|_| format >= FORMAT_ROUTE_PROGRESS);
    let progress = progress.map(|progress| read_progress(request.revision, progress));
    let knows_reverse_routes = request.knows_reverse_routes;
    let mut report = read(request)?;
    if !knows_reverse_routes {
        replica.read(|index| reverse_table::add_upgrade_errors(index, gateway_id, &mut report))?;
    }
    let is_stored = replica.read(|index| {
        index.route_report(gateway_id) == Some(&report)
            && (progress.is_none() || index.route_progress(gateway_id) == progress.as_ref())
    });
    // An older leader could not read the forwarded write.
    if format < FORMAT_ROUTES {
        return Err(Refusal::FormatNewer.into());
    }
    let index = if is_stored {
        replica.applied_index()
    } else {
        let caller = ForwardedCaller::of(&call.caller, call.peer);
        let write = match progress {
            Some(progress) => ForwardedWrite::ReportRouteProgress(caller, report, progress),
            None => ForwardedWrite::ReportRoutes(caller, report),
        };
        forward::to_leader(&call.node, write).await?.1
    };
    Ok(ReportRoutesResponse {
        applied: convert::applied(index),
    })
}

/// Records a report, on the leader.
///
/// # Errors
/// DENIED for callers that are not gateways; CONFLICT for a revision that does not exist yet.
pub(crate) async fn on_leader(
    call: &RequestContext,
    report: RouteReportRecord,
    progress: Option<RouteProgressRecord>,
) -> Result<u64, ApiError> {
    let gateway_id = call.caller.id.id().to_owned();
    let mut record = call.record("ReportRoutes", &gateway_id);
    record.order = Some(format!(
        "revision={} errors={}",
        report.revision,
        report.errors.len()
    ));
    let routes = ReportRoutes { gateway_id, report };
    let command = match progress {
        Some(progress) => {
            Command::ReportRouteProgress(Box::new(ReportRouteProgress { routes, progress }))
        }
        None => Command::ReportRoutes(Box::new(routes)),
    };
    let intent = WriteIntent::repeatable();
    let action = Action::FollowRoutes;
    let made =
        execute_for_cluster(call, &intent, OnConflict::Refuse, record, action, command).await?;
    Ok(made.index)
}

fn read(request: ReportRoutesRequest) -> Result<RouteReportRecord, ApiError> {
    let errors = request.errors.into_iter().map(|error| {
        Some(ReportedError {
            entry: checked_key(error.entry?)?,
            message: printable(&error.message),
        })
    });
    let errors: Option<Vec<_>> = errors.collect();
    let mut errors = errors
        .filter(|errors| errors.len() <= REPORTED_ERRORS_MAX)
        .ok_or_else(|| {
            ApiError::invalid("a report has at most 1 000 errors, each of a route or service")
        })?;
    errors.sort_by(|one, other| one.entry.cmp(&other.entry));
    let bounds = request.bounds.iter().take(REPORTED_BOUNDS_MAX);
    Ok(RouteReportRecord {
        revision: request.revision,
        bounds: bounds.map(|text| printable(text)).collect(),
        errors,
        more_errors: request.more_errors,
    })
}

fn read_progress(revision: u64, progress: v1::RouteProgress) -> RouteProgressRecord {
    let waiting = progress.waiting.into_iter().take(REPORTED_ERRORS_MAX);
    let mut waiting: Vec<_> = waiting.filter_map(checked_key).collect();
    waiting.sort();
    let flows = progress.outdated_flows.into_iter().take(ROUTES_MAX);
    let flows = flows.filter_map(|it| Some((checked_key(it.entry?)?, it.count)));
    RouteProgressRecord {
        revision,
        waiting,
        outdated_flows: flows.collect(),
    }
}

/// A gateway's text as operators' terminals may show it.
fn printable(text: &str) -> String {
    let text = &text[..text.floor_char_boundary(MESSAGE_BYTES_MAX)];
    text.replace(char::is_control, " ")
}
