//! The file `last-report`, which is reverted with the archive. It shows a revert also to a process
//! that starts afterwards (docs/reference/formats.md, "Last report").

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

/// The newest report of its end that an archive may have given.
#[derive(Clone, Copy)]
pub(super) struct LastReport {
    pub(super) number: u64,
    /// When the cluster had no higher number.
    pub(super) checked_ms: u64,
}

impl LastReport {
    /// `None` if the file is missing or damaged, which shows nothing.
    pub(super) fn load(dir: &Path) -> Option<Self> {
        let text = fs::read_to_string(dir.join(FILE_NAME)).ok()?;
        let (number, checked_ms) = text.strip_suffix('\n')?.split_once(' ')?;
        Some(Self {
            number: number.parse().ok()?,
            checked_ms: checked_ms.parse().ok()?,
        })
    }

    /// Must precede the report. An outdated file would look like a revert, so a failure removes it.
    pub(super) fn save(self, dir: &Path) -> io::Result<()> {
        let path = dir.join(FILE_NAME);
        let Err(error) = self.overwrite(&path) else {
            return Ok(());
        };

        tracing::debug!(%error, "the archive's file {FILE_NAME} is not written");
        common::known_store::unless_absent(fs::remove_file(path)).map(drop)
    }

    /// In place, so that no temporary file vanishes while the folder is copied.
    fn overwrite(self, path: &Path) -> io::Result<()> {
        let mut options = OpenOptions::new();
        let file = options.write(true).create(true).mode(0o600).open(path)?;

        let line = format!("{:020} {:020}\n", self.number, self.checked_ms);
        file.write_all_at(line.as_bytes(), 0)?;
        sys::durable::sync_data(&file)
    }
}

const FILE_NAME: &str = "last-report";
