//! Finds the changes of routes that could let a contained device through under another id. They
//! need the permission to release it.

use std::collections::{BTreeMap, BTreeSet};

use common::reason::Reason;
use routes::{EntryError, EntryName, Route};
use ward_proto::v1;

use crate::api::devices::resource;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::api::route_entries::{decode, name_of, reverse_route};
use crate::policy::{Action, RequestAttributes};
use crate::state::commands::ChangedEntry;
use crate::state::{ContainLevel, Index, RouteKey};

/// Checks that the caller may release each contained device that these changes concern.
pub(super) fn check(call: &RequestContext, entries: &[ChangedEntry]) -> Result<(), ApiError> {
    for (device_id, (_, why)) in call.node.replica.read(|index| concerned(index, entries))? {
        authorize(call, &device_id, &why)?;
    }
    Ok(())
}

/// What [`check`] would deny. Only a caller who could learn that by trying it gets an answer.
pub(super) fn denied(
    call: &RequestContext,
    entries: &[ChangedEntry],
) -> Result<Vec<EntryError>, ApiError> {
    let mut errors = Vec::new();
    let may_change = call.authorize_on_cluster(Action::PutRoutes);
    if may_change.is_err_and(|error| error.reason == Reason::Denied) {
        return Ok(errors);
    }
    for (device_id, (entry, why)) in call.node.replica.read(|index| concerned(index, entries))? {
        if let Err(ApiError {
            reason: Reason::Denied,
            message,
            ..
        }) = authorize(call, &device_id, &why)
        {
            errors.push(EntryError { entry, message });
        }
    }
    Ok(errors)
}

/// Checks that the caller may release a contained device; `why` says how a change concerns it.
pub(super) fn authorize(call: &RequestContext, device_id: &str, why: &str) -> Result<(), ApiError> {
    let action = Action::ReleaseDevice;
    let device = resource::of(call, device_id);
    let Err(mut error) = call.authorize(action, device.as_resource(), RequestAttributes::None)
    else {
        return Ok(());
    };
    if error.reason == Reason::Denied {
        let replica = &call.node.replica;
        let level = match replica.read(|index| index.containment(device_id).level) {
            ContainLevel::Observe => "under observation",
            ContainLevel::Revoke => "revoked or retired",
            ContainLevel::None | ContainLevel::Restrict | ContainLevel::Isolate => "contained",
        };
        error.message = format!(
            "{device_id} is {level}, and {why}, which needs the permission to release it. For \
             another device, enter only that device's own address; or ask somebody who may \
             release {device_id} to make this change: {}",
            error.message
        );
    }
    Err(error)
}

/// The contained devices, each with the first entry that concerns it, and how.
fn concerned(
    index: &Index,
    entries: &[ChangedEntry],
) -> Result<BTreeMap<String, (EntryName, String)>, ApiError> {
    let mut concerned = BTreeMap::new();
    let mut addresses = BTreeSet::new();
    let changed: BTreeSet<_> = entries.iter().map(|entry| &entry.key).collect();
    for (key, entry) in index.route_entries(RouteKey::service("")) {
        if key.is_service() || index.containment(&key.device_id).level == ContainLevel::None {
            continue;
        }
        // Its listener and its address could then be given to a new id.
        if changed.contains(key) {
            let why = "this changes its route".to_owned();
            concerned.insert(key.device_id.clone(), (name_of(key).into(), why));
        }
        let own = route_of(&entry.message)?.single_sources();
        addresses.extend(own.into_iter().map(|address| (address, &key.device_id)));
    }
    for (key, entry) in index.reverse_routes(None) {
        if index.containment(&key.device_id).level != ContainLevel::None {
            addresses.insert((reverse_route(entry)?.target.ip(), &key.device_id));
        }
    }
    for entry in entries
        .iter()
        .filter(|it| !it.key.is_service() && !it.message.is_empty())
    {
        let route = route_of(&entry.message)?;
        let replaced = index.routes_of(&route.device);
        let replaced = replaced.filter(|(key, it)| changed.contains(key) && it.edge == route.edge);
        let former = replaced.map(|(_, it)| Ok(route_of(&it.message)?.sources()));
        let former = former.collect::<Result<Vec<_>, ApiError>>()?;
        let sources = route.sources();
        for &(address, device_id) in &addresses {
            let is_new = sources.contains(address) && !former.iter().any(|it| it.contains(address));
            if is_new && *device_id != route.device {
                let why = || format!("`from` of {} covers its address {address}", route.name());
                concerned
                    .entry(device_id.clone())
                    .or_insert_with(|| (route.name(), why()));
            }
        }
    }
    Ok(concerned)
}

fn route_of(message: &[u8]) -> Result<Route, ApiError> {
    decode::<v1::Route>(message)?
        .try_into()
        .map_err(ApiError::internal)
}
