//! The state of the backups, as `ward cluster status` words it.

use inventory::health::of_backups;
use kms_client::model::BackupStatus;

use crate::duration::approximate;

/// One line, and one for each warning.
pub(super) fn summary(status: &BackupStatus, now_ms: u64) -> String {
    let mut text = format!("backup: {}\n", of_backups(status, now_ms, approximate));
    if status.target.is_none() && status.verified_through_ms.is_some() {
        text +=
            "backup: without [backup] in node.toml, nothing checks that its file still exists\n";
    }
    if !status.unsaved_keys.is_empty() {
        let names = status.unsaved_keys.join(", ");
        let more = match status
            .unsaved_keys_count
            .saturating_sub(status.unsaved_keys.len() as u64)
        {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        text += &format!("backup: warning: no backup has the newest version of {names}{more}\n");
    }
    if let Some(failure) = &status.failure {
        let target = status.target.as_deref().unwrap_or("the target");
        text += &format!("backup: warning: none is written to {target}: {failure}\n");
    }
    text
}
