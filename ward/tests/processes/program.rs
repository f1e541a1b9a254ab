//! The program that the build made: its version, and what it does not contain.

use std::os::unix::fs::symlink;
use std::process::Command;

use common::version::VERSION;

use crate::harness::WARD;
use crate::nodes::Nodes;
use crate::typing::assert_prints;

#[test]
fn the_printed_version_is_that_of_the_packages() {
    let output = Command::new(WARD).arg("--version").output().unwrap();

    let printed = String::from_utf8(output.stdout).unwrap();
    assert_eq!(printed, format!("ward {}\n", env!("CARGO_PKG_VERSION")));
}

#[test]
#[ignore = "ci: real processes"]
fn a_replaced_program_is_named_in_status_metrics_and_doctor() {
    let dir = tempfile::tempdir().unwrap();
    let installed = dir.path().join("ward");
    symlink(WARD, &installed).unwrap();

    let nodes = Nodes::by(&installed, 1);
    let config = nodes.config(1);
    let metric = || nodes.metric(1, "ward_program_replaced{process=\"node\"}");
    let doctor = || {
        let output = nodes.ward(&["doctor", "--config", config.to_str().unwrap()]);
        String::from_utf8(output.stdout).unwrap()
    };

    assert!(nodes.log(1).lines().next().unwrap().contains(VERSION));
    assert_eq!(metric().as_deref(), Some("0"));
    assert!(doctor().contains("ok    program"));

    std::fs::remove_file(&installed).unwrap();
    std::fs::write(&installed, "the next release").unwrap();

    assert_eq!(metric().as_deref(), Some("1"));
    assert!(doctor().contains("warn  program"));
    let line = format!("version {VERSION}, program file replaced: node-1");
    assert_prints(nodes.ward(&["cluster", "status"]), &[&line]);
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
        testkit::timers::VARIABLE,
        "FAILPOINTS",
    ] {
        assert!(!has(variable), "the program has {variable}");
    }
}
