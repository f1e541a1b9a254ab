//! The folder at the archive's path, as the archive's thread uses it: its identity and its lock.
//! It may hang, so every call on it is made by a [`StoreThread`].

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use common::known_store::unless_absent;
use sys::descriptor_table::ProcessLock;
use sys::store_thread::{OnStore, StoreThread};

use super::WriterConfig;

pub(super) struct ArchiveFolder {
    dir: PathBuf,
    pub(super) thread: StoreThread,
    locked: Option<LockedArchive>,
}

struct LockedArchive {
    _lock: OnStore<ProcessLock>,
    file: LockFileId,
    name: ArchiveName,
}

/// The device and the inode of the file that was locked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct LockFileId(u64, u64);

/// Distinguishes an archive from others and from its copies, also after a reboot.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct ArchiveName {
    pub(super) id: Option<String>,
    lock_inode: u64,
}

impl ArchiveFolder {
    pub(super) fn new(settings: &WriterConfig) -> Self {
        // Only a known archive has a spool, and without that there is nothing to do but wait.
        let thread = match settings.known {
            Some(_) => StoreThread::with_own_table(settings.answer_timeout),
            None => StoreThread::inline(),
        };
        Self {
            dir: settings.dir.clone(),
            thread,
            locked: None,
        }
    }

    /// As [`StoreThread::call`], with the folder's path.
    pub(super) fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let dir = self.dir.clone();
        self.thread.call(move || work(&dir))
    }

    /// Locks the archive with this id.
    pub(super) fn lock(&mut self, id: Option<String>) -> io::Result<ArchiveName> {
        // This process may have the lock already.
        self.unlock();

        let path = self.dir.join(LOCK);
        let lock = self.thread.open(move || ProcessLock::acquire(&path))?;
        let file = self.call(|dir| fs::metadata(dir.join(LOCK)))?;

        let name = ArchiveName {
            id,
            lock_inode: file.ino(),
        };
        self.locked = Some(LockedArchive {
            _lock: lock,
            file: LockFileId::of(&file),
            name: name.clone(),
        });
        Ok(name)
    }

    /// Releases the lock after the calls that have timed out. So none of them takes effect while
    /// another process has the archive.
    pub(super) fn unlock(&mut self) {
        self.locked = None;
    }

    /// Leaves the lock to the kernel, which releases it when the last thread of this process ends.
    pub(super) fn retain_lock(&mut self) {
        std::mem::forget(self.locked.take());
    }

    pub(super) fn locked_name(&self) -> Option<ArchiveName> {
        self.locked.as_ref().map(|locked| locked.name.clone())
    }

    /// Whether the path no longer leads to the folder that was locked.
    ///
    /// # Errors
    /// The folder does not answer.
    pub(super) fn is_replaced(&self) -> io::Result<bool> {
        let Some(lock) = self.lock_file() else {
            return Ok(true);
        };
        self.call(move |dir| Ok(lock.is_replaced_in(dir)))
    }

    pub(super) fn lock_file(&self) -> Option<LockFileId> {
        self.locked.as_ref().map(|locked| locked.file)
    }
}

impl LockFileId {
    fn of(file: &fs::Metadata) -> Self {
        Self(file.dev(), file.ino())
    }

    /// Whether this folder is known to have another lock file, or none.
    pub(super) fn is_replaced_in(self, dir: &Path) -> bool {
        let found = unless_absent(fs::metadata(dir.join(LOCK)));
        found.is_ok_and(|file| file.as_ref().map(Self::of) != Some(self))
    }
}

impl Drop for ArchiveFolder {
    /// Waits until the lock is released, unless the folder hangs: a successor takes it next.
    fn drop(&mut self) {
        self.unlock();
        drop(self.thread.call(|| Ok(())));
    }
}

impl ArchiveName {
    pub(super) fn text(&self) -> String {
        let id = self.id.as_deref().unwrap_or_default();
        format!("{id} {}\n", self.lock_inode)
    }
}

/// Prevents that two gateways write into one folder.
pub(super) const LOCK: &str = "lock";
