//! The store: one SQLite file with a write-ahead log. All SQL is in this folder.
//!
//! [`Store`] is the only connection that writes; a commit returns when it is on disk. A [`Reader`]
//! sees the last commit and does not wait for the next.
//!
//! Statements name their columns. SQLite checks names only at run time, and binds NULL to a
//! parameter that is left out, so a new column needs a test that writes and reads it.

mod backup;
mod counters;
mod cursors;
mod devices;
mod events;
mod feeds;
mod findings;
mod hosts;
mod reporters;
mod retention;
mod scans;
mod schema;
mod sql;
#[cfg(test)]
mod tests;

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

pub use backup::{Backup, backup};
use common::error::Error;
use common::reason::Reason;
use common::time::HOUR_MS;
pub(crate) use cursors::{Cursor, Cursors, LinePosition};
pub(crate) use retention::Usage;
use rusqlite::{Connection, OpenFlags, OptionalExtension, Transaction, named_params};
use sys::file::Lock;

use self::sql::{failed, int, uint};
use crate::limits::HOURS_RETENTION_MS;
use crate::model::{Changes, Meta, Observations, UniqueFacts};

pub const STORE_FILE: &str = "collector.db";
/// Held in the data directory for as long as the collector runs.
pub const LOCK_FILE: &str = "collector.lock";

pub(crate) struct Store {
    connection: Connection,
    dir: PathBuf,
    bytes_max: u64,
    _lock: Lock,
}

pub(crate) struct Reader {
    connection: Connection,
}

