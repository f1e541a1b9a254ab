//! Reads a closed segment for its index, if its writer has stored none: after a crash, a failed
//! sync or a spool, and in format 1.

use std::path::Path;

use envelope::segment::{Summary, segment_name};

use crate::reader::{Index, differs_from_ledger, scan};
use crate::writer::store_index;

/// What a segment holds, as far as it can be read.
pub(super) struct SegmentContent {
    pub(super) summary: Summary,
    pub(super) is_damaged: bool,
}

/// Answers what segment `sequence` holds, and makes its index where there is none that can be used;
/// `None` when the segment cannot be read. `before` is the segment before.
pub(super) fn content(
    dir: &Path,
    sequence: u64,
    before: Option<&Summary>,
) -> Option<SegmentContent> {
    if let Ok(Some(index)) = Index::open(dir, sequence) {
        return Some(SegmentContent {
            summary: index.summary().clone(),
            is_damaged: false,
        });
    }

    let file = segment_name(sequence);
    let scanned = match scan(dir, sequence, before) {
        Ok(scanned) => scanned,
        Err(error) => {
            tracing::error!(
                sequence,
                %file,
                %error,
                "a segment cannot be read, and never expires: restore it from a copy"
            );
            return None;
        }
    };
    sys::page_cache::release(&dir.join(&file), scanned.summary.segment_bytes);
    if let Some(at) = scanned.damaged_at {
        tracing::error!(sequence, %file, at, "a segment is damaged: restore it from a copy");
    }

    // An index would make a segment that was cut between two entries look whole.
    let is_changed =
        scanned.damaged_at.is_none() && differs_from_ledger(dir, sequence, &scanned.summary);
    if is_changed {
        tracing::error!(
            sequence,
            %file,
            "a segment was cut or changed after it was closed: restore it from a copy"
        );
        return Some(SegmentContent {
            summary: scanned.summary,
            is_damaged: true,
        });
    }

    let written = scanned
        .index
        .map(|index| store_index(dir, sequence, &index));
    if let Some(Err(error)) = written {
        tracing::warn!(sequence, %error, "a segment has no index: the next start makes it");
    }
    Some(SegmentContent {
        summary: scanned.summary,
        is_damaged: scanned.damaged_at.is_some(),
    })
}
