//! Replaces one side-car: write new, sync, open once, rename. Until the rename the former one is
//! unchanged, and after it the new one is whole and was opened: no wrapped data key is ever without
//! a side-car.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use common::error::Error;
use common::reason::Reason;
use envelope::segment::{SideCar, side_car_name};

use crate::reader::{has_segment, read_side_car};

#[derive(Debug, thiserror::Error)]
pub(super) enum ReplaceError {
    #[error("the side-car cannot be replaced")]
    Disk(#[from] io::Error),
    #[error("the side-car that was read back differs from what was written")]
    Changed,
    /// The KMS does not open what was moved, or does not answer.
    #[error("the new side-car was not confirmed")]
    Kms(#[source] Error),
}

impl ReplaceError {
    pub(super) fn reason(&self) -> Reason {
        match self {
            Self::Disk(error) if sys::file::is_full(error) => Reason::StorageFull,
            Self::Disk(_) | Self::Changed => Reason::Storage,
            Self::Kms(error) => error.reason(),
        }
    }
}

/// A point at which a test ends the work, as a power cut would.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CrashPoint {
    Written,
    Synced,
    Opened,
    Renamed,
}

/// Replaces the side-car of a closed segment by `after`. `confirm` opens what was read back from
/// the disk, before it replaces the former one; `reached` is called at each point.
///
/// # Errors
/// The former one is unchanged then, but for an error after [`CrashPoint::Renamed`]: the new one
/// has replaced it, perhaps not durably.
pub(super) fn replace(
    dir: &Path,
    sequence: u64,
    after: &SideCar,
    confirm: impl FnOnce(&SideCar) -> Result<(), ReplaceError>,
    mut reached: impl FnMut(CrashPoint) -> io::Result<()>,
) -> Result<(), ReplaceError> {
    let name = side_car_name(sequence);
    // So the archive removes it at its start, where this ends in between.
    let unfinished = dir.join(format!(".{name}.rewrapped.tmp"));
    let made = write(&unfinished, after, &mut reached).and_then(|()| {
        let Some(read) = read_side_car(&unfinished)? else {
            return Err(ReplaceError::Changed);
        };
        if read != *after {
            return Err(ReplaceError::Changed);
        }
        confirm(&read)?;
        reached(CrashPoint::Opened)?;
        Ok(fs::rename(&unfinished, dir.join(&name))?)
    });
    if let Err(failed) = made {
        remove(&unfinished);
        return Err(failed);
    }
    reached(CrashPoint::Renamed)?;
    // A deletion removes the side-car last: one of the two notices the other.
    if !has_segment(dir, sequence)? {
        remove(&dir.join(&name));
    }
    Ok(sys::file::sync_dir(dir)?)
}

fn write(
    path: &Path,
    side_car: &SideCar,
    reached: &mut impl FnMut(CrashPoint) -> io::Result<()>,
) -> Result<(), ReplaceError> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file: File = options.open(path)?;
    file.write_all(&side_car.encode())?;
    reached(CrashPoint::Written)?;
    sys::durable::sync(&file)?;
    Ok(reached(CrashPoint::Synced)?)
}

/// One that is left is removed at the archive's next start, or written over before.
fn remove(unfinished: &Path) {
    if let Err(error) = fs::remove_file(unfinished)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(
            path = %unfinished.display(),
            %error,
            "cannot remove an unfinished side-car; the next start removes it"
        );
    }
}
