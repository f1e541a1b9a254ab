//! `ward backup remove`.

use clap::Args;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::backup_file::delete;
use crate::client::client;
use crate::confirm::confirm_by_name;
use crate::error::{Failure, Reason};
use crate::output::{Output, print};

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
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(crate) async fn run(global: &GlobalOptions, arguments: DeleteArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let mut backups = client.list_backups().await?.into_iter();
    let Some(backup) = backups.find(|backup| backup.id == arguments.id) else {
        let sentence = "the cluster lists no backup with this id: see `ward backup list`";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    if !arguments.yes && !arguments.forget {
        let effect = format!("This deletes {}. It cannot be undone.", backup.location);
        confirm_by_name("delete", &backup.id, &effect)?;
    }

    if arguments.forget {
        client.forget_backup(&backup.id).await?
    } else {
        delete(&client, &backup, "").await?
    }
    let view = DeletedView {
        backup_id: backup.id,
        location: backup.location,
        files_deleted: !arguments.forget,
    };
    print(global.format(), &view)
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
        let id = &self.backup_id;
        let location = &self.location;
        if self.files_deleted {
            format!("backup {id} is deleted from {location}; delete any copies of it yourself\n")
        } else {
            format!("backup {id} is removed from the list; no file was deleted\n")
        }
    }
}
