//! Which segments the archive's thread may still write. It publishes that for the maintenance jobs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use envelope::segment::Series;

/// Where the closed segments of each series ended at one moment. By default none is closed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenSegments(BTreeMap<Series, u64>);

impl OpenSegments {
    /// The first segment of a series that may still be written. It need not exist yet.
    #[must_use]
    pub fn first_open(&self, series: Series) -> u64 {
        self.0.get(&series).copied().unwrap_or(series.first())
    }

    /// Whether the archive's thread touches this segment and its side-car no more.
    #[must_use]
    pub fn is_closed(&self, sequence: u64) -> bool {
        sequence < self.first_open(Series::of(sequence))
    }

    /// The first open segment of each series that is in the folder, or is about to be.
    pub fn iter(&self) -> impl Iterator<Item = u64> + '_ {
        self.0.values().copied()
    }
}

/// Changed by the archive's thread, and copied by the jobs.
#[derive(Clone, Default)]
pub(super) struct SharedOpenSegments {
    /// `None` until the archive's thread has read the folder.
    current: Arc<Mutex<Option<OpenSegments>>>,
}

impl SharedOpenSegments {
    /// Closes the segments before each of these in its series, all at once. None is ever reopened.
    pub(super) fn release_before(&self, sequences: impl IntoIterator<Item = u64>) {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let open = current.get_or_insert_default();

        for sequence in sequences {
            let first = open.0.entry(Series::of(sequence)).or_default();
            *first = sequence.max(*first);
        }
    }

    pub(super) fn current(&self) -> Option<OpenSegments> {
        let current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        current.clone()
    }
}
