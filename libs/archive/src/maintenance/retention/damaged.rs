//! The closed segments that the retention job has found damaged or unreadable. It reports them, and
//! notices when an operator has replaced one.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use envelope::segment::{index_name, segment_name};

use crate::writer::SegmentFolder;

/// The damaged segments, by number.
#[derive(Default)]
pub(super) struct DamagedSegments(BTreeMap<u64, DamagedSegment>);

struct DamagedSegment {
    /// Its files before they were read.
    read: SegmentStamp,
    /// Its files at the last check.
    checked: SegmentStamp,
    /// One that was moved away is remembered, since its copy may follow.
    is_present: bool,
}

impl DamagedSegments {
    /// Adds a segment whose files had this `stamp` before they were read.
    pub(super) fn insert(&mut self, sequence: u64, stamp: SegmentStamp) {
        let segment = DamagedSegment {
            read: stamp,
            checked: stamp,
            is_present: true,
        };
        self.0.insert(sequence, segment);
    }

    pub(super) fn remove(&mut self, sequence: u64) {
        self.0.remove(&sequence);
    }

    /// The first that the archive has. The rewrap job reports segments that are missing.
    pub(super) fn first_present(&self) -> Option<u64> {
        let (sequence, _) = self.0.iter().find(|(_, segment)| segment.is_present)?;
        Some(*sequence)
    }

    /// Returns whether one was replaced since it was read, and none has changed since the last
    /// check. A copy that is under way could pass for an intact segment with fewer devices.
    pub(super) fn check_replaced(&mut self, segments: &SegmentFolder) -> bool {
        let mut is_replaced = false;
        let mut is_changing = false;
        for (sequence, segment) in &mut self.0 {
            let stamp = SegmentStamp::of(segments.dir(), *sequence);
            segment.is_present = segments.has(*sequence).unwrap_or(true);
            is_replaced |= segment.is_present && stamp != segment.read;
            is_changing |= stamp != segment.checked;
            segment.checked = stamp;
        }
        is_replaced && !is_changing
    }
}

/// Changes whenever a segment or its index is written or replaced. Of a segment that was moved to a
/// store, the job reads only the index.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct SegmentStamp {
    segment: Option<FileStamp>,
    index: Option<FileStamp>,
}

impl SegmentStamp {
    pub(super) fn of(dir: &Path, sequence: u64) -> Self {
        Self {
            segment: FileStamp::of(&dir.join(segment_name(sequence))),
            index: FileStamp::of(&dir.join(index_name(sequence))),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct FileStamp {
    inode: u64,
    bytes: u64,
    /// Seconds and nanoseconds. Unlike the time of modification, a copy cannot preserve it.
    changed: (i64, i64),
}

impl FileStamp {
    fn of(path: &Path) -> Option<Self> {
        let metadata = path.metadata().ok()?;
        Some(Self {
            inode: metadata.ino(),
            bytes: metadata.len(),
            changed: (metadata.ctime(), metadata.ctime_nsec()),
        })
    }
}
