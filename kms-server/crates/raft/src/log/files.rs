//! The file system of raft-engine, with a record of how far the log is known to be durable.
//!
//! The engine has two queues of files: entries as they were appended, and entries that compaction
//! wrote again. For each queue, `Synced` is the position up to which a sync has succeeded. It is
//! written with the next batch, so it needs no sync of its own and never claims too much. What a
//! start finds behind that position is readable, but perhaps not on the disk: a sync may have
//! failed there just before the process ended. It is written again before anything depends on it.

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use raft_engine::env::{DefaultFileSystem, FileSystem, Handle, Permission, WriteExt};
use serde::{Deserialize, Serialize};
use sys::crash;

/// Up to where each queue is known to be durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Synced {
    appended: FilePosition,
    compacted: FilePosition,
}

/// A file of a queue, and how much of it. Everything in the files before is durable: the engine
/// syncs a file before it begins the next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct FilePosition {
    file: u64,
    bytes: u64,
}

#[derive(Clone, Copy, Debug)]
enum Queue {
    Appended,
    Compacted,
}

impl Queue {
    /// The queue and number of a file; none for other files.
    fn of(path: &Path) -> Option<(Self, u64)> {
        let queue = match path.extension()?.to_str()? {
            "raftlog" => Self::Appended,
            "rewrite" => Self::Compacted,
            _ => return None,
        };
        Some((queue, path.file_stem()?.to_str()?.parse().ok()?))
    }
}

impl Synced {
    fn position(&mut self, queue: Queue) -> &mut FilePosition {
        match queue {
            Queue::Appended => &mut self.appended,
            Queue::Compacted => &mut self.compacted,
        }
    }

    fn note(&mut self, queue: Queue, position: FilePosition) {
        let known = self.position(queue);
        *known = position.max(*known);
    }
}

pub(super) struct Files {
    inner: DefaultFileSystem,
    watch: Arc<Watch>,
}

/// What is known of the syncs of one engine.
#[derive(Debug, Default)]
pub(super) struct Watch {
    synced: Mutex<Synced>,
    failed: AtomicBool,
}

impl Watch {
    /// Up to where the log is known to be durable.
    pub(super) fn synced(&self) -> Synced {
        *self.synced.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// An error once a sync has failed. Nothing is written after that: a later one that succeeds
    /// says nothing about what this one lost.
    pub(super) fn check(&self) -> io::Result<()> {
        if self.failed.load(Ordering::Acquire) {
            Err(io::Error::other(
                "the log could not be made durable; what is on disk is unknown",
            ))
        } else {
            Ok(())
        }
    }

    pub(super) fn fail(&self) {
        self.failed.store(true, Ordering::Release);
    }

    /// Makes everything behind `known` in the files of `dir` durable, whether earlier syncs
    /// succeeded or not; all of it, if nothing is known.
    pub(super) fn make_sure(&self, dir: &Path, known: Option<Synced>) -> io::Result<()> {
        let mut known = known.unwrap_or_default();
        for entry in std::fs::read_dir(dir)? {
            let path = entry?.path();
            let Some((queue, number)) = Queue::of(&path) else {
                continue;
            };
            let from = *known.position(queue);
            if number < from.file {
                continue;
            }
            let begin = if number == from.file { from.bytes } else { 0 };
            let file = File::options().read(true).write(true).open(&path)?;
            let end = file.metadata()?.len();
            sys::durable::write_again(&file, begin..end)?;
            sys::durable::sync_data(&file)?;
            self.note(queue, number, end);
        }
        Ok(())
    }

    fn note(&self, queue: Queue, file: u64, bytes: u64) {
        let mut synced = self.synced.lock().unwrap_or_else(PoisonError::into_inner);
        synced.note(queue, FilePosition { file, bytes });
    }
}

impl Files {
    pub(super) fn new(watch: Arc<Watch>) -> Self {
        Self {
            inner: DefaultFileSystem,
            watch,
        }
    }

    fn watched(&self, path: &Path, inner: Inner) -> WatchedFile {
        WatchedFile {
            inner: Arc::new(inner),
            path: path.to_owned(),
            end: AtomicU64::new(0),
            watch: self.watch.clone(),
        }
    }
}

type Inner = <DefaultFileSystem as FileSystem>::Handle;

/// An open file of the engine.
pub(super) struct WatchedFile {
    inner: Arc<Inner>,
    path: PathBuf,
    /// Where the newest write ended; reserved zeros may follow.
    end: AtomicU64,
    watch: Arc<Watch>,
}

impl FileSystem for Files {
    type Handle = WatchedFile;
    type Reader = <DefaultFileSystem as FileSystem>::Reader;
    type Writer = Writer;

