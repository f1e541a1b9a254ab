//! The list of backups.

use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::records::backups::BACKUPS_MAX;
use crate::{BackupId, BackupPoint, BackupRecord, Outcome, Record, RecordId, Refusal};

/// A change of the list. New variants go to the end: their numbers are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeBackups {
    /// A backup is about to be written.
    Begin(Box<BackupRecord>),
    Complete {
        backup_id: BackupId,
        /// The size of its file.
        bytes: u64,
        /// Whether it was read back and opened.
        verified: bool,
    },
    /// It has one more increment.
    Extend {
        backup_id: BackupId,
        /// The point of that increment.
        through: BackupPoint,
    },
    /// An operator has opened it with a seal.
    Verify(BackupId),
    Remove(BackupId),
}

impl ChangeBackups {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let stored = |id| index.backup(id).cloned().ok_or(Refusal::BackupNotFound);
        let backup = match self {
            Self::Begin(backup) => check_new(context, backup).map(|()| (**backup).clone())?,
            Self::Complete {
                backup_id,
                bytes,
                verified,
            } => BackupRecord {
                bytes: *bytes,
                verified_ms: if *verified { context.leader_time_ms } else { 0 },
                ..stored(backup_id)?
            },
            Self::Extend { backup_id, through } => {
                let mut backup = stored(backup_id)?;
                if through.index > backup.through.index {
                    backup.through = *through;
                    backup.increments = backup.increments.saturating_add(1);
                }
                backup
            }
            Self::Verify(backup_id) => BackupRecord {
                verified_ms: context.leader_time_ms,
                ..stored(backup_id)?
            },
            Self::Remove(backup_id) => {
                stored(backup_id)?;
                context.writes.remove(RecordId::Backup(*backup_id));
                return Ok(Outcome::Stored);
            }
        };

        // Members of older releases apply this too, but never in a state that has a scope.
        let is_further = backup.is_usable() && backup.through.changes > index.ever_saved_changes();
        if is_further && index.kmip_scopes().next().is_some() {
            let changes = Record::Changes(backup.through.changes);
            context.writes.put(RecordId::EverSavedChanges, changes);
        }

        let id = RecordId::Backup(backup.backup_id);
        context.writes.put(id, Record::Backup(Box::new(backup)));
        Ok(Outcome::Stored)
    }
}

/// The state at this log index is about to be written to the target. So a file with a later one is
/// from a time that the nodes have lost (ADR 0117).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnounceBackup(pub u64);

impl AnnounceBackup {
    #[expect(clippy::unnecessary_wraps, reason = "as every command")]
    pub(super) fn apply(self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = self.0.max(context.index.announced_backup());
        context
            .writes
            .put(RecordId::AnnouncedBackup, Record::AnnouncedBackup(index));
        Ok(Outcome::Stored)
    }
}

fn check_new(context: &ApplyContext<'_>, backup: &BackupRecord) -> Result<(), Refusal> {
    let ring = context.index.key_ring().ok_or(Refusal::NotBegun)?;
    // Its terms were retired meanwhile: a destruction may have been reported as final without it.
    if backup.oldest_term < ring.oldest_term {
        return Err(Refusal::Conflict);
    }
    match context.index.backups().nth(BACKUPS_MAX - 1) {
        Some(_) => Err(Refusal::BackupsFull),
        None => Ok(()),
    }
}
