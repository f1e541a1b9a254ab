//! `ward backup …`.

pub(super) mod delete;
pub(super) mod download;
mod folder_owner;
pub(super) mod inspect;
pub(super) mod list;
mod new_file;
pub(super) mod restore;
mod restored;
pub(super) mod save;
mod undone;
pub(super) mod verify;

use std::path::PathBuf;

use clap::Subcommand;

use self::delete::DeleteArguments;
use self::download::DownloadArguments;
use self::save::SaveArguments;
use self::verify::VerifyArguments;
use crate::first_node::RestoreArguments;

/// What to do with backups.
#[derive(Debug, Subcommand)]
pub(crate) enum BackupVerb {
    /// Save keys, devices, identities and policies to a new file, while the cluster serves.
    ///
    /// The file, NAME.wbk, is encrypted, and opens with any of the cluster's present seals. Archive
    /// segments are not included.
    Save(SaveArguments),
    /// Show what a backup contains and check its signature; needs no seal and no cluster.
    #[command(alias = "inspect")]
    Show {
        /// The backup, NAME.wbk.
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Open a backup with a seal and check it; a reachable cluster records the result.
    Verify(VerifyArguments),
    /// List the backups that the cluster has made and that may still exist.
    List,
    /// Delete a backup with its increments, and remove it from the list.
    #[command(alias = "delete")]
    Remove(DeleteArguments),
    /// Copy the scheduled backups from their target to a folder, such as for a restore from S3.
    Download(DownloadArguments),
    /// Restore a cluster and its first node on this host; the same as `ward init --restore`.
    Restore(RestoreArguments),
}
