//! The inventory as it was last read. Requests are answered from it and wait for no other process.
//!
//! Its halves are read independently, and only while a page is open: the collector's every few
//! seconds, the cluster's when `schedule` says so. A half that cannot be read stays as it was.

mod case;
pub(crate) mod cluster;
mod controls;
pub(crate) mod findings;
pub(crate) mod progress;
mod schedule;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use collector_api::CollectorClient;
use common::error::Error;
use common::reason::Reason;
use firmware::Approved;
use inventory::limits::{COLLECTOR_STATUS_WAIT, COLLECTOR_WAIT};
use inventory::{Declared, Notice, Observed, Snapshot};
use kms_client::Client;
use kms_client::model::WatchEventKind;
use segments::load_plan;
use sys::clock::{boottime, wall_ms};
use tokio::sync::{Mutex, Notify, OnceCell, watch};
use tokio::time::{sleep, timeout};

use self::case::CaseCache;
use self::cluster::ClusterCache;
use self::controls::Checks;
pub(crate) use self::controls::Controls;
use self::findings::FindingCache;
use self::progress::Progress;
use self::schedule::Schedule;
use crate::limits::{
    CLUSTER_STATUS_PAUSE, OBSERVED_AGE_MAX, OBSERVED_PAUSE_FACTOR, OBSERVED_PAUSE_MAX,
    OBSERVED_PAUSE_MIN, UNUSED_AFTER,
};
use crate::overview::Overview;

pub(crate) struct Cache {
    client: Client,
    current: watch::Sender<Current>,
    /// Held from taking `current` until it is replaced.
    joining: Mutex<()>,
    /// Held while the cluster is read, so that an older answer never replaces a newer one.
    reading: Mutex<()>,
    /// When a page last made a request.
    used_at: watch::Sender<Duration>,
    /// The cluster's half may be out of date.
    changed: Notify,
    pub(crate) progress: Progress,
    pub(crate) findings: FindingCache,
    pub(crate) cluster: ClusterCache,
    pub(crate) cases: CaseCache,
}

/// Both halves and what is made of them. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Current {
    pub(crate) declared: Arc<Declared>,
    pub(crate) observed: Arc<Observed>,
    pub(crate) snapshot: Arc<Snapshot>,
    pub(crate) overview: Arc<Overview>,
    pub(crate) controls: Arc<Controls>,
    /// Made when a page first needs them, and so at most once for each snapshot.
    checks: Arc<OnceCell<Checks>>,
    pub(crate) collector: Option<CollectorClient>,
    /// When the collector last answered, by `boottime`.
    observed_at: Duration,
    /// Why its last read failed.
    collector_failure: Option<String>,
    /// Why the identity may no longer list devices.
    denial: Option<String>,
}

impl Cache {
    pub(crate) async fn load(client: Client) -> Result<Self, Error> {
        let cache = Self {
            client,
            current: watch::Sender::default(),
            joining: Mutex::default(),
            reading: Mutex::default(),
            used_at: watch::Sender::new(boottime()),
            changed: Notify::new(),
            progress: Progress::default(),
            findings: FindingCache::default(),
            cluster: ClusterCache::default(),
            cases: CaseCache::default(),
        };
        cache.read_cluster().await;
        cache.read_declared().await?;
        let findings = cache.read_findings(COLLECTOR_STATUS_WAIT);
        tokio::join!(Box::pin(cache.read_observed()), findings);
        Ok(cache)
    }

    /// The inventory for a page.
    pub(crate) fn get(&self) -> Result<Current, Error> {
        self.used_at.send_replace(boottime());
        let current = self.current.borrow().clone();
        match &current.denial {
            Some(message) => Err(Error::new(Reason::Denied, message)),
            None => Ok(current),
        }
    }

    /// Has the cluster's half read soon.
    pub(crate) fn invalidate(&self) {
        self.changed.notify_one();
    }

    /// Lets the next page show a change. One that has failed may have been made in part.
    pub(crate) async fn read_after_change(&self, has_succeeded: bool) {
        let is_read = has_succeeded && self.read_declared().await.is_ok();
        // No watch reports that a gateway has applied a route, and `declared_loop` may be in its
        // longest wait.
        if !is_read || !schedule::are_routes_in_force(&self.current.borrow().declared) {
            self.invalidate();
        }
    }

