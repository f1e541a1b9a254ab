//! The rotation of the certificate authority. `just scenario authority` runs it with more flows.

use std::path::PathBuf;

use cluster_tests::scenario::authority;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
#[expect(clippy::disallowed_methods, reason = "a setting of the tests")]
fn no_flow_ends_while_the_authority_is_rotated_and_old_evidence_still_verifies() {
    let released = std::env::var_os("WARD_VERSIONS").map(|it| PathBuf::from(it).join("741cdddd"));
    if released.is_none() {
        testkit::skip("gateways of the build `741cdddd` (`just test-all` makes it)");
    }
    let dir = tempfile::tempdir().expect("a temporary folder");
    if let Some(counts) = authority::run(WARD.as_ref(), released.as_deref(), dir.path(), 2) {
        assert_eq!(
            (counts.flows, counts.cut, counts.refused),
            (8, 0, 0),
            "{counts:?}"
        );
    }
}
