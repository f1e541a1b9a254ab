//! Notices that a file has changed, without reading it.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

pub struct WatchedFile {
    path: PathBuf,
    /// Its inode, its length, and the time of its last change; `None` while it is missing.
    version: Option<(u64, u64, [i64; 2])>,
}

impl WatchedFile {
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            version: None,
        }
    }

    /// Since the last call; at first, whether it exists.
    pub fn has_changed(&mut self) -> bool {
        let metadata = self.path.metadata().ok();
        let version = metadata.map(|it| (it.ino(), it.len(), [it.ctime(), it.ctime_nsec()]));
        std::mem::replace(&mut self.version, version) != version
    }
}
