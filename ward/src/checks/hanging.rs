//! Finds the paths that hang, as on a network share whose server is away. A check leaves those out.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use sys::store_thread::{StoreThread, is_timeout};

/// Whether calls on `path` would block. A path that does not exist answers too.
pub(crate) fn hangs(path: &Path) -> bool {
    let mut found = FOUND.lock().unwrap_or_else(PoisonError::into_inner);
    if found.iter().any(|known| path.starts_with(known)) {
        return true;
    }

    // A cache may have the file's attributes, but the free space always comes from the server.
    let probed = path.to_owned();
    let probe = move || {
        let is_measured = |above: &Path| rustix::fs::statvfs(above).is_ok();
        Ok(probed.ancestors().any(is_measured))
    };

    let is_hanging = StoreThread::default()
        .call(probe)
        .is_err_and(|it| is_timeout(&it));
    if is_hanging {
        found.push(path.to_owned());
    }
    is_hanging
}

/// So that a command waits for each of them once.
static FOUND: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());
