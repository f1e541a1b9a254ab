//! A short outage of the KMS. `just release-check leases` has 10 000 devices, and takes hours.

use std::time::Duration;

use cluster_harness::scenario::kms_outage::{self, Plan};

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
fn a_device_that_was_quiet_since_the_core_restarted_is_archived_without_the_kms() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let plan = Plan {
        devices: 4,
        rounds: 1,
        round: Duration::ZERO,
        outage: Duration::ZERO,
    };
    kms_outage::run(WARD.as_ref(), dir.path(), &plan, |line| println!("{line}"));
}
