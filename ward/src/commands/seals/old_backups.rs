//! After a rotation: the backups that a removed seal still opens, and their deletion.

use std::time::Duration;

use common::reason::Reason as KmsReason;
use common::text::counted;
use kms_client::Client;
use kms_client::model::Backup;
use serde::Serialize;

use crate::backup_file::{delete, warn_if_unverified};
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::output::print_note;
use crate::time::shown;

/// The backups that a removed seal opens.
#[derive(Default, Serialize)]
pub(super) struct OldBackups {
    /// Those that still exist.
    old_backups: Vec<Backup>,
    /// The ids of those that this command deleted.
    deleted_backups: Vec<String>,
    /// Whether no complete backup exists apart from them.
    #[serde(skip)]
    are_the_only_ones: bool,
}

impl OldBackups {
    /// Finds them. Where a schedule will soon write a backup with the present seals, and
    /// `awaits_successor` is set, it waits for that.
    pub(super) async fn find(client: &Client, awaits_successor: bool) -> Result<Self, Failure> {
        let begun = sys::clock::monotonic();
        loop {
            let found = Self::compare(client).await?;
            let is_due = found.are_the_only_ones && found.old_backups.iter().any(|it| it.scheduled);
            if !awaits_successor || !is_due || begun.elapsed() > SUCCESSOR_TIMEOUT {
                return Ok(found);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Compares the list of backups with the cluster's seals.
    async fn compare(client: &Client) -> Result<Self, Failure> {
        let seals = client.list_seals().await?.seals;
        let is_removed = |name: &String| !seals.iter().any(|it| it.name == *name && !it.pending);
        let backups = client.list_backups().await?.into_iter();
        let (old, others): (Vec<_>, Vec<_>) =
            backups.partition(|it| it.seals.iter().any(is_removed));
        Ok(Self {
            are_the_only_ones: !old.is_empty() && others.iter().all(|it| it.bytes.is_none()),
            old_backups: old,
            deleted_backups: Vec::new(),
        })
    }

    /// Asks a person at a terminal whether to delete them.
    pub(super) fn confirm_deletion(&self, dialog: Option<Dialog>) -> Result<bool, Failure> {
        let can_be_deleted = !self.old_backups.is_empty() && !self.are_the_only_ones;
        let Some(dialog) = dialog.filter(|_| can_be_deleted) else {
            return Ok(false);
        };

        dialog.show(self.list().trim_end());
        dialog.agrees("Delete them now?")
    }

    /// Whether this operator's command `cause` has changed the seals, and has then requested an
    /// approval for deleting one of them.
    pub(super) async fn is_deletion_requested(
        client: &Client,
        cause: &str,
    ) -> Result<bool, Failure> {
        let mut requests = match client.list_approvals().await {
            Ok(requests) => requests,
            Err(error) if error.reason().may_pass() => return Err(error.into()),
            // Changing seals does not need the right to read requests.
            Err(_) => return Ok(false),
        };
        requests
            .retain(|it| it.proposer == client.id().id() && it.request_name() == "DeleteBackup");
        if requests.is_empty() {
            return Ok(false);
        }

        let old = Self::compare(client).await?.old_backups;
        requests.retain(|request| old.iter().any(|backup| backup.id == request.resource));
        for request in requests {
            let values = client.describe_approval(&request.id).await?.values()?;
            if values
                .iter()
                .any(|(path, value)| path == "cause" && value == cause)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Deletes as many as it can, and prints why the others stay. The last backups always stay.
    ///
    /// # Errors
    /// If one stays, unless it was saved by hand and is not on this host: like any copy, that one
    /// is its owner's to delete.
    pub(super) async fn delete(&mut self, client: &Client, cause: &str) -> Result<(), Failure> {
        if self.are_the_only_ones {
            let sentence = "there is no other backup; save one, then use `ward backup remove`";
            return Err(Failure::new(Reason::CONFLICT, sentence));
        }

        let mut outcome = self.delete_scheduled(client, cause).await;
        let skips_scheduled = outcome.is_err();

        // Each is tried even if one waits for an approval, so that all can be approved at once.
        for backup in std::mem::take(&mut self.old_backups) {
            if backup.scheduled && skips_scheduled {
                self.old_backups.push(backup);
                continue;
            }
            let Err(failure) = delete(client, &backup, cause).await else {
                self.deleted_backups.push(backup.id);
                continue;
            };

            print_note(format_args!("not deleted: {}", failure.sentence()));
            let is_elsewhere = !backup.scheduled && *failure.reason() == Reason::INVALID_ARGUMENT;
            if !is_elsewhere {
                outcome = outcome.and(Err(failure));
            }
            self.old_backups.push(backup);
        }
        outcome
    }

    /// Deletes the scheduled ones by one request: a month has more of them than one operator may
    /// have requests waiting.
    async fn delete_scheduled(&mut self, client: &Client, cause: &str) -> Result<(), Failure> {
        let scheduled = self.old_backups.iter().filter(|it| it.scheduled);
        let ids: Vec<_> = scheduled.map(|it| it.id.clone()).collect();
        // The newest names the request, since the retention removes it last.
        let Some((newest, older)) = ids.split_last() else {
            return Ok(());
        };

        let outcome = match client.delete_backups(newest, older, cause).await {
            // It is in another target. The caller tries each by itself.
            Err(error) if error.reason() == KmsReason::InvalidArgument => Ok(()),
            outcome => outcome,
        };

        let listed = client.list_backups().await?;
        let is_deleted =
            |old: &mut Backup| old.scheduled && listed.iter().all(|it| it.id != old.id);
        for deleted in self.old_backups.extract_if(.., is_deleted) {
            warn_if_unverified(&deleted);
            self.deleted_backups.push(deleted.id);
        }
        Ok(outcome?)
    }

    /// What was deleted, what is left, and what to do.
    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        for id in &self.deleted_backups {
            text += &format!("backup {id} is deleted; delete any copies of it yourself\n");
        }
        if !self.old_backups.is_empty() {
            text += &self.list();
            text += "Delete each with: ward backup remove ID\n";
        }
        if self.are_the_only_ones {
            text += if self.old_backups.iter().any(|it| it.scheduled) {
                "warning: no backup has only the present seals until the scheduled one\n"
            } else {
                "warning: no backup has only the present seals; run \
                          `ward backup save --out FILE`\n"
            };
        }
        text
    }

    fn list(&self) -> String {
        let count = counted(self.old_backups.len() as u64, "backup");
        let mut text = format!("A removed seal still opens {count}:\n");
        for backup in &self.old_backups {
            let id = &backup.id;
            let created = shown(backup.created_ms);
            text += &format!("  {id}  {created}  {}\n", backup.location);
        }
        text
    }
}

const POLL: Duration = Duration::from_millis(250);
/// The longest pause of a schedule, and the time to write a large backup.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(90);
