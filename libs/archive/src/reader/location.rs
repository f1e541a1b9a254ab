//! Where the files of an archive are: in a folder, in a store, or in a folder whose older segments
//! were moved to a store. Readers see one archive.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::FormatError;
use envelope::segment::{segment_name, sequence_of};

use super::file::ArchiveFile;
use super::item_reader::ItemReader;
use super::store::Store;

/// The files of one archive.
#[derive(Clone, Debug)]
pub(super) enum ArchiveLocation {
    /// In a folder; the payloads of older segments may have been moved to a store.
    Dir {
        dir: PathBuf,
        moved_to: Option<Arc<dyn Store>>,
    },
    /// All of them in a store.
    Store(Arc<dyn Store>),
}

/// The name of the file that records which files of a segment are in a store.
#[must_use]
pub fn stored_name(sequence: u64) -> String {
    format!("{sequence:016x}{STORED}")
}

/// Reads the number out of such a name; `None` for any other file.
#[must_use]
pub fn stored_sequence_of(name: &str) -> Option<u64> {
    numbered(name, STORED)
}

const STORED: &str = ".stored";
const INDEX: &str = ".idx";

/// The numbers of the segments in the folder `dir`, with those that were moved to a store: of these
/// the index is still here. They are sorted, and so oldest first within each series.
///
/// # Errors
///
/// What the file system answers.
pub fn segments_in(dir: &Path) -> io::Result<Vec<u64>> {
    let mut here = BTreeSet::new();
    let mut indexed = BTreeSet::new();
    let mut stored = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        let Some(name) = name.to_str() else { continue };
        here.extend(sequence_of(name));
        indexed.extend(numbered(name, INDEX));
        stored.extend(stored_sequence_of(name));
    }
    here.extend(stored.iter().filter(|it| indexed.contains(it)));
    Ok(here.into_iter().collect())
}

/// Whether segment `sequence` is in the folder `dir`, or was moved from there to a store.
///
/// # Errors
///
/// What the file system answers.
pub fn has_segment(dir: &Path, sequence: u64) -> io::Result<bool> {
    Ok(dir.join(segment_name(sequence)).try_exists()? || is_moved(dir, sequence)?)
}

/// Whether of a segment everything is here but its payloads, which are in a store.
fn is_moved(dir: &Path, sequence: u64) -> io::Result<bool> {
    let there = |name: String| dir.join(name).try_exists();
    Ok(there(stored_name(sequence))?
        && there(envelope::segment::index_name(sequence))?
        && !there(segment_name(sequence))?)
}

/// The number of `name`, where it is that of a segment but for its ending.
fn numbered(name: &str, ending: &str) -> Option<u64> {
    let digits = name.strip_suffix(ending)?;
    sequence_of(&format!("{digits}.seg"))
}

impl ArchiveLocation {
    pub(super) fn in_dir(dir: &Path) -> Self {
        let dir = dir.to_owned();
        let moved_to = None;
        Self::Dir { dir, moved_to }
    }

    /// The folder; none where everything is in a store.
    pub(super) fn dir(&self) -> Option<&Path> {
        match self {
            Self::Dir { dir, .. } => Some(dir),
            Self::Store(_) => None,
        }
    }

    /// The numbers of the segments, sorted.
    pub(super) fn segments(&self) -> Result<Vec<u64>> {
        let found = match self {
            Self::Dir { dir, .. } => segments_in(dir),
            // Also those that have lost their payloads there: an index is no older than those.
            Self::Store(store) => store.names("").map(|names| {
                let number = |name: &String| sequence_of(name).or_else(|| numbered(name, INDEX));
                let found: BTreeSet<u64> = names.iter().filter_map(number).collect();
                found.into_iter().collect()
            }),
        };
        match found {
            // Nothing was archived yet.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            found => found.map_err(|error| unreadable(&self.path(""), error)),
        }
    }

    /// Whether a segment is there.
    pub(super) fn has_segment(&self, sequence: u64) -> io::Result<bool> {
        match self {
            Self::Dir { dir, .. } => has_segment(dir, sequence),
            Self::Store(_) => match self.open(&segment_name(sequence)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
                opened => opened.map(|_| true),
            },
        }
    }

    /// Whether only a store has the payloads of a segment. The files beside it were compared with
    /// them before, and payloads do not change.
    pub(super) fn is_stored(&self, sequence: u64) -> io::Result<bool> {
        match self {
            Self::Dir { dir, .. } => is_moved(dir, sequence),
            Self::Store(_) => Ok(true),
        }
    }

