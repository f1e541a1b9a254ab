//! Stores the usual pauses of life support. Without them, a ventilator that gets nothing through
//! after a restart of its gateway would look like one that was never used.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::RouteTracker;
use crate::state_file;

/// Seconds, by device and service.
type ByRoute = BTreeMap<String, BTreeMap<String, u64>>;

pub(crate) struct SavedPauses {
    path: PathBuf,
    saved: ByRoute,
    /// Of the routes that this process has not had yet.
    unclaimed: ByRoute,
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
        }
    }

    /// Gives each route its saved pause, once.
    pub(crate) fn restore(&mut self, routes: &[Arc<RouteTracker>]) {
        if self.unclaimed.is_empty() {
            return;
        }

        for route in routes {
            let services = self.unclaimed.get_mut(route.device().as_str());
            if let Some(seconds) = services.and_then(|it| it.remove(route.service().as_str())) {
                route.restore_usual_pause(Duration::from_secs(seconds));
            }
        }
        self.unclaimed.retain(|_, services| !services.is_empty());
    }

    /// Writes the file if a pause has changed, which is rare. After a failure it is written with
    /// the next change.
    pub(crate) async fn save(&mut self, routes: &[Arc<RouteTracker>]) {
        let mut current = ByRoute::new();
        for route in routes {
            if let Some(usual) = route.usual_pause() {
                let services = current.entry(route.device().to_string()).or_default();
                services.insert(route.service().to_string(), usual.as_secs());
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
}

const FILE_NAME: &str = "usual-pauses.json";
