//! The background job that evaluates the rules, and the findings that it leaves.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::time::{Duration, Instant};

use collector_api::v1;
use common::error::Error;
use common::reason::Reason;
use common::time::DAY_MS;
use findings::Rating;
use findings::evaluation::{
    Identities, Input, Register, Violation, evaluate, list, matched_products, observed_devices,
    own_address_warnings, refused, totals,
};
use findings::limits::OCCURRENCES_MAX;
use inventory::{Observed, Snapshot};
use kms_client::health::Health;
use metrics::gauge;
use routes::delivery::DeliveryQuery;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::delivery::LifeSupportByClass;
use super::worker::Worker;
use super::{Collector, locked};
use crate::cluster::declarations::Declarations;
use crate::cluster::refusals::{REFUSALS_POLL, Refusals};
use crate::discovery;
use crate::discovery::evidence::stored_hosts;
use crate::limits::{
    DECLARATIONS_PAUSE_MIN, DECLARATIONS_TTL, EVALUATION_INTERVAL, EVALUATION_PAUSE_MIN,
};
use crate::store::Store;
use crate::summary::Summaries;

/// The findings, and what they are evaluated from.
pub(super) struct Evaluator {
    worker: Worker,
    /// Notified of a new alarm, and of a new alert of an import that does not evaluate by itself.
    pub(super) new_alert: Notify,
    register: RwLock<Register>,
    declarations: Mutex<Option<Arc<Declarations>>>,
    refusals: Refusals,
    /// Held while the cluster is read.
    reading: tokio::sync::Mutex<Option<Reading>>,
    /// Held during an evaluation: the totals that were last stored.
    evaluating: Mutex<v1::FindingTotals>,
    /// When the last evaluation that succeeded began, and what it had of the cluster.
    evaluated: Mutex<Option<(Instant, Arc<Declarations>)>>,
    /// Why the last evaluation failed.
    problem: Mutex<Option<String>>,
    /// Why the last reading failed.
    read_problem: Mutex<Option<String>>,
    indicator_coverage: Mutex<Option<IndicatorCoverage>>,
    life_support: LifeSupportByClass,
}

/// What the findings of indicators leave out.
#[derive(Clone)]
pub(super) struct IndicatorCoverage {
    pub(super) observed_devices: u64,
    /// They name the hospital's addresses, so they are no warnings of findings, which VEX copies.
    pub(super) warnings: Vec<String>,
}

impl IndicatorCoverage {
    fn of(input: &Input<'_>) -> Self {
        Self {
            observed_devices: observed_devices(input),
            warnings: own_address_warnings(input),
        }
    }
}

/// The last reading of the cluster, whether it succeeded or not.
#[derive(Clone, Copy)]
struct Reading {
    began: Instant,
    /// Of the directory before the reading; `None` if the reading failed.
    view_version: Option<u64>,
}

impl Evaluator {
    pub(super) fn new(register: Register) -> Result<Self, Error> {
        Ok(Self {
            worker: Worker::start("findings")?,
            new_alert: Notify::new(),
            evaluating: Mutex::new(register.totals.clone()),
            register: RwLock::new(register),
            declarations: Mutex::default(),
            refusals: Refusals::default(),
            evaluated: Mutex::default(),
            reading: tokio::sync::Mutex::default(),
            problem: Mutex::default(),
            read_problem: Mutex::default(),
            indicator_coverage: Mutex::default(),
            life_support: LifeSupportByClass::default(),
        })
    }

    pub(super) fn register(&self) -> RwLockReadGuard<'_, Register> {
        self.register.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// What was last read of the cluster.
    pub(super) fn declarations(&self) -> Option<Arc<Declarations>> {
        locked(&self.declarations).clone()
    }

    /// The same, unless the last reading has failed.
    pub(super) fn readable_declarations(&self) -> Option<Arc<Declarations>> {
        self.declarations()
            .filter(|_| locked(&self.read_problem).is_none())
    }

    /// What findings were last evaluated from, unless they are out of date.
    pub(super) fn current_declarations(&self) -> Option<Arc<Declarations>> {
        self.declarations().filter(|_| self.problems().is_empty())
    }

    /// `None` while findings are out of date.
    pub(super) fn indicator_coverage(&self) -> Option<IndicatorCoverage> {
        let coverage = locked(&self.indicator_coverage).clone();
        coverage.filter(|_| self.problems().is_empty())
    }

    /// Why findings are out of date; sentences for people.
    pub(super) fn problems(&self) -> Vec<String> {
        let problems = [&self.read_problem, &self.problem].map(|it| locked(it).clone());
        let problems = problems.into_iter().flatten();
        problems
            .map(|it| format!("Findings may be out of date: {it}."))
            .collect()
    }
}

