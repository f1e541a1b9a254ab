//! What was released works: `cluster-tests/released` has the data, settings and output of the
//! releases. `kms-server/src/stored` checks stored bytes, `ward/tests/processes/released.rs`
//! versions that run together.

use std::fs;
use std::path::{Path, PathBuf};

mod agent;
mod contract;
mod fourth;
mod metrics;
mod output;
mod release;
mod second_output;
mod second_site;
mod settings;
mod site;
mod third;

/// The tool of this version.
const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

/// A file of the release.
fn file(name: &str) -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/released")).join(name)
}

fn text(name: &str) -> String {
    let text = fs::read_to_string(file(name));
    text.unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Every released line is still one of today's; there may be more. Today's lines are left in
/// `target/tmp`, from where a release takes them.
#[track_caller]
fn assert_has_lines(name: &str, now: &str) {
    fs::write(Path::new(env!("CARGO_TARGET_TMPDIR")).join(name), now).expect("a writable folder");
    let released = text(name);
    let is_missing = |line: &&str| !now.lines().any(|it| it == *line);
    let missing: Vec<&str> = released.lines().filter(is_missing).collect();
    assert!(
        missing.is_empty(),
        "these lines of {name} no longer hold:\n{}",
        missing.join("\n")
    );
}
