//! The file that an export writes with `--out`.

use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clap::Args;

use crate::error::Failure;
use crate::output;

/// Where an export is written.
#[derive(Args, Debug)]
pub(crate) struct OutArguments {
    /// Write to this file, which is replaced and which only you can read [default: standard
    /// output].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

impl OutArguments {
    /// `None` for standard output.
    pub(crate) fn path(&self) -> Option<&Path> {
        self.out.as_deref().filter(|path| *path != Path::new("-"))
    }

    pub(crate) fn write(&self, text: &str) -> Result<(), Failure> {
        let Some(path) = self.path() else {
            return output::stored(text);
        };
        let mut file = OutFile::create(path)?;
        file.append(text)?;
        file.finish()
    }
}

/// Written under another name first: a file of the final name is always whole.
pub(crate) struct OutFile {
    path: PathBuf,
    partial: PathBuf,
    pub(crate) writer: BufWriter<File>,
}

impl OutFile {
    pub(crate) fn create(path: &Path) -> Result<Self, Failure> {
        let partial = path.with_added_extension("partial");
        let mut options = OpenOptions::new();
        // It names people and devices: for its owner alone, until the owner decides otherwise.
        options.write(true).create(true).truncate(true).mode(0o600);
        let file = options.open(&partial).map_err(|it| failed(path, &it))?;
        Ok(Self {
            path: path.to_owned(),
            partial,
            writer: BufWriter::new(file),
        })
    }

    pub(crate) fn append(&mut self, text: &str) -> Result<(), Failure> {
        let written = self.writer.write_all(text.as_bytes());
        written.map_err(|error| failed(&self.path, &error))
    }

    pub(crate) fn finish(mut self) -> Result<(), Failure> {
        self.writer
            .flush()
            .and_then(|()| sys::durable::sync(self.writer.get_ref()))
            .and_then(|()| sys::file::rename(&self.partial, &self.path))
            .map_err(|error| failed(&self.path, &error))
    }
}

impl Drop for OutFile {
    fn drop(&mut self) {
        // After `finish` there is none.
        drop(std::fs::remove_file(&self.partial));
    }
}

fn failed(path: &Path, error: &io::Error) -> Failure {
    Failure::io(format!("cannot write {}", path.display()), error)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn a_file_is_private_and_only_a_whole_one_replaces_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("devices.csv");
        let out = Some(path.clone());
        OutArguments { out }.write("whole").unwrap();
        OutFile::create(&path).unwrap().append("half").unwrap();
        assert_eq!(std::fs::read(&path).unwrap(), b"whole");
        assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
