//! Notices a segment under another's name, as after a mistake in restoring files. Its entries are
//! intact, so a reader would take them twice or in the wrong order.

use std::collections::BTreeSet;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::id::SegmentId;
use envelope::segment::{LedgerEntry, segment_name};

use super::location::ArchiveLocation;

/// The number under which the ledger has each closed segment.
#[derive(Debug, Default)]
pub(super) struct SegmentNumbers(BTreeSet<(SegmentId, u64)>);

impl SegmentNumbers {
    pub(super) fn insert(&mut self, closed: &LedgerEntry) {
        self.0.insert((closed.segment_id, closed.sequence));
    }

    /// Fails if the segment that was found as `sequence` was closed only under another number. One
    /// that the ledger lacks passes, since it may still be open.
    pub(super) fn check(
        &self,
        files: &ArchiveLocation,
        sequence: u64,
        id: SegmentId,
    ) -> Result<()> {
        if self.0.contains(&(id, sequence)) {
            return Ok(());
        }
        let Some((_, own_sequence)) = self.0.range((id, 0)..=(id, u64::MAX)).next() else {
            return Ok(());
        };

        let message = format!(
            "{} has the content of {}: restore the right files of that number from a copy, or \
             remove them if there were none",
            files.path(&segment_name(sequence)).display(),
            segment_name(*own_sequence)
        );
        Err(Error::new(Reason::Storage, message))
    }
}
