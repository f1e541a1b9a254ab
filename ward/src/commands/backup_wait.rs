//! After a rotation: waits until a scheduled backup has the new version, or warns.

use std::time::Duration;

use kms_client::Client;

use crate::output::print_note;

/// Waits for a backup of the client's last write, if the cluster has a schedule.
pub(super) async fn wait_or_warn(client: &Client) {
    let written = client.seen_index();
    let mut problem = None;
    let wait = async {
        while let Ok(report) = client.cluster_report().await {
            let Some(backups) = report.backups.filter(|it| it.target.is_some()) else {
                return;
            };
            let has_all = report.status.applied_index >= written && backups.unsaved_changes == 0;
            if has_all || backups.saved_index >= written {
                problem = None;
                return;
            }
            problem = backups
                .failure
                .or_else(|| Some("the target is slow".to_owned()));
            tokio::time::sleep(POLL).await;
        }
    };
    tokio::time::timeout(WAIT_MAX, wait).await.ok();
    if let Some(problem) = problem {
        print_note(format_args!(
            "warning: the new version is in use, and no backup has it yet ({problem}). A restore \
             would lose it and all that it protects: repair the target, or run \
             `ward backup save FILE`"
        ));
    }
}

/// With the two seconds that the leader has waited, less than five.
const WAIT_MAX: Duration = Duration::from_millis(2_500);
const POLL: Duration = Duration::from_millis(100);
