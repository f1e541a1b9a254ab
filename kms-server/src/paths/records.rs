//! Copies the records that paths depend on.

use crate::state::{Index, RecordId, Role, RouteKey};

/// A copy of what a [`Site`](super::Site) reads about these devices, so that policies are evaluated
/// without the lock of the state.
pub(crate) fn path_records(index: &Index, device_ids: &[String]) -> Index {
    let mut copy = index.sections(&[
        RecordId::Identity(Role::Gateway, String::new()),
        RecordId::Gateway(String::new()),
        RecordId::GatewayGroup(String::new()),
        RecordId::GatewaySettings(String::new()),
        RecordId::RouteReport(String::new()),
        RecordId::RouteProgress(String::new()),
        RecordId::PolicyEnding(0, String::new()),
    ]);

    let services = index.routes_of("");
    let mut ids: Vec<_> = services.map(route_id).collect();
    for device_id in device_ids {
        ids.push(RecordId::Device(device_id.clone()));
        ids.extend(index.routes_of(device_id).map(route_id));

        let reverse = index.reverse_routes(Some(device_id));
        ids.extend(reverse.map(|(key, _)| RecordId::ReverseRoute(key.clone())));
    }

    for id in ids {
        let record = index.get(&id).cloned();
        copy.put(id, record);
    }
    copy
}

fn route_id<T>((key, _): (&RouteKey, T)) -> RecordId {
    RecordId::RouteEntry(key.clone())
}
