//! The program that the build made: its version, and what it does not contain.

use std::process::Command;

const WARD: &str = env!("CARGO_BIN_EXE_ward");

#[test]
fn the_printed_version_is_that_of_the_packages() {
    let output = Command::new(WARD).arg("--version").output().unwrap();

    let printed = String::from_utf8(output.stdout).unwrap();
    assert_eq!(printed, format!("ward {}\n", env!("CARGO_PKG_VERSION")));
}
