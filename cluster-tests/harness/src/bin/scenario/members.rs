//! What is printed of thousands of members of edge groups.

use std::path::Path;
use std::time::Duration;

use clap::{Args, value_parser};
use cluster_harness::scenario::members::{self, REAL_MEMBERS, Series, Size};
use cluster_harness::statistics::percentile;

#[derive(Args)]
pub(super) struct Arguments {
    /// Members, each in a group of its own; a tenth is off.
    #[arg(default_value_t = 2000, value_parser = value_parser!(u16).range(10..=4000))]
    members: u16,
    /// Orders, and as many route edits.
    #[arg(long, default_value_t = 50, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Seconds for which the idle node is measured; clients refresh their nodes every 60.
    #[arg(long, default_value_t = 60)]
    idle: u64,
}

pub(super) fn run(ward: &Path, dir: &Path, arguments: &Arguments) {
    let size = Size {
        members: arguments.members.into(),
        rounds: arguments.rounds.into(),
        idle: Duration::from_secs(arguments.idle),
    };
    let report = members::run(ward, dir, size);
    println!(
        "{} members at one node, {} of them on, {REAL_MEMBERS} of those as processes",
        size.members, report.running
    );
    print_series("an order until complete", &report.orders);
    print_series("a route edit until in force", &report.route_edits);
    println!(
        "the idle node: {:.2} of a core, {} MB resident",
        report.idle_cores,
        report.resident_bytes / 1_000_000
    );
    println!(
        "all have a lease and their tables {:.1?} after a cold start of the node, {:.1?} after \
         one of the members",
        report.node_start, report.members_start
    );
}

fn print_series(change: &str, series: &Series) {
    let [p50, p99] = [50, 99].map(|it| percentile(&series.times, it).unwrap_or_default());
    println!(
        "{change}: {:.1} Raft entries; p50 {p50:.1?}, p99 {p99:.1?} of {}",
        series.entries_each,
        series.times.len()
    );
}
