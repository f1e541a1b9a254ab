//! The collector's own disks, and what nodes and gateways report of theirs.

use std::sync::Mutex;

use common::disk::{DiskMonitor, DiskReport};
use findings::evaluation::ProcessDisks;
use kms_client::health::Health;

use super::locked;
use crate::config::Config;

pub(super) struct Disks {
    monitor: DiskMonitor,
    latest: Mutex<ProcessDisks>,
}

impl Disks {
    pub(super) fn watch(config: &Config) -> Self {
        let folders = [
            ("data", config.data_dir.as_path()),
            ("identity", config.identity_dir.as_path()),
        ];
        let monitor = DiskMonitor::default();
        monitor.watch_state(&folders, RESERVE_BYTES);

        for folder in config.siem.iter().filter_map(|it| it.folder()) {
            monitor.watch("siem", folder);
        }
        Self {
            monitor,
            latest: Mutex::default(),
        }
    }

    pub(super) fn own(&self) -> Vec<DiskReport> {
        self.monitor.reports()
    }

    /// The disks of all processes at the last reading.
    pub(super) fn latest(&self) -> ProcessDisks {
        locked(&self.latest).clone()
    }

    /// Takes the cluster's health, if it was read. Returns whether other disks lack space than
    /// before.
    pub(super) fn update(&self, cluster: Option<&Health>) -> bool {
        let read = ProcessDisks::new(self.own(), cluster.map(Health::disks));

        let mut latest = locked(&self.latest);
        let has_changed = !read.shortages().eq(latest.shortages());
        *latest = read;
        has_changed
    }
}

/// For its certificate and the confirmed time. The store has a reserve of its own.
const RESERVE_BYTES: u64 = 256 << 10;
