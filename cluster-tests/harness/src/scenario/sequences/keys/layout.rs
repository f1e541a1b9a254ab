//! The names in the hospital of the topic *keys*. They are few, so that steps meet.

use strum::{Display, EnumIter, EnumString};

use crate::scenario::sequences::step::Step;

/// A process that steps stop. The edge and the agent always run.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Process {
    Node,
    /// Its archive is on the disk that steps fill and take away.
    Core,
    /// It exists only once a step has enrolled it.
    #[strum(serialize = "core-2")]
    SecondCore,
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

/// The core to which the step `send` leads.
pub(super) fn receiver_of(send: &Step) -> Process {
    send.argument(1).parse().unwrap_or(Process::Core)
}

pub(super) const CORES: [Process; 2] = [Process::Core, Process::SecondCore];

pub(super) const DEVICES: [&str; 2] = ["mon-1", "mon-2"];

pub(super) const APPLICATION_PREFIX: &str = "app/db/";
pub(super) const APPLICATION_KEYS: [&str; 2] = ["app/db/notes", "app/db/images"];
pub(super) const SECRETS: [&str; 2] = ["app/db/master", "app/db/token"];

pub(super) const KMIP_SCOPE: &str = "disks";
pub(super) const KMIP_NAMES: [&str; 2] = ["pool-1", "pool-2"];

/// The setting of the archive's retention.
pub(super) const RETENTION: &str = "keep_days";
