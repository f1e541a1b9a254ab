//! What is printed of the delivery to rsyslog or syslog-ng.

use std::path::Path;

use clap::{Args, value_parser};
use cluster_harness::scenario::siem::receiver::Program;
use cluster_harness::scenario::siem::{self, Size};

#[derive(Args)]
pub(super) struct Arguments {
    /// What receives.
    #[arg(long, default_value = "rsyslog")]
    receiver: Program,
    /// Kills of the receiver.
    #[arg(default_value_t = 20)]
    kills: usize,
    /// Events that wait for its first start; the rate is measured with them.
    #[arg(long, default_value_t = 100_000)]
    backlog: usize,
    /// Events a second while it is killed.
    #[arg(long, default_value_t = 2_000)]
    rate: usize,
    /// The setting `confirm_seconds`.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u64).range(1..=20))]
    confirm_seconds: u64,
    /// Decides when the kills come; random by default.
    #[arg(long)]
    seed: Option<u64>,
}

pub(super) fn run(ward: &Path, dir: &Path, arguments: &Arguments) {
    let size = Size {
        kills: arguments.kills,
        backlog: arguments.backlog,
        events_per_second: arguments.rate,
        confirm_seconds: arguments.confirm_seconds,
        seed: arguments.seed.unwrap_or_else(testkit::random::seed),
    };
    println!("{size:?}");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let report = runtime.block_on(Box::pin(siem::run(ward, dir, arguments.receiver, size)));
    let report = report.expect("the receiver is installed, as .ci/run does it");
    println!(
        "{} kills: {} records received, {} missing, {} duplicates, {} out of order",
        size.kills, report.received, report.missing, report.duplicates, report.out_of_order
    );
    println!("the collector counts {} as repeated", report.repeated);
    let backlog = size.backlog;
    let rate = report.events_per_second;
    println!("a backlog of {backlog} events arrived at {rate:.0} events/s");
    assert_eq!(report.missing, 0, "records are missing");
}
