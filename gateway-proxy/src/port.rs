//! The files in a box's `state_dir` about its device's port. The gateway writes the cluster's
//! rules; `ward gateway firewall-rules --follow` loads them, and writes the evidence and the audit.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use collector_api::v1::PortAudit;
use kms_client::documents::PortRules;
use prost::Message;
use serde::{Deserialize, Serialize};

use crate::firewall::read_json;
use crate::limits::FIREWALL_CHECK_AGE_MAX;

#[derive(Clone, Debug)]
pub struct PortFiles(PathBuf);

/// What the kernel had, and when.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct LoadedPort {
    pub boot_id: String,
    /// On `CLOCK_BOOTTIME`.
    pub checked_s: u64,
    pub rules: PortRules,
    /// As in a report to the collector.
    pub mode: String,
}

impl PortFiles {
    #[must_use]
    pub fn new(state_dir: &Path) -> Self {
        Self(state_dir.to_owned())
    }

    pub fn rules(&self) -> io::Result<PortRules> {
        read_json(&self.0.join(RULES))
    }

    pub(crate) fn save_rules(&self, rules: &PortRules) -> io::Result<()> {
        if self.rules().is_ok_and(|saved| saved == *rules) {
            return Ok(());
        }
        sys::file::create_dirs(&self.0, 0o700)?;
        self.write(RULES, &serde_json::to_vec(rules)?)
    }

    /// For a cluster that has no such rules: without the file, the device's port stays off.
    pub(crate) fn rules_or_save_empty(&self) -> io::Result<PortRules> {
        self.rules().or_else(|_| {
            let empty = PortRules::default();
            self.save_rules(&empty).map(|()| empty)
        })
    }

    /// `None` unless the kernel was checked in the last few seconds.
    pub(crate) fn loaded(&self) -> Option<LoadedPort> {
        let loaded: LoadedPort = read_json(&self.0.join(LOADED)).ok()?;
        let age = sys::clock::boottime().checked_sub(Duration::from_secs(loaded.checked_s))?;
        let is_this_boot = !loaded.boot_id.is_empty() && loaded.boot_id == sys::clock::boot_id();
        (is_this_boot && age <= FIREWALL_CHECK_AGE_MAX).then_some(loaded)
    }

    pub fn save_loaded(&self, loaded: &LoadedPort) -> io::Result<()> {
        self.write(LOADED, &serde_json::to_vec(loaded)?)
    }

    /// One that has seen nothing, if the file is not readable.
    #[must_use]
    pub fn audit(&self) -> PortAudit {
        let bytes = std::fs::read(self.0.join(AUDIT)).unwrap_or_default();
        PortAudit::decode(bytes.as_slice()).unwrap_or_default()
    }

    pub fn save_audit(&self, audit: &PortAudit) -> io::Result<()> {
        self.write(AUDIT, &audit.encode_to_vec())
    }

    /// The gateway's user must be able to read what root writes.
    fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        sys::file::write_atomic(&self.0.join(name), bytes, 0o644)
    }
}

const RULES: &str = "port-rules.json";
const LOADED: &str = "port-loaded.json";
const AUDIT: &str = "port-audit.bin";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_cluster_leaves_empty_rules_or_the_saved_ones() {
        let dir = tempfile::tempdir().unwrap();
        let files = PortFiles::new(dir.path());
        let mut rules = files.rules_or_save_empty().unwrap();
        assert_eq!(files.rules().unwrap(), PortRules::default());
        rules.is_isolated = true;
        files.save_rules(&rules).unwrap();
        assert_eq!(files.rules_or_save_empty().unwrap(), rules);
    }

    #[test]
    fn only_a_recent_check_of_this_boot_is_evidence() {
        let dir = tempfile::tempdir().unwrap();
        let files = PortFiles::new(dir.path());
        let boot_id = sys::clock::boot_id();
        let now_s = sys::clock::boottime().as_secs();
        for (boot_id, checked_s, is_evidence) in [
            (&*boot_id, now_s, true),
            (&*boot_id, now_s.wrapping_sub(11), false),
            ("former", now_s, false),
        ] {
            let loaded = LoadedPort {
                boot_id: boot_id.to_owned(),
                checked_s,
                rules: PortRules::default(),
                mode: "audit".to_owned(),
            };
            files.save_loaded(&loaded).unwrap();
            assert_eq!(files.loaded().is_some(), is_evidence, "{loaded:?}");
        }
    }
}
