//! The state of the backups, as `ward cluster status` words it.

use kms_client::health::{Health, Problem, Subject};

use crate::duration::approximate;
use crate::screen;

/// One line, and one for each warning. Empty if the node is too old to report backups.
pub(super) fn summary(health: &Health, name_of: impl Fn(u64) -> String) -> String {
    let Some(coverage) = health.backup_coverage() else {
        return String::new();
    };
    let schedule = health.problem(&Subject::BackupSchedule);
    let mut lines = Vec::new();

    if let Some(problem @ Problem::NoVerifiedBackup(_)) = health.problem(&Subject::Backups) {
        lines.push(format!("warning: {problem}; {}", problem.remedy()));
    } else {
        lines.push(coverage.text(approximate));
        if schedule == Some(&Problem::NoBackupSchedule) {
            let line = "without [backup] in node.toml, nothing checks that its file still exists";
            lines.push(line.to_owned());
        }
    }

    if let Some(problem) = health.problem(&Subject::KeyBackups) {
        lines.push(format!("warning: {problem}"));
    }

    if let Some(Problem::BackupFailing { target, failure }) = schedule {
        let target = target.as_deref().unwrap_or("the target");
        lines.push(format!("warning: none is written to {target}: {failure}"));
    }

    for (subject, verdict) in health.verdicts() {
        if let Subject::NodeBackups(id) = subject
            && verdict.problem().is_some()
        {
            lines.push(format!("warning: {}: {}", name_of(*id), verdict.status()));
        }
    }

    // A pipe keeps the released text.
    if let Some(problem) = health.problem(&Subject::Archives)
        && screen::get().is_some()
    {
        lines.push(archive_line(problem));
    }

    lines
        .iter()
        .map(|line| format!("backup: {line}\n"))
        .collect()
}

/// A site may copy the folder instead of having a store, and Ward cannot see whether it does.
fn archive_line(problem: &Problem) -> String {
    if matches!(problem, Problem::ArchivesWithoutStore(_)) {
        return format!("note: {problem}; copy its folder yourself, which Ward does not check");
    }

    format!("warning: {problem}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archive_without_a_store_is_a_note() {
        let line = archive_line(&Problem::ArchivesWithoutStore(vec!["core-1".to_owned()]));
        assert!(line.starts_with("note: ") && line.contains("core-1"));
    }
}
