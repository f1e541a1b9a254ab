//! A process knows the stores that it has used: another one, or none, is a fault until an operator
//! accepts it (ADR 0090).
//!
//! ```text
//! the process's identity              the store, perhaps on another disk
//! known-archive.toml ──── judge ────  archive.id, and what can be counted there
//! ```

mod judge;
#[cfg(test)]
mod tests;

use std::io::ErrorKind::{NotADirectory, NotFound};
use std::path::{Path, PathBuf};
use std::{fs, io};

use envelope::id::KeyId;
pub use judge::{Found, Known, NO_ANSWER_REMEDY, StoreFault, StoreKind, judge};
use serde::{Deserialize, Serialize};
use sys::store_thread::{StoreThread, is_timeout};

/// One store in a folder. All calls block, and read the files again.
#[derive(Clone, Debug)]
pub struct KnownStore {
    pub kind: StoreKind,
    /// Where the record is: a folder without which the process does not start.
    pub home: PathBuf,
    /// Where the settings expect the store.
    pub dir: PathBuf,
    /// Reads what a folder has of such a store, apart from its file with the id.
    pub survey: fn(&Path, &Known) -> io::Result<Found>,
    /// Whether a release without records has left traces of such a store.
    pub has_traces: bool,
}

/// The file `known-KIND.toml`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreRecord {
    /// Where the store was last seen.
    pub dir: PathBuf,
    /// Whether an operator has given up all former stores for this one.
    pub is_accepted: bool,
    pub known: Known,
}

impl KnownStore {
    /// Judges what is in the folder, and changes nothing.
    pub fn check(&self) -> Result<StoreRecord, StoreFault> {
        self.examine().map(|(record, _)| record)
    }

    /// As [`check`](Self::check), but a store that hangs is a fault too.
    pub fn check_on(&self, thread: &StoreThread) -> Result<StoreRecord, StoreFault> {
        self.call_on(thread, Self::check)
    }

    /// As [`update`](Self::update), but a store that hangs is a fault too.
    pub fn update_on(&self, thread: &StoreThread) -> Result<StoreRecord, StoreFault> {
        self.call_on(thread, Self::update)
    }

    /// As [`check`](Self::check), and records the store if that succeeds. It creates the first one.
    pub fn update(&self) -> Result<StoreRecord, StoreFault> {
        let (record, found) = self.examine()?;

        // A full disk must not stop the process, and the next update tries again.
        Ok(self.remember(record.clone(), found).unwrap_or(record))
    }

    /// Takes what is in the folder for the store from now on; creates the folder if there is none.
    pub fn accept(&self) -> io::Result<()> {
        if self.check().is_err() {
            // An older copy gets a new id, so that its original is not taken for it later.
            self.remove_id()?;
        }

        let record = StoreRecord {
            is_accepted: true,
            ..StoreRecord::default()
        };
        let found = self.find(&record.known)?;
        self.remember(record, found).map(drop)
    }

    /// Makes what is in the folder another store than the known one.
    pub fn remove_id(&self) -> io::Result<()> {
        match self.id_file().map(fs::remove_file) {
            Some(Ok(())) => sys::file::sync_dir(&self.dir),
            Some(failed) => unless_absent(failed).map(drop),
            None => Ok(()),
        }
    }

    /// What is wrong, and what to do.
    #[must_use]
    pub fn sentence(&self, fault: &StoreFault) -> String {
        self.kind.sentence(self.dir.display(), fault)
    }

    /// What the process remembers, also if it has no file yet.
    pub fn record(&self) -> io::Result<StoreRecord> {
        let mut first = StoreRecord::default();
        first.known.was_used = self.has_traces;
        Ok(StoreRecord::load(self.kind, &self.home)?.unwrap_or(first))
    }

    fn call_on(
        &self,
        thread: &StoreThread,
        work: fn(&Self) -> Result<StoreRecord, StoreFault>,
    ) -> Result<StoreRecord, StoreFault> {
        let store = self.clone();
        match thread.call(move || Ok(work(&store))) {
            Ok(judged) => judged,
            Err(error) if is_timeout(&error) => Err(StoreFault::NoAnswer),
            Err(error) => Err(StoreFault::Unreadable(error.to_string())),
        }
    }

    fn examine(&self) -> Result<(StoreRecord, Found), StoreFault> {
        let unreadable = |error: io::Error| StoreFault::Unreadable(error.to_string());

        // The record comes first: another thread may raise its counts meanwhile.
        let record = self.record().map_err(unreadable)?;
        let found = self.find(&record.known).map_err(unreadable)?;
        judge(&record.known, &found)?;
        Ok((record, found))
    }

    fn find(&self, known: &Known) -> io::Result<Found> {
        let mut found = unless_absent((self.survey)(&self.dir, known))?.unwrap_or_default();
        if let Some(path) = self.id_file() {
            let id = unless_absent(fs::read_to_string(path))?;
            found.ids.extend(id.map(|id| id.trim().to_owned()));
        }
        Ok(found)
    }

    fn remember(&self, mut record: StoreRecord, mut found: Found) -> io::Result<StoreRecord> {
        if let Some(path) = self.id_file().filter(|_| found.ids.is_empty()) {
            let id = KeyId::random().to_string();
            sys::file::create_dirs(&self.dir, 0o700)?;
            sys::file::write_atomic(&path, format!("{id}\n").as_bytes(), 0o600)?;
            found.ids.push(id);
        }

        record.dir = std::path::absolute(&self.dir)?;
        record.known.id = found.ids.pop();
        record.known.was_used = record.known.id.is_some();
        record.known.counts.extend(found.counts);
        record.save(self.kind, &self.home)?;
        Ok(record)
    }

    /// An audit log has none: other programs take every file in its folder for records.
    fn id_file(&self) -> Option<PathBuf> {
        (self.kind != StoreKind::Audit).then(|| self.dir.join(format!("{}.id", self.kind)))
    }
}

impl StoreRecord {
    /// `None` if the process of `home` has recorded no such store.
    pub fn load(kind: StoreKind, home: &Path) -> io::Result<Option<Self>> {
        let path = record_path(kind, home);
        let Some(text) = unless_absent(fs::read_to_string(&path))? else {
            return Ok(None);
        };

        let damaged = |_| io::Error::other(format!("{} is damaged", path.display()));
        toml::from_str(&text).map(Some).map_err(damaged)
    }

    /// Writes the file, unless it has this content already.
    pub fn save(&self, kind: StoreKind, home: &Path) -> io::Result<()> {
        let path = record_path(kind, home);
        let text = toml::to_string(self).map_err(io::Error::other)?;
        if fs::read_to_string(&path).is_ok_and(|stored| stored == text) {
            return Ok(());
        }
        sys::file::write_atomic(&path, text.as_bytes(), 0o600)
    }
}

/// Distinguishes a file that is not there from one that cannot be read.
pub fn unless_absent<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if [NotFound, NotADirectory].contains(&error.kind()) => Ok(None),
        result => result.map(Some),
    }
}

fn record_path(kind: StoreKind, home: &Path) -> PathBuf {
    home.join(format!("known-{kind}.toml"))
}
