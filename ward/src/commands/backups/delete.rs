//! `ward backup remove`.

use std::path::{Path, PathBuf};

use clap::Args;
use kms_client::Client;
use kms_client::model::Backup;
use serde::Serialize;

use super::inspect::backup_id;
use super::save::path_of;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note};

/// Which backup.
#[derive(Args, Debug)]
pub(crate) struct DeleteArguments {
    /// Its id in `ward backup list`.
    #[arg(value_name = "ID")]
    id: String,
    /// Only remove it from the list: you have deleted its file and all copies. Destructions of keys
    /// no longer wait for it.
    #[arg(long)]
    forget: bool,
}

/// Deletes or forgets one backup.
pub(crate) async fn run(global: &GlobalOptions, arguments: DeleteArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let mut backups = client.list_backups().await?.into_iter();
    let Some(backup) = backups.find(|backup| backup.id == arguments.id) else {
        let sentence = "the cluster lists no backup with this id: see `ward backup list`";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    if arguments.forget {
        client.forget_backup(&backup.id).await?
    } else {
        delete(&client, &backup).await?
    }
    let view = DeletedView {
        backup_id: backup.id,
        location: backup.location,
        files_deleted: !arguments.forget,
    };
    print(global.format(), &view)
}

/// Deletes a backup's files, and removes it from the list. The file of one that was saved by hand
/// is deleted only if it is on this host and has the backup's id.
pub(crate) async fn delete(client: &Client, backup: &Backup) -> Result<(), Failure> {
    let Backup { id, location, .. } = backup;
    if backup.scheduled {
        client.delete_backup(id).await?;
        if backup.bytes.is_some() && backup.verified_ms.is_none() {
            print_note(format_args!(
                "warning: files of backup {id} may have been missing before; if they were moved, \
                 delete them there"
            ));
        }
        return Ok(());
    }
    let is_this_backup = |path: &&Path| backup_id(path).is_some_and(|found| found == *id);
    let Some(path) = path_of(location).filter(is_this_backup) else {
        let sentence = format!(
            "backup {id} was saved by hand to {location}, and this host does not have it there: \
             delete the file and all copies, then run `ward backup remove {id} --forget`"
        );
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    let failed = |error| Failure::io(format!("cannot delete {}", path.display()), &error);
    // A link would be deleted in place of the file. Renaming shows that the file can be deleted,
    // and can be undone if the cluster refuses.
    let path = path.canonicalize().map_err(failed)?;
    let renamed = PathBuf::from(format!("{}.{id}.deleting", path.display()));
    std::fs::rename(&path, &renamed).map_err(failed)?;
    if let Err(refusal) = client.forget_backup(id).await {
        sys::file::rename(&renamed, &path).map_err(|error| {
            Failure::io(format!("the backup is now {}", renamed.display()), &error)
        })?;
        return Err(refusal.into());
    }
    let removed = std::fs::remove_file(&renamed);
    removed.map_err(|error| Failure::io(format!("cannot delete {}", renamed.display()), &error))?;
    path.parent()
        .map_or(Ok(()), sys::file::sync_dir)
        .map_err(failed)
}

/// A backup that is no longer listed.
#[derive(Serialize)]
struct DeletedView {
    backup_id: String,
    location: String,
    files_deleted: bool,
}

impl Output for DeletedView {
    fn text(&self) -> String {
        let (id, location) = (&self.backup_id, &self.location);
        if self.files_deleted {
            format!("backup {id} is deleted from {location}; delete any copies of it yourself\n")
        } else {
            format!("backup {id} is removed from the list; no file was deleted\n")
        }
    }
}