impl Store {
    /// Opens the store in `dir`; creates or migrates it if necessary.
    pub(crate) fn open(dir: &Path, bytes_max: u64) -> Result<Self, Error> {
        sys::file::create_dirs(dir, 0o700).map_err(|error| io_failed(dir, &error))?;
        let lock = Lock::acquire(&dir.join(LOCK_FILE)).map_err(|error| {
            if error.kind() != io::ErrorKind::WouldBlock {
                return io_failed(dir, &error);
            }
            let message = format!("another collector runs on {}: stop it first", dir.display());
            Error::new(Reason::Locked, message)
        })?;
        retention::free_space_to_open(dir);

        // SQLite gives its other files the mode of this one.
        let path = dir.join(STORE_FILE);
        let mut options = OpenOptions::new();
        let created = options.create(true).append(true).mode(0o600).open(&path);
        drop(created.map_err(|error| io_failed(&path, &error))?);
        sys::file::sync_dir(dir).map_err(|error| io_failed(dir, &error))?;
        let mut connection = connect(&path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        let version = version(&connection, &path)?;
        connection.execute_batch(SETTINGS).map_err(failed)?;
        schema::migrate(&mut connection, version).map_err(failed)?;
        connection.set_prepared_statement_cache_capacity(STATEMENTS_MAX);
        Ok(Self {
            connection,
            dir: dir.to_owned(),
            bytes_max,
            _lock: lock,
        })
    }

    /// Opens another connection, for queries.
    pub(crate) fn reader(&self) -> Result<Reader, Error> {
        let path = self.dir.join(STORE_FILE);
        let connection = connect(&path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        Ok(Reader { connection })
    }

    /// Reads all that the collector has in memory.
    pub(crate) fn load(&mut self, now_ms: u64) -> Result<Observations, Error> {
        self.write(|transaction| {
            let mut devices = devices::load(transaction)?;
            counters::load_recent(transaction, &mut devices, now_ms)?;
            Ok(Observations {
                unique_facts: UniqueFacts::of(&devices),
                devices,
                hosts: hosts::load(transaction)?,
                scans: scans::load(transaction)?.into(),
                reporters: reporters::load(transaction)?,
                assignments: reporters::load_assignments(transaction)?,
                meta: load_meta(transaction, now_ms)?,
                ..Observations::default()
            })
        })
    }

    /// Writes all of `changes` durably, or none. Old traffic is added only to its days.
    pub(crate) fn commit(&mut self, changes: &Changes, now_ms: u64) -> Result<(), Error> {
        let first_hour = now_ms.saturating_sub(HOURS_RETENTION_MS) / HOUR_MS;
        self.write(|transaction| {
            devices::save(transaction, changes)?;
            counters::add(transaction, &changes.traffic, first_hour)?;
            for event in &changes.events {
                events::insert(transaction, event)?;
            }
            hosts::save(transaction, changes)?;
            if let Some(change) = &changes.scans {
                scans::save(transaction, change)?;
            }
            reporters::save(transaction, changes)?;
            if let Some(change) = &changes.feed {
                feeds::save(transaction, change)?;
            }
            save_meta(transaction, &changes.meta)
        })
    }

    /// Runs `work` in one durable transaction.
    fn write<T>(
        &mut self,
        work: impl FnOnce(&Transaction<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, Error> {
        let transaction = self.connection.transaction().map_err(failed)?;
        let result = work(&transaction).map_err(failed)?;
        transaction.commit().map_err(failed)?;
        Ok(result)
    }
}

impl Reader {
    /// Runs `work` on one snapshot.
    fn read<T>(
        &mut self,
        work: impl FnOnce(&Transaction<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, Error> {
        work(&self.connection.transaction().map_err(failed)?).map_err(failed)
    }
}

/// Checks that this program can use the store in `dir`. Returns the size of its file, or `None` if
/// there is none yet.
///
/// # Errors
///
/// `VERSION_NEWER` for a store of a newer version; `STORAGE` for a file that is no store.
pub fn check_store(dir: &Path) -> Result<Option<u64>, Error> {
    let path = dir.join(STORE_FILE);
    let bytes = match std::fs::metadata(&path) {
        Ok(file) => file.len(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(io_failed(&path, &error)),
    };
    version(&connect(&path, OpenFlags::SQLITE_OPEN_READ_WRITE)?, &path)?;
    Ok(Some(bytes))
}

fn connect(path: &Path, mode: OpenFlags) -> Result<Connection, Error> {
    Connection::open_with_flags(path, mode | OpenFlags::SQLITE_OPEN_NO_MUTEX).map_err(failed)
}

/// The version of the tables, 0 in an empty file. Refuses a file of another program.
fn version(connection: &Connection, path: &Path) -> Result<usize, Error> {
    let read = "SELECT application_id, user_version, (SELECT count(*) FROM sqlite_schema) AS tables
                FROM pragma_application_id, pragma_user_version";
    let found = connection.query_row(read, [], |row| {
        let application: i64 = row.get("application_id")?;
        Ok((
            application,
            uint(row, "user_version")?,
            uint(row, "tables")?,
        ))
    });
    let path = path.display();
    let (application, version, tables) = found.map_err(|error| {
        let error = failed(error);
        Error::new(error.reason(), format!("{path}: {error}"))
    })?;
    if application != schema::APPLICATION_ID && (tables, version) != (0, 0) {
        let message = format!("{path} is not a collector's store: move it away");
        return Err(Error::new(Reason::Storage, message));
    }
    let known = schema::MIGRATIONS.len();
    if version > known as u64 {
        let message = format!(
            "{path} has format {version}, this program knows up to {known}: run the newer version \
             of ward that wrote it"
        );
        return Err(Error::new(Reason::VersionNewer, message));
    }
    Ok(version as usize)
}

fn load_meta(transaction: &Transaction<'_>, now_ms: u64) -> rusqlite::Result<Meta> {
    let select = "SELECT created_ms, last_event_id, last_number, deleted_early_ms, deleted_early
                  FROM meta";
    let stored = transaction.query_row(select, [], |row| {
        Ok(Meta {
            created_ms: uint(row, "created_ms")?,
            last_event_id: uint(row, "last_event_id")?,
            last_number: uint(row, "last_number")?,
            deleted_early_ms: uint(row, "deleted_early_ms")?,
            deleted_early: row.get("deleted_early")?,
        })
    });
    if let Some(meta) = stored.optional()? {
        return Ok(meta);
    }
    let meta = Meta {
        created_ms: now_ms,
        ..Meta::default()
    };
    save_meta(transaction, &meta).map(|()| meta)
}

fn save_meta(transaction: &Transaction<'_>, meta: &Meta) -> rusqlite::Result<()> {
    let mut save = transaction.prepare_cached(
        "REPLACE INTO meta
             (id, created_ms, last_event_id, last_number, deleted_early_ms, deleted_early)
         VALUES
             (1, :created_ms, :last_event_id, :last_number, :deleted_early_ms, :deleted_early)",
    )?;
    save.execute(named_params! {
        ":created_ms": int(meta.created_ms),
        ":last_event_id": int(meta.last_event_id),
        ":last_number": int(meta.last_number),
        ":deleted_early_ms": int(meta.deleted_early_ms),
        ":deleted_early": meta.deleted_early,
    })?;
    Ok(())
}

fn io_failed(path: &Path, error: &io::Error) -> Error {
    let (reason, remedy) = if sys::file::is_full(error) {
        (Reason::StorageFull, "free some space")
    } else {
        (Reason::Storage, "check the path and its owner")
    };
    let message = format!("cannot use {} ({error}): {remedy}", path.display());
    Error::new(reason, message)
}

/// With `synchronous = FULL` each commit syncs the log. `auto_vacuum` lets the file shrink to a
/// lowered limit, and has an effect only before the first table exists. The cache is small,
/// because reports write to the ends of the counters' tables, and the kernel has the other pages.
const SETTINGS: &str = "
PRAGMA auto_vacuum = INCREMENTAL;
PRAGMA journal_mode = WAL;
PRAGMA synchronous = FULL;
PRAGMA journal_size_limit = 16777216;
PRAGMA cache_size = -8192;
PRAGMA temp_store = MEMORY;
PRAGMA trusted_schema = OFF;
";

const STATEMENTS_MAX: usize = 64;
