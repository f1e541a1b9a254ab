//! Why a backup cannot be written or read.

use std::io;
use std::path::PathBuf;

use common::generation::Generation;
use common::reason::Reason;

use super::fork::Fork;
use crate::seal::SealError;

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("this is no backup of Ward; name a .wbk file, or a folder that has one")]
    NotABackup,
    #[error("the backup is cut off; copy it again, or use another one")]
    Cut,
    /// A digest, the signature or the encryption does not match.
    #[error("the backup is damaged or was changed: {0}; use another copy")]
    Damaged(&'static str),
    #[error(
        "the backup has format {found}, this program knows up to {known}: run the newer version"
    )]
    Newer { found: u32, known: u32 },
    #[error("this is an increment; name the .wbk file next to it, or the folder")]
    Increment,
    #[error("{0} has backups of several clusters; name one .wbk file")]
    Ambiguous(PathBuf),
    #[error("{0}. Choose the one that your devices and people have used, with --from-generation N")]
    Forked(Fork),
    #[error(
        "no backup there is of generation {0}; `ward backup show FILE` names a file's generation"
    )]
    NoSuchGeneration(Generation),
    #[error(
        "this backup is from a practice cluster: restore one of the real cluster. If devices have \
         used the practice cluster and you need its keys, add --from-generation {}",
        Generation::PRACTICE
    )]
    OfPractice,
    #[error(
        "--practice needs a backup of a generation below {}",
        Generation::PRACTICE
    )]
    NotForPractice,
    /// Something newer is known than what can be restored.
    #[error(
        "this backup reaches index {reaches}, and {newer} has index {known}: restore that or a \
         whole copy of it, or accept the loss of what came later with --allow-older"
    )]
    Older {
        /// The last index that it has.
        reaches: u64,
        /// The highest that is known.
        known: u64,
        /// The file that has it.
        newer: PathBuf,
    },
    #[error(
        "{chosen} seems to be from after its nodes were put back to an older copy, and to lack \
         changes of {other}: name the one of these files that you mean, with --allow-older"
    )]
    RolledBack { chosen: PathBuf, other: PathBuf },
    /// An increment is damaged or missing.
    #[error(
        "the backup is whole up to index {reaches}; {increment} is damaged, or an increment before \
         it is missing: copy the increments again"
    )]
    Gap {
        /// The last index that it has.
        reaches: u64,
        /// The first increment that cannot be used.
        increment: PathBuf,
    },
    /// The seal is none of the backup's, or cannot be read.
    #[error("the backup does not open with this seal; `ward backup show` lists its seals")]
    Seal(#[source] SealError),
    /// The node has not caught up with a rotation.
    #[error("the key ring is being rotated; try again")]
    Rotating,
    #[error("the backup cannot be read or written")]
    Io(#[source] io::Error),
}

impl BackupError {
    #[must_use]
    pub fn reason(&self) -> Reason {
        match self {
            Self::NotABackup
            | Self::Increment
            | Self::Ambiguous(_)
            | Self::NoSuchGeneration(_)
            | Self::OfPractice
            | Self::NotForPractice => Reason::InvalidArgument,
            Self::Cut | Self::Damaged(_) | Self::Gap { .. } => Reason::VerifyFailed,
            Self::Newer { .. } => Reason::VersionNewer,
            Self::Older { .. } | Self::Forked(_) | Self::RolledBack { .. } => Reason::Conflict,
            Self::Seal(_) => Reason::OpenFailed,
            Self::Rotating => Reason::Unavailable,
            Self::Io(error) if sys::file::is_full(error) => Reason::StorageFull,
            Self::Io(_) => Reason::Storage,
        }
    }
}

impl From<io::Error> for BackupError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            Self::Cut
        } else {
            Self::Io(error)
        }
    }
}
