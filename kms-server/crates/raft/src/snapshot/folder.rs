//! The directory of snapshots: the newest one, and files that are being written.
//!
//! A file is written under a temporary name, fsynced, renamed, and the directory fsynced; only
//! then is it the newest. One that could not be synced is never renamed. Leftovers of a crash are
//! removed when the folder is opened.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use kms_server_state::Index;
use openraft::alias::{SnapshotMetaOf, SnapshotOf};
use sys::crash::{self, Point};
use sys::durable::SyncingWriter;
use sys::removal::RemovedFile;

use super::{UnsupportedSnapshot, read_snapshot};
use crate::{AppliedPosition, TypeConfig};

const SUFFIX: &str = "wsnp";
const TEMPORARY: &str = "tmp";

/// A snapshot's file. It remains readable after a newer one has replaced it; one that was never
/// stored is removed with its last handle.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotFile {
    path: PathBuf,
    content: Arc<Content>,
    temporary: Option<Arc<Temporary>>,
}

/// What all handles of one file share, under either of its names.
#[derive(Debug)]
struct Content {
    file: File,
    /// Set once a newer snapshot is durable. The blocks are freed after the last reader has ended.
    removed: OnceLock<RemovedFile>,
}

impl Drop for Content {
    fn drop(&mut self) {
        if let Some(removed) = self.removed.take() {
            // The last reader may be a task of the runtime.
            removed.free_in_background();
        }
    }
}

/// The name of a finished file until it is stored: a snapshot that Raft did not use leaves no file.
#[derive(Debug)]
struct Temporary {
    path: PathBuf,
    is_owned: AtomicBool,
}

impl Temporary {
    /// The file was renamed: it is not removed any more.
    fn release(&self) {
        self.is_owned.store(false, Ordering::Release);
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if self.is_owned.load(Ordering::Acquire) {
            // When it cannot be removed now, the next start does it.
            drop(fs::remove_file(&self.path));
        }
    }
}

impl SnapshotFile {
    fn open(path: PathBuf) -> io::Result<Self> {
        let content = Arc::new(Content {
            file: File::open(&path)?,
            removed: OnceLock::new(),
        });
        Ok(Self {
            path,
            content,
            temporary: None,
        })
    }

    /// Reads and checks it whole.
    pub(crate) fn load(&self) -> io::Result<(SnapshotMetaOf<TypeConfig>, Index)> {
        read_snapshot(BufReader::with_capacity(1 << 20, self.reader()))
    }

    /// At most `max` bytes from `offset`; none at the end.
    pub(crate) fn read_at(&self, offset: u64, max: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; max];
        let count = self.content.file.read_at(&mut bytes, offset)?;
        bytes.truncate(count);
        Ok(bytes)
    }

    fn reader(&self) -> impl io::Read + '_ {
        ReaderAt {
            file: &self.content.file,
            offset: 0,
        }
    }
}

/// Reads from the start whatever the shared file's own position is.
struct ReaderAt<'a> {
    file: &'a File,
    offset: u64,
}

impl io::Read for ReaderAt<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}

/// A snapshot being written; removed if it is dropped before it is finished.
#[derive(Debug)]
pub(crate) struct PartialSnapshot {
    path: PathBuf,
    out: BufWriter<SyncingWriter>,
    finished: bool,
}

impl PartialSnapshot {
    /// Makes what was written durable under its temporary name, and readable.
    pub(crate) fn finish(mut self) -> io::Result<SnapshotFile> {
        self.out.flush()?;
        crash::at(Point::SnapshotWritten);
        self.out.get_mut().sync()?;
        crash::at(Point::SnapshotSynced);
        let mut file = SnapshotFile::open(self.path.clone())?;
        file.temporary = Some(Arc::new(Temporary {
            path: self.path.clone(),
            is_owned: AtomicBool::new(true),
        }));
        self.finished = true;
        Ok(file)
    }
}

