//! Prints the slopes of a soak, and fails unless they are known to be within their bounds.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_harness::scenario::soak::{self, Growth, RUN_MIN, Workload};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Seconds of load: 1800 or more for slopes, and less than a certificate's lifetime.
    #[arg(default_value_t = 7200, value_parser = clap::value_parser!(u64).range(1..=72_000))]
    seconds: u64,
    /// A light load without rotations, and a tight bound for the anonymous memory of each process.
    #[arg(long)]
    constant: bool,
    /// The folder for samples.csv and the plots.
    #[arg(long, default_value = "target/soak")]
    out: PathBuf,
}

pub(super) fn run(ward: &Path, dir: &Path, arguments: &Arguments) {
    let Arguments { seconds, out, .. } = arguments;
    let workload = if arguments.constant {
        Workload::Constant
    } else {
        Workload::Mixed
    };

    println!("{seconds} s of load; samples and plots: {}", out.display());
    let report = soak::run(ward, dir, workload, Duration::from_secs(*seconds), out);
    println!("{report}");
    assert!(report.problems.is_empty(), "see the problems above");
    match report.growth() {
        Growth::WithinBound => {}
        Growth::Unknown => panic!("growth is unknown: run it as root, for {RUN_MIN:?} or more"),
        Growth::BeyondBound => panic!("memory or descriptors grow beyond their bound"),
    }
}
