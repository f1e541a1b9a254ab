//! After a write of key material: waits until a scheduled backup has it, or warns.

use std::time::Duration;

use common::reason::Reason;
use kms_client::{Client, Error};

use crate::output::print_note;

/// After a rotation: waits for a backup of the client's last write, if the cluster has a schedule.
pub(crate) async fn wait_or_warn(client: &Client) {
    let coverage = match poll(client, WAIT_MAX).await {
        Coverage::Pending => Coverage::Failing("the target is slow".to_owned()),
        known @ (Coverage::Settled | Coverage::Failing(_) | Coverage::Unknown(_)) => known,
    };
    warn(&coverage, "the new version");
}

/// After new keys or devices: warns if backups fail. It waits only as long as a target takes to
/// refuse, since new keys share one increment a second and scripts make many.
pub(crate) async fn warn_if_failing(client: &Client) {
    warn(&poll(client, REFUSAL_WAIT).await, "the new key material");
}

/// What is known of a backup of the last write.
#[derive(Debug, PartialEq, Eq)]
enum Coverage {
    /// A backup has it, there is no schedule, or the caller is not permitted to know.
    Settled,
    /// No backup has it yet, and no attempt has failed.
    Pending,
    /// No backup has it, for this reason.
    Failing(String),
    /// The status cannot be read, for this reason.
    Unknown(String),
}

impl Coverage {
    async fn read(client: &Client, written: u64) -> Result<Self, Error> {
        let report = client.cluster_report().await?;
        let Some(backups) = report.backups.filter(|it| it.target.is_some()) else {
            return Ok(Self::Settled);
        };
        let has_all = report.status.applied_index >= written && backups.unsaved_changes == 0;
        if has_all || backups.saved_index >= written {
            return Ok(Self::Settled);
        }
        Ok(backups.failure.map_or(Self::Pending, Self::Failing))
    }

    /// An identity that a policy denies the status would be warned always, also without a schedule.
    fn of_error(error: &Error) -> Self {
        if error.reason() == Reason::Denied {
            return Self::Settled;
        }
        Self::Unknown(error.to_string())
    }

    fn warning(&self, subject: &str) -> Option<String> {
        match self {
            Self::Settled | Self::Pending => None,
            Self::Failing(problem) => Some(format!(
                "warning: {subject} is in use, and no backup has it yet ({problem}). A restore \
                 would lose it and all that it protects: repair the target, or run \
                 `ward backup save --out FILE`"
            )),
            Self::Unknown(problem) => Some(format!(
                "warning: {subject} is in use, and it is unknown whether a backup has it \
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
        while coverage != Coverage::Settled && sys::clock::monotonic() < end {
            tokio::time::sleep(POLL).await;
            if let Ok(newer) = Coverage::read(client, written).await {
                coverage = newer;
            }
        }
    });
    tokio::time::timeout(WAIT_MAX, polling).await.ok();
    coverage
}

fn warn(coverage: &Coverage, subject: &str) {
    if let Some(warning) = coverage.warning(subject) {
        print_note(warning);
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
    fn a_status_that_cannot_be_read_is_no_evidence_of_a_backup() {
        let warning = |reason| Coverage::of_error(&Error::new(reason, "no")).warning("it");
        let unknown = warning(Reason::Unavailable).unwrap();
        assert!(unknown.contains("unknown whether a backup"), "{unknown}");
        assert_eq!(warning(Reason::Denied), None);
    }
}
