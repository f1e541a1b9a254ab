//! Stores a change of routes and services, and waits until the gateways have applied it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use common::reason::Reason as KmsReason;
use common::text::counted;
use kms_client::Client;
use kms_client::model::{EntryStatus, RouteChanges, RouteList, RoutesChanged};
use routes::{CHANGE_ENTRIES_MAX, EntryName, Route};
use serde::Serialize;
use sys::terminal::visible_value;

use super::outdated::{OutdatedConnections, Progress};
use super::{contained, lookup};
use crate::commands::backup_wait;
use crate::commands::gateways::health::firewall_warnings;
use crate::error::{Failure, Reason};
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
    #[arg(long)]
    pub(super) end_connections: bool,
}

/// A change, and the list that it is based on.
pub(crate) struct Change<'a> {
    pub(crate) before: &'a RouteList,
    /// The device that `before` was listed for; `None` for all.
    pub(crate) device: Option<&'a str>,
    pub(crate) changes: RouteChanges,
    /// Entries that are already as requested; only their state is reported.
    pub(crate) unchanged: Vec<EntryName>,
}

/// What the gateways have made of a change.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Rollout {
    /// The revision that has the change; null if nothing had to be stored.
    revision: Option<u64>,
    /// How many devices were enrolled.
    pub(super) enrolled: u32,
    /// The gateways that have applied all of it.
    applied: BTreeSet<String>,
    /// Those that have not reported it yet.
    pending: BTreeSet<String>,
    errors: Vec<GatewayError>,
    outdated_connections: OutdatedConnections,
    /// Whether such a connection is a failure.
    #[serde(skip)]
    ends_connections: bool,
    /// Whether a gateway that is pending is a failure.
    #[serde(skip)]
    is_required: bool,
}

/// Why a gateway cannot apply an entry.
#[derive(Debug, Serialize)]
struct GatewayError {
    gateway: String,
    entry: EntryName,
    message: String,
}

