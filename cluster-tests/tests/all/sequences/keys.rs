//! The check *keys, records*, on the steps of former faults and on a fixed seed.

use std::fs;

use cluster_harness::scenario::sequences::{self, Report, Step, Topic};

use super::check;

const LISTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sequences/keys");

/// All checks must hold. `None` if the sequence is skipped.
fn replay(list: &str) -> Option<Report> {
    let text = fs::read_to_string(format!("{LISTS}/{list}")).unwrap();
    let steps = Step::parse_all(&text).unwrap();

    check(Topic::Keys, list, |setup| {
        sequences::replay(setup, &steps, &|_| {})
    })
}

#[test]
#[ignore = "ci: needs root"]
fn the_steps_of_former_losses_lose_nothing() {
    replay("losses.txt");
}

#[test]
#[ignore = "ci: needs root"]
fn a_hold_outlasts_another_case_and_a_lost_or_reverted_host() {
    for list in ["two-cases.txt", "lost-core.txt", "older-copy.txt"] {
        replay(list);
    }
}

#[test]
#[ignore = "ci: needs root"]
fn a_typing_error_a_practice_and_a_replaced_core_lose_nothing() {
    for list in ["shorter-retention.txt", "practice.txt", "replaced-core.txt"] {
        replay(list);
    }
}

#[test]
#[ignore = "ci: needs root"]
fn an_export_says_that_it_lacks_the_messages_of_another_core() {
    if let Some(Report { opened, .. }) = replay("second-core.txt") {
        assert!(opened.partial_exports > 0, "{opened}");
    }
}

#[test]
#[ignore = "ci: needs root"]
fn a_storage_array_gets_its_keys_and_only_a_confirmed_month_erases_one() {
    let Some(report) = replay("kmip.txt") else {
        return;
    };

    let records = report.records.iter();
    let erasures = records.filter(|record| record.step.to_string() == "kmip erase");
    assert_eq!(
        Vec::from_iter(erasures.map(|record| record.is_done)),
        [false, false, true]
    );
    assert!(report.opened.kmip_keys > 0, "{}", report.opened);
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
