//! Power cuts at random moments of a save, a restore, a rewrap, a rotation of shares and a
//! destruction. After each, the former or the new state must work.
//!
//! Each operation is first timed without a cut; the cuts then fall anywhere in that time.

mod rounds;

use std::collections::BTreeMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use self::rounds::Site;
use super::Progress;

#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// Power cuts, of the operations in turn.
    pub cuts: usize,
    /// Keys, so that the operations take some time.
    pub keys: usize,
    /// Decides when the power is cut, and of which hosts.
    pub seed: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Operation {
    Save,
    Restore,
    Rewrap,
    ShareRotation,
    Destruction,
}

/// The state after a cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    /// The operation left nothing, and the state before it works.
    Former,
    /// It was interrupted, and the cluster completed it.
    Resumed,
    New,
    Unusable,
}

/// How often each operation had each outcome.
#[derive(Debug, Default)]
pub struct Report(BTreeMap<(Operation, Outcome), usize>);

impl Report {
    /// After how many cuts a check failed.
    pub fn unusable(&self) -> usize {
        let counts = OPERATIONS.map(|operation| self.count(operation, Outcome::Unusable));
        counts.iter().sum()
    }

    fn count(&self, operation: Operation, outcome: Outcome) -> usize {
        self.0.get(&(operation, outcome)).copied().unwrap_or(0)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use Outcome::{Former, New, Resumed, Unusable};
        writeln!(f, "cut during       former  resumed      new unusable")?;
        for operation in OPERATIONS {
            write!(f, "{:<14}", format!("{operation:?}"))?;
            for outcome in [Former, Resumed, New, Unusable] {
                write!(f, "{:>9}", self.count(operation, outcome))?;
            }
            writeln!(f)?;
        }
        let cuts: usize = self.0.values().sum();
        write!(f, "{cuts} power cuts, {} unusable states", self.unusable())
    }
}

/// Runs it. `None` where this machine lacks the means; the skip is reported.
///
/// # Panics
/// When an operation fails without a cut.
pub fn run(ward: &Path, dir: &Path, size: Size, progress: Progress<'_>) -> Option<Report> {
    progress(&format!("seed {}", size.seed));
    let mut random = fastrand::Rng::with_seed(size.seed);
    let mut report = Report::default();
    let mut cut = 0;
    while cut < size.cuts {
        let mut site = Site::start(ward, &dir.join(cut.to_string()), size.keys)?;
        let times = OPERATIONS.map(|operation| site.time(operation));
        progress(&format!("a new cluster; {OPERATIONS:?} take {times:.2?}"));
        for _ in 0..CUTS_PER_CLUSTER.min(size.cuts - cut) {
            let at = cut % OPERATIONS.len();
            let operation = OPERATIONS[at];
            let plan = rounds::Cut::random(&mut random, operation, times[at]);
            let outcome = catch_unwind(AssertUnwindSafe(|| site.round(operation, plan)));
            let outcome = outcome.unwrap_or(Outcome::Unusable);
            cut += 1;
            progress(&format!("{cut:>4} {operation:?}, {plan}: {outcome:?}"));
            *report.0.entry((operation, outcome)).or_default() += 1;
            if outcome == Outcome::Unusable {
                site.print_logs();
                break;
            }
        }
    }
    Some(report)
}

const OPERATIONS: [Operation; 5] = [
    Operation::Save,
    Operation::Restore,
    Operation::Rewrap,
    Operation::ShareRotation,
    Operation::Destruction,
];

/// A cluster has a limited number of keys whose destruction is scheduled.
const CUTS_PER_CLUSTER: usize = 50;
