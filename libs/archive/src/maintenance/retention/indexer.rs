//! Finds the segments that were closed, and indexes those of each series in order: only the segment
//! before names the devices of objects that continue.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use envelope::segment::{Series, Summary};

use super::index::{self, SegmentContent};
use crate::maintenance::backlog::{Backlog, list_closed};
use crate::writer::{OpenSegments, SegmentFolder};

/// How far each series is indexed.
#[derive(Default)]
pub(super) struct Indexer {
    /// Every segment that is closed in this copy is done, or pending.
    listed: OpenSegments,
    pending: Backlog,
    /// The last readable segment of each series that is done.
    last_done: BTreeMap<Series, (u64, Summary)>,
}

impl Indexer {
    /// The next closed segment, which stays the same until it is [marked](Self::mark_done).
    pub(super) fn next_closed(
        &mut self,
        segments: &SegmentFolder,
        open: &OpenSegments,
    ) -> io::Result<Option<u64>> {
        if self.listed != *open {
            for sequence in list_closed(segments, open)? {
                if !self.listed.is_closed(sequence) {
                    self.pending.push_back(sequence);
                }
            }
            self.listed = open.clone();
        }
        Ok(self.pending.front())
    }

    /// Makes a segment's index unless it has one, and returns its content; `None` if the segment
    /// cannot be read.
    pub(super) fn content(&self, dir: &Path, sequence: u64) -> Option<SegmentContent> {
        let last = self.last_done.get(&Series::of(sequence));
        let before = last.filter(|(last, _)| last + 1 == sequence);
        index::content(dir, sequence, before.map(|(_, summary)| summary))
    }

    /// Passes from the next closed segment, which has this summary, to that of another series.
    pub(super) fn mark_done(&mut self, summary: Option<Summary>) {
        let Some(sequence) = self.pending.pop_front() else {
            return;
        };
        let series = Series::of(sequence);
        self.pending.end_turn(series);

        if let Some(summary) = summary {
            self.last_done.insert(series, (sequence, summary));
        }
    }
}
