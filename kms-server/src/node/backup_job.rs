//! Background jobs for the target in `[backup]`. The leader writes full backups and increments,
//! reads each back, and deletes old ones. Every node copies its closed audit files.

use std::io::BufWriter;
use std::sync::Arc;
use std::time::Duration;

use common::generation::Generation;

use crate::api::backups::list::{mark_incomplete, remove_files};
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::finish_public;
use crate::api::unseal;
use crate::api::write_tasks::blocking;
use crate::backup::{
    BackupError, Prepared, Source, Target, audit_files, full_name, increment_name, scheduled_name,
    verify_written,
};
use crate::config::BackupSchedule;
use crate::crypto::CryptoError;
use crate::node::layout::Layout;
use crate::node::periodic::{agreed_ms, leads_unsealed, pause};
use crate::policy::Action;
use crate::seal::KeyRing;
use crate::state::commands::{ChangeBackups, Command};
use crate::state::{BackupId, BackupRecord, Index};

/// Runs until the node drains; at once without a schedule.
pub(super) async fn backup_loop(node: &Arc<NodeContext>) {
    let Some(schedule) = &node.backups.schedule else {
        return;
    };
    let mut interval = Duration::ZERO;
    while pause(node, interval).await {
        let saved = in_target(node)
            .into_iter()
            .rfind(|backup| backup.bytes > 0)
            .map_or(0, |backup| backup.through.index);
        let own = Arc::clone(node);
        blocking(move || own.replica.track_changes(saved)).await;
        if !leads_unsealed(node) {
            node.backups.set_failure(String::new());
            interval = FOLLOWER_INTERVAL;
            continue;
        }
        let result = round(node, schedule).await;
        let failure = result.err().map(|error| error.message).unwrap_or_default();
        if !failure.is_empty() && failure != node.backups.failure() {
            tracing::error!(error = %failure, target = %node.backups.target(), "no backup was written");
        }
        node.backups.set_failure(failure);
        interval = schedule.increment;
    }
}

async fn round(node: &Arc<NodeContext>, schedule: &BackupSchedule) -> Result<(), ApiError> {
    node.replica.read_barrier().await?;
    // Saving does not wait for deleting, which a store with Object Lock refuses. But after a failed
    // attempt the list must not grow without end.
    let removed = remove_incomplete(node).await;
    let failed_attempts = in_target(node)
        .iter()
        .rev()
        .take_while(|it| it.bytes == 0)
        .count();
    let saved = match failed_attempts < FAILED_ATTEMPTS_MAX {
        true => save_due(node, schedule).await,
        false => Ok(()),
    };
    // Also after a failure: the target may be full.
    let expired = expire(node, schedule).await;
    saved.and(expired).and(removed)
}

/// Writes what is due. An increment comes first, since it may fit where a full backup does not.
async fn save_due(node: &Arc<NodeContext>, schedule: &BackupSchedule) -> Result<(), ApiError> {
    let changes = node.replica.read(Index::changes);
    match base(node) {
        Some(base) if base.through.changes >= changes => {}
        base => save(node, base).await?,
    }
    let is_old = |base: BackupRecord| {
        let age_ms = sys::clock::wall_ms().abs_diff(base.snapshot.time_ms);
        Duration::from_millis(age_ms) >= schedule.every
    };
    match base(node).is_some_and(is_old) {
        true => save(node, None).await,
        false => Ok(()),
    }
}

/// The newest backup in the target, if increments can follow it.
fn base(node: &NodeContext) -> Option<BackupRecord> {
    let revision = node.replica.read(Index::key_ring_revision);
    let newest = in_target(node).into_iter().rfind(|backup| backup.bytes > 0);
    newest.filter(|base| {
        base.key_ring_revision == revision
            && Generation::of_index(base.snapshot.index) == node.generation()
    })
}

/// Writes an increment of `base` if that is possible, and else a full backup.
async fn save(node: &Arc<NodeContext>, base: Option<BackupRecord>) -> Result<(), ApiError> {
    unseal::refresh(node)
        .await
        .map_err(|_| CryptoError::Sealed)?;
    let (own, ring) = (Arc::clone(node), node.crypto.ring()?);
    let keys = Arc::clone(&ring);
    let (target, prepared) = blocking(move || prepare(&own, &keys, base.as_ref())).await?;
    let header = prepared.header.clone();
    let backup = header.to_record()?;
    let backup_id = backup.backup_id;
    let record = |change| node.propose(Command::ChangeBackups(change));
    if header.follows.is_none() {
        record(ChangeBackups::Begin(Box::new(backup))).await?;
    }
    let bytes = blocking(move || write(&target, prepared, &ring)).await?;
    if header.follows.is_some() {
        let through = header.point();
        return record(ChangeBackups::Extend { backup_id, through })
            .await
            .map(drop);
    }
    let made = record(ChangeBackups::Complete {
        backup_id,
        bytes,
        verified: true,
    })
    .await;
    if made.is_err() {
        remove_unlisted(node, backup_id, header.name.clone().unwrap_or_default()).await;
    }
    let mut audited = node.own_record(Action::SaveBackup.name(), &header.backup_id);
    audited.order = Some(format!("index={} by=schedule", header.index));
    finish_public(node, audited, made).await?;
    tracing::info!(
        index = header.index,
        bytes,
        location = header.location,
        "a backup is written and verified"
    );
    Ok(())
}