    /// Opens a file. Where it is a segment that was moved, that of the store.
    pub(super) fn open(&self, name: &str) -> io::Result<ArchiveFile> {
        let (dir, moved_to) = match self {
            Self::Dir { dir, moved_to } => (dir, moved_to),
            Self::Store(store) => return ArchiveFile::in_store(store.clone(), name),
        };
        let missing = match File::open(dir.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => error,
            opened => return Ok(ArchiveFile::Here(opened?.into())),
        };
        match sequence_of(name) {
            Some(sequence) if is_moved(dir, sequence)? => {}
            Some(_) | None => return Err(missing),
        }
        let Some(store) = moved_to else {
            let message = format!(
                "{} was moved to its gateway's store, or is lost here: read it from the store \
                 with --archive-dir, which for S3 needs a build with that support",
                dir.join(name).display()
            );
            return Err(io::Error::other(Error::new(Reason::Storage, message)));
        };
        ArchiveFile::in_store(store.clone(), name)
    }

    /// Reads a whole file, which is damaged if it has more than `bytes_max`.
    pub(super) fn read(&self, name: &str, bytes_max: usize) -> Result<Vec<u8>> {
        let read = || {
            if let Self::Store(store) = self {
                // In one piece: its gateway may replace it at any time.
                return store.read(name, 0..bytes_max as u64 + 1).map(|it| it.bytes);
            }
            let mut bytes = Vec::new();
            let whole = self.open(name)?.whole();
            whole.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
            Ok(bytes)
        };
        let path = self.path(name);
        let bytes = read().map_err(|error| unreadable(&path, error))?;
        if bytes.len() > bytes_max {
            let message = format!("{} exceeds its size limit: restore it", path.display());
            return Err(Error::new(Reason::Storage, message));
        }
        Ok(bytes)
    }

    pub(super) fn open_segment(&self, sequence: u64) -> Result<ItemReader> {
        let name = segment_name(sequence);
        let opened = self.open(&name).and_then(ItemReader::of);
        opened.map_err(|error| unreadable(&self.path(&name), error))
    }

    pub(super) fn unreadable_segment(&self, sequence: u64, error: io::Error) -> Error {
        unreadable(&self.path(&segment_name(sequence)), error)
    }

    pub(super) fn damaged_segment(&self, sequence: u64, at: u64) -> Error {
        let message = format!(
            "{} is damaged at byte {at}: restore it from a copy",
            self.path(&segment_name(sequence)).display()
        );
        Error::new(Reason::Storage, message)
    }

    /// Where a file is, for people.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        match self {
            Self::Dir { dir, .. } => dir.join(name),
            Self::Store(store) => Path::new(&store.to_string()).join(name),
        }
    }
}

/// The error for a file that cannot be read.
pub(super) fn unreadable(path: &Path, error: io::Error) -> Error {
    // A store's error has its own sentence.
    let error = match error.downcast::<Error>() {
        Ok(own) => return own,
        Err(error) => error,
    };
    if let Some(format) = error
        .get_ref()
        .and_then(|cause| cause.downcast_ref::<FormatError>())
    {
        return malformed(path, *format);
    }
    let remedy = if error.kind() == io::ErrorKind::PermissionDenied {
        "run as the user who owns the archive"
    } else {
        "check the disk, or restore it from a copy"
    };
    let message = format!("cannot read {}: {error}; {remedy}", path.display());
    Error::new(Reason::Storage, message)
}

/// Whether a store did not answer, or denied access: that is no error of the archive.
pub(super) fn is_unanswered(error: &Error) -> bool {
    [Reason::Unavailable, Reason::Denied].contains(&error.reason())
}

/// `None` for damage. A store that does not answer stays an error.
pub(super) fn unless_damaged<T>(read: Result<T>) -> Result<Option<T>> {
    match read {
        Err(error) if is_unanswered(&error) => Err(error),
        read => Ok(read.ok()),
    }
}

/// The error for a file that is of another kind than its name.
pub(super) fn malformed(path: &Path, error: FormatError) -> Error {
    let newer = matches!(error, FormatError::Version { .. });
    let (reason, remedy) = if newer {
        (Reason::VersionNewer, "use the version that wrote it")
    } else {
        (Reason::Storage, "restore it from a copy")
    };
    let message = format!("cannot read {}: {error}; {remedy}", path.display());
    Error::new(reason, message)
}

/// The name of the folder that a gateway writes while its archive is missing.
pub(crate) const SPOOL: &str = "archive-spool";

/// The empty file by which readers know a folder that is an archive's store.
pub(crate) const UPLOADED: &str = "uploaded";
