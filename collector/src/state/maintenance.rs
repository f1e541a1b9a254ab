//! The background job: finds silent devices, stores recent activity, deletes what has expired.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use common::error::Error;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::time::sleep;

use super::Collector;
use crate::cluster::view::Absences;
use crate::limits::{
    ABSENCES_TTL, CHECK_INTERVAL, EXPIRY_INTERVAL, FLUSH_INTERVAL, HOST_RETENTION_MS, RETENTION_MS,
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
    /// Runs for as long as the process does.
    pub(crate) async fn maintain(self: &Arc<Self>) -> Infallible {
        let mut known = KnownAbsences::default();
        let mut expiry_due = sys::clock::monotonic();
        let mut flush_due = expiry_due + FLUSH_INTERVAL;
        loop {
            let now = sys::clock::monotonic();
            if now >= expiry_due {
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

    /// Stores the times of the last activity and of the last reports.
    pub(crate) fn flush(&self) -> Result<(), Error> {
        let mut writer = self.writer();
        let observations = self.observations();
        let mut changes = Changes::to(&observations);
        for id in &observations.unsaved {
            let (id, device) = changes.take_device(&observations, id);
            changes.put_device(id, device);
        }
        changes.reporters = observations.reporters.values().cloned().collect();
        drop(observations);
        self.commit(&mut writer, changes, sys::clock::wall_ms())
    }

    fn expire(&self) -> Result<(), Error> {
        let mut writer = self.writer();
        let observations = self.observations();
        // Counted from the last report: a clock that jumps ahead must not delete the history.
        let reports = observations.reporters.values().map(|it| it.last_report_ms);
        let now_ms = sys::clock::wall_ms().min(reports.max().unwrap_or(0));
        let mut changes = expired_devices(&observations, now_ms.saturating_sub(RETENTION_MS));
        let before_ms = now_ms.saturating_sub(HOST_RETENTION_MS);
        let expired = observations
            .hosts
            .iter()
            .filter(|(_, host)| host.stored_ms < before_ms);
        changes.removed_hosts = expired.map(|(address, _)| *address).collect();
        drop(observations);
        writer.store.expire(now_ms)?;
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

/// Removes conversations and refusals from before a time, and devices that have nothing later.
fn expired_devices(observations: &Observations, before_ms: u64) -> Changes {
    let mut changes = Changes::to(observations);
    for (id, device) in &observations.devices {
        let refused_ms = device.last_refusal.as_ref().map(|it| it.time_ms);
        let facts = device.facts.iter().map(|it| it.last_seen_ms);
        let certificates = device.certificates.iter().map(|it| it.last_seen_ms);
        let others = [device.last_seen_ms, device.last_archive_gap_ms];
        let mut times = facts.chain(certificates).chain(refused_ms).chain(others);
        let conversations = device.conversations.iter().map(|it| it.last_seen_ms);
        if times.all(|ms| ms < before_ms) {
            changes.removed_devices.push(id.clone());
        } else if conversations.chain(refused_ms).any(|ms| ms < before_ms) {
            let (id, mut device) = changes.take_device(observations, id);
            device
                .conversations
                .retain(|it| it.last_seen_ms >= before_ms);
            device.last_refusal.take_if(|it| it.time_ms < before_ms);
            changes.details.insert(id.clone());
            changes.put_device(id, device);
        }
    }
    changes
}

fn log_failure(job: &'static str, outcome: Result<(), Error>) {
    static FAILED: Repeats<&str> = Repeats::new(1, REPEATED_LINE_PERIOD);
    if let Err(error) = outcome
        && let Some(Line { left_out }) = FAILED.next(job)
    {
        tracing::warn!(job, left_out, "a background job has failed: {error}");
    }
}
