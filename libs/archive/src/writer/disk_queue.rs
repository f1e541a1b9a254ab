//! The writes of all series that the disk's thread has been given, in its order (ADR 0118).

use std::collections::VecDeque;
use std::io;
use std::time::Instant;

use envelope::segment::Series;
use sys::store_thread::StartedCall;

use super::archive_folder::LockFileId;
use super::limits::DISK_TIMEOUT;
use super::segment_file::WriteOutcome;
use super::write_guard::{SharedFailure, WriteGuard};

pub(super) struct DiskQueue {
    writes: VecDeque<(Series, StartedWrite)>,
    failure: SharedFailure,
    /// Since when the first write is the oldest, as far as this thread has seen.
    first_since: Instant,
}

/// An error if a write that has timed out prevents it.
pub(super) type StartedWrite = io::Result<StartedCall<WriteOutcome>>;

impl DiskQueue {
    pub(super) fn new() -> Self {
        Self {
            writes: VecDeque::new(),
            failure: SharedFailure::for_this_thread(),
            first_since: sys::clock::monotonic(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    /// The guard for the next write.
    pub(super) fn guard(&self, lock: Option<LockFileId>) -> WriteGuard {
        WriteGuard {
            lock,
            failure: self.failure.clone(),
        }
    }

    pub(super) fn push(&mut self, series: Series, write: StartedWrite) {
        if self.writes.is_empty() {
            self.first_since = sys::clock::monotonic();
        }
        if write.is_err() {
            self.failure.set();
        }
        self.writes.push_back((series, write));
    }

    /// Takes the result of the oldest write. `None` if there is no write, or if it has not ended
    /// and is not waited for.
    pub(super) fn pop(&mut self, waits: bool) -> Option<(Series, io::Result<WriteOutcome>)> {
        let (series, write) = self.writes.pop_front()?;

        let result = match write {
            Err(error) => Err(error),
            // A longer time may be one in which the whole process stood still.
            Ok(call) if waits => call.wait(self.first_since.elapsed().min(DISK_TIMEOUT)),
            Ok(call) => {
                let Some(result) = call.try_result() else {
                    self.writes.push_front((series, Ok(call)));
                    return None;
                };
                result
            }
        };
        self.first_since = sys::clock::monotonic();
        Some((series, result))
    }

    /// Forgets all writes after one has failed, and returns their series. They are skipped, unless
    /// they have begun.
    pub(super) fn abandon(&mut self) -> Vec<Series> {
        let abandoned = std::mem::replace(self, Self::new());
        abandoned.failure.set();
        abandoned.writes.into_iter().map(|(it, _)| it).collect()
    }
}
