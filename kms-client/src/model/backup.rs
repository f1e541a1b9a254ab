//! Backups, as the cluster lists them.

use std::time::Duration;

use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::time_from_wire;

/// A full backup that may still exist.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Backup {
    /// The backup's id, 16 hexadecimal digits.
    pub id: String,
    /// The log index of its snapshot.
    pub index: u64,
    /// When it was made, in milliseconds since 1970-01-01 UTC.
    pub created_ms: u64,
    /// Where the backup was stored, as recorded when it was made.
    pub location: String,
    /// Whether the schedule made it.
    pub scheduled: bool,
    /// The size of its file; `None` if it was begun and not completed.
    pub bytes: Option<u64>,
    /// The names of the seals that open it.
    pub seals: Vec<String>,
    /// When it was last verified with a seal.
    pub verified_ms: Option<u64>,
    /// How many increments follow it.
    pub increments: u32,
    /// The log index of the last increment, or `index`.
    pub through_index: u64,
}

/// How much of the cluster's state is backed up, and what is not.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BackupStatus {
    /// The time up to which the newest verified backup has the state, in milliseconds since
    /// 1970-01-01 UTC; `None` without a verified backup.
    pub verified_through_ms: Option<u64>,
    /// Changes of keys, devices, identities and policies that no backup has.
    pub unsaved_changes: u64,
    /// The highest log index that a complete backup has; 0 if there is none.
    pub saved_index: u64,
    /// At most 20 keys, and secrets as `secret/NAME`, whose newest version no backup has. Only for
    /// operators who may list them, and only with a schedule or a backup.
    pub unsaved_keys: Vec<String>,
    /// How many there are in all.
    pub unsaved_keys_count: u64,
    /// The target in the settings of the node that answered; `None` without a schedule.
    pub target: Option<String>,
    /// Why that node's last attempt to write to it failed.
    pub failure: Option<String>,
    /// Core gateways whose archive has no store. No backup of the cluster includes segments.
    pub archives_without_store: Vec<String>,
}

impl BackupStatus {
    /// How old the state in the newest verified backup is at `now_ms`.
    #[must_use]
    pub fn verified_age(&self, now_ms: u64) -> Option<Duration> {
        let age_ms = now_ms.saturating_sub(self.verified_through_ms?);
        Some(Duration::from_millis(age_ms))
    }
}

pub(crate) fn backup_from_wire(backup: admin::Backup) -> Backup {
    Backup {
        id: backup.backup_id,
        index: backup.index,
        created_ms: backup.created_ms,
        location: backup.location,
        scheduled: backup.scheduled,
        bytes: (backup.bytes != 0).then_some(backup.bytes),
        seals: backup.seals,
        verified_ms: time_from_wire(backup.verified_ms),
        increments: backup.increments,
        through_index: backup.through_index,
    }
}

pub(super) fn backup_status_from_wire(status: v1::BackupStatus) -> BackupStatus {
    BackupStatus {
        verified_through_ms: time_from_wire(status.verified_through_ms),
        unsaved_changes: status.unsaved_changes,
        saved_index: status.saved_index,
        unsaved_keys: status.unsaved_keys,
        unsaved_keys_count: status.unsaved_keys_count,
        target: Some(status.target).filter(|target| !target.is_empty()),
        failure: Some(status.failure).filter(|failure| !failure.is_empty()),
        archives_without_store: status.archives_without_store,
    }
}
