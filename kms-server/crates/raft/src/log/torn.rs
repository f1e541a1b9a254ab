//! `log.torn` exists while this node's log may have lost its end.
//!
//! raft-engine cuts off a torn end while it opens, and the next start finds a whole file. So the
//! marker is created, durably, before the engine opens a log with data. It is removed at once if
//! nothing was cut off, and otherwise when the node has caught up (see `raft::vote_restriction`).
//! The file is empty, so that a full disk usually has space for it.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

#[derive(Clone, Debug)]
pub(crate) struct TornMarker {
    path: PathBuf,
}

impl TornMarker {
    pub(crate) fn new(dir: &Path) -> Self {
        Self {
            path: dir.join("log.torn"),
        }
    }

    pub(crate) fn is_set(&self) -> io::Result<bool> {
        self.path.try_exists()
    }

    /// Creates it, durably.
    pub(crate) fn set(&self) -> io::Result<()> {
        sys::durable::sync(&File::create(&self.path)?)?;
        self.sync_name()
    }

    /// Removes it, durably.
    pub(crate) fn clear(&self) -> io::Result<()> {
        match std::fs::remove_file(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| self.sync_name()),
        }
    }

    fn sync_name(&self) -> io::Result<()> {
        self.path.parent().map_or(Ok(()), sys::file::sync_dir)
    }
}
