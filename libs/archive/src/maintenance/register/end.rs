//! Reads the end of an archive, and compares a folder with the ends that the cluster has stored.

use std::io;
use std::path::Path;

use common::register::end::{END_SEGMENTS_MAX, NewestSegment, StoredEnds};
use envelope::segment::segment_name;

use crate::reader::{header_of, lacking_segments};
use crate::writer::OpenSegments;

/// The newest segment of each series.
pub(super) fn read(dir: &Path, open: &OpenSegments) -> io::Result<Vec<NewestSegment>> {
    let mut segments = Vec::new();
    for first_open in open.iter().take(END_SEGMENTS_MAX) {
        // The open one need not exist yet.
        match header_of(dir, first_open)? {
            Some(segment) => segments.push(segment),
            None => segments.extend(header_of(dir, first_open.saturating_sub(1))?),
        }
    }
    Ok(segments)
}

/// The size of these segments. One that has just been moved or deleted counts as empty.
pub(super) fn bytes(dir: &Path, end: &[NewestSegment]) -> u64 {
    let paths = end.iter().map(|it| dir.join(segment_name(it.sequence)));
    paths.filter_map(|it| Some(it.metadata().ok()?.len())).sum()
}

/// Whether the archive in `dir` has this end. An end that was never reported proves nothing.
pub(super) fn has(dir: &Path, end: &[NewestSegment]) -> io::Result<bool> {
    Ok(!end.is_empty() && lacking_segments(dir, end)?.is_empty())
}

/// The copies whose end the archive in `dir` has.
pub(super) fn copies_in(dir: &Path, stored: &StoredEnds) -> io::Result<Vec<[u8; 16]>> {
    let mut found = Vec::new();
    for (id, end) in &stored.copies {
        if has(dir, end)? {
            found.push(*id);
        }
    }
    Ok(found)
}
