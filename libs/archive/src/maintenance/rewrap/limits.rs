//! Every limit of rewrapping.

use std::time::Duration;

/// Data keys that one request to the KMS moves.
pub(super) const BATCH: usize = 256;

/// Data keys that are moved before their side-car is replaced.
pub(super) const STEP_KEYS: usize = 1_024;

/// A step moves no more data keys than so many seconds of the job's rate allow, so that a job is
/// never deaf for longer, and a slow one gets somewhere between two restarts.
pub(super) const STEP_SECONDS: u32 = 4;

/// Keys of one report, and ranges of versions of all of them together.
pub(super) const REPORT_KEYS: usize = 256;
pub(super) const REPORT_RANGES: usize = 4_096;

/// Versions of one key that are reported one by one; those above are reported together.
pub(super) const RANGES_MAX: usize = 1_024;

/// Data keys that could not be moved in one pass and are remembered until its end.
pub(super) const REFUSED_MAX: usize = 16_384;

/// How long what lay in deleted segments may be counted while no job runs. Segments expire every
/// hour, and there may be many thousands of side-cars to read.
pub(super) const RECOUNT: Duration = Duration::from_secs(24 * 60 * 60);

/// Closed side-cars that one check compares with what was counted, each by one `stat`. While no job
/// runs, a round over 400 000 takes about five minutes.
pub(super) const CHECKS_MAX: usize = 4_096;

/// How long to wait for what.
#[derive(Clone, Debug)]
pub(super) struct RetryDelays {
    /// Between two checks while a job runs.
    pub(super) busy: Duration,
    /// Between two checks while none runs.
    pub(super) quiet: Duration,
    /// For how long data keys are moved between two checks.
    pub(super) stretch: Duration,
    /// How often an unchanged report is repeated, so that it is known to be still true.
    pub(super) confirm: Duration,
    /// From when no lease is older than the job until everything begun under one is in a side-car:
    /// longer than an object waits for its label and its commit.
    pub(super) settle: Duration,
    /// Before a job that the KMS or the disk refuses is tried again.
    pub(super) blocked: Duration,
    /// Before data keys that could not be moved, and side-cars that could not be read, are tried
    /// again.
    pub(super) again: Duration,
}

impl Default for RetryDelays {
    fn default() -> Self {
        Self {
            busy: Duration::from_secs(1),
            quiet: Duration::from_secs(3),
            stretch: Duration::from_secs(1),
            confirm: Duration::from_secs(60),
            settle: Duration::from_secs(2),
            blocked: Duration::from_secs(10),
            again: Duration::from_secs(60),
        }
    }
}

const _: () = assert!(RANGES_MAX <= REPORT_RANGES && BATCH <= STEP_KEYS);
