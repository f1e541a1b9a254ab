//! An archive up to where it ended at one moment, so that a check ends while its gateway writes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use common::error::Result;
use envelope::segment::{MerkleRoot, Series, segment_name};

use super::Archive;
use super::object::EntryPosition;
use super::series::newest_of_each;

/// What the readers of one snapshot share.
#[derive(Debug)]
pub(super) struct Snapshot {
    /// Entries that begin here or later in their series are not read, nor are other series.
    ends: BTreeMap<Series, EntryPosition>,
    roots: Mutex<BTreeMap<u64, MerkleRoot>>,
    record_segments: Mutex<BTreeSet<u64>>,
}

impl Snapshot {
    pub(super) fn end_of(&self, series: Series) -> Option<EntryPosition> {
        self.ends.get(&series).copied()
    }

    /// Whether a segment had begun when the snapshot was taken.
    pub(super) fn includes(&self, sequence: u64) -> bool {
        let end = self.end_of(Series::of(sequence));
        end.is_some_and(|end| sequence <= end.sequence)
    }

    /// The roots of the segments that were read to their end without damage, by their numbers.
    pub(super) fn roots(&self) -> MutexGuard<'_, BTreeMap<u64, MerkleRoot>> {
        self.roots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The segments that were read to their end, and have neither fragments nor damage.
    pub(super) fn record_segments(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        let segments = self.record_segments.lock();
        segments.unwrap_or_else(PoisonError::into_inner)
    }
}

impl Archive {
    /// Returns this archive without what is appended from now on: its lists of objects and gaps,
    /// and the checks of structure, objects and ledger, all end at the same entries.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be read.
    pub fn snapshot(&self) -> Result<Self> {
        let mut ends = BTreeMap::new();
        for (series, sequence) in newest_of_each(&self.files.segments()?) {
            // A segment that cannot be opened is reported when it is read.
            let file = self.files.open(&segment_name(sequence));
            let offset = file.and_then(|it| it.bytes()).unwrap_or(UNKNOWN_LENGTH);
            ends.insert(series, EntryPosition { sequence, offset });
        }

        let snapshot = Snapshot {
            ends,
            roots: Mutex::default(),
            record_segments: Mutex::default(),
        };
        Ok(Self {
            files: self.files.clone(),
            snapshot: Some(Arc::new(snapshot)),
        })
    }

    /// For each series of a snapshot: the number of its last segment, and the length that it had,
    /// if it could be opened. None for an archive that is no snapshot.
    #[must_use]
    pub fn snapshot_ends(&self) -> Vec<(u64, u64)> {
        let ends = self.snapshot.iter().flat_map(|it| it.ends.values());
        let known = ends.filter(|end| end.offset != UNKNOWN_LENGTH);
        known.map(|end| (end.sequence, end.offset)).collect()
    }

    /// The first of [`snapshot_ends`](Self::snapshot_ends). An archive of format 1 has no other.
    #[must_use]
    pub fn snapshot_end(&self) -> Option<(u64, u64)> {
        self.snapshot_ends().first().copied()
    }
}

/// The length of a last segment that could not be opened: none of its entries is excluded.
const UNKNOWN_LENGTH: u64 = u64::MAX;
