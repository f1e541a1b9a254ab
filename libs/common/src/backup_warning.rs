//! The warning that a node adds to its answer when a write has made key material that no backup
//! has.

use std::fmt;

/// The gRPC metadata key under which a node sends the name of a [`BackupWarning`].
pub const BACKUP_WARNING_METADATA: &str = "ward-backup-warning";

/// Why no backup has a new key, version or secret, although the cluster has a schedule. The write
/// has succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
#[non_exhaustive]
pub enum BackupWarning {
    /// The leader's last attempt to write a backup has failed.
    TargetFailing,
    /// The backup was not complete in time.
    TargetSlow,
    /// Only other nodes than the leader have `[backup]`.
    LeaderUnscheduled,
    /// The cause is not known, or only to a later version.
    Unknown,
}

impl BackupWarning {
    /// The name in gRPC metadata and JSON. It never changes.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The cause, as a clause.
    #[must_use]
    pub fn cause(self) -> &'static str {
        match self {
            Self::TargetFailing => "scheduled backups fail",
            Self::TargetSlow => "the target is slow",
            Self::LeaderUnscheduled => "the leader has no [backup] in its node.toml",
            Self::Unknown => "the cause is unknown",
        }
    }
}

impl fmt::Display for BackupWarning {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "the new key or secret is in use, and no backup has it yet ({}). A restore would lose \
             it and all that it protects: see `ward cluster status`",
            self.cause()
        )
    }
}
