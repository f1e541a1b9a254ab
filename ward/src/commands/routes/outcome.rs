//! What `add`, `edit` and `remove` of a route or service print.

use kms_client::Client;
use kms_client::model::{RouteChanges, RouteList};
use route_changes::edit::{Action, Edit, Entry, change};
use route_changes::rollout::{Change, Rollout};
use routes::{EntryName, Route, fields};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::error::Failure;
use crate::output::{Format, Output, print};
use crate::rollout::{WaitArgument, roll_out};

pub(super) struct Editor<'a> {
    pub(super) client: &'a Client,
    pub(super) format: Format,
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
        let device = match &edit.entry {
            Entry::Route(route) => Some(&*route.device),
            Entry::Service(_) => None,
        };
        let change = change(before, device, std::slice::from_ref(&edit))?;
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
