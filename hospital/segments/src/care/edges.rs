//! An edge does not leave its address because no route listens there any more. So a segment stores
//! the address, and goes on permitting reverse routes from it.

use std::collections::btree_map::Entry;

use super::change::Change;
use super::routes::filtered_reverse_routes;
use crate::plan::{Plan, Segments};
use crate::rules::EdgeAddress;

/// Returns a warning for each address that it has added to `segments`.
pub(super) fn retain_edges(before: &Plan, after: &Plan, segments: &mut Segments) -> Vec<String> {
    let mut warnings = Vec::new();

    for (rules, former, present) in filtered_reverse_routes(before, after) {
        let route = &present.route;
        let is_needed = former.route.edge == route.edge
            && former.edge_address != EdgeAddress::Unknown
            && after.filters_by_name(&route.device, route.member);
        let Some(stored) = segments.get_mut(&rules.name).filter(|_| is_needed) else {
            continue;
        };

        // An address can also remain in a route that no longer shows it to be the edge's.
        let lost = former.sources.iter().filter(|address| {
            let loses_permit = !present.sources.contains(address) && !rules.is_open_to(**address);
            loses_permit || present.edge_address == EdgeAddress::Unknown
        });
        for address in lost {
            if let Entry::Vacant(entry) = stored.value.edge_addresses.entry(address.to_string()) {
                entry.insert(route.edge.clone());
                warnings.push(format!(
                    "the segment {} goes on permitting the reverse routes of {} from {address}, \
                     since {} needs one",
                    rules.name, route.edge, route.device
                ));
            }
        }
    }
    warnings
}

/// Removes the addresses that no filtered member needs, and returns whether there were any.
pub(super) fn forget_edges(change: Change<'_>, plan: &Plan, segments: &mut Segments) -> bool {
    // Only then were all its reverse routes read.
    let Change::Segment { name, .. } = change else {
        return false;
    };
    let Some((stored, rules)) = segments.get_mut(name).zip(plan.segment(name)) else {
        return false;
    };

    let addresses = &mut stored.value.edge_addresses;
    addresses.retain(|_, edge| {
        let mut routes = rules.reverse_routes.iter().map(|end| &end.route);
        routes.any(|route| route.edge == *edge && rules.filters(route.member))
    });
    *addresses != rules.document.value.edge_addresses
}
