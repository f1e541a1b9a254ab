//! Other builds of the tool, for mixed-version tests: the released ones, and one that supports one
//! more format. `.ci/versions` builds them, and `WARD_VERSIONS` names their folder.

use std::path::PathBuf;

use crate::harness::skip;

/// The first release: state format 5, one seal file, no collector.
pub(crate) const FIRST: &str = "aa6f422";

/// The second release: state format 10.
pub(crate) const SECOND: &str = "741cdddd";

/// The third release: state format 12.
pub(crate) const THIRD: &str = "a86ed214";

/// Supports one more format than the tool under test. `.ci/test` builds it while the tests run:
/// a test that needs it must be listed there.
pub(crate) const NEWER: &str = "newer";

/// That build of the tool. None, after naming the test as skipped, where it was not built.
#[expect(clippy::disallowed_methods, reason = "a setting of the tests")]
pub(crate) fn find(name: &str) -> Option<PathBuf> {
    let Some(folder) = std::env::var_os("WARD_VERSIONS") else {
        skip(&format!("the build `{name}` (`just test-all` makes it)"));
        return None;
    };
    let program = PathBuf::from(folder).join(name);
    assert!(
        program.is_absolute() && program.is_file(),
        "no {}: run .ci/versions, and set WARD_VERSIONS to the full path of target/versions",
        program.display()
    );
    Some(program)
}
