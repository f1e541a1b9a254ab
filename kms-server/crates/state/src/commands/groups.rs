//! Edge groups: who may join one, which groups a device has left, and whose routes have changed.

use std::collections::BTreeSet;

use crate::context::ApplyContext;
use crate::limits::GROUP_EDGES_MAX;
use crate::{
    DeviceRecord, FormerGroup, GatewayRole, Index, Record, RecordId, Refusal, Role, RouteKey,
};

/// Checks that a gateway may join with a token for this group. With a token for none it stays in
/// the group that it has.
pub(super) fn check(index: &Index, id: &str, requested: Option<&str>) -> Result<(), Refusal> {
    let present = index.group_of(id);
    let has_joined = index.identity(Role::Gateway, id).is_some();
    let group = requested.or(present);
    // Orders wait for a former host by the group of its id, so none may be left.
    let is_off = !index.is_active_gateway(id) && index.awaited_host(id).is_none();
    if has_joined && group != present && !(present.is_some() && is_off) {
        return Err(Refusal::GroupFixed);
    }
    // An edge without a group lends its id to the group of its standby.
    let is_namesake = group.map_or(has_joined, |group| group == id);
    if index.is_group(id) && !is_namesake {
        return Err(Refusal::IdIsGroup);
    }
    let name = group.unwrap_or(id);
    let is_core = index
        .gateway(name)
        .is_some_and(|gateway| gateway.role == GatewayRole::Core);
    if name != id && (is_core || index.group_of(name).is_some_and(|other| other != name)) {
        return Err(Refusal::GroupIsGateway);
    }
    let others = index.edges_named(name).into_iter().filter(|it| it != id);
    if others.count() >= GROUP_EDGES_MAX {
        return Err(Refusal::GroupFull);
    }
    Ok(())
}

/// Gives a joining gateway the group of its token. Others may have joined since that was made.
pub(super) fn join(
    context: &mut ApplyContext<'_>,
    id: &str,
    token_id: &[u8; 16],
) -> Result<(), Refusal> {
    let index = context.index;
    let requested = index.token_group(token_id);
    check(index, id, requested)?;
    if let Some(group) = requested.filter(|group| index.group_of(id) != Some(*group)) {
        let writes = &mut context.writes;
        let id = id.to_owned();
        let record = Record::Group(group.to_owned());
        writes.put(RecordId::GatewayGroup(id.clone()), record);
        // The group may have routes already, and a report of this id was about other routes.
        let revision = Record::RoutesRevision(index.routes_revision());
        writes.put(RecordId::GroupRevision(id.clone()), revision);
        writes.remove(RecordId::RouteReport(id));
    }
    Ok(())
}

/// Removes the group of a token that is removed.
pub(super) fn remove_token_group(context: &mut ApplyContext<'_>, token_id: [u8; 16]) {
    // Nodes of an older format cannot read this id, also in a removal.
    if context.index.token_group(&token_id).is_some() {
        context.writes.remove(RecordId::TokenGroup(token_id));
    }
}

/// Records the group that a device leaves when it is assigned to `next`.
pub(super) fn leave(context: &mut ApplyContext<'_>, device: &DeviceRecord, next: &str) {
    let index = context.index;
    let name = &device.gateway;
    if name == next || index.members_named(name).next().is_none() {
        return;
    }
    let mut former = index.former_groups(&device.device_id).to_vec();
    former.retain(|group| group.name != *name);
    former.push(FormerGroup {
        name: name.clone(),
        epoch: index.containment(&device.device_id).epoch,
    });
    let id = RecordId::FormerGroups(device.device_id.clone());
    context.writes.put(id, Record::FormerGroups(former));
}

/// Removes the groups that a device had left before the order of this epoch, which is settled.
pub(super) fn settle(context: &mut ApplyContext<'_>, device_id: &str, epoch: u64) {
    let mut former = context.index.former_groups(device_id).to_vec();
    if former.is_empty() {
        return;
    }
    former.retain(|group| group.epoch >= epoch);
    let id = RecordId::FormerGroups(device_id.to_owned());
    if former.is_empty() {
        context.writes.remove(id);
    } else {
        context.writes.put(id, Record::FormerGroups(former));
    }
}

/// After a command that has changed routes: gives their revision to the groups that it concerns.
pub(crate) fn raise_revisions(context: &mut ApplyContext<'_>) {
    if !context.writes.touches(&RecordId::RoutesRevision) {
        return;
    }
    let index = context.index;
    let revision = index.routes_revision().saturating_add(1);
    let mut keys = BTreeSet::new();
    let mut names = BTreeSet::new();
    for (id, record) in context.writes.all() {
        names.extend(super::reverse_records::touched_edges(
            index,
            id,
            record.as_ref(),
        ));
        if let RecordId::RouteEntry(key) = id {
            keys.insert(key.clone());
        }
        if let Some(Record::RouteEntry(entry)) = record {
            names.insert(entry.edge.clone());
        } else if let Some(Record::FlowEndOrders(orders)) = record {
            for (key, _) in orders.iter().filter(|order| order.1 == revision) {
                let gateways = index.gateways_with_outdated_flows(key);
                names.extend(gateways.into_iter().map(str::to_owned));
                keys.insert(key.clone());
            }
        }
    }
    let former = keys.iter().filter_map(|key| index.route_entry(key));
    names.extend(former.map(|entry| entry.edge.clone()));
    if keys.iter().any(RouteKey::is_service) {
        let entries = index.route_entries(RouteKey::service(""));
        let users = entries.filter(|(key, _)| keys.contains(&RouteKey::service(&key.service)));
        names.extend(users.map(|(_, entry)| entry.edge.clone()));
    }
    names.retain(|name| index.members_named(name).next().is_some());
    for name in names {
        let record = Record::RoutesRevision(revision);
        context
            .writes
            .put_new(RecordId::GroupRevision(name), record);
    }
}
