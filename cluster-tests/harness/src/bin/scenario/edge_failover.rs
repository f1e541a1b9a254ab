//! Prints what devices observe when the active edge's host is cut off.

use std::path::Path;
use std::time::Duration;

use cluster_harness::scenario::edge_failover::{self, EdgeGroup, PROTOCOLS, TOOLS};
use cluster_harness::statistics::percentile;

pub(super) fn run(ward: &Path, dir: &Path, cuts: usize) {
    let Some(mut group) = EdgeGroup::start(ward, dir) else {
        return testkit::skip(TOOLS);
    };
    let report = edge_failover::run(&mut group, cuts);
    println!(
        "{cuts} cuts, until a new connection is answered: {}",
        times(&report.outages)
    );
    let answered = report.reverse.len();
    println!(
        "a server's next connection, answered {answered} times: {}",
        times(&report.reverse)
    );
    for (protocol, messages) in PROTOCOLS.iter().zip(&report.messages) {
        println!(
            "{protocol}: {} acknowledged, {} missing, {} repeated by Ward; the device sent {} \
             again, and the server received {} again",
            messages.acknowledged,
            messages.missing,
            messages.repeated_by_ward,
            messages.sent_again,
            messages.received_again
        );
    }
    for messages in &report.messages {
        assert_eq!((messages.missing, messages.repeated_by_ward), (0, 0));
    }
}

fn times(sorted: &[Duration]) -> String {
    let [p50, p99, max] = [50, 99, 100].map(|it| percentile(sorted, it).unwrap_or_default());
    format!("p50 {p50:.2?}, p99 {p99:.2?}, max {max:.2?}")
}
