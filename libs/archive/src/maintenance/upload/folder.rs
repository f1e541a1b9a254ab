//! A folder on a share as the store of an archive (ADR 0121).
//!
//! The share may hang, so every call on it is made by a [`StoreThread`]. The folder is never
//! created: without its mount, the copy would go to the disk that has the original.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, process};

use common::known_store::unless_absent;
use common::text::size;
use sys::disk::Space;
use sys::store_thread::{OnStore, StoreThread, is_timeout};

use super::target::UploadTarget;
use crate::reader::{Part, Store, UPLOADED};
use crate::writer::FolderSettings;

#[derive(Debug)]
pub struct FolderStore {
    settings: FolderSettings,
    thread: StoreThread,
}

/// A file that is being written, under a name that readers ignore.
struct Upload {
    file: File,
    temporary: PathBuf,
}

impl FolderStore {
    #[must_use]
    pub fn new(settings: FolderSettings) -> Self {
        Self {
            settings,
            thread: StoreThread::with_own_table(ANSWER_TIMEOUT),
        }
    }

    /// Writes a small file, and removes it.
    ///
    /// # Errors
    /// What would prevent the upload of a segment, with what to do.
    pub fn probe(&self) -> io::Result<()> {
        let name = format!("probe-{}", process::id());
        self.write_new(&name, b"probe".to_vec())?;
        self.remove(&name)
    }

    fn write_new(&self, name: &str, bytes: Vec<u8>) -> io::Result<()> {
        self.check_space(bytes.len() as u64)?;

        let upload = self.begin(name)?;
        self.append(&upload, bytes)?;
        self.finish(&upload, name, sys::file::rename_new)
    }

    /// Runs `work` with the folder's path. `NotFound` is returned only for a file in the folder.
    fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let dir = self.settings.dir.clone();
        self.explained(self.thread.call(move || in_folder(&dir, work)))
    }

    fn begin(&self, name: &str) -> io::Result<OnStore<Upload>> {
        let dir = self.settings.dir.clone();
        let name = temporary_name(name);
        let create = move |dir: &Path| {
            let temporary = dir.join(name);
            let mut options = OpenOptions::new();
            options.write(true).create(true).truncate(true).mode(0o600);
            let file = options.open(&temporary)?;
            Ok(Upload { file, temporary })
        };
        self.explained(self.thread.open(move || in_folder(&dir, create)))
    }

    /// Each part is synced, so that no call waits for a whole segment.
    fn append(&self, upload: &OnStore<Upload>, bytes: Vec<u8>) -> io::Result<()> {
        self.explained(upload.call(move |upload| {
            upload.file.write_all(&bytes)?;
            sys::durable::sync(&upload.file)
        }))
    }

    fn finish(&self, upload: &OnStore<Upload>, name: &str, rename: Rename) -> io::Result<()> {
        let dir = self.settings.dir.clone();
        let path = dir.join(name);
        self.explained(upload.call(move |upload| {
            rename(&upload.temporary, &path)?;
            sys::file::sync_dir(&dir)
        }))
    }

    fn check_space(&self, bytes: u64) -> io::Result<()> {
        let space = self.call(Space::of)?;
        let default = (space.total_bytes / RESERVE_DIVISOR).min(RESERVE_BYTES_MAX);
        let reserve = self.settings.reserve_bytes.unwrap_or(default);
        if space.free_bytes.saturating_sub(bytes) >= reserve {
            return Ok(());
        }

        let message = format!(
            "{self} has {} free, and {} stay free for the backups: enlarge the share, or lower \
             reserve_gib",
            size(space.free_bytes),
            size(reserve)
        );
        Err(io::Error::new(ErrorKind::StorageFull, message))
    }

    fn explained<T>(&self, result: io::Result<T>) -> io::Result<T> {
        result.map_err(|error| {
            let message = if is_timeout(&error) {
                format!("{self} does not answer: check its file server, and the network to it")
            } else if error.kind() == ErrorKind::PermissionDenied {
                format!("{self}: {error}; let the gateway's user write there")
            } else if error.kind() == ErrorKind::ReadOnlyFilesystem {
                format!("{self}: {error}; mount it for writing, and permit it in the unit")
            } else {
                format!("{self}: {error}")
            };

            // For the upload job, the other kinds have meanings that only S3 has.
            let kinds = [ErrorKind::NotFound, ErrorKind::AlreadyExists];
            let kind = kinds.into_iter().find(|kind| *kind == error.kind());
            io::Error::new(kind.unwrap_or(ErrorKind::Other), message)
        })
    }
}

