//! A file with one record a line. A record counts as delivered when the file is synced.
//!
//! The file is opened for each batch, so logrotate may move it away without a signal.

use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use rustix::fs::{Access, access};
use sys::store_thread::StoreThread;

use crate::siem::blocking::blocking;
use crate::siem::config::{DestinationConfig, FileConfig};
use crate::siem::format::Format;
use crate::siem::limits::{RECORD_BYTES_MAX, ROTATED_FILES};
use crate::siem::record::Record;
use crate::store::{Cursor, Cursors};

pub(in crate::siem) struct FileSink {
    config: FileConfig,
    format: Format,
    record_bytes_max: usize,
    synced: Cursors,
    /// The file may be on a share. A write is never given up, since a second would repeat records.
    thread: StoreThread,
}

impl FileSink {
    pub(super) fn new(destination: &DestinationConfig, config: FileConfig) -> Self {
        let record_bytes_max = destination
            .message_bytes_max
            .map_or(RECORD_BYTES_MAX, |it| it - "\n".len());
        Self::with(config, destination.format, record_bytes_max)
    }

    fn with(config: FileConfig, format: Format, record_bytes_max: usize) -> Self {
        Self {
            config,
            format,
            record_bytes_max,
            synced: Cursors::new(),
            thread: StoreThread::with_own_table(Duration::MAX),
        }
    }

    pub(super) async fn send(
        &mut self,
        records: &[Record],
        after: (String, Cursor),
    ) -> Result<(), Error> {
        let lines = records
            .iter()
            .map(|it| self.format.render_within(it, self.record_bytes_max) + "\n");
        let lines: String = lines.collect();
        let config = self.config.clone();
        let thread = self.thread.clone();
        let write = move || Ok(thread.call(move || append(&config, &lines)));
        let written = blocking(write).await?;
        written.map_err(|error| failed(&self.config.path, &error))?;

        self.synced.extend([after]);
        Ok(())
    }

    pub(super) fn confirm(&mut self) -> Cursors {
        std::mem::take(&mut self.synced)
    }
}

/// Checks that the file can be written, created and renamed.
pub(super) fn check(path: &Path) -> Result<(), Error> {
    let checked = || -> io::Result<()> {
        access(folder(path), Access::WRITE_OK | Access::EXEC_OK)?;
        if path.exists() {
            open(path).map(drop)
        } else {
            Ok(())
        }
    };
    checked().map_err(|error| failed(path, &error))
}

fn append(config: &FileConfig, lines: &str) -> io::Result<()> {
    let (mut file, mut bytes) = open(&config.path)?;
    if bytes >= config.bytes_max {
        rotate(&config.path)?;
        (file, bytes) = open(&config.path)?;
    }
    let mut last = *b"\n";
    match bytes.checked_sub(1) {
        Some(offset) => file.read_exact_at(&mut last, offset)?,
        None => sys::file::sync_dir(folder(&config.path))?,
    }
    // A crash may have left a part of a line; its record is sent again.
    let separator = if &last == b"\n" { "" } else { "\n" };
    let written = file.write_all([separator, lines].concat().as_bytes());
    let synced = written.and_then(|()| sys::durable::sync_data(&file));
    if synced.is_err() && file.metadata().is_ok_and(|it| it.len() > bytes) {
        // Otherwise each attempt on a full disk would leave a part of a line.
        drop(file.set_len(bytes));
    }
    synced
}

/// The file and its size. Opened for reading too, a named pipe does not wait for a reader.
fn open(path: &Path) -> io::Result<(File, u64)> {
    let mut options = OpenOptions::new();
    let options = options.read(true).append(true).create(true).mode(MODE);
    let is_new = !path.exists();
    let file = options.open(path)?;
    if is_new {
        // The unit's umask protects the store, and would hide this file from a forwarder. Some
        // file servers refuse modes.
        drop(file.set_permissions(Permissions::from_mode(MODE)));
    }
    let metadata = file.metadata()?;
    if metadata.is_file() {
        Ok((file, metadata.len()))
    } else {
        Err(io::Error::other("it is no regular file"))
    }
}

/// `FILE` becomes `FILE.1`, that becomes `FILE.2`, and the oldest is replaced.
fn rotate(path: &Path) -> io::Result<()> {
    let numbered = |number: u32| {
        let mut name = path.as_os_str().to_owned();
        name.push(format!(".{number}"));
        PathBuf::from(name)
    };
    for number in (1..ROTATED_FILES).rev() {
        if numbered(number).exists() {
            std::fs::rename(numbered(number), numbered(number + 1))?;
        }
    }
    sys::file::rename(path, &numbered(1))
}

fn folder(path: &Path) -> &Path {
    path.parent().unwrap_or(Path::new("."))
}

fn failed(path: &Path, error: &io::Error) -> Error {
    let (reason, remedy) = if sys::file::is_full(error) {
        (Reason::StorageFull, "free some space")
    } else {
        (
            Reason::Storage,
            "check the path, and that the collector may write to its folder",
        )
    };
    let message = format!("cannot write {} ({error}): {remedy}", path.display());
    Error::new(reason, message)
}

const MODE: u32 = 0o640;

#[cfg(test)]
mod tests {
    use std::fs::read_to_string;

    use super::*;

    #[test]
    fn a_record_does_not_continue_the_part_of_a_line_that_a_crash_has_left() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("siem");
        let bytes_max = 100;
        std::fs::write(&path, "one\ntw").unwrap();
        let config = FileConfig { path, bytes_max };
        append(&config, "two\n").unwrap();
        assert_eq!(read_to_string(&config.path).unwrap(), "one\ntw\ntwo\n");
    }

    #[tokio::test]
    async fn a_file_that_hangs_is_not_among_the_descriptors_of_the_ports() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("siem");
        std::fs::write(&path, "torn").unwrap();
        let syncs = testkit::Syncs::of(dir.path());
        syncs.hang("");

        let bytes_max = 100;
        let config = FileConfig {
            path: path.clone(),
            bytes_max,
        };
        let mut sink = FileSink::with(config, Format::Ocsf, RECORD_BYTES_MAX);
        let sending = sink.send(&[], (String::new(), Cursor::default()));

        let observer = std::thread::spawn(move || {
            let is_written = || (read_to_string(&path).ok()? != "torn").then_some(());
            testkit::wait::until("the write", is_written);

            let mut table = std::fs::read_dir("/proc/self/fd").unwrap().flatten();
            let is_shared = table.any(|it| it.path().read_link().is_ok_and(|it| it == path));
            syncs.mend();
            is_shared
        });
        sending.await.unwrap();
        assert!(!observer.join().unwrap());
    }

    #[test]
    fn full_files_are_rotated_and_the_oldest_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("siem");
        let bytes_max = 1;
        let config = FileConfig { path, bytes_max };
        for number in 1..=6 {
            append(&config, &format!("{number}\n")).unwrap();
        }
        let read = |end| read_to_string(dir.path().join(format!("siem{end}"))).unwrap_or_default();
        let all = ["", ".1", ".2", ".3", ".4", ".5"].map(read);
        assert_eq!(all, ["6\n", "5\n", "4\n", "3\n", "2\n", ""]);
    }
}
