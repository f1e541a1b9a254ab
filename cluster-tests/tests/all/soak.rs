//! The soak for one second. `just scenario soak` runs it for two hours.

use std::fs;
use std::time::Duration;

use cluster_harness::scenario::soak::{self, Growth, Workload};

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");
const TIME: Duration = Duration::from_secs(1);

#[test]
#[ignore = "ci: real processes"]
fn a_short_soak_loses_nothing_and_reports_growth_as_unknown() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let out = dir.path().join("out");
    let report = soak::run(WARD.as_ref(), dir.path(), Workload::Mixed, TIME, &out);
    assert!(
        report.problems.is_empty() && report.messages >= 4,
        "{report}"
    );
    assert_eq!(report.growth(), Growth::Unknown);
    let read = |name: &str| fs::read_to_string(out.join(name)).expect("it was written");
    let samples = read("samples.csv");
    let plot = read("memory_mib.svg");
    for process in ["node-1", "node-2", "node-3", "edge", "core", "collector"] {
        assert!(
            samples.contains(&format!(",descriptors,{process},")),
            "{process}"
        );
        assert!(
            plot.contains(&format!("{process}: memory_mib")),
            "{process}"
        );
    }
    assert!(samples.contains(",p99_ms,root-key-rotation,"), "{samples}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_constant_soak_samples_every_kind_of_process() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let out = dir.path().join("out");
    let report = soak::run(WARD.as_ref(), dir.path(), Workload::Constant, TIME, &out);
    assert!(report.problems.is_empty(), "{report}");

    let samples = fs::read_to_string(out.join("samples.csv")).expect("it was written");
    for process in "node-1 node-2 node-3 edge core collector agent console up".split(' ') {
        let series = format!(",anonymous_mib,{process},");
        assert!(samples.contains(&series), "{process}");
    }
    assert!(!samples.contains("rotation"), "{samples}");
}
