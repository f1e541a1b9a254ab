//! Decides when the addresses that a core has newly used are loaded. Times are since the boot.
//!
//! The guard table learns them by itself, and needs them only after a flush or a boot. So a large
//! core loads them in batches. A new server cannot wait, since it has no policies yet.

use std::path::Path;
use std::time::Duration;

use gateway_proxy::firewall::{AnswerRules, WatchedFile, used_sources};

pub(super) struct NewSources {
    file: WatchedFile,
    loaded_at: Duration,
    /// `None` while nothing waits.
    due: Option<Duration>,
}

impl NewSources {
    pub(super) fn new(state_dir: &Path) -> Self {
        Self {
            file: WatchedFile::new(used_sources::path(state_dir)),
            loaded_at: Duration::ZERO,
            due: None,
        }
    }

    /// Calls `required` only if the file has changed.
    pub(super) fn check(&mut self, loaded: &AnswerRules, required: impl FnOnce() -> AnswerRules) {
        if self.file.has_changed() {
            self.due = Some(self.loaded_at + pause(loaded, &required()));
        }
    }

    pub(super) fn are_waiting(&self) -> bool {
        self.due.is_some()
    }

    pub(super) fn are_due(&self, now: Duration) -> bool {
        self.due.is_some_and(|due| due <= now)
    }

    pub(super) fn loaded(&mut self, at: Duration) {
        self.loaded_at = at;
        self.due = None;
    }
}

/// It grows with the cost of a load.
fn pause(loaded: &AnswerRules, required: &AnswerRules) -> Duration {
    let mut permitted = required.permitted.iter();
    if !permitted.all(|rule| loaded.permitted.covers(&rule)) {
        return Duration::ZERO;
    }

    let addresses = required.used.iter().count() as u32;
    (PAUSE_PER_ADDRESS * addresses).min(PAUSE_MAX)
}

const PAUSE_PER_ADDRESS: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(server: &str, devices: u16) -> AnswerRules {
        let used = (0..devices).map(|it| format!("fd00::{it}:1/128 to {server}"));
        let rules = serde_json::json!({"permitted": [format!("fd00::/64 to {server}")],
            "used": Vec::from_iter(used)});
        serde_json::from_value(rules).unwrap()
    }

    #[test]
    fn many_new_devices_wait_and_a_new_server_does_not() {
        let loaded = rules("[fd01::7]:104", 1);
        for (server, devices, seconds) in [
            ("[fd01::7]:104", 2, 0),
            ("[fd01::7]:104", 1_000, 60),
            ("[fd01::8]:104", 1_000, 0),
        ] {
            assert_eq!(pause(&loaded, &rules(server, devices)).as_secs(), seconds);
        }
    }
}
