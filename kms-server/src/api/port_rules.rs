//! GetPortRules: what a box may know of its device's segment. A box can be stolen, so it gets only
//! the entries for its own device, and none before its filter is switched on.

use common::case_id::RETIRED;
use common::document::DocumentKind;
use serde::de::DeserializeOwned;
use ward_proto::documents::v1::{Port, PortRules, Segment, SegmentEntry};
use ward_proto::v1::{GetPortRulesRequest, GetPortRulesResponse};

use crate::api::caller::Caller;
use crate::api::context::NodeContext;
use crate::api::convert;
use crate::api::criticality;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::api::rewraps::report::authorize_gateway;
use crate::containment::{active_edges, port_key};
use crate::policy::Action;
use crate::state::{ContainLevel, DocumentKey, DocumentRecord, Index, RecordPath, Role};

/// A box calls it before it acknowledges an order. So it leaves no audit record, and needs only the
/// permission for a lease.
pub(crate) async fn get(
    call: &RequestContext,
    _: GetPortRulesRequest,
) -> Result<GetPortRulesResponse, ApiError> {
    authorize_gateway(call, Action::RenewLease).await?;
    let node = &call.node;
    let id = call.caller.id.id();
    let applied = convert::applied(node.replica.applied_index());
    let mut rules = PortRules::default();
    let devices = node.replica.read(|index| {
        let edges = edge_names(index, id);
        let assigned = edges.iter().flat_map(|edge| index.devices_at(edge));
        let in_use = assigned.filter(|device| !is_retired(index, &device.device_id));
        let devices: Vec<_> = in_use.cloned().collect();
        let is_used = |edge: &&String| devices.iter().any(|it| it.gateway == **edge);
        let used = edges.iter().filter(is_used);
        rules.members = used.flat_map(|edge| active_edges(index, edge)).collect();
        devices
    });
    rules.devices = devices.iter().map(|it| it.device_id.clone()).collect();
    if let [device] = &devices[..]
        && let Some(port) = open::<Port>(node, &port_key(&device.gateway))?
        && (&port.device, port.enrolled_ms) == (&device.device_id, device.enrolled_ms)
    {
        let order = node.replica.read(|index| index.containment(&port.device));
        let key = DocumentKey {
            kind: DocumentKind::Segment.as_str().to_owned(),
            name: port.segment.clone(),
        };
        rules.is_enforced = true;
        rules.segment = open::<Segment>(node, &key)?.map(|it| part_for(it, &port.device));
        rules.is_left_out = !port.is_included
            && (port.is_left_out || criticality::declared(node, device)? != port.criticality);
        rules.is_restricted = order.level == ContainLevel::Restrict;
        rules.is_isolated = order.level >= ContainLevel::Isolate;
        rules.epoch = order.epoch;
    }
    let rules = serde_json::to_vec(&rules);
    let rules = rules.map_err(|_| ApiError::internal("the rules of a port are not JSON"))?;
    Ok(GetPortRulesResponse {
        rules: rules.into(),
        applied,
    })
}

/// Whether the rules of a caller's port may have changed with this document.
pub(crate) fn depend_on(node: &NodeContext, caller: &Caller, key: &DocumentKey) -> bool {
    if caller.role != Role::Gateway {
        return false;
    }
    let edges = node.replica.read(|index| edge_names(index, caller.id.id()));
    edges.iter().map(|edge| port_key(edge)).any(|own| {
        if key.kind == own.kind {
            return *key == own;
        }
        let port = open::<Port>(node, &own).ok().flatten();
        port.is_some_and(|it| it.segment == key.name)
    })
}

/// A gateway's id, and its group.
fn edge_names(index: &Index, id: &str) -> Vec<String> {
    let group = index.group_of(id).filter(|group| *group != id);
    [id].into_iter().chain(group).map(str::to_owned).collect()
}

fn is_retired(index: &Index, device_id: &str) -> bool {
    let order = index.containment(device_id);
    order.level == ContainLevel::Revoke && order.case_id == RETIRED
}

fn part_for(segment: Segment, device: &str) -> Segment {
    let is_own = |entry: &SegmentEntry| {
        entry.devices.is_empty() || entry.devices.iter().any(|id| id == device)
    };
    let entries = segment.entries.into_iter().filter(is_own);
    let entries = entries.map(|entry| SegmentEntry {
        devices: Vec::new(),
        reason: String::new(),
        ..entry
    });
    Segment {
        gateways: segment.gateways,
        entries: entries.collect(),
        ..Segment::default()
    }
}

/// `None` also for a body that is not a `T`: containment must not wait for its repair.
fn open<T: DeserializeOwned>(node: &NodeContext, key: &DocumentKey) -> Result<Option<T>, ApiError> {
    let stored = node.replica.read(|index| index.document(key).cloned());
    let Some(stored) = stored.filter(DocumentRecord::exists) else {
        return Ok(None);
    };
    let path = RecordPath::document(key);
    let body = node.crypto.open_record(&path, &stored.sealed)?;
    Ok(serde_json::from_slice(body.expose()).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_box_learns_nothing_of_other_devices() {
        let entry = |number, devices: &[&str]| SegmentEntry {
            number,
            devices: devices.iter().map(|id| (*id).to_owned()).collect(),
            reason: "for vent-1".to_owned(),
            ..SegmentEntry::default()
        };
        let segment = Segment {
            included: vec!["vent-1".to_owned()],
            entries: vec![
                entry(1, &[]),
                entry(2, &["vent-1"]),
                entry(3, &["mon-1", "vent-1"]),
            ],
            ..Segment::default()
        };
        let part = part_for(segment, "mon-1");
        let numbers: Vec<_> = part.entries.iter().map(|it| it.number).collect();
        assert_eq!(numbers, [1, 3]);
        assert!(!serde_json::to_string(&part).unwrap().contains("vent"));
    }
}
