//! Warns when a change leads devices from the network to a server on loopback.

use std::collections::{BTreeMap, BTreeSet};

use kms_client::model::{RouteChanges, RouteList};
use routes::loopback::ExposedServer;

/// One line for each service that a changed route, or a route of a changed service, exposes.
#[must_use]
pub fn warnings(before: &RouteList, changes: &RouteChanges) -> Vec<String> {
    let stored = before.services.iter().map(|(service, _)| service);
    let services = stored.chain(&changes.services);
    let upstreams: BTreeMap<_, _> = services.map(|it| (&it.name, &it.upstream)).collect();

    let mut replaced: BTreeSet<_> = changes.remove.iter().cloned().collect();
    replaced.extend(changes.routes.iter().map(routes::Route::name));
    let is_changed = |name: &String| changes.services.iter().any(|it| it.name == *name);
    let stored = before.routes.iter().map(|(route, _)| route);
    let affected = stored.filter(|it| is_changed(&it.service) && !replaced.contains(&it.name()));

    let mut by_service = BTreeMap::new();
    for route in changes.routes.iter().chain(affected) {
        let upstream = upstreams.get(&route.service).and_then(|it| it.parse().ok());
        if let Some(exposed) = upstream.and_then(|it| ExposedServer::find(route.listen, &it)) {
            by_service.entry(&route.service).or_insert(exposed);
        }
    }

    let lines = by_service.into_iter();
    lines
        .map(|(service, exposed)| format!("warning: service {service}: {exposed}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use kms_client::model::EntryStatus;
    use routes::{Route, Service};

    use super::*;

    fn with_status<T>(entry: T) -> (T, EntryStatus) {
        let status = EntryStatus {
            revision: 1,
            changed_ms: 0,
            changed_by: String::new(),
            pending: Vec::new(),
            errors: Vec::new(),
        };
        (entry, status)
    }

    #[test]
    fn a_change_of_either_end_is_judged_with_the_other() {
        let local = Service::new("pacs", "dicom", "127.0.0.1:4242");
        let remote = Service::new("pacs", "dicom", "192.0.2.9:4242");
        let route = |device, listen: &str| {
            Route::new(device, &local, "edge", listen.parse().unwrap(), Vec::new())
        };
        let count = |stored: &Service, services: &[&Service], routes: Vec<Route>| {
            let before = RouteList {
                routes: vec![with_status(route("ct-1", "192.0.2.1:104"))],
                services: vec![with_status(stored.clone())],
                gateways: Vec::new(),
            };
            let changes = RouteChanges {
                routes,
                services: services.iter().copied().cloned().collect(),
                ..RouteChanges::default()
            };
            warnings(&before, &changes).len()
        };

        let two = vec![
            route("ct-2", "192.0.2.1:105"),
            route("ct-3", "192.0.2.1:106"),
        ];
        assert_eq!(count(&local, &[], two.clone()), 1);
        assert_eq!(count(&local, &[&remote], two), 0);
        assert_eq!(count(&remote, &[&local], Vec::new()), 1);
        assert_eq!(count(&local, &[], vec![route("ct-2", "127.0.0.1:104")]), 0);
        assert_eq!(
            count(&remote, &[&local], vec![route("ct-1", "127.0.0.1:104")]),
            0
        );
    }
}
