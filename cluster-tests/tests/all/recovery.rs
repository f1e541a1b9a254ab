//! Backups, restores, seals and destruction with real processes: each scenario at a small size.

use std::path::Path;

use cluster_harness::scenario::recovery::{
    Progress, backup_size, carving, cold_start, power_cuts, worst_day,
};

/// Runs a scenario in a temporary folder.
#[expect(
    clippy::print_stdout,
    reason = "the seed and the figures, for a test that fails"
)]
fn run<T>(scenario: impl FnOnce(&Path, &Path, Progress<'_>) -> T) -> T {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let ward = Path::new(env!("CARGO_BIN_EXE_ward-cluster"));
    scenario(ward, dir.path(), &mut |line| println!("{line}"))
}

#[test]
#[ignore = "ci: real processes"]
fn a_lost_cluster_is_restored_by_shares_while_gateways_run() {
    let size = worst_day::Size {
        devices: 1,
        increment_s: 1,
    };
    run(|ward, dir, print| worst_day::run(ward, dir, size, print));
}

#[test]
#[ignore = "ci: real processes"]
fn a_backup_is_saved_during_writes_and_restored() {
    run(|ward, dir, print| backup_size::run(ward, dir, 500, print));
}

#[test]
#[ignore = "ci: real processes"]
fn the_former_or_the_new_state_works_after_a_power_cut() {
    let size = power_cuts::Size {
        cuts: 5,
        keys: 50,
        seed: testkit::random::seed(),
    };
    if let Some(report) = run(|ward, dir, print| power_cuts::run(ward, dir, size, print)) {
        assert_eq!(report.unusable(), 0, "{report}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_destroyed_key_is_recovered_from_no_disk() {
    run(|ward, dir, print| carving::run(ward, dir, 1, print));
}

#[test]
#[ignore = "ci: real processes"]
fn each_seal_starts_the_cluster_and_wrong_shares_do_not() {
    let size = cold_start::ShareCount {
        threshold: 2,
        count: 2,
    };
    run(|ward, dir, print| cold_start::run(ward, dir, size, print));
}
