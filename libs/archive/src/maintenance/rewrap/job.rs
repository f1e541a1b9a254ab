//! One job, and its state at this gateway.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use common::reason::Reason;
use envelope::id::KeyVersion;

use super::key_index::RemainingKeys;
use super::limits::{STEP_KEYS, STEP_SECONDS};
use super::metrics;
use crate::kms::{RewrapProgress, RunningRewrap};

pub(super) struct Job {
    pub(super) request: RunningRewrap,
    /// Versions that the KMS has lost in a restore. Nothing can move their data keys, so the job
    /// does not wait for them.
    pub(super) lost: BTreeSet<KeyVersion>,
    /// Since when no lease is under an older version.
    clear_since: Option<Instant>,
    /// Whether that has been so for long enough, at the last check.
    settled: bool,
    /// Why it pauses, and until when.
    blocked: Option<(Reason, Instant)>,
    /// Data keys that could not be moved: in the last pass, and in this one so far.
    failed: u64,
    failing: u64,
    reason: Option<Reason>,
    /// Its stage when all side-cars were checked last; none before the first time.
    checked_at: Option<Stage>,
}

/// Whether a job has more to do at this gateway.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Running,
    Done,
}

impl Job {
    pub(super) fn new(request: RunningRewrap) -> Self {
        Self {
            request,
            lost: BTreeSet::new(),
            clear_since: None,
            settled: false,
            blocked: None,
            failed: 0,
            failing: 0,
            reason: None,
            checked_at: None,
        }
    }

    /// Whether a data key under this version is to be moved.
    pub(super) fn wants(&self, version: KeyVersion) -> bool {
        version < self.request.target && !self.lost.contains(&version)
    }

    /// Records, before the side-cars are read, whether a lease is under an older version. The data
    /// keys of such leases are in a side-car some time after the last of them has ended.
    pub(super) fn note_leases(&mut self, holds_older: bool, now: Instant, settle: Duration) {
        if holds_older {
            self.clear_since = None;
        }
        let clear_since = if holds_older {
            now
        } else {
            *self.clear_since.get_or_insert(now)
        };
        self.settled = !holds_older && now.saturating_duration_since(clear_since) >= settle;
    }

    /// Whether all side-cars must be checked before the next report: the job's first one, and the
    /// one after which an older version may be destroyed, must not rest on memory alone.
    pub(super) fn needs_full_check(&self, left: RemainingKeys) -> bool {
        self.checked_at != Some(self.stage(left))
    }

    pub(super) fn note_full_check(&mut self, left: RemainingKeys) {
        self.checked_at = Some(self.stage(left));
    }

    fn stage(&self, left: RemainingKeys) -> Stage {
        let progress = self.progress(left, None);
        if progress.left == 0 && !progress.leased {
            Stage::Done
        } else {
            Stage::Running
        }
    }

    /// How many data keys are moved before their side-car is replaced.
    pub(super) fn step_keys(&self) -> usize {
        let in_time = self.request.rate.saturating_mul(STEP_SECONDS).max(1);
        usize::try_from(in_time).map_or(STEP_KEYS, |keys| keys.min(STEP_KEYS))
    }

    /// How long so many data keys take at the job's rate.
    pub(super) fn time_of(&self, keys: usize) -> Duration {
        Duration::from_secs_f64(keys as f64 / f64::from(self.request.rate.max(1)))
    }

    /// Pauses it for a while.
    pub(super) fn block(&mut self, reason: Reason, until: Instant) {
        metrics::refused(reason);
        let key = self.request.key_id;
        tracing::warn!(%key, %reason, "rewrapping pauses; it is tried again");
        self.blocked = Some((reason, until));
    }

    pub(super) fn is_blocked(&self, now: Instant) -> bool {
        self.blocked.is_some_and(|(_, until)| now < until)
    }

    /// Something was moved: the job need not pause any longer.
    pub(super) fn resume(&mut self) {
        self.blocked = None;
    }

    /// A data key could not be moved.
    pub(super) fn fail(&mut self, reason: Reason) {
        metrics::refused(reason);
        self.failing += 1;
        self.reason = Some(reason);
    }

    pub(super) fn end_pass(&mut self) {
        self.failed = std::mem::take(&mut self.failing);
        if self.failed == 0 {
            self.reason = None;
        }
    }

    pub(super) fn progress(&self, left: RemainingKeys, cursor: Option<u64>) -> RewrapProgress {
        let RunningRewrap { key_id, number, .. } = self.request;
        let reason = self.blocked.map(|(reason, _)| reason).or(self.reason);
        let (failed, reason) = match reason {
            None if left.lost > 0 => (left.lost, Some(Reason::KeyNotFound)),
            reason => (self.failed.max(self.failing), reason),
        };
        RewrapProgress {
            key_id,
            number,
            left: left
                .closed
                .saturating_add(left.open)
                .saturating_add(left.stored),
            leased: !self.settled,
            cursor,
            failed,
            reason,
        }
    }
}
