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
    #[must_use]
    pub fn loaded(&self) -> Option<LoadedPort> {
        let loaded: LoadedPort = read_json(&self.0.join(LOADED)).ok()?;
        let age = sys::clock::boottime().checked_sub(Duration::from_secs(loaded.checked_s))?;
        let is_this_boot = !loaded.boot_id.is_empty() && loaded.boot_id == sys::clock::boot_id();
        (is_this_boot && age <= FIREWALL_CHECK_AGE_MAX).then_some(loaded)
    }

    #[must_use]
    pub fn rules_path(&self) -> PathBuf {
        self.0.join(RULES)
    }

    /// For a [`LoadedPort`] as JSON.
    #[must_use]
    pub fn loaded_path(&self) -> PathBuf {
        self.0.join(LOADED)
    }

    /// For the latest audit, which need not outlast a boot.
    #[must_use]
    pub fn audit_path(&self) -> PathBuf {
        self.0.join(AUDIT)
    }

    /// The latest, or else the saved one. One that has seen nothing, if neither is readable.
    #[must_use]
    pub fn audit(&self) -> PortAudit {
        let read = |name| crate::state_file::read(&self.0.join(name));
        let bytes = read(AUDIT).or_else(|_| read(SAVED_AUDIT));
        PortAudit::decode(bytes.unwrap_or_default().as_slice()).unwrap_or_default()
    }

    /// For the next boot.
    pub fn save_audit(&self, audit: &PortAudit) -> io::Result<()> {
        self.write(SAVED_AUDIT, &audit.encode_to_vec())
    }

    /// The gateway's user must be able to read what root writes.
    fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        sys::file::write_atomic(&self.0.join(name), bytes, 0o644)
    }
}

const RULES: &str = "port-rules.json";
const LOADED: &str = "port-loaded.json";
const AUDIT: &str = "port-audit.bin";
const SAVED_AUDIT: &str = "port-audit-saved.bin";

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
    fn the_saved_audit_counts_once_a_boot_has_removed_the_latest() {
        let dir = tempfile::tempdir().unwrap();
        let files = PortFiles::new(dir.path());
        let audit = |sent_ms| PortAudit {
            sent_ms,
            ..PortAudit::default()
        };
        let in_memory = dir.path().join("run");
        std::os::unix::fs::symlink(&in_memory, files.audit_path()).unwrap();

        files.save_audit(&audit(1)).unwrap();
        std::fs::write(&in_memory, audit(2).encode_to_vec()).unwrap();
        assert_eq!(files.audit(), audit(2));

        std::fs::remove_file(in_memory).unwrap();
        assert_eq!(files.audit(), audit(1));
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
            std::fs::write(files.loaded_path(), serde_json::to_vec(&loaded).unwrap()).unwrap();
            assert_eq!(files.loaded().is_some(), is_evidence, "{loaded:?}");
        }
    }
}
