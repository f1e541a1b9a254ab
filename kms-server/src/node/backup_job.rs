//! Background jobs for the target in `[backup]`. The leader writes full backups and increments,
//! reads each back, and deletes old ones. Every node copies its audit log.

use std::cell::Cell;
use std::fmt::Display;
use std::io::BufWriter;
use std::sync::Arc;
use std::time::Duration;

use common::confirmed_time::UNCONFIRMED;
use common::generation::Generation;
use common::reason::Reason;
use common::status::Status;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};

use crate::api::confirmed_time::evidence;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::finish_public;
use crate::api::retention::Job;
use crate::api::unseal;
use crate::api::write_tasks::blocking;
use crate::backup::{
    BackupError, Diverged, Prepared, Source, Target, audit_files, epoch_in_name, full_name,
    increment_name, scheduled_name, verify_written,
};
use crate::config::BackupSchedule;
use crate::crypto::CryptoError;
use crate::node::backup_forks::Forks;
use crate::node::backup_retention::{Removals, expire};
use crate::node::backup_rollback;
use crate::node::layout::Layout;
use crate::node::periodic::{leads_unsealed, pause};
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
    let mut removals = Removals::default();
    let forks = Forks::new(node);
    let next_round = |interval| {
        node.draining
            .run_until_cancelled(node.backups.until_next_round(interval))
    };
    while next_round(interval).await.is_some() {
        let saved = in_target(node)
            .into_iter()
            .rfind(|backup| backup.bytes > 0)
            .map_or(0, |backup| backup.through.index);
        let own = Arc::clone(node);
        blocking(move || own.replica.track_changes(saved)).await;
        if !leads_unsealed(node) {
            node.backups.set_failure(String::new());
            node.backups.record_round(false);
            node.retention.set_postponed(Job::BackupExpiry, None);
            node.retention.set_postponed(Job::ForkExpiry, None);
            node.retention.set_postponed(Job::BackupRemoval, None);
            interval = FOLLOWER_INTERVAL;
            continue;
        }
        let result = round(node, schedule, &mut removals, &forks).await;
        node.backups.record_round(result.is_ok());
        let failure = result.err().map(|error| error.message).unwrap_or_default();
        if !failure.is_empty() && failure != node.backups.failure() {
            tracing::error!(error = %failure, target = %node.backups.target(), "no backup was written");
        }
        node.backups.set_failure(failure);
        interval = schedule.increment;
    }
}

async fn round(
    node: &Arc<NodeContext>,
    schedule: &BackupSchedule,
    removals: &mut Removals,
    forks: &Forks,
) -> Result<(), ApiError> {
    node.replica.read_barrier().await?;
    // Saving does not wait for deleting, which a store with Object Lock refuses. But after a failed
    // attempt the list must not grow without end.
    removals.run(node, in_target(node)).await;
    let saved = if must_pause(&in_target(node)) {
        Err(ApiError::new(Reason::Storage, PAUSED))
    } else {
        save_due(node, schedule).await
    };
    if saved.is_ok() {
        forks.mark_overlap(node).await;
    }

    // Also after a failure: the target may be full.
    let expired = expire(node, in_target(node), schedule.retention, forks).await;
    saved.and(expired)
}

/// Whether the remains of many attempts in a row are left, and the last one is recent.
fn must_pause(backups: &[BackupRecord]) -> bool {
    let failed = backups.iter().rev().take_while(|it| it.bytes == 0);
    let last_ms = backups.last().map_or(0, |it| it.snapshot.time_ms);
    failed.count() >= FAILED_ATTEMPTS_MAX && sys::clock::wall_ms().abs_diff(last_ms) < PAUSE_MS
}

/// Writes what is due. An increment comes first, since it may fit where a full backup does not.
async fn save_due(node: &Arc<NodeContext>, schedule: &BackupSchedule) -> Result<(), ApiError> {
    backup_rollback::check(node).await?;

    let own = Arc::clone(node);
    let (target, epoch) = blocking(move || open_marked(&own)).await?;
    mark_missing(node, target).await?;

    let changes = node.replica.read(Index::changes);
    match base(node, epoch) {
        Some(base) if base.through.changes >= changes => {}
        base => save(node, base).await?,
    }
    let is_old = |base: BackupRecord| {
        let age_ms = sys::clock::wall_ms().abs_diff(base.snapshot.time_ms);
        Duration::from_millis(age_ms) >= schedule.every
    };
    if base(node, epoch).is_some_and(is_old) {
        save(node, None).await
    } else {
        Ok(())
    }
}

/// The target with its epoch. Each round begins here, so the mark precedes the first backup.
/// Blocking.
fn open_marked(node: &NodeContext) -> Result<(Target, u64), BackupError> {
    let (target, epoch) = node.backups.open_with_epoch()?;
    if epoch.is_none() {
        target.mark(node.cluster_id, 0)?;
    }
    Ok((target, epoch.unwrap_or(0)))
}

