//! The checks *plain text* and *care* at a box, on the steps of former faults and on a fixed seed.

use cluster_harness::scenario::sequences::{self, Step, Topic};

use super::check;

const FORMER_LEAKS: &str = include_str!("../../../sequences/inline/leaks.txt");

#[test]
#[ignore = "ci: needs root"]
fn the_steps_of_former_leaks_expose_no_name() {
    let steps = Step::parse_all(FORMER_LEAKS).unwrap();
    let Some(report) = check(Topic::Traffic, "leaks.txt", |setup| {
        sequences::replay(setup, &steps, &|_| {})
    }) else {
        return;
    };

    for record in &report.records {
        assert!(record.is_done, "{}: {}", record.step, record.output);
    }

    let evidence = report.plain_text;
    assert!(evidence.unrouted_streams > 0, "{evidence}");
    assert!(evidence.protected_verdicts > 0, "{evidence}");
}

#[test]
#[ignore = "ci: needs root"]
fn a_fixed_seed_with_a_box_exposes_no_name() {
    let Some(report) = check(Topic::Traffic, "seed 1", |setup| {
        sequences::generate(setup, Topic::Traffic, 1, 15, &|_| {})
    }) else {
        return;
    };

    assert!(
        report.plain_text.routed_streams > 0,
        "{}",
        report.plain_text
    );
}
