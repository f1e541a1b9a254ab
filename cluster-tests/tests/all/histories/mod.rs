//! Answers of a cluster under injected faults: short histories with all checkers, and directed
//! tests for what histories reach too seldom.

mod directed;
mod disks;
mod whole;

use std::path::Path;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

fn ward() -> &'static Path {
    Path::new(WARD)
}
