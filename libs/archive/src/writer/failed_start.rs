//! Marks of a run that forwards traffic before it can write its archive, or even the mark of
//! `unclean_stop`. If it ends like that, the next start finds them and records a gap.
//!
//! They are empty files, which a full disk usually takes: one in the archive, and one in the
//! gateway's state, which may be on another disk.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use sys::store_thread::StoreThread;

use super::segment::OutputFolder;

pub(super) struct FailedStart {
    /// The folders in which this run has made no mark.
    unmarked: Vec<MarkFolder>,
    marked: Vec<MarkFolder>,
}

struct MarkFolder {
    dir: PathBuf,
    thread: StoreThread,
}

impl FailedStart {
    pub(super) fn new(archive: OutputFolder, state_dir: Option<&Path>) -> Self {
        let other = state_dir.filter(|dir| *dir != archive.dir);
        let other = other.map(|dir| MarkFolder {
            dir: dir.to_owned(),
            thread: StoreThread::inline(),
        });
        let archive = MarkFolder {
            dir: archive.dir,
            thread: archive.thread,
        };

        Self {
            unmarked: std::iter::once(archive).chain(other).collect(),
            marked: Vec::new(),
        }
    }

    /// Makes the marks that are missing, as far as the disks allow.
    pub(super) fn mark(&mut self) {
        let is_created = |folder: &mut MarkFolder| folder.call(create).is_ok();
        self.marked.extend(self.unmarked.extract_if(.., is_created));
    }

    /// Whether an earlier run has left a mark.
    pub(super) fn happened_before(&self) -> bool {
        self.unmarked.iter().any(MarkFolder::has_mark)
    }

    /// Whether the next start will find a mark.
    pub(super) fn is_marked(&self) -> bool {
        !self.marked.is_empty() || self.happened_before()
    }

    /// Removes all marks, once that of `unclean_stop` stands for them.
    pub(super) fn clear(self) {
        let folders = self.marked.into_iter().chain(self.unmarked);
        for folder in folders.filter(MarkFolder::has_mark) {
            if let Err(error) = folder.call(remove) {
                tracing::error!(%error, path = %folder.dir.join(MARK).display(),
                    "cannot remove this file: each start records a gap until it is gone");
            }
        }
    }
}

impl MarkFolder {
    fn has_mark(&self) -> bool {
        self.call(|dir| dir.join(MARK).try_exists())
            .unwrap_or(false)
    }

    fn call<T: Send + 'static>(&self, work: fn(&Path) -> io::Result<T>) -> io::Result<T> {
        let dir = self.dir.clone();
        self.thread.call(move || work(&dir))
    }
}

fn create(dir: &Path) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true).mode(0o600);
    options.open(dir.join(MARK))?;

    // Without the sync it still survives a restart of the gateway.
    drop(sys::file::sync_dir(dir));
    Ok(())
}

fn remove(dir: &Path) -> io::Result<()> {
    fs::remove_file(dir.join(MARK))?;
    sys::file::sync_dir(dir)
}

const MARK: &str = "archive-start-failed";
