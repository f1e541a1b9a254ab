//! What a node knows of backups outside the replicated state.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::{Notify, Semaphore};
use tokio::time::sleep;

use crate::backup::{Continuity, Target, TargetSettings, full_name};
use crate::config::BackupSchedule;
use crate::state::BackupRecord;

/// The schedule in its settings, and how the last attempt ended.
pub(crate) struct NodeBackups {
    pub(crate) schedule: Option<BackupSchedule>,
    /// Backups that are being sent to operators; each pins the state in memory.
    pub(crate) streams: Arc<Semaphore>,
    failure: Mutex<String>,
    continuity: Mutex<Continuity>,
    /// When a probe was last written to the target.
    probed: Mutex<Option<Instant>>,
    /// Requests for a round of the job before its interval is over.
    now: Notify,
    soon: Notify,
    round_ended: Notify,
}

impl NodeBackups {
    pub(crate) fn new(schedule: Option<BackupSchedule>) -> Self {
        Self {
            schedule,
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            failure: Mutex::default(),
            continuity: Mutex::default(),
            probed: Mutex::default(),
            now: Notify::new(),
            soon: Notify::new(),
            round_ended: Notify::new(),
        }
    }

    /// The job's pause between two rounds: `interval`, or less on request.
    pub(crate) async fn until_next_round(&self, interval: Duration) {
        self.round_ended.notify_waiters();
        let soon = async {
            sleep(SOON).await;
            self.soon.notified().await;
        };
        tokio::select! {
            () = sleep(interval) => {}
            () = self.now.notified() => {}
            () = soon => {}
        }
    }

    /// Requests a round at once, and waits for the end of one. That may have begun before.
    pub(crate) async fn force_round(&self) {
        let ended = self.round_ended.notified();
        self.now.notify_one();
        ended.await;
    }

    /// Requests a round within a second, so that many new keys share one increment.
    pub(crate) fn save_soon(&self) {
        self.soon.notify_one();
    }

    /// The folder or URL of the target; empty without one.
    pub(crate) fn target(&self) -> String {
        match self.schedule.as_ref().map(|schedule| &schedule.target) {
            Some(TargetSettings::Folder(dir)) => dir.display().to_string(),
            Some(TargetSettings::Store(store)) => store.url.clone(),
            None => String::new(),
        }
    }

    /// Opens the target. Blocking.
    pub(crate) fn open_target(&self) -> std::io::Result<Target> {
        let schedule = self.schedule.as_ref();
        Target::open(&schedule.ok_or(std::io::ErrorKind::NotFound)?.target)
    }

    /// Tests that the target can be written, unless that succeeded recently: Object Lock retains
    /// each probe. Blocking.
    pub(crate) fn probe_target(&self) -> std::io::Result<()> {
        let mut probed = self.probed.lock().unwrap_or_else(PoisonError::into_inner);
        if probed.is_none_or(|at| at.elapsed() >= PROBE_INTERVAL) {
            self.open_target()?.probe()?;
            *probed = Some(sys::clock::monotonic());
        }
        Ok(())
    }

    pub(crate) fn location(&self, name: &str) -> String {
        format!(
            "{}/{}",
            self.target().trim_end_matches('/'),
            full_name(name)
        )
    }

    /// The name of a backup that is in this node's target.
    pub(crate) fn name_in_target<'a>(&self, backup: &'a BackupRecord) -> Option<&'a str> {
        let name = backup.name.as_deref();
        name.filter(|name| self.location(name) == backup.location)
    }

    /// What was read of the increments in the target. Only the job that writes backups takes it.
    pub(crate) fn continuity(&self) -> MutexGuard<'_, Continuity> {
        self.continuity
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Why the last attempt to write to the target failed; empty if it succeeded.
    pub(crate) fn failure(&self) -> String {
        self.failure
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    pub(crate) fn set_failure(&self, failure: String) {
        *self.failure.lock().unwrap_or_else(PoisonError::into_inner) = failure;
    }
}

const STREAMS_MAX: usize = 2;
const SOON: Duration = Duration::from_secs(1);
const PROBE_INTERVAL: Duration = Duration::from_mins(1);
