//! Counts the open flows that use a former version of a route or service, and ends those that an
//! operator has named.

use std::collections::{BTreeMap, BTreeSet};

use routes::{EntryName, ROUTES_MAX};

use crate::admission::DeviceTable;
use crate::config::Entries;
use crate::config::merge::{route_version, service_version};

/// Ends the outdated flows of the entries in `to_end`, and counts the others. `table` is what the
/// cluster has; a flow whose entry is still in force here unchanged is not outdated.
pub(super) fn end_and_count(
    devices: &DeviceTable,
    [table, in_force]: [&Entries; 2],
    to_end: &BTreeSet<EntryName>,
) -> Vec<(EntryName, u32)> {
    let routes = in_force.routes.iter().map(|entry| &entry.route);
    let routes: BTreeMap<_, _> = routes.map(|it| ((&*it.device, &*it.service), it)).collect();
    let services = in_force.services.iter();
    let services: BTreeMap<_, _> = services.map(|it| (&*it.name, it)).collect();
    let listed: BTreeSet<_> = table.services.iter().map(|it| &*it.name).collect();
    let mut counts = BTreeMap::<_, u32>::new();
    devices.retain_routed_flows(|device, service, version| {
        let device = device.as_str();
        let service = service.as_str();
        let (is_current, is_of_service) =
            match (routes.get(&(device, service)), services.get(service)) {
                (None, _) => (false, false),
                (Some(route), None) => (route_version(route) == version, false),
                // A core also has the services that it only retains for a handover.
                (Some(_), Some(it)) => (
                    service_version(it) == version && listed.contains(service),
                    true,
                ),
            };
        if is_current {
            return true;
        }
        let service = service.to_owned();
        let entry = if is_of_service {
            EntryName::Service(service)
        } else {
            EntryName::Route {
                device: device.to_owned(),
                service,
            }
        };
        if to_end.contains(&entry) {
            return false;
        }
        *counts.entry(entry).or_default() += 1;
        true
    });
    counts.into_iter().take(ROUTES_MAX).collect()
}
