//! How a route or service is shown with its state at the gateways.

use std::collections::BTreeSet;

use clap::ValueEnum;
use common::status::Status;
use common::time::rfc3339_or_unknown;
use kms_client::Client;
use kms_client::model::EntryStatus;
use route_changes::rollout::problem;
use routes::fields::Fields;
use serde::{Serialize, Serializer};
use sys::terminal::visible_value;

use crate::output::print_note;
use crate::text::identity;

/// The state of a route or service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
    /// A gateway cannot apply it.
    Failed,
    /// A gateway has not applied it yet, or is offline.
    Pending,
    /// All its gateways run and have applied it.
    InForce,
}

impl State {
    pub(super) fn of(status: &EntryStatus) -> Self {
        match status.status() {
            Status::Good(_) => Self::InForce,
            Status::Bad { .. } => Self::Failed,
            Status::Unknown { .. } => Self::Pending,
        }
    }
}

/// A route or service with its status.
#[derive(Serialize)]
pub(super) struct Shown<'a, T> {
    #[serde(flatten)]
    pub(super) entry: &'a T,
    #[serde(flatten, serialize_with = "status_json")]
    pub(super) status: &'a EntryStatus,
}

impl<'a, T: Fields> Shown<'a, T> {
    pub(super) fn new((entry, status): &'a (T, EntryStatus)) -> Self {
        Self { entry, status }
    }

    /// The state with its gateways, for a table.
    pub(super) fn state(&self) -> String {
        let status = self.status;
        match State::of(status) {
            State::InForce => "in force".to_owned(),
            State::Pending => format!("pending at {}", status.pending.join(", ")),
            State::Failed => {
                let errors = status.errors.iter().map(|(id, why)| problem(id, why));
                format!("failed: {}", errors.collect::<Vec<_>>().join("; "))
            }
        }
    }

    /// A line for each field that is set, and for the status.
    pub(super) fn description(
        &self,
        more: impl IntoIterator<Item = (&'static str, String)>,
    ) -> String {
        let status = self.status;
        let when = crate::time::local(status.changed_ms);
        let changed = format!("{when} by {}", identity(&status.changed_by));
        let rows = more.into_iter().chain([
            ("state", self.state()),
            ("revision", status.revision.to_string()),
            ("changed", changed),
        ]);
        let rows = rows.map(|(name, value)| (name.to_owned(), value));
        let rows = self.entry.fields().into_iter().chain(rows);
        rows.filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| format!("{name:<13} {}\n", visible_value(&value)))
            .collect()
    }
}

/// The gateways at which these entries are pending.
pub(super) fn pending_at<T>(entries: &[(T, EntryStatus)]) -> BTreeSet<&str> {
    let pending = entries.iter().flat_map(|(_, status)| &status.pending);
    pending.map(String::as_str).collect()
}

/// Prints what the nodes know of these gateways.
pub(super) async fn explain_pending(client: &Client, pending: BTreeSet<&str>) {
    if !pending.is_empty()
        && let Some(report) = route_changes::firewall::report_if_prompt(client).await
    {
        let status = report.health.gateways(pending);
        if !status.is_good() {
            print_note(format!("not confirmed by {status}"));
        }
    }
}

fn status_json<S: Serializer>(status: &&EntryStatus, out: S) -> Result<S::Ok, S::Error> {
    let errors = status.errors.iter();
    let errors = errors.map(|(gateway, message)| ErrorView { gateway, message });
    let view = StatusView {
        state: State::of(status),
        pending: &status.pending,
        errors: errors.collect(),
        revision: status.revision,
        changed: rfc3339_or_unknown(status.changed_ms),
        changed_by: &status.changed_by,
    };
    view.serialize(out)
}

#[derive(Serialize)]
struct StatusView<'a> {
    state: State,
    pending: &'a [String],
    errors: Vec<ErrorView<'a>>,
    revision: u64,
    changed: String,
    changed_by: &'a str,
}

#[derive(Serialize)]
struct ErrorView<'a> {
    gateway: &'a str,
    message: &'a str,
}
