//! Tells the KMS what this gateway has made of a table, once the devices of its routes can connect.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use common::generation::Generation;
use common::ids::DeviceId;
use common::released_text::route_errors::RouteFault;
use kms_client::Client;
use kms_client::model::GatewaySettings;
use routes::{EntryError, EntryName, RouteProgress, RouteReport};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::admin::RoutesState;
use crate::firewall::{REMEDY, RequiredRules};
use crate::limits::{
    FIREWALL_PENDING_MAX, KMS_RETRY_INTERVAL, ROUTE_CHECK_INTERVAL, ROUTE_PENDING_MAX,
    ROUTE_REPORT_TIMEOUT,
};
use crate::process::health::Health;
use crate::process::kms_fault;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::process) struct Outcome {
    /// Of the table; `None` for the saved one, which is not reported: it may be of another
    /// generation.
    pub(super) revision: Option<(Generation, u64)>,
    pub(super) bounds: Vec<String>,
    /// The routes and services that the gateway runs by.
    pub(super) applied: Vec<EntryName>,
    pub(super) errors: Vec<EntryError>,
    pub(super) progress: RouteProgress,
    pub(super) required_rules: Arc<RequiredRules>,
    /// When they last changed, on `CLOCK_BOOTTIME`.
    pub(super) required_since: Duration,
    /// What the settings file says, which is reported apart.
    pub(super) settings: Arc<GatewaySettings>,
}

/// Routes in force whose devices cannot connect yet, and why.
type Waiting = BTreeMap<EntryName, &'static str>;

impl Outcome {
    pub(in crate::process) fn state(&self, health: &Health) -> RoutesState {
        let lost = health.routes_without_address();
        let checked = self.with_firewall_errors().with_address_errors(&lost);
        let is_service = |name: &&EntryName| matches!(name, EntryName::Service(_));
        let services = checked.applied.iter().filter(is_service).count();
        let failed = checked.errors.iter().map(|error| &error.entry);
        RoutesState {
            revision: self.revision.map(|(_, revision)| revision),
            bounds: checked.bounds,
            routes: checked.applied.len() - services,
            services,
            errors: with_obstacles(&checked.errors, &waiting_of(health, failed)),
        }
    }

    /// The devices with a route that has failed, and of which no former version is in force.
    pub(super) fn unrouted(&self) -> HashSet<DeviceId> {
        let usable: BTreeSet<_> = self.applied.iter().chain(&self.progress.waiting).collect();
        let failed = self
            .errors
            .iter()
            .filter(|error| !usable.contains(&error.entry));
        let device = |error: &EntryError| match &error.entry {
            EntryName::Route { device, .. } => device.parse().ok(),
            EntryName::Service(_) => None,
        };
        failed.filter_map(device).collect()
    }

    /// With an error for each entry that lacks its firewall rules now. Those of the settings file
    /// are among them, so that the cluster knows which containment orders cannot be enforced.
    pub(super) fn with_firewall_errors(&self) -> Self {
        let mut checked = self.clone();
        let rules = self.required_rules.check();
        let missing = rules.not_loaded();
        let is_pending = rules.is_followed
            && sys::clock::boottime() < self.required_since + FIREWALL_PENDING_MAX;
        checked
            .applied
            .retain(|name| missing.binary_search(&name).is_err());
        for name in missing {
            let bridge = rules.box_error(name);
            let cause = self.required_rules.cause(name, &rules);
            if let Ok(at) = self.errors.binary_search_by(|error| error.entry.cmp(name)) {
                // The cause comes first, since `RouteFault` is read from the beginning.
                let message = &mut checked.errors[at].message;
                *message = bridge.unwrap_or(cause) + "; " + message.as_str();
                continue;
            }
            checked.errors.push(EntryError {
                entry: name.clone(),
                message: bridge.unwrap_or_else(|| cause + "; " + REMEDY),
            });
            checked
                .progress
                .waiting
                .extend(is_pending.then(|| name.clone()));
        }
        checked
    }

