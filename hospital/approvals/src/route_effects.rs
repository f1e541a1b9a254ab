//! Compares a requested change of routes and services with those that are stored.

use std::collections::BTreeMap;

use common::text::first_of;
use kms_client::Client;
use kms_client::model::{EntryName, RouteChanges, RouteList};
use routes::fields::{self, Fields};

/// What changes from what, a sentence each, or that this cannot be read.
pub(crate) async fn read(client: &Client, changes: &RouteChanges) -> Vec<String> {
    match Box::pin(client.list_routes(only_device(changes))).await {
        Ok(present) => compare(&present, changes),
        Err(error) => vec![format!(
            "what this replaces is not known: the present routes cannot be read ({})",
            error.reason()
        )],
    }
}

/// The device, if the change is about the routes of exactly one.
fn only_device(changes: &RouteChanges) -> Option<&str> {
    let removed = changes.remove.iter().filter_map(|name| match name {
        EntryName::Route { device, .. } => Some(device.as_str()),
        EntryName::Service(_) => None,
    });
    let stored = changes.routes.iter().map(|route| route.device.as_str());
    let mut devices = stored.chain(removed);
    let first = devices.next()?;
    devices.all(|device| device == first).then_some(first)
}

fn compare(present: &RouteList, changes: &RouteChanges) -> Vec<String> {
    let routes: BTreeMap<_, _> = present
        .routes
        .iter()
        .map(|(route, _)| (route.name(), route))
        .collect();
    let service_of = |name: &str| {
        let mut all = present.services.iter().map(|(service, _)| service);
        all.find(|service| service.name == name)
    };
    let mut effects = Vec::new();
    let mut added = Vec::new();
    for service in &changes.services {
        let name = EntryName::Service(service.name.clone());
        match service_of(&service.name) {
            Some(before) => effects.extend(changed(&name, before, service)),
            None => added.push(format!("the {name} ({})", service.upstream)),
        }
    }
    for route in &changes.routes {
        let name = route.name();
        match routes.get(&name).copied() {
            Some(before) => effects.extend(changed(&name, before, route)),
            None => added.push(format!("the {name} ({})", fields::summary(route))),
        }
    }
    for name in &changes.remove {
        let before = match name {
            EntryName::Route { .. } => routes.get(name).copied().map(fields::summary),
            EntryName::Service(service) => service_of(service).map(|it| it.upstream.clone()),
        };
        effects.extend(before.map(|before| format!("removes the {name} (at present {before})")));
    }
    if !added.is_empty() {
        effects.push(format!("adds {}", first_of(&added, ADDED_SHOWN)));
    }
    effects
}

fn changed<T: Fields>(name: &EntryName, before: &T, after: &T) -> Option<String> {
    let differences = fields::joined(&before.differences(after));
    (!differences.is_empty()).then(|| format!("changes the {name}: {differences}"))
}

/// The others are counted: the request's fields have all that there is to know of a new entry.
const ADDED_SHOWN: usize = 3;

#[cfg(test)]
mod tests {
    use kms_client::model::EntryStatus;
    use routes::{Route, Service};

    use super::*;

    fn route(device: &str, from: &str) -> Route {
        let lab = lab("lis:2575");
        let listen = "10.0.0.1:2575".parse().unwrap();
        Route::new(device, &lab, "icu", listen, vec![from.to_owned()])
    }

    fn lab(upstream: &str) -> Service {
        Service::new("lab", "hl7", upstream)
    }

    #[test]
    fn an_approver_reads_what_changes_from_what() {
        let status = EntryStatus {
            revision: 1,
            changed_ms: 0,
            changed_by: String::new(),
            pending: Vec::new(),
            errors: Vec::new(),
        };
        let [edited, same, removed, new] = ["a", "b", "c", "d"].map(|id| route(id, "10.0.0.7"));
        let changes = RouteChanges {
            routes: vec![route("a", "10.0.0.8"), same.clone(), new],
            services: vec![lab("other:2575")],
            remove: vec![removed.name()],
            ..RouteChanges::default()
        };
        let present = RouteList {
            routes: [edited, same, removed]
                .map(|it| (it, status.clone()))
                .into(),
            services: vec![(lab("lis:2575"), status)],
            gateways: Vec::new(),
        };
        assert_eq!(
            compare(&present, &changes),
            [
                "changes the service lab: upstream lis:2575 → other:2575",
                "changes the route a → lab: from 10.0.0.7 → 10.0.0.8",
                "removes the route c → lab (at present hl7 at icu 10.0.0.1:2575 from 10.0.0.7)",
                "adds the route d → lab (hl7 at icu 10.0.0.1:2575 from 10.0.0.7)",
            ]
        );
    }

    #[test]
    fn all_routes_are_read_if_one_of_another_device_is_removed() {
        let mut changes = RouteChanges {
            routes: vec![route("a", "any")],
            ..RouteChanges::default()
        };
        assert_eq!(only_device(&changes), Some("a"));
        changes.remove.push(route("b", "any").name());
        assert_eq!(only_device(&changes), None);
    }
}
