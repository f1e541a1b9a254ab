//! Finds the segments that were closed, and indexes those of each series in order: only the segment
//! before names the devices of objects that continue.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Duration;

use envelope::segment::{Series, Summary};
use sys::store_thread::{OnStore, StoreThread};

use super::follow::Follower;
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
    /// They keep segments open, which on a share must not be in the process's table (ADR 0090).
    followers: Option<OnStore<Followers>>,
}

type Followers = BTreeMap<Series, Follower>;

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
    pub(super) fn content(&mut self, dir: &Path, sequence: u64) -> Option<SegmentContent> {
        let folder = dir.to_owned();
        let followed = self.with_followers(move |followers| {
            let follower = followers.get_mut(&Series::of(sequence))?;
            follower.finish(&folder, sequence)
        });

        let before = summary_before(&self.last_done, sequence);
        index::content(dir, sequence, before, followed.flatten())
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

    /// Reads more of the open segments, once all closed ones are done. Returns whether there is
    /// more to read at once.
    pub(super) fn follow(&mut self, dir: &Path) -> bool {
        let with_summary =
            |sequence| (sequence, summary_before(&self.last_done, sequence).cloned());
        let open: Vec<_> = self.listed.iter().map(with_summary).collect();
        let dir = dir.to_owned();

        let has_more = self.with_followers(move |followers| {
            let mut has_more = false;
            for (sequence, before) in open {
                let follower = followers.entry(Series::of(sequence)).or_default();
                has_more |= follower.follow(&dir, sequence, before.as_ref());
            }
            has_more
        });
        has_more.unwrap_or(false)
    }

    pub(super) fn close_files(&mut self) {
        self.followers = None;
    }

    /// `None` if the system has no thread to give, or the folder hangs.
    fn with_followers<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Followers) -> T + Send + 'static,
    ) -> Option<T> {
        if self.followers.is_none() {
            let thread = StoreThread::with_own_table(FOLLOW_TIMEOUT);
            self.followers = thread.open(|| Ok(Followers::new())).ok();
        }

        let followers = self.followers.as_ref()?;
        followers.call(|followers| Ok(work(followers))).ok()
    }
}

fn summary_before(last_done: &BTreeMap<Series, (u64, Summary)>, sequence: u64) -> Option<&Summary> {
    let (last, summary) = last_done.get(&Series::of(sequence))?;
    (last + 1 == sequence).then_some(summary)
}

/// Followers only read, and a segment that they have missed is read once it is closed.
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(60);
