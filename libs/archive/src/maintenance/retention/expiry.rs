//! Searches the catalog for segments to delete. The newest segment of a series stays, since it has
//! the last used number, and the flows that an unclean stop cut. An idle series begins no further
//! segment by itself, so the search requests one from the writer (ADR 0099).

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use common::confirmed_time::{ClockReading, UNCONFIRMED};
use envelope::segment::Series;

use super::ClockCheck;
use super::catalog::SegmentCatalog;
use super::series_catalog::NewestSegment;
use crate::writer::{OpenSegments, SegmentFolder};

/// What one search leaves for the next.
pub(super) struct ExpirySearch {
    segments: SegmentFolder,
    clock_is_right: ClockCheck,
    /// When this process last found a closed segment of each series.
    closed_at: BTreeMap<Series, Instant>,
    /// How long after that a series counts as idle.
    pub(super) idle_after: Duration,
    /// The successors that the last search has requested.
    requested: Vec<u64>,
    /// Whether the log has the warning of a wrong clock.
    has_warned: bool,
}

impl ExpirySearch {
    pub(super) fn new(segments: SegmentFolder, clock_is_right: ClockCheck) -> Self {
        Self {
            segments,
            clock_is_right,
            closed_at: BTreeMap::new(),
            idle_after: IDLE_AFTER,
            requested: Vec::new(),
            has_warned: false,
        }
    }

    pub(super) fn note_closed(&mut self, sequence: u64) {
        self.closed_at
            .insert(Series::of(sequence), sys::clock::monotonic());
    }

    /// Whether a requested successor exists by now, so that another search may find more.
    pub(super) fn has_new_successor(&self) -> bool {
        let exists = |sequence: &u64| matches!(self.segments.has(*sequence), Ok(true));
        self.requested.iter().any(exists)
    }

    /// Returns the numbers of the archive files (segments) whose retention period has ended, in
    /// ascending order. Legal holds are not checked here. The list is empty while the wall clock
    /// seems wrong. `catalog` must contain every segment that `open` shows as closed.
    ///
    /// Segments are numbered within series, and the newest segment of a series is never returned,
    /// because it records the last number used. Where that blocks an expiry, this function asks the
    /// writer to begin a successor, so that a later search can return the segment.
    ///
    /// `postponed` is set to the number of segments that seem expired only because of a jump of the
    /// clock that is not confirmed. Those are not returned either.
    pub(super) fn run(
        &mut self,
        catalog: &SegmentCatalog,
        open: &OpenSegments,
        clock: &ClockReading,
        postponed: &AtomicU64,
    ) -> io::Result<VecDeque<u64>> {
        self.requested.clear();
        let mut expired = catalog.expired(clock);
        let mut unconfirmed = catalog.postponed(clock);
        let mut successors = Vec::new();

        for newest in catalog.newest(clock.now_ms) {
            // The catalog has only closed segments. If an open one follows, that is the newest.
            let successor = open.first_open(Series::of(newest.sequence));
            if self.segments.has(successor)? {
                continue;
            }
            if self.needs_successor(&newest, &expired) {
                successors.push(successor);
            }

            expired.retain(|sequence| *sequence != newest.sequence);

            // An empty newest segment would stay anyway, so it is not reported as postponed.
            if newest.is_empty {
                unconfirmed.retain(|sequence| *sequence != newest.sequence);
            }
        }
        report_postponed(postponed, unconfirmed.len() as u64);

        // A deletion cannot be undone, so the clock is checked before anything follows from it.
        let has_work = !expired.is_empty() || !successors.is_empty();
        let clock_is_wrong = has_work && !(self.clock_is_right)(clock.now_ms);
        self.report_clock(clock_is_wrong);
        if clock_is_wrong {
            return Ok(VecDeque::new());
        }

        for successor in &successors {
            self.segments.begin_next(successor - 1);
        }
        self.requested = successors;
        Ok(expired.into())
    }

    fn needs_successor(&self, newest: &NewestSegment, expired: &[u64]) -> bool {
        if newest.has_age {
            // An empty segment would only be replaced by another empty one.
            return !newest.is_empty && expired.contains(&newest.sequence);
        }

        let closed_at = self.closed_at.get(&Series::of(newest.sequence));
        closed_at.is_some_and(|closed_at| closed_at.elapsed() >= self.idle_after)
    }

    fn report_clock(&mut self, is_wrong: bool) {
        if is_wrong && !self.has_warned {
            tracing::warn!("the clock and the gateway's certificate disagree: nothing is deleted");
        }
        self.has_warned = is_wrong;
    }
}

fn report_postponed(postponed: &AtomicU64, segments: u64) {
    if postponed.swap(segments, Ordering::Relaxed) == 0 && segments > 0 {
        tracing::warn!(
            segments,
            "the deletion of segments is postponed: {UNCONFIRMED}"
        );
    }
}

/// A series that is in use begins its next segment sooner by itself.
const IDLE_AFTER: Duration = Duration::from_secs(3_600);
