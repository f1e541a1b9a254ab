//! The lines about disks in the status of the cluster, a gateway or the collector.

use common::disk::DiskReport;

use crate::screen;

/// A line for each disk, after `prefix`. A pipe keeps its released text unless space is short.
pub(crate) fn disk_lines(prefix: &str, disks: &[DiskReport]) -> String {
    let line = |disk: &DiskReport| match disk.warning() {
        Some(warning) => Some(format!("warning: {prefix}{warning}\n")),
        None => screen::get().map(|_| format!("{prefix}{disk}\n")),
    };
    disks.iter().filter_map(line).collect()
}