    /// Has the collector evaluate a change, and lets the next page show its findings.
    pub(crate) async fn refresh_findings(&self) {
        let collector = self.current.borrow().collector.clone();
        if let Some(collector) = collector {
            self.findings.read(&collector, true, COLLECTOR_WAIT).await;
        }
    }

    /// Reads the cluster's half now.
    pub(crate) async fn read_declared(&self) -> Result<(), Error> {
        let _reading = self.reading.lock().await;
        let (declared, firmware, radius) = tokio::join!(
            Box::pin(Declared::load(&self.client)),
            Box::pin(Approved::load(&self.client)),
            Box::pin(segments::vlan::load_settings(&self.client)),
        );
        match declared {
            Ok(declared) => {
                let plan = Box::pin(load_plan(&self.client, &declared)).await;
                let radius = radius.ok().map(|stored| stored.value);
                let controls = Arc::new(Controls::new(&declared, plan, firmware.ok(), radius));
                let change = |current: &mut Current| {
                    current.set_declared(&self.client, declared);
                    current.controls = controls;
                };
                self.update(change).await;
                Ok(())
            }
            Err(error) if error.reason() == Reason::Denied => {
                self.update(|it| it.denial = Some(error.to_string())).await;
                Err(error)
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn refresh_loop(&self) -> Infallible {
        tokio::select! {
            never = Box::pin(self.watch_loop()) => never,
            never = Box::pin(self.cluster_loop()) => never,
            never = Box::pin(self.declared_loop()) => never,
            never = Box::pin(self.observed_loop()) => never,
            never = Box::pin(self.findings_loop()) => never,
        }
    }

    async fn watch_loop(&self) -> Infallible {
        let mut watch = self.client.watch();
        loop {
            match watch.next().await.kind {
                WatchEventKind::DeviceChanged(_) | WatchEventKind::Resync => self.invalidate(),
                WatchEventKind::KeyChanged(_) | WatchEventKind::Heartbeat { .. } => {}
            }
        }
    }

    async fn cluster_loop(&self) -> Infallible {
        loop {
            sleep(CLUSTER_STATUS_PAUSE).await;
            self.until_used().await;
            if self.read_cluster().await {
                self.invalidate();
            }
        }
    }

    /// Returns whether the cluster's half may be out of date.
    async fn read_cluster(&self) -> bool {
        let inventory = Arc::clone(&self.current.borrow().snapshot);
        self.cluster.read(&self.client, &inventory).await
    }

    async fn declared_loop(&self) -> Infallible {
        let mut schedule = Schedule::new(boottime());
        let mut is_settled = false;
        loop {
            let notified = timeout(schedule.age_max(is_settled), self.changed.notified()).await;
            self.until_used().await;
            if notified.is_ok() {
                sleep(schedule.pause_after_change(boottime())).await;
            }
            // The read includes what has changed during the pause.
            drop(timeout(Duration::ZERO, self.changed.notified()).await);
            let is_read = self.read_declared().await.is_ok();
            let Current {
                declared, controls, ..
            } = self.current.borrow().clone();
            let has_controls = controls.plan.is_ok() && controls.firmware.is_some();
            is_settled = is_read && has_controls && schedule::is_settled(&declared);
            schedule.set_read(boottime());
        }
    }

    async fn observed_loop(&self) -> Infallible {
        let mut pause = OBSERVED_PAUSE_MIN;
        loop {
            sleep(pause).await;
            if timeout(Duration::ZERO, self.until_used()).await.is_err() {
                // The next page may come hours later.
                self.update(Current::mark_outdated).await;
                self.until_used().await;
            }
            let start = boottime();
            let before = Arc::clone(&self.current.borrow().snapshot);
            self.read_observed().await;
            if schedule::suggests_change(&before, &self.current.borrow().snapshot) {
                self.invalidate();
            }
            pause = match self.current.borrow().collector_failure {
                Some(_) => OBSERVED_PAUSE_MIN,
                None => boottime().saturating_sub(start) * OBSERVED_PAUSE_FACTOR,
            };
            pause = pause.clamp(OBSERVED_PAUSE_MIN, OBSERVED_PAUSE_MAX);
        }
    }

    async fn findings_loop(&self) -> Infallible {
        let mut pause = OBSERVED_PAUSE_MIN;
        loop {
            sleep(pause).await;
            self.until_used().await;
            let start = boottime();
            self.read_findings(COLLECTOR_WAIT).await;
            pause = match self.findings.get().failure {
                Some(_) => OBSERVED_PAUSE_MIN,
                None => boottime().saturating_sub(start) * OBSERVED_PAUSE_FACTOR,
            };
            pause = pause.clamp(OBSERVED_PAUSE_MIN, OBSERVED_PAUSE_MAX);
        }
    }

    async fn read_findings(&self, wait: Duration) {
        let collector = self.current.borrow().collector.clone();
        if let Some(collector) = collector {
            self.findings.read(&collector, false, wait).await;
        }
    }

    async fn read_observed(&self) {
        let Some(collector) = self.current.borrow().collector.clone() else {
            return;
        };
        let observed = Box::pin(Observed::load(&collector)).await;
        self.update(|current| current.set_observed(observed)).await;
    }

    async fn until_used(&self) {
        let is_recent = |at: &Duration| boottime() < *at + UNUSED_AFTER;
        drop(self.used_at.subscribe().wait_for(is_recent).await);
    }

    async fn update(&self, change: impl FnOnce(&mut Current)) {
        let _joining = self.joining.lock().await;
        let mut next = self.current.borrow().clone();
        change(&mut next);
        let join = move || {
            next.snapshot = Arc::new(Snapshot::join(&next.declared, &next.observed));
            next.snapshot.prepare_search();
            next.overview = Arc::new(Overview::of(&next.snapshot));
            next.checks = Arc::default();
            next
        };
        if let Ok(next) = tokio::task::spawn_blocking(join).await {
            self.current.send_replace(next);
        }
    }
}

impl Current {
    /// If the observations are out of date: from when they are, and why.
    pub(crate) fn staleness(&self) -> Option<(u64, Option<&str>)> {
        self.observed.now_ms?;
        let age = boottime().saturating_sub(self.observed_at);
        let failure = self.collector_failure.as_deref();
        let since_ms = wall_ms().saturating_sub(age.as_millis().try_into().unwrap_or(u64::MAX));
        (failure.is_some() || age > OBSERVED_AGE_MAX).then_some((since_ms, failure))
    }

    pub(crate) async fn checks(&self) -> Result<&Checks, Error> {
        let controls = Arc::clone(&self.controls);
        let snapshot = Arc::clone(&self.snapshot);
        let collector = self.collector.as_ref().filter(|_| !snapshot.is_outdated);
        let read = || Box::pin(Checks::read(controls, snapshot, collector));
        self.checks.get_or_try_init(read).await
    }

    /// The collector, unless it is known not to answer.
    pub(crate) fn answering_collector(&self) -> Option<&CollectorClient> {
        let collector = self.collector.as_ref();
        collector.filter(|_| self.collector_failure.is_none())
    }

    /// The collector, for a page that cannot be shown without it.
    pub(crate) fn required_collector(&self) -> Result<&CollectorClient, Error> {
        let message = "this page needs a collector, and none is registered";
        let collector = self.collector.as_ref();
        collector.ok_or_else(|| Error::new(Reason::Unavailable, message))
    }

    fn set_declared(&mut self, client: &Client, mut declared: Declared) {
        if declared.collector.is_none() && !declared.notices.iter().any(Notice::is_no_collector) {
            // Its address could not be read this time.
            declared.collector.clone_from(&self.declared.collector);
        }
        if declared.collector != self.declared.collector {
            let endpoint = declared.collector.as_ref();
            let collector = endpoint.map(|it| inventory::collector_client(client, it));
            let failure = collector.as_ref().and_then(|it| it.as_ref().err());
            self.observed = Arc::new(failure.map(Observed::failed).unwrap_or_default());
            self.collector = collector.and_then(Result::ok);
            self.collector_failure = None;
        }
        self.declared = Arc::new(declared);
        self.denial = None;
    }

    fn set_observed(&mut self, observed: Observed) {
        let has_answered = observed.now_ms.is_some();
        self.collector_failure.clone_from(&observed.failure);
        if has_answered || self.observed.now_ms.is_none() {
            self.observed = Arc::new(observed);
            self.observed_at = boottime();
        } else {
            self.mark_outdated();
        }
    }

    fn mark_outdated(&mut self) {
        if !self.observed.is_outdated {
            Arc::make_mut(&mut self.observed).is_outdated = true;
        }
    }
}
