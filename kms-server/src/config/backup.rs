//! The section `[backup]`, checked.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::{BackupSection, ConfigError};
use crate::backup::TargetSettings;

#[derive(Clone, Debug)]
pub struct BackupSchedule {
    pub target: TargetSettings,
    /// Between two full backups.
    pub every: Duration,
    /// Between two checks for changes.
    pub increment: Duration,
    pub retention: Duration,
    /// Of copies of audit files.
    pub audit_retention: Duration,
    pub refuses_unsaved_keys: bool,
}

impl BackupSchedule {
    pub(super) fn of(section: &BackupSection) -> Result<Self, ConfigError> {
        let target = match (&section.folder, &section.store) {
            (Some(folder), None) if folder.is_absolute() => TargetSettings::Folder(folder.clone()),
            (None, Some(store)) => {
                store.place().map_err(|error| refused(error.to_string()))?;
                TargetSettings::Store(store.clone())
            }
            (Some(_), None) => return Err(refused("folder must be an absolute path".to_owned())),
            (None, None) | (Some(_), Some(_)) => {
                return Err(refused("set either folder or [backup.store]".to_owned()));
            }
        };
        let every = number("every_hours", section.every_hours, 24, 1..=24 * 31)?;
        let increment = number("increment_seconds", section.increment_seconds, 10, 1..=30)?;
        let retention = number("retention_days", section.retention_days, 30, DAYS)?;
        let audit = number(
            "audit_retention_days",
            section.audit_retention_days,
            2_555,
            DAYS,
        )?;
        Ok(Self {
            target,
            every: Duration::from_hours(every),
            increment: Duration::from_secs(increment),
            retention: Duration::from_hours(24 * retention),
            audit_retention: Duration::from_hours(24 * audit),
            refuses_unsaved_keys: section.refuse_unsaved_keys.unwrap_or(false),
        })
    }
}

fn number(
    name: &str,
    found: Option<u64>,
    default: u64,
    range: RangeInclusive<u64>,
) -> Result<u64, ConfigError> {
    match found.unwrap_or(default) {
        found if range.contains(&found) => Ok(found),
        found => Err(refused(format!(
            "{name} is {found}: set it to {} at least and {} at most, or leave it out",
            range.start(),
            range.end()
        ))),
    }
}

fn refused(detail: String) -> ConfigError {
    ConfigError::Backup { detail }
}

const DAYS: RangeInclusive<u64> = 1..=36_500;
