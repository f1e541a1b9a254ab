//! After a write of key material: waits until a scheduled backup has it, or warns.
//!
//! The leader's answer has the warning. The cluster's status adds the details, shows a backup that
//! was only late, and is all that nodes before 0.4.0 offer.

use std::time::Duration;

use common::reason::Reason;
use kms_client::{BackupWarning, Client, Error};

use crate::output::warn_of_backup;

/// After a rotation: waits for a backup of the client's last write, if the cluster has a schedule.
pub(crate) async fn wait_or_warn(client: &Client) {
    let mut coverage = poll(client, WAIT_MAX)
        .await
        .with_sent(client.take_backup_warning());
    if coverage == Coverage::Pending {
        coverage = Coverage::unsaved(BackupWarning::TargetSlow);
    }
    warn(coverage, "the new version");
}

/// After new keys or devices: warns if backups fail. It waits only as long as a target takes to
/// refuse, since new keys share one increment a second and scripts make many.
pub(crate) async fn warn_if_failing(client: &Client) {
    let coverage = poll(client, REFUSAL_WAIT).await;
    warn(
        coverage.with_sent(client.take_backup_warning()),
        "the new key material",
    );
}

/// What is known of a backup of the last write.
#[derive(Debug, PartialEq, Eq)]
enum Coverage {
    Saved,
    /// The node that answered has no schedule, or the caller is not permitted to know.
    Unreported,
    /// No backup has it yet, and no attempt has failed.
    Pending,
    /// No backup has it, for this reason.
    Unsaved(BackupWarning, String),
    /// The status cannot be read, for this reason.
    Unknown(String),
}

impl Coverage {
    async fn read(client: &Client, written: u64) -> Result<Self, Error> {
        let report = client.cluster_report().await?;
        let Some(backups) = report.backups.filter(|it| it.target.is_some()) else {
            return Ok(Self::Unreported);
        };
        let has_all = report.status.applied_index >= written && backups.unsaved_changes == 0;
        if has_all || backups.saved_index >= written {
            return Ok(Self::Saved);
        }
        let failing = |failure| Self::Unsaved(BackupWarning::TargetFailing, failure);
        Ok(backups.failure.map_or(Self::Pending, failing))
    }

    /// An identity that a policy denies the status would be warned always, also without a schedule.
    fn of_error(error: &Error) -> Self {
        if error.reason() == Reason::Denied {
            return Self::Unreported;
        }
        Self::Unknown(error.to_string())
    }

    fn unsaved(cause: BackupWarning) -> Self {
        Self::Unsaved(cause, cause.cause().to_owned())
    }

    /// Adds the leader's warning. Only a backup takes that back.
    fn with_sent(self, sent: Option<BackupWarning>) -> Self {
        match (self, sent) {
            (known @ Self::Saved, _) | (known, None) => known,
            (Self::Unsaved(_, details), Some(cause)) => Self::Unsaved(cause, details),
            (Self::Unreported | Self::Pending | Self::Unknown(_), Some(cause)) => {
                Self::unsaved(cause)
            }
        }
    }

    fn is_settled(&self) -> bool {
        matches!(self, Self::Saved | Self::Unreported)
    }

    fn warning(&self, subject: &str) -> Option<String> {
        match self {
            Self::Saved | Self::Unreported | Self::Pending => None,
            Self::Unsaved(_, problem) => Some(format!(
                "{subject} is in use, and no backup has it yet ({problem}). A restore \
                 would lose it and all that it protects: repair the target, or run \
                 `ward backup save --out FILE`"
            )),
            Self::Unknown(problem) => Some(format!(
                "{subject} is in use, and it is unknown whether a backup has it \
                 ({problem}): check with `ward cluster status`"
            )),
        }
    }
}

/// Reads the status until it is settled or `wait` has passed. A request that has begun may take
/// until `WAIT_MAX`.
async fn poll(client: &Client, wait: Duration) -> Coverage {
    let written = client.seen_index();
    let end = sys::clock::monotonic() + wait;
    let mut coverage = Coverage::Unknown("the cluster's status is late".to_owned());
    let polling = Box::pin(async {
        let first = Coverage::read(client, written).await;
        coverage = first.unwrap_or_else(|error| Coverage::of_error(&error));
        while !coverage.is_settled() && sys::clock::monotonic() < end {
            tokio::time::sleep(POLL).await;
            if let Ok(newer) = Coverage::read(client, written).await {
                coverage = newer;
            }
        }
    });
    tokio::time::timeout(WAIT_MAX, polling).await.ok();
    coverage
}

fn warn(coverage: Coverage, subject: &str) {
    let cause = if let Coverage::Unsaved(cause, _) = coverage {
        cause
    } else {
        BackupWarning::Unknown
    };
    if let Some(warning) = coverage.warning(subject) {
        warn_of_backup(cause, &warning);
    }
}

/// With the two seconds that the leader has waited, less than five.
const WAIT_MAX: Duration = Duration::from_millis(2_500);
const REFUSAL_WAIT: Duration = Duration::from_millis(150);
const POLL: Duration = Duration::from_millis(50);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_backup_takes_the_warning_of_the_leader_back() {
        let sent = Some(BackupWarning::LeaderUnscheduled);
        assert_eq!(Coverage::Saved.with_sent(sent), Coverage::Saved);

        for coverage in [Coverage::Unreported, Coverage::Pending] {
            let warning = coverage.with_sent(sent).warning("it").unwrap();
            assert!(warning.contains("has no [backup]"), "{warning}");
        }
    }

    #[test]
    fn a_status_that_cannot_be_read_is_no_evidence_of_a_backup() {
        let warning = |reason| Coverage::of_error(&Error::new(reason, "no")).warning("it");
        let unknown = warning(Reason::Unavailable).unwrap();
        assert!(unknown.contains("unknown whether a backup"), "{unknown}");
        assert_eq!(warning(Reason::Denied), None);
    }
}
