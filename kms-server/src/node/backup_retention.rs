//! The leader marks scheduled backups that are past their retention, and deletes marked ones.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::confirmed_time::UNCONFIRMED;

use crate::api::backups::list::{mark_incomplete, remove_files};
use crate::api::confirmed_time::evidence;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::finish_public;
use crate::api::retention::Job;
use crate::node::backup_forks::Forks;
use crate::policy::Action;
use crate::state::{BackupId, BackupRecord};

/// The marked backups that the target did not delete: when that was last tried, and why not.
#[derive(Default)]
pub(super) struct Removals(BTreeMap<BackupId, (Instant, String)>);

impl Removals {
    /// Deletes some of what is marked, or left of an interrupted attempt.
    pub(super) async fn run(&mut self, node: &Arc<NodeContext>, mut backups: Vec<BackupRecord>) {
        backups.retain(|backup| backup.bytes == 0);
        let chosen = self.choose(backups.iter().map(|it| it.backup_id).collect());
        for backup in backups.iter().filter(|it| chosen.contains(&it.backup_id)) {
            let id = backup.backup_id;
            let name = backup.name.as_deref().unwrap_or_default();
            match remove_files(node, id, name).await {
                Ok(()) => self.0.remove(&id),
                Err(error) => self.0.insert(id, (sys::clock::monotonic(), error.message)),
            };
        }
        let count = self.0.len();
        let last = self.0.values().max();
        let sentence = last.map(|(_, why)| format!("the removal of backups ({count}): {why}"));
        node.retention.set_postponed(Job::BackupRemoval, sentence);
    }

    /// Those whose last attempt is longest ago, so that locked ones keep no other from its turn.
    fn choose(&mut self, mut marked: Vec<BackupId>) -> Vec<BackupId> {
        self.0.retain(|id, _| marked.contains(id));
        marked.sort_by_key(|id| self.0.get(id).map(|(tried, _)| *tried));
        marked.truncate(REMOVALS_MAX);
        marked
    }
}

/// Marks those of `backups`, which has the oldest first, that are past their retention by confirmed
/// time; never the newest usable one, nor those of a fork.
pub(super) async fn expire(
    node: &Arc<NodeContext>,
    mut backups: Vec<BackupRecord>,
    retention: Duration,
    forks: &Forks,
) -> Result<(), ApiError> {
    backups.retain(|backup| backup.bytes > 0);
    let newest = backups.iter().rposition(BackupRecord::is_usable);
    backups.truncate(newest.map_or(0, |at| at + 1));
    let now_ms = sys::clock::wall_ms();
    let mut dates: Vec<_> = backups.iter().map(|it| it.through.time_ms).collect();
    correct_future_dates(&mut dates, now_ms);
    dates.pop();
    let is_old = |date_ms: &u64| Duration::from_millis(now_ms.saturating_sub(*date_ms)) > retention;
    if !dates.iter().any(is_old) {
        node.retention.set_postponed(Job::BackupExpiry, None);
        node.retention.set_postponed(Job::ForkExpiry, None);
        return Ok(());
    }
    if let Some(rollback) = node.backups.rollback() {
        let sentence = format!("the expiry of backups: {rollback}");
        node.retention.set_postponed(Job::BackupExpiry, [sentence]);
        return Ok(());
    }

    let evidence = evidence(node).await;
    let is_postponed = |date_ms: &&u64| evidence.is_postponed(**date_ms, retention);
    let count = dates.iter().filter(is_postponed).count();
    let sentence = (count > 0).then(|| format!("the expiry of backups ({count}): {UNCONFIRMED}"));
    node.retention.set_postponed(Job::BackupExpiry, sentence);

    // Later ones are younger, whatever their dates say.
    let has_passed = |date_ms: &&u64| evidence.has_passed(**date_ms, retention);
    backups.truncate(dates.iter().take_while(has_passed).count());
    forks.exempt(node, &mut backups).await;

    for backup in backups {
        let id = backup.backup_id;
        let mut record = node.own_record(Action::DeleteBackup.name(), &hex::encode(id));
        record.order = Some("by=retention".to_owned());
        finish_public(node, record, node.propose(mark_incomplete(id)).await).await?;
    }
    Ok(())
}

/// A backup that is dated in the future is as old as the next one.
fn correct_future_dates(dates: &mut [u64], now_ms: u64) {
    let mut next_ms = u64::MAX;
    for date_ms in dates.iter_mut().rev() {
        if *date_ms > now_ms {
            *date_ms = next_ms;
        }
        next_ms = *date_ms;
    }
}

/// The most backups that one round tries to delete.
const REMOVALS_MAX: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_locked_backup_is_tried_in_its_turn() {
        let marked: Vec<BackupId> = (0..12).map(|number| [number; 8]).collect();
        let mut removals = Removals::default();
        let mut tried = Vec::new();
        for round in 0..6 {
            let now = sys::clock::monotonic() + Duration::from_secs(round);
            for id in removals.choose(marked.clone()) {
                removals.0.insert(id, (now, String::new()));
                tried.push(id);
            }
        }
        assert_eq!(tried, marked.repeat(2));
    }

    #[test]
    fn a_backup_with_a_future_date_expires_with_the_next_one() {
        let mut dates = [1, 400, 401, 3, 402];
        correct_future_dates(&mut dates, 10);
        assert_eq!(dates, [1, 3, 3, 3, u64::MAX]);
    }
}
