//! ListFileRoutes: the routes that gateways have reported of their own settings files.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use ward_proto::admin::v1::{GatewayFile, ListFileRoutesRequest, ListFileRoutesResponse};
use ward_proto::v1;

use crate::api::cluster::status::outages;
use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::api::route_entries::decode;
use crate::limits::PAGE_BYTES_MAX;
use crate::policy::Action;
use crate::state::{GatewayRole, Index};

pub(crate) async fn list(
    call: &RequestContext,
    request: ListFileRoutesRequest,
) -> Result<ListFileRoutesResponse, ApiError> {
    let action = Action::ReadRoutes;
    call.authorize_read(call.record(action.name(), "routes"), action)
        .await?;

    let absent = Box::pin(outages(&call.node)).await.absent;
    let replica = &call.node.replica;
    let applied = convert::applied(replica.applied_index());
    let page = replica.read(|index| page(index, &absent, &request))?;
    Ok(ListFileRoutesResponse { applied, ..page })
}

/// A token is the id of the page's first gateway.
fn page(
    index: &Index,
    absent: &BTreeSet<String>,
    request: &ListFileRoutesRequest,
) -> Result<ListFileRoutesResponse, ApiError> {
    let reports: BTreeMap<_, _> = index.all_gateway_settings().collect();
    let is_requested = |route: &v1::FileRoute| {
        request.device_id.is_empty() || route.device_id == request.device_id
    };

    let mut page = ListFileRoutesResponse::default();
    let mut bytes = 0;
    for gateway in index.gateways() {
        let id = &gateway.gateway_id;
        if *id < request.page_token || !index.is_active_gateway(id) {
            continue;
        }
        if bytes > PAGE_BYTES_MAX {
            page.next_page_token.clone_from(id);
            break;
        }

        let report = reports.get(id.as_str()).copied();
        let settings: v1::GatewaySettings = decode(report.unwrap_or_default())?;
        let routes = settings
            .routes
            .into_iter()
            .chain(settings.reverse_listeners);
        let file = GatewayFile {
            gateway_id: id.clone(),
            core: gateway.role == GatewayRole::Core,
            reported: report.is_some(),
            absent: absent.contains(id),
            one_machine: settings.one_machine,
            routes: routes.filter(is_requested).collect(),
        };

        bytes += file.encoded_len();
        page.files.push(file);
    }
    Ok(page)
}
