//! What is recorded of clocks that are wrong, corrected, or compared late.

use std::path::Path;

use common::time::DAY_MS;

use super::*;

const BOOTED_MS: u64 = 100 * DAY_MS;
const WEEK_MS: i64 = 7 * DAY_MS.cast_signed();

/// Runs a gateway from a second after its boot. Each step has the second at which it ends, the
/// error of the gateway's clock, and whether the KMS answers. Returns the fault at the end.
fn run(dir: &Path, second: u64, steps: &[(u64, i64, bool)]) -> Option<i64> {
    run_with(Record::new(None), Some(dir), second, steps)
}

fn run_with(
    mut record: Record,
    archive: Option<&Path>,
    mut second: u64,
    steps: &[(u64, i64, bool)],
) -> Option<i64> {
    let mut comparison = Comparison::default();
    let started_ms = BOOTED_MS + second * 1_000;
    for &(end, error_ms, is_answered) in steps {
        while second < end {
            let now_ms = BOOTED_MS + second * 1_000;
            let changes = comparison.add(Sample {
                boot_ms: second * 1_000,
                wall_ms: now_ms.saturating_add_signed(error_ms),
                cluster_ms: is_answered.then_some(now_ms),
            });
            let uncompared_ms = comparison.has_uncompared().then_some(started_ms);
            record.add(changes, uncompared_ms);
            if !record.is_saved() {
                record.save(archive).unwrap();
            }
            second += 2;
        }
    }
    comparison.wrong_by_ms()
}

/// The times are seconds after the boot. An offset that is not known is 0.
fn recorded(dir: &Path) -> Vec<(u64, Option<u64>, i64)> {
    let second = |time_ms: u64| (time_ms - BOOTED_MS) / 1_000;
    let all = ClockOffset::read_all(dir).unwrap().into_iter();
    let offset = |line: ClockOffset| line.offset_ms.unwrap_or(0);
    all.map(|it| (second(it.from_ms), it.to_ms.map(second), offset(it)))
        .collect()
}

#[test]
fn a_small_or_brief_offset_leaves_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let steps = [(110, 0, true), (114, WEEK_MS, true), (130, 240_000, true)];

    assert_eq!(run(dir.path(), 100, &steps), None);
    assert!(!dir.path().join(CLOCK_OFFSETS).exists());
}

#[test]
fn an_offset_outlasts_restarts_and_ends_with_its_correction() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();

    assert_eq!(run(dir, 100, &[(110, -WEEK_MS, true)]), Some(-WEEK_MS));
    assert_eq!(run(dir, 200, &[(210, -WEEK_MS, true)]), Some(-WEEK_MS));
    assert_eq!(recorded(dir), [(40, None, -WEEK_MS)]);

    assert_eq!(run(dir, 300, &[(310, 0, true)]), None);
    assert_eq!(recorded(dir), [(40, Some(300), -WEEK_MS)]);
}

#[test]
fn offsets_while_the_kms_was_away_are_recorded_at_its_next_answer() {
    let dir = tempfile::tempdir().unwrap();
    let steps = [
        (110, 0, true),
        (200, WEEK_MS, false),
        (300, -WEEK_MS, false),
        (310, 0, true),
    ];

    assert_eq!(run(dir.path(), 100, &steps), None);
    assert_eq!(
        recorded(dir.path()),
        [(108, Some(200), WEEK_MS), (198, Some(300), -WEEK_MS)]
    );
}

#[test]
fn a_run_that_never_reached_the_kms_leaves_a_period_without_an_offset() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();

    run(dir, 100, &[(110, 0, false), (120, 0, true)]);
    assert!(!dir.join(CLOCK_OFFSETS).exists());

    run(dir, 200, &[(210, -WEEK_MS, false)]);
    assert_eq!(recorded(dir), [(200, None, 0)]);

    run(dir, 300, &[(310, 0, false), (320, 0, true)]);
    assert_eq!(recorded(dir), [(200, Some(300), 0)]);
}

#[test]
fn runs_without_the_archive_leave_their_periods_to_the_next() {
    let dir = tempfile::tempdir().unwrap();
    let state = tempfile::tempdir().unwrap();
    let record = || Record::new(Some(state.path().to_owned()));

    run_with(record(), None, 100, &[(110, -WEEK_MS, false)]);
    run_with(record(), None, 200, &[(210, WEEK_MS, true)]);
    run_with(record(), Some(dir.path()), 300, &[(310, 0, true)]);

    let expected = [(100, Some(200), 0), (140, Some(300), WEEK_MS)];
    assert_eq!(recorded(dir.path()), expected);
    assert!(!state.path().join(CLOCK_OFFSETS).exists());
}

#[test]
fn an_adoption_ends_the_periods_of_the_lost_core() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), 100, &[(110, 0, false)]);

    record::end_periods(dir.path(), BOOTED_MS + 500_000).unwrap();
    assert_eq!(recorded(dir.path()), [(100, Some(500), 0)]);
}