type Rename = fn(&Path, &Path) -> io::Result<()>;

impl Store for FolderStore {
    fn names(&self, suffix: &str) -> io::Result<Vec<String>> {
        let mut names = self.call(|dir| {
            let name_of = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
            let entries = fs::read_dir(dir)?.map(|entry| entry.map(name_of));
            entries.collect::<io::Result<Vec<_>>>()
        })?;
        names.retain(|name| name.ends_with(suffix) && !name.starts_with('.'));
        Ok(names)
    }

    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Part> {
        let name = name.to_owned();
        self.call(move |dir| {
            let mut file = File::open(dir.join(name))?;
            let file_bytes = file.metadata()?.len();
            file.seek(SeekFrom::Start(range.start))?;

            let mut bytes = Vec::new();
            let length = range.end.saturating_sub(range.start);
            file.take(length).read_to_end(&mut bytes)?;
            Ok(Part { bytes, file_bytes })
        })
    }
}

impl UploadTarget for FolderStore {
    fn create(&self, name: &str, bytes: Vec<u8>) -> io::Result<()> {
        if !self.call(|dir| dir.join(UPLOADED).try_exists())? {
            self.write_new(UPLOADED, Vec::new())?;
        }
        self.write_new(name, bytes)
    }

    fn put_file(&self, name: &str, file: &File, length: u64) -> io::Result<()> {
        // The small files may use the reserve: rewraps and deletions wait for them.
        if envelope::segment::sequence_of(name).is_some() {
            self.check_space(length)?;
        }

        let upload = self.begin(name)?;
        for at in (0..length).step_by(PART_BYTES) {
            let mut part = vec![0; (length - at).min(PART_BYTES as u64) as usize];
            file.read_exact_at(&mut part, at)?;
            self.append(&upload, part)?;
        }
        self.finish(&upload, name, |from, to| fs::rename(from, to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let names = [temporary_name(name), name.to_owned()];
        self.call(move |dir| {
            for name in names {
                unless_absent(fs::remove_file(dir.join(name)))?;
            }
            // It fails without the folder, whose files have then only seemed absent.
            sys::file::sync_dir(dir)
        })
    }

    fn replaces(&self) -> io::Result<bool> {
        Ok(false)
    }

    fn end(&self) {
        self.thread.end();
    }
}

impl fmt::Display for FolderStore {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings.dir.display().fmt(formatter)
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        // It is missing after a rename.
        drop(fs::remove_file(&self.temporary));
    }
}

fn in_folder<T>(dir: &Path, work: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    work(dir).map_err(|error| {
        if error.kind() == ErrorKind::NotFound && !dir.is_dir() {
            return io::Error::other("it is missing: mount its share, or create it there");
        }
        error
    })
}

/// The same at each attempt, so that a crash leaves nothing that a deletion would not find.
fn temporary_name(name: &str) -> String {
    format!(".{name}.tmp")
}

/// Long enough for the disks of a file server to spin up. No device waits for it.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
const PART_BYTES: usize = 4 << 20;

/// By default a tenth of the share stays free, up to what a month of the largest backups takes.
const RESERVE_DIVISOR: u64 = 10;
const RESERVE_BYTES_MAX: u64 = 100 << 30;
