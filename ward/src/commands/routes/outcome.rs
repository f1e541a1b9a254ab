//! What `add`, `edit` and `remove` of a route or service print.

use kms_client::Client;
use kms_client::model::{RouteChanges, RouteList};
use route_changes::precheck;
use route_changes::rollout::{Change, Rollout};
use routes::fields::{self, Difference, Fields};
use routes::{EntryName, Route, Service};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::error::Failure;
use crate::output::{Format, Output, print};
use crate::rollout::{WaitArgument, roll_out};

/// A route or a service.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Entry {
    Route(Route),
    Service(Service),
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Added,
    Changed,
    Unchanged,
    Removed,
}

#[derive(Serialize)]
pub(super) struct Edit {
    result: Action,
    #[serde(flatten)]
    entry: Entry,
    differences: Vec<Difference>,
    /// The route that this one replaces, where it has another service.
    #[serde(skip)]
    replaced: Option<EntryName>,
}

pub(super) struct Editor<'a> {
    pub(super) client: &'a Client,
    pub(super) format: Format,
}

impl Edit {
    /// Stores a route in place of `before`.
    pub(super) fn route(before: Option<&Route>, after: Route) -> Self {
        let replaced = before.map(Route::name).filter(|it| *it != after.name());
        let differences = before.map(|before| before.differences(&after));
        Self {
            replaced,
            ..Self::put(Entry::Route(after), differences)
        }
    }

    /// Stores a service in place of `before`.
    pub(super) fn service(before: Option<&Service>, after: Service) -> Self {
        let differences = before.map(|before| before.differences(&after));
        Self::put(Entry::Service(after), differences)
    }

    pub(super) fn removal(entry: Entry) -> Self {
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
    pub(super) fn changed_fields(&self) -> Option<String> {
        (self.result == Action::Changed).then(|| fields::joined(&self.differences))
    }

    fn name(&self) -> EntryName {
        match &self.entry {
            Entry::Route(route) => route.name(),
            Entry::Service(service) => EntryName::Service(service.name.clone()),
        }
    }

    fn changes(&self) -> RouteChanges {
        let mut changes = RouteChanges {
            remove: self.replaced.iter().cloned().collect(),
            move_devices: self.differences.iter().any(|it| it.field == "edge"),
            ..RouteChanges::default()
        };
        match (self.result, &self.entry) {
            (Action::Unchanged, _) => {}
            (Action::Removed, _) => changes.remove.push(self.name()),
            (_, Entry::Route(route)) => changes.routes.push(route.clone()),
            (_, Entry::Service(service)) => changes.services.push(service.clone()),
        }
        changes
    }
}

impl Editor<'_> {
    /// Stores the edit, waits for the gateways, and prints both. `before` has at least the routes
    /// of the edit's device.
    pub(super) async fn apply(
        &self,
        before: &RouteList,
        edit: Edit,
        wait: WaitArgument,
    ) -> Result<(), Failure> {
        let changes = edit.changes();
        for route in &changes.routes {
            precheck::route(before, route)?;
        }
        changes.services.iter().try_for_each(precheck::service)?;
        let change = Change {
            before,
            device: match &edit.entry {
                Entry::Route(route) => Some(&route.device),
                Entry::Service(_) => None,
            },
            changes,
            unchanged: Vec::from_iter((edit.result == Action::Unchanged).then(|| edit.name())),
        };
        let rollout = roll_out(self.client, change, wait).await?;
        let view = EditView { edit, rollout };
        print(self.format, &view)?;
        Ok(view.rollout.check()?)
    }

    /// Ends the connections of entries that are `removed` already. `before` was listed for
    /// `device`.
    pub(super) async fn end_connections(
        &self,
        before: &RouteList,
        device: Option<&str>,
        removed: Vec<EntryName>,
        wait: WaitArgument,
    ) -> Result<(), Failure> {
        let change = Change {
            before,
            device,
            changes: RouteChanges::default(),
            unchanged: removed,
        };
        let rollout = roll_out(self.client, change, wait).await?;
        print(self.format, &rollout)?;
        Ok(rollout.check()?)
    }
}

#[derive(Serialize)]
struct EditView {
    #[serde(flatten)]
    edit: Edit,
    #[serde(flatten)]
    rollout: Rollout,
}

impl Output for EditView {
    fn text(&self) -> String {
        let Self { edit, rollout } = self;
        let summary = match &edit.entry {
            Entry::Route(route) => fields::summary(route),
            Entry::Service(it) => format!("{} at {}", it.protocol, it.upstream),
        };
        let (result, detail) = match edit.result {
            Action::Added => ("added", summary),
            Action::Changed => ("changed", fields::joined(&edit.differences)),
            Action::Unchanged => ("unchanged", summary),
            Action::Removed => ("removed", format!("it was {summary}")),
        };
        let mut text = format!("{} is {result}: {}\n", edit.name(), visible_value(&detail));
        if let (Entry::Route(Route { device, .. }), 1..) = (&edit.entry, rollout.enrolled) {
            text += &format!(
                "{device} is enrolled; `ward device edit {device} --vendor … --model …` \
                 describes it\n"
            );
        }
        text + &rollout.text()
    }
}
