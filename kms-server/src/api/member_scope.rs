//! What a member of an edge group may learn and request, whatever the policies permit.

use std::collections::BTreeMap;

use common::error::Error;
use common::reason::Reason;
use ward_proto::v1::EdgeGroup;

use crate::api::caller::Caller;
use crate::api::error::ApiError;
use crate::containment::active_edges;
use crate::policy::{Action, DeviceRef, Resource};
use crate::state::{DeviceState, Index, Role};

/// The caller's group, if it is a member of one.
pub(super) fn group_of<'a>(index: &'a Index, caller: &Caller) -> Option<&'a str> {
    let id = (caller.role == Role::Gateway).then(|| caller.id.id())?;
    index.group_of(id)
}

/// For a member: the devices that it sees, each with whether it serves it.
pub(super) fn devices(index: &Index, caller: &Caller) -> Option<BTreeMap<String, bool>> {
    group_of(index, caller).map(|_| index.devices_of_member(caller.id.id()))
}

/// Checks that a member's request is about its own devices. The answer for another group's device
/// is the same as for one that does not exist.
///
/// # Errors
/// DENIED.
pub(super) fn check(
    index: &Index,
    caller: &Caller,
    action: Action,
    resource: Resource<'_>,
) -> Result<(), ApiError> {
    let Some(group) = group_of(index, caller) else {
        return Ok(());
    };
    let id = caller.id.id();
    let sees = |device: DeviceRef<'_>| index.sees(id, device.id);
    let is_own = match resource {
        Resource::Cluster => !matches!(
            action,
            Action::ListKeys | Action::ListAliases | Action::ReadRoutes
        ),
        Resource::Device(device) if action == Action::IssueDeviceCertificate => {
            device.gateway.is_some_and(|name| index.serves(id, name))
        }
        Resource::Device(device) => sees(device),
        Resource::Key { device, .. } => device.is_some_and(sees),
    };
    if is_own {
        return Ok(());
    }
    let message = format!(
        "{id} sees and serves only the devices of its group; to assign one: `ward device move \
         DEVICE --gateway {group}`"
    );
    Err(ApiError::new(Reason::Denied, message))
}

/// Refuses the id of a member where its group must be named.
pub(super) fn check_name(index: &Index, name: &str) -> Result<(), Error> {
    match index.group_of(name).filter(|group| *group != name) {
        Some(group) => Err(Error::invalid(format!(
            "{name} is in group {group}: name the group"
        ))),
        None => Ok(()),
    }
}

/// The groups that have an accepted gateway, or a device that needs one.
pub(super) fn groups(index: &Index) -> Vec<EdgeGroup> {
    let is_in_use = |name: &&str| {
        let mut devices = index.devices_at(name);
        index.is_served(name) || devices.any(|device| device.state != DeviceState::Revoked)
    };
    let used = index.groups().into_iter().filter(is_in_use);
    let group = |name: &str| EdgeGroup {
        name: name.to_owned(),
        gateway_ids: active_edges(index, name),
        has_ungrouped: index.is_active_gateway(name) && index.group_of(name).is_none(),
    };
    used.map(group).collect()
}