    /// With an error for each applied route among `lost`, whose listener nothing can reach.
    fn with_address_errors(mut self, lost: &[EntryName]) -> Self {
        let mut lost: BTreeSet<_> = lost.iter().collect();
        // Why a change of the route has failed says more.
        for error in &self.errors {
            lost.remove(&error.entry);
        }
        let failed = self.applied.extract_if(.., |name| lost.contains(name));
        self.errors.extend(failed.map(|entry| EntryError {
            entry,
            message: RouteFault::AddressLost.message(""),
        }));
        self
    }

    /// `waited` is the time since the waiting routes have last changed.
    fn report(
        &self,
        waiting: &Waiting,
        waited: Duration,
    ) -> Option<(Generation, RouteReport, RouteProgress)> {
        let (generation, revision) = self.revision?;
        let mut progress = self.progress.clone();
        if waited < ROUTE_PENDING_MAX {
            let is_applied = |route: &&EntryName| self.errors.iter().all(|it| it.entry != **route);
            progress
                .waiting
                .extend(waiting.keys().filter(is_applied).cloned());
            progress.waiting.sort();
        }
        let refused = with_obstacles(&self.errors, waiting);
        let refused = refused.iter().map(|it| (&it.entry, &*it.message));
        let waiting = waiting.iter().map(|(entry, why)| (entry, *why));
        // One error for each entry: the later one.
        let errors: BTreeMap<_, _> = waiting.chain(refused).collect();
        let errors = errors.into_iter().map(|(entry, message)| EntryError {
            entry: entry.clone(),
            message: message.to_owned(),
        });
        let report = RouteReport {
            revision,
            bounds: self.bounds.clone(),
            errors: errors.collect(),
        };
        Some((generation, report, progress))
    }
}

/// Corrects the errors that say that a route works, while its device cannot connect. A disk that
/// stores no route stores no certificate either.
fn with_obstacles(errors: &[EntryError], waiting: &Waiting) -> Vec<EntryError> {
    let mut errors = errors.to_vec();
    for error in &mut errors {
        let rest = error.message.strip_prefix(WORKS_UNSAVED);
        if let Some((rest, obstacle)) = rest.zip(waiting.get(&error.entry)) {
            error.message = format!("it does not work, and is not saved{rest}. Also, {obstacle}");
        }
    }
    errors
}

/// Reports each outcome until it is accepted, and again when a device that it named can connect.
pub(in crate::process) async fn report_loop(
    client: Client,
    health: Health,
    mut outcomes: watch::Receiver<Arc<Outcome>>,
) {
    let mut accepted = None;
    let mut runs_revision = client.runs_revision();
    let mut given_up = Waiting::new();
    let mut last = Waiting::new();
    let mut since = sys::clock::monotonic();
    loop {
        let outcome = Arc::clone(&outcomes.borrow_and_update());
        let mut waiting = waiting_of(&health, &outcome.applied);
        wait_while_progressing(&health, &mut waiting, &given_up).await;
        given_up = waiting;
        loop {
            // A clone's report replaces this host's, and would stay after the clone is gone.
            let revision = client.runs_revision();
            if revision != runs_revision {
                runs_revision = revision;
                accepted = None;
            }

            if last != given_up {
                (last, since) = (given_up.clone(), sys::clock::monotonic());
            }
            let report = outcome
                .with_firewall_errors()
                .with_address_errors(&health.routes_without_address())
                .report(&given_up, since.elapsed());
            if let Some((generation, new, progress)) =
                report.as_ref().filter(|_| report != accepted)
                && *generation == client.generation()
            {
                match client.report_routes_with_reverse(new, Some(progress)).await {
                    Ok(()) => accepted = report,
                    Err(error) => kms_fault("routes not reported yet", &error),
                }
            }
            match timeout(KMS_RETRY_INTERVAL, outcomes.changed()).await {
                Ok(Ok(())) => break,
                // The gateway ends.
                Ok(Err(_)) => return,
                Err(_) => given_up = waiting_of(&health, given_up.keys()),
            }
        }
    }
}

