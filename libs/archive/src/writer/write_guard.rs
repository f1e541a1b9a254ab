//! What the disk's thread checks before a write for which the archive's thread does not wait.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::Thread;

use super::archive_folder::LockFileId;

/// The default checks nothing.
#[derive(Clone, Default)]
pub(super) struct WriteGuard {
    /// The folder must still have this lock file.
    pub(super) lock: Option<LockFileId>,
    pub(super) failure: SharedFailure,
}

/// Shared by the writes of all series that wait for the disk together. After one has failed, the
/// others are skipped: in its own series they would follow a hole.
#[derive(Clone, Default)]
pub(super) struct SharedFailure {
    has_failed: Arc<AtomicBool>,
    /// Woken by a failure.
    observer: Option<Thread>,
}

impl WriteGuard {
    pub(super) fn check(&self, dir: &Path) -> io::Result<()> {
        if self.failure.has_failed.load(Ordering::Relaxed) {
            return Err(io::Error::other("an earlier write has failed"));
        }
        if self.lock.is_some_and(|lock| lock.is_replaced_in(dir)) {
            let message = "the archive's folder was replaced";
            return Err(io::Error::new(REPLACED, message));
        }
        Ok(())
    }
}

impl SharedFailure {
    pub(super) fn for_this_thread() -> Self {
        Self {
            has_failed: Arc::default(),
            observer: Some(std::thread::current()),
        }
    }

    pub(super) fn set(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
        self.observer.iter().for_each(Thread::unpark);
    }
}

/// Whether the spool may take at once what the archive has not.
pub(super) fn is_archive_away(error: &io::Error) -> bool {
    sys::store_thread::is_timeout(error) || error.kind() == REPLACED
}

const REPLACED: io::ErrorKind = io::ErrorKind::StaleNetworkFileHandle;
