//! The names in the hospital of the topic *keys*. They are few, so that steps meet.

use strum::{Display, EnumIter, EnumString};

/// A process that steps stop. The edge and the agent always run.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Process {
    Node,
    Core,
}

/// The archive's disk or the share for backups, as `ward store` names them.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Volume {
    Archive,
    Backups,
}

pub(super) fn key_of(device: &str) -> String {
    format!("device/{device}")
}

pub(super) const DEVICES: [&str; 2] = ["mon-1", "mon-2"];

pub(super) const APPLICATION_PREFIX: &str = "app/db/";
pub(super) const APPLICATION_KEYS: [&str; 2] = ["app/db/notes", "app/db/images"];
pub(super) const SECRETS: [&str; 2] = ["app/db/master", "app/db/token"];

/// The setting of the archive's retention.
pub(super) const RETENTION: &str = "keep_days";
