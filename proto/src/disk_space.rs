//! Converts a [`DiskReport`] to its message and back.

use common::disk::DiskReport;

use crate::v1::DiskSpace;

impl From<&DiskReport> for DiskSpace {
    fn from(report: &DiskReport) -> Self {
        Self {
            folder: report.folder.clone(),
            free_bytes: report.free_bytes,
            total_bytes: report.total_bytes,
            free_inodes: report.free_inodes,
            total_inodes: report.total_inodes,
            time_left_s: report.time_left_s,
            observed_s: report.observed_s,
        }
    }
}

impl From<&DiskSpace> for DiskReport {
    fn from(message: &DiskSpace) -> Self {
        Self {
            folder: message.folder.clone(),
            free_bytes: message.free_bytes,
            total_bytes: message.total_bytes,
            free_inodes: message.free_inodes,
            total_inodes: message.total_inodes,
            time_left_s: message.time_left_s,
            observed_s: message.observed_s,
        }
    }
}
