//! The check *access*, on the steps of former faults and on a fixed seed.

use cluster_harness::scenario::sequences::{self, Report, Step, Topic};

use super::check;

#[test]
#[ignore = "ci: needs root"]
fn ward_up_starts_without_its_first_operator() {
    if let Some(report) = replay(include_str!("../../../sequences/access/up.txt")) {
        assert_eq!(refused(&report), [""; 0]);
    }
}

#[test]
#[ignore = "ci: needs root"]
fn of_changes_in_the_staff_only_the_lockout_is_refused() {
    if let Some(report) = replay(include_str!("../../../sequences/access/staff.txt")) {
        let lockout = "identity revoke operator:bob";
        let paused = format!("{lockout} --pause approved");
        assert_eq!(refused(&report), [paused.as_str(), lockout]);
        assert!(report.attempts.approvals > 0, "{}", report.attempts);
    }
}

#[test]
#[ignore = "ci: needs root"]
fn a_device_is_served_while_the_kms_is_away_or_sealed() {
    if let Some(report) = replay(include_str!("../../../sequences/access/offline.txt")) {
        assert_eq!(refused(&report), [""; 0]);
        assert_eq!(report.attempts.messages, report.records.len());
    }
}

#[test]
#[ignore = "ci: needs root"]
fn ward_up_serves_a_device_when_it_starts_sealed() {
    if let Some(report) = replay(include_str!("../../../sequences/access/up-sealed.txt")) {
        assert_eq!(refused(&report), [""; 0]);
    }
}

#[test]
#[ignore = "ci: needs root"]
fn a_fixed_seed_locks_nobody_out() {
    let Some(report) = check(Topic::Access, &format!("seed {SEED}"), |setup| {
        sequences::generate(setup, Topic::Access, SEED, 7, &|_| {})
    }) else {
        return;
    };

    let attempts = report.attempts;
    assert!(attempts.messages > 0, "{attempts}");
    assert!(attempts.admissions > 0, "{attempts}");
}

fn replay(list: &str) -> Option<Report> {
    let steps = Step::parse_all(list).unwrap();

    check(Topic::Access, "the list", |setup| {
        sequences::replay(setup, &steps, &|_| {})
    })
}

fn refused(report: &Report) -> Vec<String> {
    let records = report.records.iter().filter(|record| !record.is_done);

    records.map(|record| record.step.to_string()).collect()
}

const SEED: u64 = 201;