    /// Refused after a failed sync: the previous file can end in a torn write, and must stay the
    /// last.
    fn create<P: AsRef<Path>>(&self, path: P) -> io::Result<WatchedFile> {
        self.watch.check()?;
        let inner = self.inner.create(&path)?;
        Ok(self.watched(path.as_ref(), inner))
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> io::Result<WatchedFile> {
        let inner = self.inner.open(&path, permission)?;
        Ok(self.watched(path.as_ref(), inner))
    }

    /// Refused after a failed sync: what replaces the file may not be on the disk.
    fn delete<P: AsRef<Path>>(&self, path: P) -> io::Result<()> {
        self.watch.check()?;
        self.inner.delete(path)
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn new_reader(&self, handle: Arc<WatchedFile>) -> io::Result<Self::Reader> {
        self.inner.new_reader(handle.inner.clone())
    }

    fn new_writer(&self, handle: Arc<WatchedFile>) -> io::Result<Writer> {
        let inner = self.inner.new_writer(handle.inner.clone())?;
        Ok(Writer { inner, handle })
    }
}

impl Handle for WatchedFile {
    fn truncate(&self, offset: usize) -> io::Result<()> {
        self.inner.truncate(offset)
    }

    fn file_size(&self) -> io::Result<usize> {
        self.inner.file_size()
    }

    /// Reports success even after a failure, because the engine would panic. The caller of the
    /// engine checks [`Watch`].
    fn sync(&self) -> io::Result<()> {
        if self.watch.check().is_err() {
            return Ok(());
        }
        match crash::syncing_at(&self.path).and_then(|()| self.inner.sync()) {
            Err(error) => {
                tracing::error!(%error, path = %self.path.display(), "the log cannot be synced");
                self.watch.fail();
            }
            // The engine neither writes to a file nor cuts it while it syncs it.
            Ok(()) => {
                if let Some((queue, number)) = Queue::of(&self.path) {
                    let end = self.end.load(Ordering::Acquire);
                    self.watch.note(queue, number, end);
                }
            }
        }
        Ok(())
    }
}

/// Writes to a file, and notes how far.
pub(super) struct Writer {
    inner: <DefaultFileSystem as FileSystem>::Writer,
    handle: Arc<WatchedFile>,
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(bytes)?;
        // Known without asking the kernel.
        let end = self.inner.stream_position()?;
        self.handle.end.store(end, Ordering::Release);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl Seek for Writer {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        // After a write that failed halfway the engine goes back to where it began.
        let end = self.inner.seek(to)?;
        self.handle.end.store(end, Ordering::Release);
        Ok(end)
    }
}

impl WriteExt for Writer {
    fn truncate(&mut self, offset: usize) -> io::Result<()> {
        self.inner.truncate(offset)
    }

    fn allocate(&mut self, offset: usize, size: usize) -> io::Result<()> {
        self.inner.allocate(offset, size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(files: &Files, path: &Path, bytes: &[u8]) -> Arc<WatchedFile> {
        let file = Arc::new(files.create(path).unwrap());
        let mut writer = files.new_writer(file.clone()).unwrap();
        writer.write_all(bytes).unwrap();
        file
    }

    // Compaction syncs what it wrote and removes the files that it wrote again. Mutation: a log
    // that continues loses the entries of the removed files in a power failure.
    #[test]
    fn after_a_failed_sync_no_file_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        let syncs = testkit::Syncs::of(dir.path());
        let files = Files::new(Arc::default());
        let old = dir.path().join("0000000000000001.raftlog");
        write(&files, &old, b"entries").sync().unwrap();
        let compacted = write(
            &files,
            &dir.path().join("0000000000000001.rewrite"),
            b"again",
        );
        syncs.fail("");
        compacted.sync().unwrap();
        syncs.mend();
        compacted.sync().unwrap();
        files.delete(&old).unwrap_err();
        assert!(
            files
                .create(dir.path().join("0000000000000002.raftlog"))
                .is_err()
        );
        let synced = files.watch.synced();
        assert_eq!(synced.appended, FilePosition { file: 1, bytes: 7 });
        assert_eq!(synced.compacted, FilePosition::default());
    }

    #[test]
    fn the_rest_of_a_failed_write_does_not_count_as_synced() {
        let dir = tempfile::tempdir().unwrap();
        let files = Files::new(Arc::default());
        let file = write(&files, &dir.path().join("0000000000000003.raftlog"), b"ab");
        let mut writer = files.new_writer(file.clone()).unwrap();
        writer.seek(SeekFrom::Start(2)).unwrap();
        writer.write_all(b"half").unwrap();
        // As the engine does when the rest finds no room.
        writer.seek(SeekFrom::Start(2)).unwrap();
        file.sync().unwrap();
        assert_eq!(
            files.watch.synced().appended,
            FilePosition { file: 3, bytes: 2 }
        );
    }
}
