//! The side-car of an open segment. A data key is durable there before any entry needs it.

use std::collections::HashSet;
use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use envelope::id::{DataKeyId, SegmentId};
use envelope::segment::{SegmentFormat, SideCar, SideCarAppend, SideCarAppender, SideCarKey};

pub(super) struct SideCarFile {
    path: PathBuf,
    format: SegmentFormat,
    content: SideCar,
    known: HashSet<DataKeyId>,
    /// `None` in format 1, and after an error: the file is then replaced as a whole.
    appender: Option<SideCarAppender>,
}

impl SideCarFile {
    pub(super) fn create(
        path: PathBuf,
        format: SegmentFormat,
        segment_id: SegmentId,
        keys: &[Arc<SideCarKey>],
    ) -> io::Result<Self> {
        let content = SideCar {
            segment_id,
            keys: keys.iter().map(|key| key.as_ref().clone()).collect(),
        };
        let mut file = Self {
            path,
            format,
            content,
            known: keys.iter().map(|key| key.data_key_id).collect(),
            appender: None,
        };
        file.replace()?;
        Ok(file)
    }

    pub(super) fn key_count(&self) -> usize {
        self.known.len()
    }

    /// Makes those of `keys` durable that are new. After an error it can be called again.
    pub(super) fn add(&mut self, keys: &[Arc<SideCarKey>]) -> io::Result<()> {
        let before = self.content.keys.len();
        let new = keys
            .iter()
            .filter(|key| !self.known.contains(&key.data_key_id));
        self.content
            .keys
            .extend(new.map(|key| key.as_ref().clone()));
        if self.content.keys.len() == before {
            return Ok(());
        }

        if let Err(error) = self.store_from(before) {
            self.content.keys.truncate(before);
            return Err(error);
        }
        let added = &self.content.keys[before..];
        self.known.extend(added.iter().map(|key| key.data_key_id));
        Ok(())
    }

    fn store_from(&mut self, first_new: usize) -> io::Result<()> {
        let Some(mut appender) = self.appender.take() else {
            return self.replace();
        };

        let change = appender.append(&self.content.keys[first_new..]);
        if let Err(error) = append(&self.path, &change) {
            // After a failed sync, a second one would prove nothing about this file.
            tracing::warn!(%error, path = %self.path.display(),
                "cannot append to a side-car; it is written again as a whole");
            return self.replace();
        }
        self.appender = Some(appender);
        Ok(())
    }

    fn replace(&mut self) -> io::Result<()> {
        if self.format == SegmentFormat::V1 {
            return sys::file::write_atomic(&self.path, &self.content.encode(), 0o600);
        }

        let (appender, bytes) = SideCarAppender::new(&self.content);
        sys::file::write_atomic(&self.path, &bytes, 0o600)?;
        self.appender = Some(appender);
        Ok(())
    }
}

/// Opens the file each time, so that no key goes into one that was removed or replaced.
fn append(path: &Path, change: &SideCarAppend) -> io::Result<()> {
    let file = OpenOptions::new().write(true).open(path)?;
    if file.metadata()?.len() != change.keys_at {
        return Err(io::Error::other("another program has changed its length"));
    }

    // The head must never count a key that a power cut could still remove.
    file.write_all_at(&change.keys, change.keys_at)?;
    sys::durable::sync_data(&file)?;
    file.write_all_at(&change.head, change.head_at)?;
    sys::durable::sync_data(&file)
}
