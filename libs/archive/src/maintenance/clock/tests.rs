//! What is recorded of clocks that are wrong, corrected, or compared late.

use common::time::DAY_MS;

use std::path::Path;

use super::*;

const BOOTED_MS: u64 = 100 * DAY_MS;
const WEEK_MS: i64 = 7 * DAY_MS.cast_signed();

/// Runs a gateway from a second after its boot. Each step has the second at which it ends, the
/// error of the gateway's clock, and whether the KMS answers. Returns the fault at the end.
fn run(dir: &Path, mut second: u64, steps: &[(u64, i64, bool)]) -> Option<i64> {
    let mut comparison = Comparison::default();
    let mut record = Record::default();
    let started_ms = BOOTED_MS + second * 1_000;
    for &(end, error_ms, is_answered) in steps {
        while second < end {
            let now_ms = BOOTED_MS + second * 1_000;
            let changes = comparison.add(Sample {
                boot_ms: second * 1_000,
                wall_ms: now_ms.saturating_add_signed(error_ms),
                cluster_ms: is_answered.then_some(now_ms),
            });
            record.add(changes);
            let uncompared_ms = comparison.has_uncompared().then_some(started_ms);
            record.save(dir, uncompared_ms).unwrap();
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
