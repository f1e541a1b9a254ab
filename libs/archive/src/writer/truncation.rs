//! Removes what a segment may have got after its last commit: by a write whose sync has failed, or
//! by one that has timed out and takes effect later. The next segment has those entries again.

use std::fs::{self, OpenOptions};
use std::io;
use std::io::ErrorKind::{InvalidData, NotFound, UnexpectedEof};
use std::path::Path;

use common::known_store::unless_absent;
use envelope::id::SegmentId;
use envelope::segment::segment_name;

use crate::reader::{ItemReader, scan};

/// A file that must be cut back to its last commit before anything follows it in its folder.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingTruncation {
    pub(super) sequence: u64,
    /// Another segment with that number is left alone.
    pub(super) segment_id: SegmentId,
    /// 0 if the segment's creation has timed out.
    pub(super) committed: u64,
}

impl PendingTruncation {
    /// Whether the whole segment is removed.
    pub(super) fn is_removal(&self) -> bool {
        self.committed == 0
    }

    /// Cuts the file in `dir` back to its last commit. It can be repeated at any time.
    pub(super) fn apply(&self, dir: &Path) -> io::Result<()> {
        let path = dir.join(segment_name(self.sequence));
        if !self.is_segment_at(&path)? {
            return Ok(());
        }

        if self.is_removal() {
            fs::remove_file(&path)?;
            return sys::file::sync_dir(dir);
        }

        let file = OpenOptions::new().write(true).open(&path)?;
        if file.metadata()?.len() > self.committed {
            file.set_len(self.committed)?;
        }
        sys::durable::sync(&file)
    }

    /// Whether the segment in `dir` has all that was committed.
    pub(super) fn is_complete_in(&self, dir: &Path) -> io::Result<bool> {
        let path = dir.join(segment_name(self.sequence));
        let length = unless_absent(fs::metadata(&path))?.map_or(0, |file| file.len());
        if self.is_removal() || length < self.committed {
            return Ok(self.is_removal());
        }

        // The length alone may be padding.
        let found = scan(dir, self.sequence, None)?;
        let whole_bytes = found.damaged_at.unwrap_or(found.summary.segment_bytes);
        Ok(found.summary.segment_id == self.segment_id && whole_bytes >= self.committed)
    }

    pub(super) fn line(&self) -> String {
        format!("{} {} {}\n", self.sequence, self.segment_id, self.committed)
    }

    pub(super) fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split(' ');
        Some(Self {
            sequence: fields.next()?.parse().ok()?,
            segment_id: fields.next()?.parse().ok()?,
            committed: fields.next()?.parse().ok()?,
        })
    }

    fn is_segment_at(&self, path: &Path) -> io::Result<bool> {
        match ItemReader::open(path) {
            Ok(reader) => Ok(reader.header().segment_id == self.segment_id),
            Err(error) if error.kind() == NotFound && self.is_removal() => Ok(false),
            Err(error) if matches!(error.kind(), InvalidData | UnexpectedEof) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