impl Collector {
    /// Evaluates whenever an input has changed, for as long as the process runs.
    pub(crate) async fn follow_findings(self: &Arc<Self>) -> Infallible {
        let mut catalog = self.feeds.catalog();
        let mut event_id = 0;
        let mut sessions_version = 0;
        let mut due = sys::clock::monotonic();
        let mut has_new_alert = false;
        loop {
            let began = sys::clock::monotonic();
            let was_read = self
                .read_declarations_if(|last| self.is_outdated(last))
                .await;
            let latest = self
                .blocking(|it| Ok(it.observations().meta.last_event_id))
                .await;
            let latest = (self.feeds.catalog(), latest.unwrap_or(0));
            let has_changed = !Arc::ptr_eq(&catalog, &latest.0) || event_id != latest.1;
            (catalog, event_id) = latest;
            let former_version =
                std::mem::replace(&mut sessions_version, self.radius_hosts.version());
            let has_changed = has_changed || former_version != sessions_version;
            if was_read || has_changed || has_new_alert || began >= due {
                due = began + EVALUATION_INTERVAL;
                self.evaluate_findings(sys::clock::monotonic()).await;
            }
            let (fixed, rest) = pauses(began.elapsed());
            sleep(fixed).await;
            let new_alert = self.evaluator.new_alert.notified();
            has_new_alert = timeout(rest, new_alert).await.is_ok();
        }
    }

    /// Evaluates whenever the nodes have refused another identity, or a class or a disk changes.
    pub(crate) async fn follow_nodes(self: &Arc<Self>) -> Infallible {
        loop {
            sleep(REFUSALS_POLL).await;
            self.poll_nodes().await;
        }
    }

    async fn poll_nodes(self: &Arc<Self>) {
        let (has_new_refusal, mut health) = futures::join!(
            self.evaluator.refusals.read(&self.client),
            self.read_cluster_health()
        );
        let have_disks_changed = self.disks.update(health.as_ref());

        let life_support = &self.evaluator.life_support;
        let has_class_changed = life_support.has_class_changed(health.as_ref());
        if has_class_changed {
            self.read_declarations_since(sys::clock::monotonic()).await;
        }

        if has_new_refusal || have_disks_changed || has_class_changed {
            self.evaluate_findings(sys::clock::monotonic()).await;
        }
        life_support.set_gauge(health.as_mut());
    }

    /// The status leaves no audit record.
    async fn read_cluster_health(&self) -> Option<Health> {
        let query = DeliveryQuery::default();
        let report = Box::pin(self.client.cluster_report_with_delivery(query)).await;
        if let Err(error) = &report {
            tracing::debug!("the status of the cluster was not read: {error}");
        }
        report.ok().map(|report| report.health)
    }

    /// Evaluates what the cluster has now. Callers that wait together share one reading.
    pub(crate) async fn refresh_findings(self: &Arc<Self>) {
        let since = sys::clock::monotonic();
        let read = self.read_declarations_if(|last| last.is_none_or(|it| it.began < since));
        futures::future::join(read, self.poll_nodes()).await;
        self.evaluate_findings(since).await;
    }

    /// Reads the declarations, unless a reading has begun since then.
    pub(super) async fn read_declarations_since(&self, since: Instant) {
        self.read_declarations_if(|last| last.is_none_or(|it| it.began < since))
            .await;
    }

    /// The metrics about cases, as a part of a page.
    pub(crate) fn case_metrics(&self) -> String {
        self.cases.render(&self.evaluator.register())
    }

    pub(crate) fn findings(&self, request: &v1::ListFindingsRequest) -> v1::ListFindingsResponse {
        let now_ms = sys::clock::wall_ms();
        let mut warnings = self.evaluator.problems();
        warnings.extend(self.loss_warning(now_ms));
        warnings.extend(self.feeds.warnings(now_ms));
        let declarations = self.evaluator.declarations();
        warnings.extend(declarations.iter().flat_map(|it| it.warnings.clone()));
        if let Some(count @ 1..) = declarations.as_ref().map(|it| it.unreadable) {
            warnings.push(format!(
                "Documents that this collector cannot read, and ignores: {count}."
            ));
        }
        let register = self.evaluator.register();
        if register.totals.time_ms == 0 {
            warnings.push("The rules have not been evaluated yet.".to_owned());
        }
        if let count @ 1.. = register.dropped {
            warnings.push(format!(
                "{count} findings on devices are not listed: the collector stores {OCCURRENCES_MAX}."
            ));
        }

        let mut findings = list(&register, request);
        if let Some(declarations) = &declarations {
            declarations.assignments.add_to(&mut findings);
        }
        v1::ListFindingsResponse {
            findings,
            totals: Some(register.totals.clone()),
            now_ms,
            evaluated_ms: register.totals.time_ms,
            warnings,
            are_feeds_incomplete: self.feeds.are_incomplete(),
        }
    }

