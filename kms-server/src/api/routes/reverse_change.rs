//! ChangeReverseRoute.

use std::collections::BTreeMap;

use common::error::Error;
use common::reason::Reason;
use envelope::id::KeyId;
use prost::Message;
use routes::{EntryName, ReverseRoute};
use ward_proto::admin::v1::{
    ChangeReverseRouteRequest, ChangeReverseRouteResponse, EnrollDeviceRequest,
};
use ward_proto::v1;

use super::change::finish;
use super::{contained, reverse_check};
use crate::api::devices::changes::decide_enrollment;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, propose};
use crate::api::request::RequestContext;
use crate::api::route_entries::{Entries, checked_key, describe_reverse, key_of, name_of};
use crate::policy::{Action, Authorized, Resource, SpecialCase};
use crate::state::commands::{ChangeReverseRoute, ChangedEntry, Command};
use crate::state::{ContainLevel, Index, RouteKey};

/// Serves ChangeReverseRoute. The audit log gets the route before and after.
pub(crate) async fn change(
    call: &RequestContext,
    request: ChangeReverseRouteRequest,
) -> Result<ChangeReverseRouteResponse, ApiError> {
    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;
    let mut record = call.record(VERB, "routes");
    record.count = 1;
    let mut text = String::new();
    let made = {
        // Each change is checked against all routes, so concurrent ones would all conflict.
        let _alone = call.node.route_changes.lock().await;
        let decide = |_barrier: &_| decide(call, &request, &mut text);
        propose(call, &intent, OnConflict::Retry, &mut record, decide).await
    };
    let changed = finish(call, record, made, &text).await?;
    Ok(ChangeReverseRouteResponse {
        revision: changed.revision,
        enrolled: changed.enrolled,
        applied: changed.applied,
    })
}

/// What the state says of a change that it permits.
struct Plan {
    /// The revision of all routes that it was checked against.
    revision: u64,
    before: Option<ReverseRoute>,
    is_enrolled: bool,
    /// The contained devices that it concerns, each with how.
    contained: BTreeMap<String, String>,
}

/// Authorizes and checks the change; `text` becomes its description.
fn decide(
    call: &RequestContext,
    request: &ChangeReverseRouteRequest,
    text: &mut String,
) -> Result<(Authorized, Command), ApiError> {
    let facts = SpecialCase::Removal.attributes_if(request.route.is_none());
    let authorized = call.authorize(Action::PutReverseRoutes, Resource::Cluster, facts)?;
    let (key, after) = read(request)?;
    let replica = &call.node.replica;
    let expected = request.expected_revision;
    let plan = replica.read(|index| Plan::new(index, &key, after.as_ref(), expected))?;
    let before = plan.before.iter().map(|it| describe_reverse('-', it));
    *text = before
        .chain(after.iter().map(|it| describe_reverse('+', it)))
        .collect();
    for (device_id, why) in &plan.contained {
        contained::authorize(call, device_id, why)?;
    }
    let mut command = ChangeReverseRoute {
        checked_revision: plan.revision,
        entry: ChangedEntry {
            key,
            edge: String::new(),
            message: Vec::new(),
        },
        enroll: None,
        by: call.caller.id.to_string(),
    };
    if let Some(route) = after {
        let mut message = v1::ReverseRoute::from(&route);
        command.entry.edge = std::mem::take(&mut message.edge);
        command.entry.message = message.encode_to_vec();
        if !plan.is_enrolled {
            let request = EnrollDeviceRequest {
                device_id: route.device,
                gateway: route.edge,
                ..EnrollDeviceRequest::default()
            };
            command.enroll = Some(decide_enrollment(call, &request, KeyId::random())?.1);
        }
    }
    Ok((authorized, Command::ChangeReverseRoute(Box::new(command))))
}

/// The route's key, and the route unless it is removed.
fn read(request: &ChangeReverseRouteRequest) -> Result<(RouteKey, Option<ReverseRoute>), ApiError> {
    match (request.route.clone(), request.remove.clone()) {
        (Some(route), None) => {
            let route = ReverseRoute::try_from(route).map_err(ApiError::invalid)?;
            let checked = routes::check::reverse_route(&route);
            checked.map_err(|error| ApiError::invalid(error.to_string()))?;
            Ok((key_of(&route.name()), Some(route)))
        }
        (None, Some(name)) => {
            let key = checked_key(name).map(|key| (key, None));
            key.ok_or_else(|| ApiError::invalid("name the route by its device and its service"))
        }
        (Some(_), Some(_)) | (None, None) => {
            Err(ApiError::invalid("give either `route` or `remove`"))
        }
    }
}

impl Plan {
    fn new(
        index: &Index,
        key: &RouteKey,
        after: Option<&ReverseRoute>,
        expected_revision: Option<u64>,
    ) -> Result<Self, ApiError> {
        let name = EntryName::from(name_of(key));
        let revision = index.reverse_route(key).map_or(0, |it| it.revision);
        if expected_revision.is_some_and(|expected| expected != revision) {
            let message = format!("reverse {name} has changed meanwhile; look at it, then repeat");
            return Err(ApiError::new(Reason::Conflict, message));
        }
        let mut others = Entries::of(index)?;
        let before = others.reverse_routes.remove(key);
        let checked = match (after, &before) {
            (Some(route), _) => reverse_check::check(index, &others, route),
            (None, Some(_)) => Ok(()),
            (None, None) => Err(Error::invalid("the cluster has none of this name")),
        };
        checked.map_err(|error| ApiError::invalid(format!("reverse {name}: {error}")))?;
        let former_ip = before.as_ref().map(|route| route.target.ip());
        let mut contained = after
            .filter(|route| Some(route.target.ip()) != former_ip)
            .map(|route| reverse_check::contained_at_target(index, &others, route))
            .unwrap_or_default();
        if index.containment(&key.device_id).level != ContainLevel::None {
            let why = "this changes its reverse route".to_owned();
            contained.insert(key.device_id.clone(), why);
        }
        Ok(Self {
            revision: index.routes_revision(),
            before,
            is_enrolled: index.device(&key.device_id).is_some(),
            contained,
        })
    }
}

const VERB: &str = "ChangeReverseRoute";
