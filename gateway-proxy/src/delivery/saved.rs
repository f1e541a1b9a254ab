//! Stores the pauses of devices that may be life support. Without them, a ventilator that gets
//! nothing through after a restart of its gateway would look like one that was never used.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use routes::delivery::{is_quiet, quiet_time};
use serde::{Deserialize, Serialize};

use super::RouteTracker;
use crate::state_file;

/// By device and service.
type ByRoute = BTreeMap<String, BTreeMap<String, SavedPause>>;

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
struct SavedPause {
    usual_s: u64,
    /// By the wall clock, and only while the device is quiet: a restart must not end that.
    #[serde(skip_serializing_if = "Option::is_none")]
    quiet_since_ms: Option<u64>,
}

pub(crate) struct SavedPauses {
    path: PathBuf,
    saved: ByRoute,
    /// Of the routes that this process has not had yet.
    unclaimed: ByRoute,
    due: Instant,
}

impl SavedPauses {
    /// A file that cannot be read counts as empty: the pauses are learned again.
    pub(crate) fn load(state_dir: &Path) -> Self {
        let path = state_dir.join(FILE_NAME);
        let read = state_file::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));

        let saved: ByRoute = read.unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::warn!(path = %path.display(), %error, "usual pauses not loaded");
            }
            ByRoute::new()
        });
        Self {
            path,
            unclaimed: saved.clone(),
            saved,
            due: sys::clock::monotonic(),
        }
    }

    /// Gives each route its saved pause, once.
    pub(crate) fn restore(&mut self, routes: &[Arc<RouteTracker>]) {
        if self.unclaimed.is_empty() {
            return;
        }

        for route in routes {
            let services = self.unclaimed.get_mut(route.device().as_str());
            if let Some(saved) = services.and_then(|it| it.remove(route.service().as_str())) {
                route.restore_pauses(saved.usual(), saved.current());
            }
        }
        self.unclaimed.retain(|_, services| !services.is_empty());
    }

    /// Writes the file if a pause has changed, and a large file less often. After a failure it is
    /// written with the next change.
    pub(crate) async fn save(&mut self, routes: &[Arc<RouteTracker>]) {
        let now = sys::clock::monotonic();
        if now < self.due {
            return;
        }
        self.due = now + PAUSE_PER_DEVICE * u32::try_from(self.saved.len()).unwrap_or(u32::MAX);

        let mut current = ByRoute::new();
        for route in routes {
            if let Some(pause) = self.pause_of(route) {
                let services = current.entry(route.device().to_string()).or_default();
                services.insert(route.service().to_string(), pause);
            }
        }

        // The cluster's routes may not have arrived yet.
        if current == self.saved || (current.is_empty() && !self.unclaimed.is_empty()) {
            return;
        }
        self.saved = current.clone();

        let path = self.path.clone();
        let write = move || sys::file::write_atomic(&path, &serde_json::to_vec(&current)?, 0o600);
        if let Ok(Err(error)) = tokio::task::spawn_blocking(write).await {
            tracing::warn!(path = %self.path.display(), %error, "usual pauses not saved");
        }
    }

    fn pause_of(&self, route: &RouteTracker) -> Option<SavedPause> {
        let (usual, current) = route.pauses(sys::clock::monotonic())?;
        let services = self.saved.get(route.device().as_str());
        let saved = services.and_then(|it| it.get(route.service().as_str()));

        let began_ms = || sys::clock::wall_ms().saturating_sub(current.as_millis() as u64);
        let since_ms = saved.and_then(|it| it.quiet_since_ms);
        Some(SavedPause {
            usual_s: usual.as_secs(),
            quiet_since_ms: is_quiet(current, usual).then(|| since_ms.unwrap_or_else(began_ms)),
        })
    }
}

impl SavedPause {
    fn usual(self) -> Duration {
        Duration::from_secs(self.usual_s)
    }

    /// A device that was quiet still is, whatever the clock says now.
    fn current(self) -> Duration {
        let Some(since_ms) = self.quiet_since_ms else {
            return Duration::ZERO;
        };
        let elapsed = Duration::from_millis(sys::clock::wall_ms().saturating_sub(since_ms));
        elapsed.max(quiet_time(self.usual()))
    }
}

const FILE_NAME: &str = "usual-pauses.json";

/// Among thousands of devices, the pause of some changes every second.
const PAUSE_PER_DEVICE: Duration = Duration::from_millis(5);

#[cfg(test)]
mod tests {
    use protocols::protocol::Protocol;

    use super::*;

    #[tokio::test]
    async fn life_support_is_quiet_after_a_restart_if_it_was_before() {
        let usual = Duration::from_secs(2);
        let route = || {
            let device = "vent-1".parse().unwrap();
            let service = "lab".parse().unwrap();
            [RouteTracker::new(&device, &service, Protocol::Hl7, vec![])]
        };

        for (seconds, was_quiet) in [(0, false), (3_600, true)] {
            let folder = tempfile::tempdir().unwrap();
            let before = route();
            before[0].restore_pauses(usual, Duration::from_secs(seconds));
            SavedPauses::load(folder.path()).save(&before).await;

            let after = route();
            SavedPauses::load(folder.path()).restore(&after);
            let (restored, current) = after[0].pauses(sys::clock::monotonic()).unwrap();
            assert_eq!((restored, is_quiet(current, usual)), (usual, was_quiet));
        }
    }
}
