//! The state of the backups, as `ward cluster status` words it.

use kms_client::model::BackupStatus;

use crate::duration::approximate;
use crate::text::counted;

/// One line, and one for each warning.
pub(super) fn summary(status: &BackupStatus, now_ms: u64) -> String {
    let unsaved = counted(status.unsaved_changes, "change");
    let mut text = match status.verified_age(now_ms) {
        Some(age) if status.failure.is_some() && status.unsaved_changes == 0 => format!(
            "backup: the newest verified one is {} old; whether its files still exist is \
             not known\n",
            approximate(age)
        ),
        Some(age) => format!(
            "backup: the newest verified one is {} old; {unsaved} in no backup\n",
            approximate(age)
        ),
        None => format!(
            "backup: warning: none is verified; {unsaved} in no backup; run \
             `ward backup save FILE` and `ward backup verify FILE --shares`\n"
        ),
    };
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
