//! The program that the build made: its version, and what it does not contain.

use std::process::Command;

const WARD: &str = env!("CARGO_BIN_EXE_ward");

#[test]
fn the_printed_version_is_that_of_the_packages() {
    let output = Command::new(WARD).arg("--version").output().unwrap();

    let printed = String::from_utf8(output.stdout).unwrap();
    assert_eq!(printed, format!("ward {}\n", env!("CARGO_PKG_VERSION")));
}

#[test]
fn the_program_knows_neither_the_seed_of_tests_nor_their_crash_plans() {
    let program = std::fs::read(WARD).unwrap();
    let has = |name: &str| memchr::memmem::find(&program, name.as_bytes()).is_some();

    // The name of a variable that the program reads is found in this way.
    assert!(has("WARD_HOME"));
    for variable in [
        testkit::random::VARIABLE,
        testkit::CrashPlan::VARIABLE,
        "FAILPOINTS",
    ] {
        assert!(!has(variable), "the program has {variable}");
    }
}
