//! Finds the series of an archive: in its files, its ledger and its records of deletions, so that a
//! series whose files were all removed is still known.

use std::collections::BTreeMap;
use std::sync::Arc;

use common::error::Result;
use envelope::segment::{LedgerEntry, LedgerEvent, Series};

use super::deletions::Deleted;
use super::ledger::Ledger;
use super::location::{ArchiveLocation, unless_damaged};
use super::numbers::SegmentNumbers;

/// What was known of one series when the archive was listed.
#[derive(Debug)]
pub(super) struct SeriesListing {
    pub(super) series: Series,
    /// The segments that are there, oldest first.
    pub(super) segments: Vec<u64>,
    /// The newest segment in the ledger, as far as that can be read.
    pub(super) last_closed: Option<LedgerEntry>,
    /// Those of the whole archive, as far as the ledger can be read.
    pub(super) numbers: Arc<SegmentNumbers>,
    /// The deletions of the whole archive; `None` if their records are damaged.
    pub(super) deleted: Option<Arc<Deleted>>,
}

impl SeriesListing {
    /// Lists every series, in the order of their numbers.
    pub(super) fn all(files: &ArchiveLocation) -> Result<Vec<Self>> {
        // In this order, since all three change: a segment exists before the ledger has it, and is
        // recorded as deleted before it is removed.
        let mut closed = ClosedSegments::read(files)?;
        let mut found = Series::group(files.segments()?);
        let deleted = unless_damaged(Deleted::read(files))?.map(Arc::new);

        let with_deletions = deleted.iter().flat_map(|it| it.series());
        for series in closed.last.keys().copied().chain(with_deletions) {
            found.entry(series).or_default();
        }

        let numbers = Arc::new(closed.numbers);
        let listings = found.into_iter().map(|(series, segments)| Self {
            series,
            segments,
            last_closed: closed.last.remove(&series),
            numbers: Arc::clone(&numbers),
            deleted: deleted.clone(),
        });
        Ok(listings.collect())
    }

    /// The deletions, or why they cannot be read.
    pub(super) fn require_deleted(&self, files: &ArchiveLocation) -> Result<Arc<Deleted>> {
        match &self.deleted {
            Some(deleted) => Ok(Arc::clone(deleted)),
            None => Deleted::read(files).map(Arc::new),
        }
    }
}

/// The newest segment of each series among `segments`, which are sorted.
pub(super) fn newest_of_each(segments: &[u64]) -> BTreeMap<Series, u64> {
    let mut newest = BTreeMap::new();
    for &sequence in segments {
        newest.insert(Series::of(sequence), sequence);
    }
    newest
}

/// What the ledger has of closed segments, as far as it can be read.
#[derive(Default)]
struct ClosedSegments {
    last: BTreeMap<Series, LedgerEntry>,
    numbers: SegmentNumbers,
}

impl ClosedSegments {
    fn read(files: &ArchiveLocation) -> Result<Self> {
        let mut closed = Self::default();
        let Some(ledger) = unless_damaged(Ledger::of(files))?.flatten() else {
            return Ok(closed);
        };

        for entry in ledger {
            let Some(entry) = unless_damaged(entry)? else {
                break;
            };
            if entry.event == LedgerEvent::Closed {
                closed.add(entry);
            }
        }
        Ok(closed)
    }

    fn add(&mut self, entry: LedgerEntry) {
        self.numbers.insert(&entry);

        let series = Series::of(entry.sequence);
        let known = self.last.get(&series);
        if known.is_none_or(|it| it.sequence <= entry.sequence) {
            self.last.insert(series, entry);
        }
    }
}
