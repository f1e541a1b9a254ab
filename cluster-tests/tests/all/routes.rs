//! Routes of the cluster on hosts of their own, and an operator's jobs under `ward up`.

use std::path::Path;

use cluster_harness::scenario::{operator_week, outages, routes};
use common::reason::Reason;
use testkit::skip;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

#[test]
#[ignore = "ci: real processes"]
fn imported_routes_cut_no_flow_stay_within_bounds_and_outlive_the_kms() {
    const ROUTES: usize = 12;
    let dir = tempfile::tempdir().expect("a temporary folder");
    let Some(report) = routes::run(Path::new(WARD), dir.path(), ROUTES) else {
        return skip(routes::TOOLS);
    };
    let changes = &report.changes;
    assert_eq!((changes.answered, changes.cut), (ROUTES, 0), "{changes:?}");
    assert!(changes.single.iter().all(Option::is_some), "{changes:?}");
    for attempt in &report.attempts {
        assert!(
            attempt.refusal.is_some() && !attempt.was_obeyed,
            "{attempt:?}"
        );
    }
    assert_eq!(report.gateway_refused, Some(Reason::Denied));
    assert_eq!(report.pending_while_away, ["edge-2"]);
    assert!(report.answered_when_back);
    assert_eq!(report.answered_without_kms, ROUTES);
}

#[test]
#[ignore = "ci: real processes"]
fn every_job_of_an_operator_takes_one_command() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let size = operator_week::Size {
        devices: 10,
        messages: 30,
    };
    let report = operator_week::run(Path::new(WARD), dir.path(), size);
    for step in &report.steps {
        assert!(step.succeeded, "ward {}: {}", step.command, step.output);
    }
    assert_eq!(report.objects, 2 * size.messages);
    assert!(report.replay_is_equal);
}

/// `just scenario outages` has all faults, also those that take half a minute to notice.
#[test]
#[ignore = "ci: real processes"]
fn nothing_calls_a_device_well_that_is_cut_off_and_its_diagnosis_names_the_cause() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let faults = [
        "answer-ar",
        "route-rule",
        "certificate-of-server",
        "collector-frozen",
    ];
    let check = |outcome: outages::Outcome| assert!(outcome.noticed_after.is_some(), "{outcome:?}");
    if outages::run(Path::new(WARD), dir.path(), &faults, check).is_none() {
        skip("outages of a device (install faketime)");
    }
}