/// Withdraws the verification of backups whose files the target lacks. They stay listed: the files
/// may be elsewhere, and destructions wait for them.
async fn mark_missing(node: &Arc<NodeContext>, target: Target) -> Result<(), ApiError> {
    let own = Arc::clone(node);
    let missing = blocking(move || -> Result<Vec<BackupId>, BackupError> {
        let mut listed = in_target(&own);
        listed.retain(BackupRecord::is_usable);
        let names = target.names()?;

        // The newest that remains decides what counts as saved, so it needs all its increments.
        let mut continuity = own.backups.continuity();
        let whole = listed
            .iter()
            .rposition(|it| continuity.is_whole(&target, &names, it));
        let broken = listed.split_off(whole.map_or(0, |at| at + 1));

        listed
            .retain(|older| !names.contains(&full_name(older.name.as_deref().unwrap_or_default())));
        listed.extend(broken);
        Ok(listed.iter().map(|backup| backup.backup_id).collect())
    });
    for backup_id in missing.await? {
        // An operator may have deleted it meanwhile.
        let bytes = node
            .replica
            .read(|index| Some(index.backup(&backup_id)?.bytes));
        let Some(bytes @ 1..) = bytes else { continue };
        tracing::error!(
            backup = hex::encode(backup_id),
            "files of a backup are missing in the target"
        );
        let change = ChangeBackups::Complete {
            backup_id,
            bytes,
            verified: false,
        };
        node.propose(Command::ChangeBackups(change)).await?;
    }
    Ok(())
}

/// The newest backup in the target, if increments can follow it. A new epoch needs a full backup,
/// from whose name all nodes learn it.
fn base(node: &NodeContext, epoch: u64) -> Option<BackupRecord> {
    let revision = node.replica.read(Index::key_ring_revision);
    let newest = in_target(node).into_iter().rfind(|backup| backup.bytes > 0);
    newest.filter(|base| {
        base.is_usable()
            && base.name.as_deref().map(epoch_in_name) == Some(epoch)
            && base.key_ring_revision == revision
            && Generation::of_index(base.snapshot.index) == node.generation()
    })
}

/// Writes an increment of `base` if that is possible, and else a full backup.
async fn save(node: &Arc<NodeContext>, base: Option<BackupRecord>) -> Result<(), ApiError> {
    unseal::refresh(node)
        .await
        .map_err(|_| CryptoError::Sealed)?;
    let own = Arc::clone(node);
    let ring = node.crypto.ring()?;
    let keys = Arc::clone(&ring);
    let (target, mut prepared) = blocking(move || prepare(&own, &keys, base.as_ref())).await?;
    prepared.header.announced = backup_rollback::announce(node, prepared.header.index).await;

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
    let own = Arc::clone(node);
    let file = full_name(&name);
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
    let (target, epoch) = open_marked(node)?;
    let names = target.names()?;
    let replica = &node.replica;
    let erase_keys = &node.keys.erase_keys;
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
        let name = scheduled_name(id, sys::clock::wall_ms(), epoch);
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

/// Copies this node's audit log until it drains; ends at once without a schedule.
pub(super) async fn audit_copy_loop(node: &Arc<NodeContext>, layout: &Layout) {
    let Some(schedule) = &node.backups.schedule else {
        return;
    };
    let mut copier = audit_files::AuditCopier::new(node.id, layout.audit(), layout.anchors());

    // At once, since the cluster's further changes hide a rollback.
    let first_check = backup_rollback::check(node);
    node.draining.run_until_cancelled(first_check).await;

    while pause(node, schedule.increment).await {
        let own = Arc::clone(node);
        let retention = schedule.audit_retention;
        // Another log has the same file names, and would replace the only copy of the lost one.
        if node.checks.audit_log_fault().is_some() {
            copier.reset();
            metrics::counter!("ward_backup_audit_failures_total").increment(1);
            continue;
        }
        if let Err(error) = backup_rollback::check(node).await {
            copier.reset();
            report_uncopied(&error.message);
            continue;
        }

        let evidence = evidence(node).await;
        let copied;
        (copied, copier) = blocking(move || {
            let is_postponed = Cell::new(false);
            let is_expired = |date_ms| {
                is_postponed.set(is_postponed.get() || evidence.is_postponed(date_ms, retention));
                evidence.has_passed(date_ms, retention)
            };
            let target = own.backups.open_with_epoch();
            let open = own.audit.open_file();
            let copied = target.and_then(|(target, epoch)| {
                copier.set_epoch(epoch.unwrap_or(0));
                copier.upload(&target, &open, &is_expired)
            });
            let sentence = || format!("the expiry of copies of audit files: {UNCONFIRMED}");
            let retained = |why: &str| format!("the removal of expired audit files: {why}");
            let unconfirmed = is_postponed.get().then(sentence);
            let sentences = unconfirmed
                .into_iter()
                .chain(copier.refusal().map(retained));
            own.retention.set_postponed(Job::AuditExpiry, sentences);
            (copied, copier)
        })
        .await;
        record_audit_copy(node, copied);
    }
}

/// Another failure does not show whether a divergence has ended.
fn record_audit_copy(node: &NodeContext, copied: std::io::Result<()>) {
    let Err(error) = copied else {
        return node.checks.record_audit_copy(None);
    };

    if let Some(diverged) = Diverged::within(&error) {
        let fault = Status::bad(diverged.to_string(), Diverged::REMEDY);
        node.checks.record_audit_copy(Some(fault));
    }
    report_uncopied(&error);
}

fn report_uncopied(error: &dyn Display) {
    static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
    if let Some(Line { left_out }) = FAILED.next(()) {
        tracing::warn!(%error, left_out, "audit files are not copied to the target of backups");
    }
    metrics::counter!("ward_backup_audit_failures_total").increment(1);
}

const FOLLOWER_INTERVAL: Duration = Duration::from_millis(500);
/// Attempts in a row whose remains cannot be deleted, after which each other waits.
const FAILED_ATTEMPTS_MAX: usize = 32;
const PAUSE_MS: u64 = 60 * 60 * 1_000;
const PAUSED: &str = "many attempts have failed, and their remains cannot be deleted; check the \
                      target. The next attempt is within an hour";
