//! Other builds of the tool, for mixed-version tests: the released ones, and one that supports one
//! more format. `.ci/versions` builds them, and `WARD_VERSIONS` names their folder.

use std::path::PathBuf;

use crate::skip::skip;

/// Release 0.1.0: state format 5, one seal file, no collector.
pub const FIRST: &str = "aa6f422";

/// Release 0.2.0: state format 10.
pub const SECOND: &str = "741cdddd";

/// Release 0.3.0: state format 12.
pub const THIRD: &str = "a86ed214";

/// Release 0.4.0: state format 13, segments of format 2.
pub const FOURTH: &str = "66aa8d31";

/// Supports one more format than the tool under test.
pub const NEWER: &str = "newer";

/// That build of the tool. None, after naming the test as skipped, where no folder is named.
///
/// # Panics
/// When the folder does not have that build.
#[expect(clippy::disallowed_methods, reason = "a setting of the tests")]
pub fn find(name: &str) -> Option<PathBuf> {
    let Some(folder) = std::env::var_os("WARD_VERSIONS") else {
        skip(&format!(
            "the build `{name}` (`just release-check versions` makes it)"
        ));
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
