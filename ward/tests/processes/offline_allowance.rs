//! How the cluster's status names the critical devices that have an offline allowance.

use crate::harness::Stack;
use crate::routes::{json_of, run};
use crate::typing::assert_prints;

#[test]
#[ignore = "ci: real processes"]
fn a_piped_status_names_them_on_standard_error() {
    let stack = Stack::up(&["--nodes", "1"]);
    json_of(&stack, "device add vent-1 --criticality life-support");
    json_of(&stack, "cluster offline-allowance 1h");

    let status = run(&stack, "cluster status");
    let warnings = String::from_utf8_lossy(&status.stderr).into_owned();
    assert!(warnings.contains("vent-1"), "{warnings}");
    assert!(!assert_prints(status, &[]).contains("vent-1"));
}