    /// Each reading is audited, so a change of devices triggers it instead of a short period.
    fn is_outdated(&self, last: Option<Reading>) -> bool {
        let Some(view) = self.directory.view() else {
            return false;
        };
        last.is_none_or(|last| {
            let is_current = last.view_version == Some(view.version);
            let ttl: Duration = if is_current {
                DECLARATIONS_TTL
            } else {
                DECLARATIONS_PAUSE_MIN
            };
            last.began.elapsed() >= ttl
        })
    }

    /// Returns whether it has tried to read.
    async fn read_declarations_if(&self, is_due: impl FnOnce(Option<Reading>) -> bool) -> bool {
        let mut reading = self.evaluator.reading.lock().await;
        if !is_due(*reading) {
            return false;
        }
        let began = sys::clock::monotonic();
        let view = self.directory.view();
        let read = Declarations::read(&self.client);
        let (read, ()) = Box::pin(futures::future::join(read, self.cases.read(&self.client))).await;
        let is_final = read.as_ref().is_ok_and(|read| !read.has_new_order());
        let view_version = view.filter(|_| is_final).map(|it| it.version);
        *reading = Some(Reading {
            began,
            view_version,
        });
        note(&self.evaluator.read_problem, read.as_ref().err());
        if let Ok(read) = read {
            *locked(&self.evaluator.declarations) = Some(Arc::new(read));
        }
        true
    }

    /// Evaluates, unless the latest declarations were evaluated after `since`.
    async fn evaluate_findings(self: &Arc<Self>, since: Instant) {
        let collector = Arc::clone(self);
        let result = self.evaluator.worker.run(move || {
            let evaluator = &collector.evaluator;
            let mut stored = locked(&evaluator.evaluating);
            let began = sys::clock::monotonic();
            let Some(declarations) = locked(&evaluator.declarations).clone() else {
                return Ok(());
            };
            let last = locked(&evaluator.evaluated).clone();
            if last.is_none_or(|(at, of)| at < since || !Arc::ptr_eq(&of, &declarations)) {
                collector.evaluate(&declarations, &mut stored)?;
                *locked(&evaluator.evaluated) = Some((began, declarations));
            }
            Ok(())
        });
        let result = result.await;
        note(&self.evaluator.problem, result.as_ref().err());
    }

    fn evaluate(
        &self,
        declarations: &Declarations,
        stored: &mut v1::FindingTotals,
    ) -> Result<(), Error> {
        let Some(mut view) = self.directory.view() else {
            return Ok(());
        };
        view.routes = Arc::clone(&declarations.routes);
        let now_ms = sys::clock::wall_ms();
        self.check_clock(now_ms)?;
        self.store_scan_owners(&declarations.declared, now_ms);
        let status = self.status();
        let observations = self.observations();
        let observed = Observed {
            now_ms: Some(now_ms),
            devices: Summaries::new(&observations, &view, &self.vendors, now_ms)
                .list()
                .collect(),
            hosts: discovery::list::list(&observations, &view, &self.vendors, now_ms),
            clients: self.device_clients(&observations, &view),
            port_audits: self.ports.audits(&status.reporters),
            status,
            ..Observed::default()
        };
        let mut hosts = stored_hosts(&observations, &view, &declarations.declared);
        drop(observations);
        let reported = self.evaluator.refusals.latest();
        let patches = &declarations.patches;
        let clock = self.clock.read();
        let refused = refused::recent(&reported, &self.evaluator.register(), &clock);
        let snapshot = Snapshot::join_owned(&declarations.declared, observed);
        self.evaluator.life_support.replace(&snapshot);
        let catalog = self.feeds.catalog_for(matched_products(&snapshot));
        let unreadable = self.feeds.unreadable_ids();
        self.store_contacts(&mut hosts, catalog.indicators(), now_ms)?;
        let identities = Identities::new(&self.evaluator.register(), &catalog, unreadable);
        let input = Input {
            refused: &refused,
            is_refused_current: self.evaluator.refusals.is_current(),
            disks: &self.disks.latest(),
            hosts: &hosts,
            sessions: &self.radius_hosts.sessions().0,
            controls: &declarations.controls,
            snapshot: &snapshot,
            catalog: &catalog,
            identities: &identities,
            decisions: &declarations.decisions,
            now_ms,
        };
        let violations = Violation::all(&input);
        self.cases
            .note_last_seen(&snapshot.rows, &hosts, &violations);
        let update = evaluate(&self.evaluator.register(), &input, patches, &clock);
        if !update.is_empty() {
            self.save(|store| store.save_findings(&update, now_ms))?;
        }
        let register = self.evaluator.register.write();
        let mut register = register.unwrap_or_else(PoisonError::into_inner);
        register.apply(update);
        let totals = totals::count(&register, &input);
        register.totals = totals.clone();
        drop(register);
        *locked(&self.evaluator.indicator_coverage) = Some(IndicatorCoverage::of(&input));
        self.export_metrics(&totals, &input);
        self.save_totals(totals, stored, now_ms)
    }

