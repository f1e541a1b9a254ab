//! Reads the devices whose rules depend on the routes of others, or on a service that changes.

use std::collections::{BTreeMap, BTreeSet};

use common::error::Error;
use inventory::Declared;
use kms_client::Client;

use super::change::Change;
use super::peers::servers;
use super::read::Site;
use crate::document::declared_of;
use crate::plan::Plan;

impl Site {
    pub(super) async fn add_dependents(
        &mut self,
        client: &Client,
        change: Change<'_>,
    ) -> Result<(), Error> {
        if self.is_complete {
            return Ok(());
        }

        let plan = self.declarations.plan()?;
        let before = &self.declarations.declared;
        let after = self.declarations.after(change).declared;
        let mut edges = changed_edges(before, &after);

        let [former, present] = [before, &after].map(|it| BTreeSet::from_iter(servers(it)));
        let changes_servers = former != present;
        let has_filtered_server = present.difference(&former).any(|(_, (_, server))| {
            plan.isolated.contains(&server.ip()) || plan.filtering(server.ip()).is_some()
        });

        // Any device may have a route to it.
        if has_filtered_server {
            return self.complete(client).await;
        }

        // Other critical devices are not filtered, and need no permits.
        let mut segments = plan.segments.iter();
        if segments.all(|rules| rules.included.is_empty() && rules.restricted.is_empty()) {
            return Ok(());
        }

        // A route at any edge may begin or cease to count as transparent.
        if changes_servers {
            let included = plan.segments.iter().flat_map(|rules| &rules.included);
            let ids = BTreeSet::from_iter(included.map(String::as_str));
            self.add_devices(client, ids).await?;

            let routes = &self.declarations.declared.reverse_routes;
            edges.extend(routes.iter().map(|stored| stored.route.edge.clone()));
        }
        if edges.is_empty() || self.is_complete {
            return Ok(());
        }

        let edges = BTreeSet::from_iter(edges.iter().map(String::as_str));
        let routes = client
            .list_selected_routes(&BTreeSet::new(), &edges)
            .await?;
        let at_edges = declared_of(Vec::new(), routes);

        let ids = dependents(&plan, &at_edges, &change.devices());
        self.add_devices(client, ids).await
    }
}

/// The edges at which a forward route is added, changed or removed.
pub(super) fn changed_edges(before: &Declared, after: &Declared) -> BTreeSet<String> {
    let [former, present] = [before, after].map(|declared| {
        let routes = declared.routes.iter();
        BTreeSet::from_iter(
            routes.map(|(route, status)| (&route.edge, route.name(), status.changed_ms)),
        )
    });

    let changed = former.symmetric_difference(&present);
    changed.map(|(edge, ..)| (*edge).clone()).collect()
}

/// The devices whose reverse routes need the address of one of these edges. With them comes a
/// device that is not `named` for each address that routes show, so that none seems to be lost.
pub(super) fn dependents<'a>(
    plan: &Plan,
    at_edges: &'a Declared,
    named: &BTreeSet<&str>,
) -> BTreeSet<&'a str> {
    let mut ids = BTreeSet::new();
    let mut edges = BTreeSet::new();

    for route in at_edges.reverse_routes.iter().map(|stored| &stored.route) {
        if plan.filters_by_name(&route.device, route.target.ip()) {
            ids.insert(route.device.as_str());
            edges.insert(&route.edge);
        }
    }

    let mut by_address = BTreeMap::new();
    for (route, _) in &at_edges.routes {
        if edges.contains(&route.edge) && !named.contains(route.device.as_str()) {
            let address = (&route.edge, route.listen.ip(), &route.profile);
            by_address.insert(address, route.device.as_str());
        }
    }

    ids.extend(by_address.into_values());
    ids
}
