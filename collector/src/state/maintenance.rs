//! The background job: finds silent devices, stores recent activity, deletes what has expired.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use common::confirmed_time::{ClockReading, UNCONFIRMED};
use common::error::Error;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::time::sleep;

use super::Collector;
use crate::cluster::view::Absences;
use crate::cluster::view::ClusterView;
use crate::discovery::reports::owners;
use crate::limits::{
    ABSENCES_TTL, ALARM_RETENTION_MS, CHECK_INTERVAL, CONFIRMATION_INTERVAL, EXPIRY_INTERVAL,
    FLUSH_DEVICES_MAX, FLUSH_INTERVAL, HOST_RETENTION_MS, RETENTION_MS,
};
use crate::model::{Changes, Observations};
use crate::silent::{AbsencesNeeded, Check};

/// The planned absences as they were last read.
#[derive(Default)]
struct KnownAbsences {
    absences: Arc<Absences>,
    read_at: Option<Instant>,
}

impl Collector {
    pub(crate) async fn maintain(self: &Arc<Self>) -> Infallible {
        tokio::select! {
            never = Box::pin(self.follow_time()) => never,
            never = Box::pin(self.maintain_store()) => never,
        }
    }

    async fn maintain_store(self: &Arc<Self>) -> Infallible {
        let mut known = KnownAbsences::default();
        let mut expiry_due = sys::clock::monotonic();
        let mut flush_due = expiry_due + FLUSH_INTERVAL;
        let mut jumps = Vec::new();
        loop {
            let now = sys::clock::monotonic();
            let former_jumps = std::mem::replace(&mut jumps, self.clock.read().former);
            if now >= expiry_due || jumps != former_jumps {
                expiry_due = now + EXPIRY_INTERVAL;
                log_failure("retention", self.blocking(Self::expire).await);
            }
            if now >= flush_due {
                flush_due = now + FLUSH_INTERVAL;
                log_failure("flush", self.blocking(Self::flush).await);
            }
            log_failure("silent devices", self.check_silent(&mut known).await);
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Records jumps of the clock and applies operators' confirmations, while the process runs.
    async fn follow_time(&self) -> Infallible {
        let confirm = async {
            let mut due = sys::clock::monotonic() + EXPIRY_INTERVAL;
            loop {
                sleep(CONFIRMATION_INTERVAL).await;
                let now = sys::clock::monotonic();
                if now >= due || self.postponed().is_some() {
                    due = now + EXPIRY_INTERVAL;
                    let report = self.client.cluster_report().await;
                    let confirmed = report.map(|it| self.clock.confirm(it.confirmed_time_ms));
                    log_failure("confirmed time", confirmed);
                }
            }
        };
        let warn = |error| tracing::warn!(%error, "the confirmed time is not stored");
        tokio::select! {
            never = self.clock.run(warn) => never,
            never = confirm => never,
        }
    }

    /// A warning while something has expired by the wall clock alone.
    pub(super) fn postponed(&self) -> Option<String> {
        let warning = || format!("The deletion of old history is postponed: {UNCONFIRMED}.");
        self.is_expiry_postponed
            .load(Ordering::Relaxed)
            .then(warning)
    }

    /// Stores the times of the last activity and of the last reports.
    pub(crate) fn flush(&self) -> Result<(), Error> {
        let mut writer = self.writer();
        let mut unsaved: Vec<_> = self.observations().unsaved.iter().cloned().collect();
        unsaved.sort_unstable();
        let mut batches = unsaved.chunks(FLUSH_DEVICES_MAX);
        let last = batches.next_back().unwrap_or_default();
        for ids in batches {
            let changes = copies(&self.observations(), ids);
            self.commit(&mut writer, changes, sys::clock::wall_ms())?;
        }
        // The reporters come last: with their times but not a device's, it would seem silent.
        let observations = self.observations();
        let mut changes = copies(&observations, last);
        changes.reporters = observations.reporters.values().cloned().collect();
        drop(observations);
        self.commit(&mut writer, changes, sys::clock::wall_ms())
    }

    fn expire(&self) -> Result<(), Error> {
        let mut writer = self.writer();
        let observations = self.observations();
        // Counted from the last report: a collector that nobody reports to keeps what it has.
        let reports = observations.reporters.values().map(|it| it.last_report_ms);
        let clock = self.clock.read();
        let now_ms = clock.now_ms.min(reports.max().unwrap_or(0));
        let reported = ClockReading {
            now_ms,
            ..clock.clone()
        };
        let mut changes =
            expired_devices(&observations, |ms| reported.has_passed(ms, RETENTION_MS));
        let is_old = |ms| reported.has_passed(ms, ALARM_RETENTION_MS);
        let view = self.directory.view().unwrap_or_default();
        expire_alarms(&observations, &view, &mut changes, is_old);
        let expired = observations
            .hosts
            .iter()
            .filter(|(_, host)| reported.has_passed(host.stored_ms, HOST_RETENTION_MS));
        changes.removed_hosts = expired.map(|(address, _)| *address).collect();
        let is_old = |ms| reported.has_passed(ms, HOST_RETENTION_MS);
        changes.replace_scans(&observations, owners::expire(&observations.scans, is_old));
        drop(observations);
        writer.store.expire(&reported)?;
        let is_postponed = writer.store.is_expiry_postponed(&clock)?;
        self.is_expiry_postponed
            .store(is_postponed, Ordering::Relaxed);
        if changes.needs_commit() {
            return self.commit(&mut writer, changes, now_ms);
        }
        self.limit_size(&mut writer, None, sys::clock::wall_ms());
        Ok(())
    }

    async fn check_silent(self: &Arc<Self>, known: &mut KnownAbsences) -> Result<(), Error> {
        let is_recent = known.read_at.is_some_and(|at| at.elapsed() < ABSENCES_TTL);
        let have = if is_recent {
            AbsencesNeeded::Recent
        } else {
            AbsencesNeeded::No
        };
        let absences = Arc::clone(&known.absences);
        if self
            .blocking(move |it| it.store_silent(&absences, have))
            .await?
        {
            return Ok(());
        }
        known.absences = Arc::new(self.directory.absences().await?);
        known.read_at = Some(sys::clock::monotonic());
        let absences = Arc::clone(&known.absences);
        let stored = self.blocking(move |it| it.store_silent(&absences, AbsencesNeeded::Current));
        stored.await.map(drop)
    }

    /// Answers false, and stores nothing, if it needs newer absences than those it has.
    fn store_silent(&self, absences: &Absences, have: AbsencesNeeded) -> Result<bool, Error> {
        let mut writer = self.writer();
        let Some(view) = self.directory.view() else {
            return Ok(true);
        };
        let now_ms = sys::clock::wall_ms();
        self.store_assignments(&mut writer, &view, now_ms)?;
        let (changes, needed) = Check {
            observations: &self.observations(),
            view: &view,
            absences,
            now_ms,
        }
        .run();
        if needed <= have && changes.needs_commit() {
            self.commit(&mut writer, changes, now_ms)?;
        }
        Ok(needed <= have)
    }
}

/// The changes that store these devices as they are.
fn copies(observations: &Observations, ids: &[String]) -> Changes {
    let mut changes = Changes::to(observations);
    for id in ids {
        let (id, device) = changes.take_device(observations, id);
        changes.put_device(id, device);
    }
    changes
}

/// Removes expired conversations and refusals, and devices that have nothing later.
fn expired_devices(observations: &Observations, is_expired: impl Fn(u64) -> bool) -> Changes {
    let mut changes = Changes::to(observations);
    for (id, device) in &observations.devices {
        let refused_ms = device.last_refusal.as_ref().map(|it| it.time_ms);
        let facts = device.facts.iter().map(|it| it.last_seen_ms);
        let certificates = device.certificates.iter().map(|it| it.last_seen_ms);
        let others = [device.last_seen_ms, device.last_archive_gap_ms];
        let times = facts.chain(certificates).chain(refused_ms).chain(others);
        let conversations = device.conversations.iter().map(|it| it.last_seen_ms);
        if times.filter(|ms| *ms != 0).all(&is_expired) {
            changes.removed_devices.push(id.clone());
        } else if conversations.chain(refused_ms).any(&is_expired) {
            let (id, mut device) = changes.take_device(observations, id);
            device
                .conversations
                .retain(|it| !is_expired(it.last_seen_ms));
            device.last_refusal.take_if(|it| is_expired(it.time_ms));
            changes.details.insert(id.clone());
            changes.put_device(id, device);
        }
    }
    changes
}

fn expire_alarms(
    observations: &Observations,
    view: &ClusterView,
    changes: &mut Changes,
    is_expired: impl Fn(u64) -> bool,
) {
    for (id, device) in &observations.devices {
        // A device needs its alarms after its return, however late, to show that one recurs.
        let enrolled = view.devices.get(id);
        let order = enrolled.filter(|it| it.ordered_ms != 0 && !it.is_revoked);
        if order.is_some_and(|it| it.is_contained || !is_expired(it.ordered_ms)) {
            continue;
        }

        let has_expired = device.alarms.iter().any(|it| is_expired(it.time_ms));
        // `expired_devices` has listed them by id.
        if has_expired && changes.removed_devices.binary_search(id).is_err() {
            let (id, mut device) = changes.take_device(observations, id);
            device.alarms.retain(|it| !is_expired(it.time_ms));
            changes.put_device(id, device);
        }
    }
}

fn log_failure(job: &'static str, outcome: Result<(), Error>) {
    static FAILED: Repeats<&str> = Repeats::new(1, REPEATED_LINE_PERIOD);
    if let Err(error) = outcome
        && let Some(Line { left_out }) = FAILED.next(job)
    {
        tracing::warn!(job, left_out, "a background job has failed: {error}");
    }
}
