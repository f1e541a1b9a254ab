//! The check *keys, records*, on the steps of former faults and on a fixed seed.

use std::fs;

use cluster_harness::scenario::sequences::{self, Step, Topic};

use super::check;

const FORMER_LOSSES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sequences/keys/losses.txt");

#[test]
#[ignore = "ci: needs root"]
fn the_steps_of_former_losses_lose_nothing() {
    let steps = Step::parse_all(&fs::read_to_string(FORMER_LOSSES).unwrap()).unwrap();

    check(Topic::Keys, "losses.txt", |setup| {
        sequences::replay(setup, &steps, &|_| {})
    });
}

#[test]
#[ignore = "ci: needs root"]
fn a_fixed_seed_loses_no_key_and_no_record() {
    let Some(report) = check(Topic::Keys, "seed 1", |setup| {
        sequences::generate(setup, Topic::Keys, 1, 25, &|_| {})
    }) else {
        return;
    };

    let opened = report.opened;
    assert!(opened.rows > 0, "{opened}");
    assert!(opened.secret_versions > 0, "{opened}");
    assert!(opened.messages > 0, "{opened}");
}