impl Change<'_> {
    /// Stores it if every entry is still as in `before`, and follows it.
    pub(crate) async fn roll_out(
        mut self,
        client: &Client,
        WaitArgument {
            wait,
            end_connections,
        }: WaitArgument,
    ) -> Result<Rollout, Failure> {
        self.expect_revisions();
        let stored = if self.changes.expected.is_empty() {
            None
        } else {
            Some(client.change_routes(&self.changes).await.map_err(refusal)?)
        };
        if stored.is_some_and(|it| it.enrolled > 0) {
            backup_wait::warn_if_failing(client).await;
        }
        Box::pin(contained::warn(
            client,
            &self.changes,
            contained::Stage::Stored,
        ))
        .await;
        let mut rollout = self.follow(client, stored, wait, &BTreeSet::new()).await?;
        // A connection that works is not ended for a change that does not.
        if end_connections && rollout.errors.is_empty() {
            rollout = self.end_connections(client, rollout, wait).await?;
        }
        rollout.is_required = wait.is_some() || end_connections;
        Ok(rollout)
    }

    /// Orders the end of the outdated connections, and waits until the gateways have reported it.
    async fn end_connections(
        &self,
        client: &Client,
        applied: Rollout,
        wait: Option<u32>,
    ) -> Result<Rollout, Failure> {
        let before = applied.outdated_connections;
        let entries = Vec::from_iter(&self.names() | &before.entries);
        let mut ordered = None;
        for entries in entries.chunks(CHANGE_ENTRIES_MAX) {
            let revision = client.end_outdated_flows(entries).await.map_err(|error| {
                Failure::from(error).of("the change is stored, and its connections are not ended")
            })?;
            ordered = Some(RoutesChanged {
                revision,
                enrolled: applied.enrolled,
            });
        }
        let mut rollout = self.follow(client, ordered, wait, &before.gateways).await?;
        let after = &mut rollout.outdated_connections;
        after.ended = before.open.saturating_sub(after.open);
        (rollout.revision, rollout.ends_connections) = (applied.revision, true);
        Ok(rollout)
    }

    fn names(&self) -> BTreeSet<EntryName> {
        let others = self.changes.remove.iter().chain(&self.unchanged);
        self.stored().chain(others.cloned()).collect()
    }

    /// Makes the change depend on the revisions that were read, so that it overwrites no other.
    pub(super) fn expect_revisions(&mut self) {
        let statuses = statuses(self.before);
        let revision = |name: &EntryName| statuses.get(name).map_or(0, |it| it.revision);
        let names = self.stored().chain(self.changes.remove.iter().cloned());
        let expected = names.map(|name| (name.clone(), revision(&name)));
        self.changes.expected = expected.collect();
    }

    fn stored(&self) -> impl Iterator<Item = EntryName> {
        let services = self.changes.services.iter();
        let services = services.map(|it| EntryName::Service(it.name.clone()));
        services.chain(self.changes.routes.iter().map(Route::name))
    }

    /// Polls until no gateway is pending. Without `wait`, it ends when none has answered for a time
    /// that grows with the size of the change. It waits for the `others` too.
    async fn follow(
        &self,
        client: &Client,
        stored: Option<RoutesChanged>,
        wait: Option<u32>,
        others: &BTreeSet<String>,
    ) -> Result<Rollout, Failure> {
        let entries = u32::try_from(self.changes.expected.len()).unwrap_or(u32::MAX);
        let idle = (IDLE_TIMEOUT + IDLE_TIMEOUT_PER_ENTRY * entries).min(IDLE_TIMEOUT_MAX);
        let timeout = wait.map_or(idle, |seconds| Duration::from_secs(seconds.into()));
        let mut end = sys::clock::monotonic() + timeout;
        let (mut interval, mut pending) = (POLL_INTERVAL_MIN, usize::MAX);
        loop {
            let listed = client.list_routes_with_progress(self.device).await;
            let (list, progress) = listed.map_err(|error| {
                Failure::from(error).of("the change is stored, and its progress cannot be read")
            })?;
            let (rollout, now) = (
                self.state(&list, &progress, stored, others),
                sys::clock::monotonic(),
            );
            if rollout.pending.len() < pending && wait.is_none() {
                (pending, end) = (rollout.pending.len(), now + idle);
            }
            if rollout.pending.is_empty() || now >= end {
                warn_of_unconfirmed_rules(client, &list).await;
                return Ok(rollout);
            }
            tokio::time::sleep(interval).await;
            interval = (interval * 3 / 2).min(POLL_INTERVAL_MAX);
        }
    }

    fn state(
        &self,
        list: &RouteList,
        progress: &Progress,
        stored: Option<RoutesChanged>,
        others: &BTreeSet<String>,
    ) -> Rollout {
        let mut rollout = Rollout {
            revision: stored.map(|it| it.revision),
            enrolled: stored.map_or(0, |it| it.enrolled),
            ..Rollout::default()
        };
        let names: BTreeSet<_> = self.stored().chain(self.unchanged.clone()).collect();
        let statuses = statuses(list);
        for (name, status) in statuses.iter().filter(|(name, _)| names.contains(name)) {
            rollout.pending.extend(status.pending.iter().cloned());
            let errors = status.errors.iter().map(|(gateway, message)| GatewayError {
                gateway: gateway.clone(),
                entry: name.clone(),
                message: message.clone(),
            });
            rollout.errors.extend(errors);
        }
        // No entry's status has the gateways that must let go of it.
        let replaced = self.changes.expected.iter().map(|(name, _)| name.clone());
        let former = &gateways_of(self.before, &replaced.collect()) | others;
        let is_behind = |id: &&String| {
            let mut reports = list.gateways.iter();
            reports.any(|it| it.gateway_id == **id && it.revision < rollout.revision)
        };
        let behind: Vec<_> = former.iter().filter(is_behind).cloned().collect();
        rollout.pending.extend(behind);
        let mut applied = &gateways_of(list, &names) | &former;
        applied.retain(|id| !rollout.pending.contains(id));
        applied.retain(|id| !rollout.errors.iter().any(|error| error.gateway == *id));
        let expected = &gateways_of(self.before, &self.names()) & &applied;
        rollout.outdated_connections =
            OutdatedConnections::of(list, progress, &self.names(), &expected);
        rollout.applied = applied;
        rollout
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

impl Rollout {
    /// Fails if a gateway cannot apply the change, or has not within the time that was given.
    pub(crate) fn into_result(self) -> Result<(), Failure> {
        if let Some(first) = self.errors.first() {
            let which = match self.errors.len() {
                1 => String::new(),
                count => format!("{}, the first: ", counted(count as u64, "error")),
            };
            let sentence = format!(
                "{which}{} is stored, but {}; correct the gateway, or edit or remove the entry",
                first.entry,
                problem(&first.gateway, &first.message)
            );
            return Err(Failure::new(Reason::NOT_APPLIED, sentence));
        }
        if self.is_required && !self.pending.is_empty() {
            let sentence = format!(
                "the change is stored, and still pending at {}; check with `ward route list`",
                listed(&self.pending)
            );
            return Err(Failure::new(Reason::DEADLINE, sentence));
        }
        let left = &self.outdated_connections;
        if self.ends_connections && (left.open > 0 || !left.unknown_at.is_empty()) {
            let sentence = "the change is stored, and not all its connections are known to have \
                ended; see `ward gateway flows` on the gateways' hosts";
            return Err(Failure::new(Reason::NOT_APPLIED, sentence));
        }
        Ok(())
    }
}

/// Qualifies `in force`. Only an entry with a profile can need firewall rules.
pub(super) async fn warn_of_unconfirmed_rules(client: &Client, list: &RouteList) {
    let of_routes = list.routes.iter().map(|(route, _)| &route.profile);
    let of_services = list.services.iter().map(|(service, _)| &service.profile);
    if of_routes.chain(of_services).any(Option::is_some) {
        for warning in firewall_warnings(client).await {
            print_note(format_args!("warning: {warning}"));
        }
    }
}

/// What a gateway has reported; the id is empty where the cluster misses a gateway.
pub(super) fn problem(gateway: &str, message: &str) -> String {
    if gateway.is_empty() {
        message.to_owned()
    } else {
        format!("{gateway} cannot apply it: {message}")
    }
}

fn refusal(error: common::error::Error) -> Failure {
    let failure = Failure::from(error);
    if failure.reason().is(KmsReason::Conflict) {
        failure.of("nothing was stored")
    } else {
        failure
    }
}

/// The status of every entry.
fn statuses(list: &RouteList) -> BTreeMap<EntryName, &EntryStatus> {
    let routes = list.routes.iter().map(|(it, status)| (it.name(), status));
    let services = list.services.iter();
    let services = services.map(|(it, status)| (EntryName::Service(it.name.clone()), status));
    routes.chain(services).collect()
}

/// The edges and cores of those entries in the list that have these names.
fn gateways_of(list: &RouteList, names: &BTreeSet<EntryName>) -> BTreeSet<String> {
    let routes = list.routes.iter().map(|(route, _)| route);
    let routes: Vec<_> = routes.filter(|it| names.contains(&it.name())).collect();
    let services = list.services.iter().filter(|(service, _)| {
        routes.iter().any(|route| route.service == service.name)
            || names.contains(&EntryName::Service(service.name.clone()))
    });
    let cores = services.flat_map(|(service, _)| lookup::cores(list, service));
    cores
        .chain(routes.iter().map(|it| it.edge.clone()))
        .collect()
}

fn listed(gateways: &BTreeSet<String>) -> String {
    Vec::from_iter(gateways.iter().map(String::as_str)).join(", ")
}

/// Without `--wait`: how long no gateway may answer before the others count as pending.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// An edge fetches a certificate for each new device.
const IDLE_TIMEOUT_PER_ENTRY: Duration = Duration::from_millis(25);
const IDLE_TIMEOUT_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(20);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);
