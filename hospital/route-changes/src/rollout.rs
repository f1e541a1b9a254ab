//! Stores a change of routes and services, and waits until the gateways have applied it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use common::released_text::route_errors::RouteFault;
use common::text::counted;
use kms_client::Client;
use kms_client::model::{EdgeGroups, EntryStatus, RouteChanges, RouteList, RoutesChanged};
use routes::{CHANGE_ENTRIES_MAX, EntryName, Route};
use segments::care::{self, Warnings};
use serde::Serialize;

use crate::lookup;
use crate::outdated::{OutdatedConnections, Progress};

/// How long to wait for the gateways, and what they do with open connections.
#[derive(Clone, Copy, Debug, Default)]
pub struct Wait {
    /// With it, a gateway that is still pending then is a failure. Without it, the wait ends when
    /// no gateway has answered for a few seconds.
    pub timeout: Option<Duration>,
    /// Reset the connections that still use a former version of an entry.
    pub end_connections: bool,
}

/// A change, and the list that it is based on.
pub struct Change<'a> {
    pub before: &'a RouteList,
    /// The device that `before` was listed for; `None` for all.
    pub device: Option<&'a str>,
    pub changes: RouteChanges,
    /// Entries that are already as requested; only their state is reported.
    pub unchanged: Vec<EntryName>,
}

/// What the gateways have made of a change.
#[derive(Debug, Default, Serialize)]
pub struct Rollout {
    /// The revision that has the change; null if nothing had to be stored.
    pub revision: Option<u64>,
    pub enrolled: u32,
    /// The gateways that have applied all of it.
    pub applied: BTreeSet<String>,
    /// Those that have not reported it yet.
    pub pending: BTreeSet<String>,
    pub errors: Vec<GatewayError>,
    /// Why devices cannot reach routes that are applied. That is no failure of the change: routes
    /// may be added before keepalived is started.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unreachable: BTreeSet<String>,
    pub outdated_connections: OutdatedConnections,
    /// See [`has_profiles`].
    #[serde(skip)]
    pub has_profiles: bool,
    /// Whether such a connection is a failure.
    #[serde(skip)]
    pub(crate) ends_connections: bool,
    /// Whether a gateway that is pending is a failure.
    #[serde(skip)]
    pub(crate) is_required: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct GatewayError {
    pub gateway: String,
    pub entry: EntryName,
    pub message: String,
}

/// Why a change that is stored is not complete.
#[derive(Debug, thiserror::Error)]
pub enum RolloutError {
    #[error(
        "{}{} is stored, but {}; correct the gateway, or edit or remove the entry",
        first_of(*.count),
        .first.entry,
        problem(&.first.gateway, &.first.message)
    )]
    NotApplied { first: GatewayError, count: usize },
    #[error("the change is stored, and still pending at {}; check with `ward route list`", listed(.0))]
    Pending(BTreeSet<String>),
    #[error(
        "the change is stored, and not all its connections are known to have ended; see `ward \
         gateway flows` on the gateways' hosts"
    )]
    ConnectionsLeft,
}

