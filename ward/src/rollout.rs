//! The options, warnings and output of a change of routes and services.

use std::time::Duration;

use clap::Args;
use common::error::Error;
use kms_client::Client;
use kms_client::model::RouteList;
use route_changes::contained::{self, Stage};
use route_changes::exposed;
use route_changes::firewall::firewall_warnings;
use route_changes::rollout::{Change, Rollout, RolloutError, Wait, has_profiles, listed, problem};
use routes::values;
use sys::terminal::visible_value;

use crate::backup_wait;
use crate::error::{Failure, Reason};
use crate::notices::print_warnings;
use crate::output::{Output, print_note};

/// How long to wait for the gateways, and what they do with open connections.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct WaitArgument {
    /// Wait at most this many seconds for the gateways [default without a value: 10], and exit with
    /// 1 if one has not applied the change by then. Without it, the command waits a few seconds and
    /// reports such a gateway as pending.
    #[arg(
        long,
        value_name = "SECONDS",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "10",
        value_parser = clap::value_parser!(u32).range(1..=100_000)
    )]
    wait: Option<u32>,
    /// Reset the open connections that still use a former version of the route or service, so that
    /// their devices connect again. A message that is under way gets no answer. A change within a
    /// profile of gateway.toml makes no new version.
    ///
    /// That includes connections of routes that were removed or led to another service. It ends
    /// nothing when a gateway cannot apply the change, and exits with 1 unless the gateways report
    /// that none is left.
    #[arg(long)]
    pub(crate) end_connections: bool,
}

impl WaitArgument {
    /// With it, a gateway that is still pending then is a failure.
    pub(crate) fn timeout(self) -> Option<Duration> {
        self.wait.map(|seconds| Duration::from_secs(seconds.into()))
    }
}

/// Stores a change, warns of its consequences, and waits for the gateways.
pub(crate) async fn roll_out(
    client: &Client,
    mut change: Change<'_>,
    argument: WaitArgument,
) -> Result<Rollout, Failure> {
    let (stored, warnings) = Box::pin(change.store(client)).await?;
    print_warnings(warnings);
    if stored.is_some_and(|it| it.enrolled > 0) {
        backup_wait::warn_if_failing(client).await;
    }
    let warnings = contained::warnings(client, &change.changes, Stage::Stored).await;
    warnings.into_iter().for_each(print_note);
    let warnings = exposed::warnings(change.before, &change.changes);
    warnings.into_iter().for_each(print_note);
    let wait = Wait {
        timeout: argument.timeout(),
        end_connections: argument.end_connections,
    };
    let rollout = change.roll_out(client, stored, wait).await?;
    for cause in &rollout.unreachable {
        print_note(format_args!("warning: devices cannot connect yet: {cause}"));
    }
    if rollout.has_profiles {
        warn_of_firewalls(client).await;
    }
    Ok(rollout)
}

/// Qualifies `in force`.
pub(crate) async fn warn_of_unconfirmed_rules(client: &Client, list: &RouteList) {
    if has_profiles(list) {
        warn_of_firewalls(client).await;
    }
}

async fn warn_of_firewalls(client: &Client) {
    for warning in firewall_warnings(client).await {
        print_note(format_args!("warning: {warning}"));
    }
}

impl Output for Rollout {
    /// A line for the gateways that have applied it, one for those that are pending, and one for
    /// each error.
    fn text(&self) -> String {
        let mut text = String::new();
        if !self.applied.is_empty() {
            text += &format!("in force at {}\n", listed(&self.applied));
        }
        if !self.pending.is_empty() {
            text += &format!(
                "pending at {}: no answer yet; a gateway that is offline applies the change when \
                 it is back\n",
                listed(&self.pending)
            );
        }
        for error in &self.errors {
            let problem = problem(&error.gateway, &error.message);
            text += &format!("{}: {}\n", error.entry, visible_value(&problem));
        }
        text + &self.outdated_connections.text()
    }
}

impl From<RolloutError> for Failure {
    fn from(error: RolloutError) -> Self {
        let reason = match error {
            RolloutError::NotApplied { .. } | RolloutError::ConnectionsLeft => Reason::NOT_APPLIED,
            RolloutError::Pending(_) => Reason::DEADLINE,
        };
        Self::new(reason, error.to_string())
    }
}

pub(crate) fn sources(text: &str) -> Result<String, Error> {
    Ok(values::from(text)?.join(" "))
}

pub(crate) fn all_sources(typed: &[String]) -> Result<Vec<String>, Failure> {
    values::from(&typed.join(" ")).map_err(|error| Failure::from(error).of("--from"))
}
