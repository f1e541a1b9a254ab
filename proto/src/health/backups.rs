//! Judges the backups, and whether a former cluster runs beside a restored one.

use std::time::Duration;

use common::status::Status;
use common::time::rounded;

use super::problem::{BackupCoverage, Problem};
use super::verdict::{Subject, Verdict};
use crate::v1::{BackupStatus, GetClusterStatusResponse};

pub(super) fn assess(status: &GetClusterStatusResponse, now_ms: u64) -> Vec<(Subject, Verdict)> {
    let mut verdicts = Vec::new();
    if let Some(generation) = status.generation_status.clone() {
        verdicts.push((Subject::Generation, Status::from(generation).into()));
    }

    for node in &status.nodes {
        if let Some(check) = node.backup_status.clone() {
            verdicts.push((
                Subject::NodeBackups(node.node_id),
                Status::from(check).into(),
            ));
        }
    }

    let Some(backups) = &status.backups else {
        verdicts.push((Subject::Backups, Problem::BackupsUnreported.into()));
        return verdicts;
    };
    verdicts.push((Subject::Backups, judge_coverage(coverage(backups, now_ms))));

    if !backups.unsaved_keys.is_empty() {
        let names = backups.unsaved_keys.clone();
        let more = backups
            .unsaved_keys_count
            .saturating_sub(names.len() as u64);
        let problem = Problem::UnsavedKeys { names, more };
        verdicts.push((Subject::KeyBackups, problem.into()));
    }

    if let Some(problem) = schedule_problem(status, backups) {
        verdicts.push((Subject::BackupSchedule, problem.into()));
    }

    if !backups.archives_without_store.is_empty() {
        let problem = Problem::ArchivesWithoutStore(backups.archives_without_store.clone());
        verdicts.push((Subject::Archives, problem.into()));
    }
    verdicts
}

pub(super) fn coverage(backups: &BackupStatus, now_ms: u64) -> BackupCoverage {
    let is_verified = backups.verified_through_ms != 0;
    let age = Duration::from_millis(now_ms.saturating_sub(backups.verified_through_ms));

    BackupCoverage {
        verified_age: is_verified.then_some(age),
        unsaved_changes: backups.unsaved_changes,
        is_target_failing: !backups.failure.is_empty(),
    }
}

/// The age of a backup is no fault: a cluster without changes needs no newer one.
fn judge_coverage(coverage: BackupCoverage) -> Verdict {
    if coverage.verified_age.is_none() {
        Problem::NoVerifiedBackup(coverage).into()
    } else if coverage.unsaved_changes > 0 {
        Problem::UnsavedChanges(coverage).into()
    } else if coverage.is_target_failing {
        Problem::BackupUnconfirmed(coverage).into()
    } else {
        Status::observed_now(coverage.text(rounded)).into()
    }
}

fn schedule_problem(status: &GetClusterStatusResponse, backups: &BackupStatus) -> Option<Problem> {
    let target = Some(backups.target.clone()).filter(|target| !target.is_empty());

    // The failure may be the leader's, while the node that answered has no target.
    if !backups.failure.is_empty() {
        let failure = backups.failure.clone();
        return Some(Problem::BackupFailing { target, failure });
    }
    (!is_scheduled(status)).then_some(Problem::NoBackupSchedule)
}

/// Whether any node has `[backup]`, which need not be the one that answered.
pub(super) fn is_scheduled(status: &GetClusterStatusResponse) -> bool {
    let has_target = status.backups.iter().any(|it| !it.target.is_empty());
    has_target || status.nodes.iter().any(|it| it.backup_status.is_some())
}
