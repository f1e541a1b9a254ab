//! The rotation of the certificate authority. `just scenario authority` runs it with more flows.

use std::path::Path;

use cluster_harness::scenario::authority;
use testkit::builds;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
fn no_flow_ends_while_the_authority_is_rotated_and_old_evidence_still_verifies() {
    rotate(None);
}

#[test]
#[ignore = "release-check: other versions"]
fn no_flow_of_a_gateway_of_the_second_release_ends_while_the_authority_is_rotated() {
    if let Some(released) = builds::find(builds::SECOND) {
        rotate(Some(&released));
    }
}

fn rotate(released: Option<&Path>) {
    let dir = tempfile::tempdir().expect("a temporary folder");
    if let Some(counts) = authority::run(WARD.as_ref(), released, dir.path(), 2) {
        assert_eq!(
            (counts.flows, counts.cut, counts.refused),
            (8, 0, 0),
            "{counts:?}"
        );
    }
}
