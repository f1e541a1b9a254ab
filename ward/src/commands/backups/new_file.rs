//! A file that gets its name only when it is complete and durable, and never replaces another.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use sys::durable::SyncingWriter;

use crate::error::{Failure, Reason};

/// The temporary file; removed when this is dropped.
pub(super) struct NewFile {
    file: SyncingWriter,
    temporary: PathBuf,
    path: PathBuf,
}

impl NewFile {
    /// Creates the temporary file in the folder of `path`, which is absolute.
    pub(super) fn create(path: &Path) -> Result<Self, Failure> {
        if path.symlink_metadata().is_ok() {
            return Err(exists(path));
        }
        let process = std::process::id();
        let now_ms = sys::clock::wall_ms();
        let temporary = path.with_file_name(format!(".ward-backup-{process}-{now_ms}.partial"));
        let mut options = OpenOptions::new();
        options.write(true).create_new(true).mode(0o600);
        let file = sys::owner::open(&options, &temporary);
        Ok(Self {
            file: SyncingWriter::new(file.map_err(|error| cannot_write(path, &error))?),
            temporary,
            path: path.to_owned(),
        })
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        let written = self.file.write_all(bytes);
        written.map_err(|error| cannot_write(&self.path, &error))
    }

    /// Makes the content durable, and returns where it can be read.
    pub(super) fn sync(&mut self) -> Result<&Path, Failure> {
        self.file
            .sync()
            .map_err(|error| cannot_write(&self.path, &error))?;
        Ok(&self.temporary)
    }

    /// Renames the file, durably.
    pub(super) fn persist(self) -> Result<(), Failure> {
        let to = &self.path;
        match sys::file::rename_new(&self.temporary, to) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Err(exists(to)),
            renamed => renamed.map_err(|error| cannot_write(to, &error))?,
        }
        let path = self.path.clone();
        drop(self);
        let synced = path.parent().map_or(Ok(()), sys::file::sync_dir);
        synced.map_err(|error| {
            drop(std::fs::remove_file(&path));
            cannot_write(&path, &error)
        })
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        // It is missing after a rename.
        drop(std::fs::remove_file(&self.temporary));
    }
}

fn exists(path: &Path) -> Failure {
    let sentence = format!(
        "{} exists and is not replaced: name a new file",
        path.display()
    );
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

fn cannot_write(path: &Path, error: &io::Error) -> Failure {
    Failure::io(format!("cannot write {}", path.display()), error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_appears_meanwhile_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.wbk");
        let mut file = NewFile::create(&path).unwrap();
        file.write(b"new").unwrap();
        std::fs::write(&path, b"other").unwrap();
        assert_eq!(
            file.persist().unwrap_err().reason(),
            &Reason::INVALID_ARGUMENT
        );
        assert_eq!(std::fs::read(&path).unwrap(), b"other");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