impl Write for PartialSnapshot {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

impl Drop for PartialSnapshot {
    fn drop(&mut self) {
        if !self.finished {
            // Unfinished; when it cannot be removed now, the next start does it.
            drop(fs::remove_file(&self.path));
        }
    }
}

#[derive(Debug)]
pub(crate) struct SnapshotFolder {
    dir: PathBuf,
    next_temporary: AtomicU64,
    newest: Mutex<Option<Newest>>,
}

#[derive(Clone, Debug)]
struct Newest {
    meta: SnapshotMetaOf<TypeConfig>,
    file: SnapshotFile,
}

impl Newest {
    fn read(path: PathBuf) -> io::Result<(Self, Index)> {
        let file = SnapshotFile::open(path.clone())?;
        let (meta, index) = file
            .load()
            .map_err(|error| match UnsupportedSnapshot::of(&error) {
                // Unchanged, so that the caller can distinguish it from damage.
                Some(_) => error,
                None => io::Error::new(error.kind(), format!("{}: {error}", path.display())),
            })?;
        Ok((Self { meta, file }, index))
    }
}

impl SnapshotFolder {
    /// Opens the directory, removes leftovers, and reads the newest snapshot.
    ///
    /// # Errors
    ///
    /// `InvalidData`, with the path, when the newest snapshot is damaged.
    pub(crate) fn open(dir: &Path) -> io::Result<(Self, Option<(AppliedPosition, Index)>)> {
        sys::file::create_dirs(dir, 0o700)?;
        let mut snapshots = Vec::new();
        for entry in fs::read_dir(dir)? {
            let path = entry?.path();
            match path.extension().and_then(|e| e.to_str()) {
                Some(TEMPORARY) => fs::remove_file(&path)?,
                Some(SUFFIX) => snapshots.push(path),
                Some(_) | None => {}
            }
        }
        // Names are fixed-width hexadecimal: the last in order is the newest.
        snapshots.sort();
        let (newest, state) = match snapshots.pop().map(Newest::read).transpose()? {
            None => (None, None),
            Some((newest, index)) => {
                let applied = AppliedPosition::from(&newest.meta);
                (Some(newest), Some((applied, index)))
            }
        };
        // An earlier start may have failed to make its name durable, and the log is purged up to
        // it.
        sys::file::sync_dir(dir)?;
        for older in snapshots {
            fs::remove_file(older)?;
        }
        let folder = Self {
            dir: dir.to_owned(),
            next_temporary: AtomicU64::new(0),
            newest: Mutex::new(newest),
        };
        Ok((folder, state))
    }

    pub(crate) fn begin(&self) -> io::Result<PartialSnapshot> {
        let number = self.next_temporary.fetch_add(1, Ordering::Relaxed);
        let path = self.dir.join(format!("{number}.{TEMPORARY}"));
        let mut options = File::options();
        options.write(true).create(true).truncate(true);
        let file = sys::owner::open(&options, &path)?;
        Ok(PartialSnapshot {
            path,
            out: BufWriter::with_capacity(1 << 20, SyncingWriter::new(file)),
            finished: false,
        })
    }

    /// Makes a finished file the newest snapshot, durably, and removes the former one. If a newer
    /// one was stored meanwhile, that one remains.
    pub(crate) fn store(
        &self,
        meta: &SnapshotMetaOf<TypeConfig>,
        file: &SnapshotFile,
    ) -> io::Result<SnapshotFile> {
        let mut newest = self.newest();
        if let Some(newest) = &*newest
            && newest.meta.last_log_id > meta.last_log_id
        {
            self.discard(file);
            return Ok(file.clone());
        }
        let (term, index) = meta
            .last_log_id
            .map_or((0, 0), |log_id| (log_id.leader_id.term, log_id.index));
        let path = self.dir.join(format!("{index:016x}-{term:016x}.{SUFFIX}"));
        let mut content = file.content.clone();
        if file.path != path {
            let ours = self.own(file)?;
            fs::rename(&ours.path, &path)?;
            crash::at(Point::SnapshotRenamed);
            if let Some(temporary) = &ours.temporary {
                temporary.release();
            }
            sys::file::sync_dir(&self.dir)?;
            crash::at(Point::SnapshotCurrent);
            content = ours.content;
        }
        let stored = SnapshotFile {
            path,
            content,
            temporary: None,
        };
        let former = newest.replace(Newest {
            meta: meta.clone(),
            file: stored.clone(),
        });
        if let Some(former) = former
            && former.file.path != stored.path
        {
            self.discard(&former.file);
        }
        Ok(stored)
    }

    pub(crate) fn current(&self) -> Option<SnapshotOf<TypeConfig, SnapshotFile>> {
        let newest = self.newest().clone()?;
        Some(SnapshotOf::<TypeConfig, SnapshotFile> {
            meta: newest.meta,
            snapshot: newest.file,
        })
    }

    /// The size of the newest snapshot; 0 where there is none.
    pub(crate) fn newest_bytes(&self) -> io::Result<u64> {
        match self.current() {
            Some(newest) => Ok(newest.snapshot.content.file.metadata()?.len()),
            None => Ok(0),
        }
    }

    /// Reads the newest snapshot again; the state before any where there is none.
    pub(crate) fn load_newest(&self) -> io::Result<Index> {
        match self.current() {
            Some(newest) => Ok(newest.snapshot.load()?.1),
            None => Ok(Index::default()),
        }
    }

    /// Removes a file's name. Readers have it open; a leftover is removed at the next start, which
    /// reads only the newest.
    fn discard(&self, file: &SnapshotFile) {
        if file.path.parent() == Some(&self.dir)
            && let Ok(removed) = RemovedFile::remove(&file.path)
        {
            drop(file.content.removed.set(removed));
        }
    }

    /// The file itself when it lies here under a temporary name, else a durable copy.
    fn own(&self, file: &SnapshotFile) -> io::Result<SnapshotFile> {
        let temporary = file.path.extension().is_some_and(|e| e == TEMPORARY);
        if temporary && file.path.parent() == Some(&self.dir) {
            return Ok(file.clone());
        }
        let mut copy = self.begin()?;
        io::copy(&mut file.reader(), &mut copy)?;
        copy.finish()
    }

    fn newest(&self) -> MutexGuard<'_, Option<Newest>> {
        // Replaced in one step.
        self.newest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
