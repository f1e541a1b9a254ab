//! Marks of a run that forwards traffic before it can write its archive, or even the mark of
//! `unclean_stop`. If it ends like that, the next start finds them and records a gap.
//!
//! They are empty files, which a full disk usually takes: one in the archive, and one in the
//! gateway's state, which may be on another disk.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

pub(super) struct FailedStart<'a> {
    /// The folders in which this run has made no mark.
    unmarked: Vec<&'a Path>,
    marked: Vec<&'a Path>,
}

impl<'a> FailedStart<'a> {
    pub(super) fn new(archive_dir: &'a Path, state_dir: Option<&'a Path>) -> Self {
        let other = state_dir.filter(|dir| *dir != archive_dir);
        Self {
            unmarked: std::iter::once(archive_dir).chain(other).collect(),
            marked: Vec::new(),
        }
    }

    /// Makes the marks that are missing, as far as the disks allow.
    pub(super) fn mark(&mut self) {
        let mut options = OpenOptions::new();
        options.write(true).create_new(true).mode(0o600);
        let create = |dir: &mut &Path| options.open(dir.join(MARK)).is_ok();
        for dir in self.unmarked.extract_if(.., create) {
            // Without the sync it still survives a restart of the gateway.
            drop(sys::file::sync_dir(dir));
            self.marked.push(dir);
        }
    }

    /// Whether an earlier run has left a mark.
    pub(super) fn happened_before(&self) -> bool {
        self.unmarked.iter().any(|dir| dir.join(MARK).exists())
    }

    /// Whether the next start will find a mark.
    pub(super) fn is_marked(&self) -> bool {
        !self.marked.is_empty() || self.happened_before()
    }

    /// Removes all marks, once that of `unclean_stop` stands for them.
    pub(super) fn clear(self) {
        let dirs = self.marked.into_iter().chain(self.unmarked);
        for dir in dirs.filter(|dir| dir.join(MARK).exists()) {
            if let Err(error) = remove(dir) {
                tracing::error!(%error, path = %dir.join(MARK).display(),
                    "cannot remove this file: each start records a gap until it is gone");
            }
        }
    }
}

fn remove(dir: &Path) -> io::Result<()> {
    fs::remove_file(dir.join(MARK))?;
    sys::file::sync_dir(dir)
}

const MARK: &str = "archive-start-failed";
