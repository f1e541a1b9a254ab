//! Adding, changing or removing single routes and services, for the tool and the console.

use common::error::Error;
use kms_client::model::{RouteChanges, RouteList};
use routes::fields::{self, Difference, Fields};
use routes::{EntryName, Route, Service};
use serde::Serialize;

use crate::rollout::Change;
use crate::{lookup, precheck};

/// A route or a service.
#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Entry {
    Route(Route),
    Service(Service),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Added,
    Changed,
    Unchanged,
    Removed,
}

/// One entry as it shall be, and how that differs from what is stored.
#[derive(Debug, Serialize)]
pub struct Edit {
    pub result: Action,
    #[serde(flatten)]
    pub entry: Entry,
    pub differences: Vec<Difference>,
    /// The route that this one replaces, where it has another service.
    #[serde(skip)]
    replaced: Option<EntryName>,
}

impl Edit {
    /// Stores a route in place of `before`.
    pub fn route(before: Option<&Route>, after: Route) -> Self {
        let replaced = before.map(Route::name).filter(|it| *it != after.name());
        let differences = before.map(|before| before.differences(&after));
        Self {
            replaced,
            ..Self::put(Entry::Route(after), differences)
        }
    }

    /// Stores a service in place of `before`.
    pub fn service(before: Option<&Service>, after: Service) -> Self {
        let differences = before.map(|before| before.differences(&after));
        Self::put(Entry::Service(after), differences)
    }

    pub fn removal(entry: Entry) -> Self {
        Self {
            result: Action::Removed,
            ..Self::put(entry, None)
        }
    }

    fn put(entry: Entry, differences: Option<Vec<Difference>>) -> Self {
        Self {
            result: match differences.as_deref() {
                None => Action::Added,
                Some([]) => Action::Unchanged,
                Some(_) => Action::Changed,
            },
            entry,
            differences: differences.unwrap_or_default(),
            replaced: None,
        }
    }

    /// The fields that it changes, in one line; `None` if it changes none.
    pub fn changed_fields(&self) -> Option<String> {
        (self.result == Action::Changed).then(|| fields::joined(&self.differences))
    }

    pub fn name(&self) -> EntryName {
        match &self.entry {
            Entry::Route(route) => route.name(),
            Entry::Service(service) => EntryName::Service(service.name.clone()),
        }
    }

    fn add_to(&self, change: &mut Change<'_>) {
        let changes = &mut change.changes;
        changes.remove.extend(self.replaced.clone());
        changes.move_devices |= self.differences.iter().any(|it| it.field == "edge");
        match (self.result, &self.entry) {
            (Action::Unchanged, _) => change.unchanged.push(self.name()),
            (Action::Removed, _) => changes.remove.push(self.name()),
            (_, Entry::Route(route)) => changes.routes.push(route.clone()),
            (_, Entry::Service(service)) => changes.services.push(service.clone()),
        }
    }
}

/// The change that stores all of the `edits` or none. `before` was listed for `device`.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for what the cluster or an edge is certain to refuse.
pub fn change<'a>(
    before: &'a RouteList,
    device: Option<&'a str>,
    edits: &[Edit],
) -> Result<Change<'a>, Error> {
    let mut change = Change {
        before,
        device,
        changes: RouteChanges::default(),
        unchanged: Vec::new(),
    };
    for edit in edits {
        edit.add_to(&mut change);
    }
    for route in &change.changes.routes {
        precheck::route(before, route)?;
    }
    let mut services = change.changes.services.iter();
    services.try_for_each(precheck::service)?;
    Ok(change)
}

/// Lets a route lead to the service with this name, in that service's protocol.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if there is no such service, or the device has another route to it.
pub fn set_service(list: &RouteList, route: &mut Route, name: &str) -> Result<(), Error> {
    if route.service == name {
        return Ok(());
    }
    let device = &route.device;
    if lookup::route(list, device, Some(name)).is_ok() {
        return Err(Error::invalid(format!(
            "{device} has a route to {name} already: remove one of the two"
        )));
    }
    let (service, _) = lookup::service(list, name)?;
    (route.service, route.protocol) = (name.to_owned(), service.protocol.clone());
    Ok(())
}
