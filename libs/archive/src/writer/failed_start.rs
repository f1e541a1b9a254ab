//! Marks of a run that forwards traffic before it can write its archive, or even the mark of
//! `unclean_stop`. If it ends like that, the next start finds them and records a gap.
//!
//! They are empty files, which a full disk usually takes: in the gateway's state and identity from
//! the start, and in the archive after a failure. If no disk takes one, the gateway has its edges
//! and the cluster store the run.
//!
//! A run with archiving off leaves the same marks, which released gateways also understand.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use sys::store_thread::StoreThread;

use super::WriterConfig;
use super::segment::OutputFolder;
use crate::reader::SPOOL;

/// Marks the gateway's own folders for a run with archiving off. The next run that archives records
/// the time since the archive's last commit as a gap of all devices.
///
/// # Errors
///
/// No folder has the mark.
pub fn mark_run_without_archive(state_dir: &Path, identity_dir: &Path) -> io::Result<()> {
    let mark = |dir| match create(dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created,
    };

    // Both, since either folder may be replaced meanwhile.
    let [in_state, in_identity] = [state_dir, identity_dir].map(mark);
    in_state.or(in_identity)
}

pub(super) struct FailedStart {
    /// The folders in which this run has made no mark.
    unmarked: Vec<MarkFolder>,
    marked: Vec<MarkFolder>,
    /// Set once the next start will find a trace of this run.
    has_trace: Arc<AtomicBool>,
}

struct MarkFolder {
    dir: PathBuf,
    thread: StoreThread,
}

impl FailedStart {
    /// Marks the gateway's own folders at once: it may be killed before the archive has answered.
    pub(super) fn begin(settings: &WriterConfig, has_trace: Arc<AtomicBool>) -> Self {
        let mut start = Self {
            unmarked: Vec::new(),
            marked: Vec::new(),
            has_trace,
        };

        let home = settings.known.as_ref().map(|known| &known.home);
        for dir in settings.state_dir.iter().chain(home) {
            if *dir != settings.dir {
                start.add(dir.clone(), StoreThread::inline());
            }
        }
        start.mark();
        start
    }

    /// Adds the folder that is about to be recovered.
    pub(super) fn add_output(&mut self, folder: OutputFolder) {
        self.add(folder.dir, folder.thread);
    }

    fn add(&mut self, dir: PathBuf, thread: StoreThread) {
        let mut known = self.unmarked.iter().chain(&self.marked);
        if known.all(|folder| folder.dir != dir) {
            self.unmarked.push(MarkFolder { dir, thread });
        }
    }

    /// Makes the marks that are missing, as far as the disks allow.
    pub(super) fn mark(&mut self) {
        // A mark in a spool would make that count as used.
        let is_created =
            |folder: &mut MarkFolder| !folder.dir.ends_with(SPOOL) && folder.call(create).is_ok();
        self.marked.extend(self.unmarked.extract_if(.., is_created));

        if self.is_marked() {
            self.has_trace.store(true, Ordering::Release);
        }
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
        self.has_trace.store(true, Ordering::Release);

        let folders = self.marked.iter().chain(&self.unmarked);
        folders.for_each(MarkFolder::remove_mark);
    }

    /// Removes the marks of this run, which has served nothing.
    pub(super) fn withdraw(self) {
        self.marked.iter().for_each(MarkFolder::remove_mark);
    }
}

impl MarkFolder {
    fn remove_mark(&self) {
        if self.has_mark()
            && let Err(error) = self.call(remove)
        {
            tracing::error!(%error, path = %self.dir.join(MARK).display(),
                "cannot remove this file: each start records a gap until it is gone");
        }
    }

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
