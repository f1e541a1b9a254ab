//! Short histories: a correct cluster could have returned every answer.

use std::path::Path;

use cluster_harness::scenario::histories::{self, Clocks, ClusterFault, Report, Size};

/// Runs one history, and expects no violation and enough calls to check.
fn check(faults: &[ClusterFault]) -> Option<Report> {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let size = Size {
        seed: testkit::random::seed(),
        nodes: 3,
        calls: CALLS,
        faults: faults.to_vec(),
    };
    let save_to = Path::new(env!("CARGO_TARGET_TMPDIR")).join("histories");
    let report = histories::run(crate::histories::ward(), dir.path(), &save_to, &size)?;
    sys::terminal::print(format_args!("seed {}: {report}", size.seed));
    let verdict = &report.verdict;
    let saved = save_to.join(size.seed.to_string());
    assert!(verdict.violations.is_empty(), "see {}", saved.display());
    let [done, refused, _] = report.calls;
    assert!(done > CALLS / 4 && refused > 0, "{report}");
    // The history continues until it has these; a run with nothing to check must fail.
    assert!(verdict.revocations > CALLS / 100, "{report}");
    assert!(verdict.enforced > CALLS / 400, "{report}");
    assert!(verdict.leases > 10, "{report}");
    assert!(report.faults.values().sum::<usize>() > 0, "{report}");
    Some(report)
}

#[test]
#[ignore = "ci: real processes"]
fn answers_are_consistent_while_nodes_are_killed_and_replaced() {
    check(&[&ClusterFault::PROCESSES[..], &ClusterFault::MEMBERS].concat());
}

#[test]
#[ignore = "ci: real processes"]
fn answers_are_consistent_while_nodes_are_cut_off() {
    check(&ClusterFault::NETWORK);
}

#[test]
#[ignore = "ci: real processes"]
fn answers_around_power_cuts_are_consistent() {
    check(&ClusterFault::DISKS);
}

#[test]
#[ignore = "ci: real processes"]
fn answers_are_consistent_while_nodes_crash_at_any_point() {
    let report = check(&ClusterFault::CRASHES);
    assert!(report.is_none_or(|report| !report.crashes.is_empty()));
}

#[test]
#[ignore = "ci: real processes"]
fn clocks_that_jump_and_return_do_no_lasting_harm() {
    check(&[
        ClusterFault::ClocksAhead(Clocks::Leader),
        ClusterFault::ClocksAhead(Clocks::All),
        ClusterFault::ClocksBehind(Clocks::All),
    ]);
}

const CALLS: usize = 1_200;
