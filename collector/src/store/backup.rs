//! Copies the store into one file, also while the collector writes.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use common::error::Error;
use common::reason::Reason;
use rusqlite::{Connection, OpenFlags};
use serde::Serialize;

use super::sql::{failed, uint};
use super::{STORE_FILE, check_store, connect, io_failed};

#[derive(Debug, Serialize)]
pub struct Backup {
    pub file: PathBuf,
    pub bytes: u64,
    pub devices: u64,
    pub events: u64,
}

/// Writes the store of the data directory `dir`, as of one moment, to the new file `target`. The
/// file gets its name only when it is complete and on disk.
///
/// # Errors
///
/// `INVALID_ARGUMENT` when `target` exists or there is no store; `STORAGE_FULL`; `STORAGE`.
pub fn backup(dir: &Path, target: &Path) -> Result<Backup, Error> {
    let invalid = |message: String| Error::new(Reason::InvalidArgument, message);
    if check_store(dir)?.is_none() {
        let dir = dir.display();
        return Err(invalid(format!(
            "{dir} has no store: no collector has run there"
        )));
    }
    let target = std::path::absolute(target).map_err(|error| io_failed(target, &error))?;
    if target.symlink_metadata().is_ok() {
        let target = target.display();
        return Err(invalid(format!("{target} exists: name a new file")));
    }
    let Some(partial) = target.to_str() else {
        return Err(invalid("the path is not UTF-8: choose another".to_owned()));
    };
    let partial = format!("{partial}.{}.partial", std::process::id());
    let mut options = OpenOptions::new();
    options.write(true).create_new(true).mode(0o600);
    let file = sys::owner::open(&options, Path::new(&partial));
    let file = file.map_err(|error| io_failed(&target, &error))?;
    let written = write(dir, &file, &partial, target);
    if written.is_err() {
        drop(std::fs::remove_file(&partial));
    }
    written
}

fn write(dir: &Path, file: &File, partial: &str, target: PathBuf) -> Result<Backup, Error> {
    let source = connect(&dir.join(STORE_FILE), OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    source
        .execute("VACUUM INTO ?", [partial])
        .map_err(|error| {
            let cause = error.to_string();
            let target = target.display();
            let message =
                format!("cannot write {target} ({cause}): check the disk and its free space");
            Error::new(failed(error).reason(), message)
        })?;
    let copy = connect(Path::new(partial), OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    let (devices, events) = count(&copy).map_err(failed)?;
    drop(copy);
    let bytes = sys::durable::sync(file)
        .and_then(|()| sys::file::rename(Path::new(partial), &target))
        .and_then(|()| Ok(file.metadata()?.len()))
        .map_err(|error| io_failed(&target, &error))?;
    Ok(Backup {
        file: target,
        bytes,
        devices,
        events,
    })
}

fn count(copy: &Connection) -> rusqlite::Result<(u64, u64)> {
    let select = "SELECT (SELECT count(*) FROM devices) AS devices,
                         (SELECT count(*) FROM events) AS events";
    copy.query_row(select, [], |row| {
        Ok((uint(row, "devices")?, uint(row, "events")?))
    })
}