/// Waits as long as devices get ready one after the other; not for those that an earlier report has
/// named.
async fn wait_while_progressing(health: &Health, waiting: &mut Waiting, given_up: &Waiting) {
    let mut progressed = sys::clock::monotonic();
    while waiting.keys().any(|route| !given_up.contains_key(route))
        && progressed.elapsed() < ROUTE_REPORT_TIMEOUT
    {
        sleep(ROUTE_CHECK_INTERVAL).await;
        let left = waiting_of(health, waiting.keys());
        if left.len() < waiting.len() {
            progressed = sys::clock::monotonic();
        }
        *waiting = left;
    }
}

fn waiting_of<'a>(health: &Health, routes: impl IntoIterator<Item = &'a EntryName>) -> Waiting {
    let waits = |route: &EntryName| match route {
        EntryName::Route { device, .. } => {
            Some((route.clone(), health.obstacle(&device.parse().ok()?)?))
        }
        EntryName::Service(_) => None,
    };
    routes.into_iter().filter_map(waits).collect()
}

/// How the error of a route begins that is applied, and not on the disk.
pub(super) const WORKS_UNSAVED: &str = "it works now, but is not saved";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_whose_address_is_lost_is_reported_as_failed() {
        let route = |service: &str| EntryName::Route {
            device: "mon-1".into(),
            service: service.into(),
        };
        let [lost, present, changed, of_the_file] = ["a", "b", "c", "d"].map(route);
        let of_change = EntryError {
            entry: changed.clone(),
            message: "the port is taken".to_owned(),
        };
        let outcome = Outcome {
            revision: Some((Generation::FIRST, 1)),
            applied: vec![lost.clone(), present, changed.clone()],
            errors: vec![of_change.clone()],
            ..Outcome::default()
        };
        let checked = outcome.with_address_errors(&[lost.clone(), changed, of_the_file]);
        let (_, report, progress) = checked.report(&Waiting::new(), Duration::ZERO).unwrap();
        let expected = EntryError {
            entry: lost,
            message: RouteFault::AddressLost.message(""),
        };
        assert_eq!(report.errors, [expected, of_change]);
        assert_eq!(progress.waiting, []);
    }

    #[test]
    fn an_unsaved_route_is_not_said_to_work_while_its_device_has_no_certificate() {
        let route = EntryName::Route {
            device: "mon-1".into(),
            service: "lab".into(),
        };
        let outcome = Outcome {
            revision: Some((Generation::FIRST, 1)),
            errors: vec![EntryError {
                entry: route.clone(),
                message: format!("{WORKS_UNSAVED} (read-only)"),
            }],
            ..Outcome::default()
        };
        let message = |waiting: &Waiting| {
            let (_, mut report, _) = outcome.report(waiting, Duration::ZERO).unwrap();
            report.errors.remove(0).message
        };

        assert!(message(&Waiting::new()).starts_with("it works now"));
        assert_eq!(
            message(&Waiting::from([(route, "no certificate")])),
            "it does not work, and is not saved (read-only). Also, no certificate"
        );
    }

    #[test]
    fn a_route_that_waits_for_a_certificate_is_pending_before_it_fails() {
        let outcome = Outcome {
            revision: Some((Generation::FIRST, 1)),
            ..Outcome::default()
        };
        let route = EntryName::Route {
            device: "mon-1".into(),
            service: "lab".into(),
        };
        let waiting = Waiting::from([(route, "no certificate")]);
        for (waited, pending) in [(ROUTE_REPORT_TIMEOUT, 1), (ROUTE_PENDING_MAX, 0)] {
            let (_, report, progress) = outcome.report(&waiting, waited).unwrap();
            assert_eq!((report.errors.len(), progress.waiting.len()), (1, pending));
        }
    }
}