/// Deletes a file that the list does not have as complete. Another leader may have removed its
/// entry while it was written, and no destruction would wait for it.
async fn remove_unlisted(node: &Arc<NodeContext>, id: BackupId, name: String) {
    // Without a quorum, what this node has applied decides.
    node.replica.read_barrier().await.ok();
    let bytes = node.replica.read(|index| Some(index.backup(&id)?.bytes));
    if bytes.unwrap_or_default() > 0 {
        return;
    }
    let (own, file) = (Arc::clone(node), full_name(&name));
    if let Err(error) = blocking(move || own.backups.open_target()?.remove(&file)).await {
        tracing::error!(%error, name, "an unlisted backup is left in the target; delete it");
    }
}

/// An increment of `base` if the target still has all its files, and the changes are known.
/// Blocking.
fn prepare(
    node: &NodeContext,
    ring: &KeyRing,
    base: Option<&BackupRecord>,
) -> Result<(Target, Prepared), BackupError> {
    let target = node.backups.open_target()?;
    let names = target.names()?;
    let (replica, erase_keys) = (&node.replica, &node.keys.erase_keys);
    let source = Source {
        replica,
        ring,
        erase_keys,
    };
    let base = base.filter(|base| node.backups.continuity().is_whole(&target, &names, base));
    if let Some(increment) = base
        .map(|base| source.increment(base))
        .transpose()?
        .flatten()
    {
        return Ok((target, increment));
    }
    target.remove_leftovers()?;
    let full = source.full(|id| {
        let name = scheduled_name(id, sys::clock::wall_ms());
        (node.backups.location(&name), Some(name))
    });
    Ok((target, full?))
}

/// Writes the file, reads it back and opens it; returns its size. Blocking.
fn write(target: &Target, prepared: Prepared, ring: &KeyRing) -> Result<u64, BackupError> {
    let header = prepared.header.clone();
    let name = header.name.as_deref().unwrap_or_default();
    let file = match header.follows {
        Some(_) => increment_name(name, header.index),
        None => full_name(name),
    };
    let mut upload = BufWriter::new(target.create(&file)?);
    let bytes = prepared.write(&mut upload)?;
    upload
        .into_inner()
        .map_err(std::io::IntoInnerError::into_error)?
        .finish()?;
    verify_written(target.read(&file)?, ring.root(), &header)?;
    Ok(bytes)
}

/// Marks the backups that are past their retention, by most voters' clocks; never the newest.
async fn expire(node: &NodeContext, schedule: &BackupSchedule) -> Result<(), ApiError> {
    let mut backups = in_target(node);
    backups.retain(|backup| backup.bytes > 0);
    backups.pop();
    let is_expired = |backup: &BackupRecord, now_ms: u64| {
        Duration::from_millis(now_ms.saturating_sub(backup.through.time_ms)) > schedule.retention
    };
    backups.retain(|backup| is_expired(backup, sys::clock::wall_ms()));
    if backups.is_empty() {
        return Ok(());
    }
    let now_ms = agreed_ms(node).await.unwrap_or_default();
    for backup in backups.iter().filter(|backup| is_expired(backup, now_ms)) {
        let mut record =
            node.own_record(Action::DeleteBackup.name(), &hex::encode(backup.backup_id));
        record.order = Some("by=retention".to_owned());
        finish_public(
            node,
            record,
            node.propose(mark_incomplete(backup.backup_id)).await,
        )
        .await?;
    }
    Ok(())
}

/// Deletes what is marked, and what an interrupted attempt has left.
async fn remove_incomplete(node: &Arc<NodeContext>) -> Result<(), ApiError> {
    let mut result = Ok(());
    for backup in in_target(node)
        .iter()
        .rev()
        .filter(|backup| backup.bytes == 0)
        .take(REMOVALS_MAX)
    {
        let name = backup.name.as_deref().unwrap_or_default();
        result = result.and(remove_files(node, backup.backup_id, name).await);
    }
    result
}

/// The listed backups that are in this node's target, oldest first.
fn in_target(node: &NodeContext) -> Vec<BackupRecord> {
    let mut backups: Vec<_> = node.replica.read(|index| {
        let all = index.backups();
        all.filter(|backup| node.backups.name_in_target(backup).is_some())
            .cloned()
            .collect()
    });
    backups.sort_by_key(|backup| backup.snapshot.index);
    backups
}

/// Copies this node's closed audit files until it drains; ends at once without a schedule.
pub(super) async fn audit_copy_loop(node: &Arc<NodeContext>, layout: &Layout) {
    let Some(schedule) = &node.backups.schedule else {
        return;
    };
    let mut interval = schedule.increment;
    while pause(node, interval).await {
        interval = AUDIT_INTERVAL;
        let (own, layout, retention) = (Arc::clone(node), layout.clone(), schedule.audit_retention);
        // Without the others' clocks nothing counts as expired.
        let now_ms = agreed_ms(node).await.unwrap_or_default();
        let copied = blocking(move || {
            let target = own.backups.open_target()?;
            audit_files::upload(
                &target,
                own.id,
                &layout.audit(),
                &layout.anchors(),
                retention,
                now_ms,
            )
        });
        if let Err(error) = copied.await {
            tracing::warn!(%error, "audit files are not copied to the target of backups");
            metrics::counter!("ward_backup_audit_failures_total").increment(1);
        }
    }
}

const FOLLOWER_INTERVAL: Duration = Duration::from_millis(500);
const AUDIT_INTERVAL: Duration = Duration::from_secs(60);
/// Attempts in a row whose remains cannot be deleted, after which no other is begun.
const FAILED_ATTEMPTS_MAX: usize = 32;
/// The most backups that one round tries to delete.
const REMOVALS_MAX: usize = 4;