impl Change<'_> {
    /// Stores it if every entry is still as in `before`; `None` if there is nothing to store.
    pub async fn store(
        &mut self,
        client: &Client,
    ) -> Result<(Option<RoutesChanged>, Warnings), Error> {
        self.expect_revisions();
        if self.changes.expected.is_empty() {
            return Ok(Default::default());
        }

        let warnings = care::guard(client, care::Change::Routes(&self.changes)).await?;
        match client.change_routes(&self.changes).await {
            Err(error) if error.reason() == Reason::Conflict => {
                Err(during("nothing was stored", &error))
            }
            stored => Ok((Some(stored?), warnings)),
        }
    }

    /// Waits until the gateways have applied what [`store`](Self::store) has returned.
    pub async fn roll_out(
        &self,
        client: &Client,
        stored: Option<RoutesChanged>,
        wait: Wait,
    ) -> Result<Rollout, Error> {
        let Wait {
            timeout,
            end_connections,
        } = wait;
        let mut rollout = self
            .follow(client, stored, timeout, &BTreeSet::new())
            .await?;
        // A connection that works is not ended for a change that does not.
        if end_connections && rollout.errors.is_empty() {
            rollout = self.end_connections(client, rollout, timeout).await?;
        }
        rollout.is_required = timeout.is_some() || end_connections;
        Ok(rollout)
    }

    /// Orders the end of the outdated connections, and waits until the gateways have reported it.
    async fn end_connections(
        &self,
        client: &Client,
        applied: Rollout,
        wait: Option<Duration>,
    ) -> Result<Rollout, Error> {
        let before = applied.outdated_connections;
        let entries = Vec::from_iter(&self.names() | &before.entries);
        let mut ordered = None;
        for entries in entries.chunks(CHANGE_ENTRIES_MAX) {
            let revision = client.end_outdated_flows(entries).await.map_err(|error| {
                during(
                    "the change is stored, and its connections are not ended",
                    &error,
                )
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
    pub fn expect_revisions(&mut self) {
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
        wait: Option<Duration>,
        others: &BTreeSet<String>,
    ) -> Result<Rollout, Error> {
        let entries = u32::try_from(self.changes.expected.len()).unwrap_or(u32::MAX);
        let idle = (IDLE_TIMEOUT + IDLE_TIMEOUT_PER_ENTRY * entries).min(IDLE_TIMEOUT_MAX);
        let timeout = wait.unwrap_or(idle);
        let mut end = sys::clock::monotonic() + timeout;
        let mut interval = POLL_INTERVAL_MIN;
        let mut pending = usize::MAX;
        loop {
            let listed = client.list_routes_with_groups(self.device).await;
            let (list, progress, groups) = listed.map_err(|error| {
                during(
                    "the change is stored, and its progress cannot be read",
                    &error,
                )
            })?;
            let rollout = self.state(&list, &progress, &groups, stored, others);
            let now = sys::clock::monotonic();
            if rollout.pending.len() < pending && wait.is_none() {
                (pending, end) = (rollout.pending.len(), now + idle);
            }
            if rollout.pending.is_empty() || now >= end {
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
        groups: &EdgeGroups,
        stored: Option<RoutesChanged>,
        others: &BTreeSet<String>,
    ) -> Rollout {
        let mut rollout = Rollout {
            revision: stored.map(|it| it.revision),
            enrolled: stored.map_or(0, |it| it.enrolled),
            has_profiles: has_profiles(list),
            ..Rollout::default()
        };
        let names: BTreeSet<_> = self.stored().chain(self.unchanged.clone()).collect();
        let statuses = statuses(list);
        for (name, status) in statuses.iter().filter(|(name, _)| names.contains(name)) {
            rollout.pending.extend(status.pending.iter().cloned());
            rollout.add_errors(name, status);
        }
        // No entry's status has the gateways that must let go of it.
        let replaced = self.changes.expected.iter().map(|(name, _)| name.clone());
        let former = &gateways_of(self.before, groups, &replaced.collect()) | others;
        let is_behind = |id: &&String| {
            let mut reports = list.gateways.iter();
            match reports.find(|it| it.gateway_id == **id) {
                Some(report) => report.revision < rollout.revision,
                // A member that has never run has applied nothing.
                None => groups.group_of(id).is_some(),
            }
        };
        let behind: Vec<_> = former.iter().filter(is_behind).cloned().collect();
        rollout.pending.extend(behind);

        // A revoked gateway is not listed: nobody waits for it, and it has applied nothing.
        let accepted: BTreeSet<_> = list.gateways.iter().map(|it| &it.gateway_id).collect();
        let mut applied = &gateways_of(list, groups, &names) | &former;
        applied.retain(|id| accepted.contains(id));
        applied.retain(|id| !rollout.pending.contains(id));
        applied.retain(|id| !rollout.errors.iter().any(|error| error.gateway == *id));
        let expected = &gateways_of(self.before, groups, &self.names()) & &applied;
        rollout.outdated_connections =
            OutdatedConnections::of(list, progress, &self.names(), &expected);
        rollout.applied = applied;
        rollout
    }
}

impl Rollout {
    fn add_errors(&mut self, entry: &EntryName, status: &EntryStatus) {
        for (gateway, message) in status.errors.iter().cloned() {
            if RouteFault::from_message(&message) == Some(RouteFault::AddressUnassigned) {
                self.unreachable.insert(message);
            } else {
                self.errors.push(GatewayError {
                    gateway,
                    entry: entry.clone(),
                    message,
                });
            }
        }
    }

    /// Fails if a gateway cannot apply the change, or has not within the time that was given.
    pub fn check(&self) -> Result<(), RolloutError> {
        if let Some(first) = self.errors.first() {
            let first = first.clone();
            let count = self.errors.len();
            return Err(RolloutError::NotApplied { first, count });
        }
        if self.is_required && !self.pending.is_empty() {
            return Err(RolloutError::Pending(self.pending.clone()));
        }
        let left = &self.outdated_connections;
        if self.ends_connections && (left.open > 0 || !left.unknown_at.is_empty()) {
            return Err(RolloutError::ConnectionsLeft);
        }
        Ok(())
    }
}

/// Whether the list has an entry that can need firewall rules: only one with a profile can.
pub fn has_profiles(list: &RouteList) -> bool {
    let of_routes = list.routes.iter().map(|(route, _)| &route.profile);
    let of_services = list.services.iter().map(|(service, _)| &service.profile);
    of_routes.chain(of_services).any(Option::is_some)
}

/// What a gateway has reported; the id is empty where the cluster misses a gateway.
pub fn problem(gateway: &str, message: &str) -> String {
    if gateway.is_empty() {
        message.to_owned()
    } else {
        format!("{gateway} cannot apply it: {message}")
    }
}

/// Says what became of the change, before the cause.
pub(crate) fn during(outcome: &str, error: &Error) -> Error {
    error.reworded(format!("{outcome}: {}", sys::terminal::chain(error)))
}

/// The status of every entry.
fn statuses(list: &RouteList) -> BTreeMap<EntryName, &EntryStatus> {
    let routes = list.routes.iter().map(|(it, status)| (it.name(), status));
    let services = list.services.iter();
    let services = services.map(|(it, status)| (EntryName::Service(it.name.clone()), status));
    routes.chain(services).collect()
}

/// The edges and cores of those entries in the list that have these names.
fn gateways_of(
    list: &RouteList,
    groups: &EdgeGroups,
    names: &BTreeSet<EntryName>,
) -> BTreeSet<String> {
    let routes = list.routes.iter().map(|(route, _)| route);
    let routes: Vec<_> = routes.filter(|it| names.contains(&it.name())).collect();
    let services = list.services.iter().filter(|(service, _)| {
        routes.iter().any(|route| route.service == service.name)
            || names.contains(&EntryName::Service(service.name.clone()))
    });
    let cores = services.flat_map(|(service, _)| lookup::cores(list, service));
    let edges = routes.iter().flat_map(|it| groups.edges_named(&it.edge));
    cores.chain(edges.map(str::to_owned)).collect()
}

fn first_of(errors: usize) -> String {
    match errors {
        1 => String::new(),
        count => format!("{}, the first: ", counted(count as u64, "error")),
    }
}

/// Gateways in a sentence.
pub fn listed(gateways: &BTreeSet<String>) -> String {
    Vec::from_iter(gateways.iter().map(String::as_str)).join(", ")
}

/// Without `--wait`: how long no gateway may answer before the others count as pending.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// An edge fetches a certificate for each new device.
const IDLE_TIMEOUT_PER_ENTRY: Duration = Duration::from_millis(25);
const IDLE_TIMEOUT_MAX: Duration = Duration::from_secs(30);
pub(crate) const POLL_INTERVAL_MIN: Duration = Duration::from_millis(20);
pub(crate) const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);