    /// Stores the totals once a day, and whenever they change.
    fn save_totals(
        &self,
        totals: v1::FindingTotals,
        stored: &mut v1::FindingTotals,
        now_ms: u64,
    ) -> Result<(), Error> {
        let is_same_day = stored.time_ms / DAY_MS == now_ms / DAY_MS;
        let counts = v1::FindingTotals {
            time_ms: stored.time_ms,
            ..totals.clone()
        };
        if !is_same_day || counts != *stored {
            self.save(|store| store.save_finding_totals(&totals))?;
            *stored = totals;
        }
        Ok(())
    }

    /// Uses the store's reserve if necessary: the finding may be about its own disk.
    fn save(&self, write: impl Fn(&mut Store) -> Result<(), Error>) -> Result<(), Error> {
        let mut writer = self.writer();
        match write(&mut writer.store) {
            Err(error) if error.reason() == Reason::StorageFull => {
                writer.store.release_reserve();
                write(&mut writer.store)
            }
            result => result,
        }
    }

    fn export_metrics(&self, totals: &v1::FindingTotals, input: &Input<'_>) {
        let is_current = locked(&self.evaluator.read_problem).is_none();
        if is_current {
            set_gauges(totals);
        }
        set_cut_off_gauge(input, is_current);
    }
}

/// The pause after work that took `busy`: its fixed part, and the rest that a new alert ends. So
/// evaluating takes a fifth of the time at most, and half in a flood of alarms.
fn pauses(busy: Duration) -> (Duration, Duration) {
    let fixed = busy.max(EVALUATION_PAUSE_MIN);
    let whole = (busy * 4).min(EVALUATION_INTERVAL);
    (fixed, whole.saturating_sub(fixed))
}

/// Remembers a failure, and logs the first of a series.
fn note(problem: &Mutex<Option<String>>, error: Option<&Error>) {
    let former = std::mem::replace(&mut *locked(problem), error.map(ToString::to_string));
    if let (None, Some(error)) = (former, error) {
        tracing::warn!("findings may be out of date: {error}");
    }
}

/// No acceptance of the finding hides a device here. Without current segments the number is NaN.
fn set_cut_off_gauge(input: &Input<'_>, is_current: bool) {
    let plan = input.controls.segments.as_ref().filter(|_| is_current);
    let losses = plan.map(|plan| segments::care::cut_off(plan, input.snapshot));

    for (criticality, is_life_support) in [("life-support", true), ("unknown", false)] {
        let count = losses.as_ref().map_or(f64::NAN, |losses| {
            let own = losses
                .iter()
                .filter(|loss| loss.is_life_support == is_life_support);
            BTreeSet::from_iter(own.map(|loss| &loss.device)).len() as f64
        });
        gauge!("ward_collector_devices_cut_off", "criticality" => criticality).set(count);
    }
}

fn set_gauges(totals: &v1::FindingTotals) {
    for worst in Rating::ALL.map(Rating::as_str) {
        let open = totals.open_findings.get(worst).copied().unwrap_or(0);
        gauge!("ward_collector_findings_open", "worst" => worst).set(open as f64);
    }
    gauge!("ward_collector_acceptances_ending").set(totals.ending_findings as f64);
    let seconds = totals.time_ms / 1000;
    gauge!("ward_collector_findings_evaluated_timestamp_seconds").set(seconds as f64);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alert_ends_the_pause_once_that_is_as_long_as_the_work() {
        for (busy_s, expected) in [(0, (1, 0)), (3, (3, 9)), (10, (10, 20)), (40, (40, 0))] {
            let (fixed, rest) = pauses(Duration::from_secs(busy_s));
            assert_eq!((fixed.as_secs(), rest.as_secs()), expected);
        }
    }
}
