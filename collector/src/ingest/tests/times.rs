//! Gateways whose clocks are wrong, or were.

use collector_api::event::EventKind;
use collector_api::v1::Refused;

use super::*;

#[test]
fn the_times_of_a_wrong_clock_are_corrected_and_that_is_reported_once() {
    for offset_ms in [5 * HOUR_MS.cast_signed(), -400 * DAY_MS.cast_signed()] {
        let mut site = Site::new();
        site.offset_ms = offset_ms;
        let time_ms = START_MS - HOUR_MS / 2;
        let sent = counted(1, time_ms.saturating_add_signed(offset_ms), 1);
        site.report("edge-1", &[sent]);
        site.report("edge-1", &[]);
        assert_eq!(site.pump().last_seen_ms, time_ms);
        assert_eq!(site.flows(), [(START_MS - HOUR_MS, 1)]);
        assert_eq!(site.events(EventKind::ClockWrong).len(), 1);
    }
}

#[test]
fn a_record_from_before_the_clock_was_set_gets_the_time_of_the_next() {
    let mut site = Site::new();
    let set_ms = START_MS - HOUR_MS;
    site.report("edge-1", &[seen(1, 1_000, ""), seen(2, set_ms, "")]);
    assert_eq!(site.pump().first_seen_ms, set_ms);
    assert_eq!(site.events(EventKind::ClockWrong), []);
}

#[test]
fn no_device_is_seen_in_the_future() {
    let mut site = Site::new();
    site.report(
        "edge-1",
        &[seen(1, u64::MAX, ""), seen(2, START_MS + 1_000, "")],
    );
    assert_eq!(site.pump().last_seen_ms, START_MS);
}

#[test]
fn only_a_long_pause_of_the_reports_is_an_outage() {
    let mut site = Site::new();
    for (pause_ms, is_outage) in [(0, false), (OUTAGE_MS, false), (OUTAGE_MS + 1, true)] {
        site.now_ms += pause_ms;
        site.report("edge-1", &[]);
        let resumed_ms = site.observations.reporters["edge-1"].resumed_ms;
        assert_eq!(resumed_ms == site.now_ms, is_outage, "after {pause_ms} ms");
    }
}

#[test]
fn times_of_a_collector_that_was_ahead_do_not_hide_later_ones() {
    let mut site = Site::new();
    let ahead_ms = START_MS + 400 * DAY_MS;
    site.now_ms = ahead_ms;
    site.report("edge-1", &[seen(1, ahead_ms, "")]);
    assert!(!site.observations.reporters["edge-1"].is_reporting(START_MS));
    site.now_ms = START_MS;
    site.report("edge-1", &[seen(2, START_MS, "")]);
    assert_eq!(site.pump().last_seen_ms, START_MS);
    assert!(site.pump().active_hours.iter().eq([START_MS / HOUR_MS]));
    assert_eq!(site.observations.reporters["edge-1"].resumed_ms, START_MS);
}

#[test]
fn a_clock_that_is_set_back_neither_renews_a_refusal_nor_ends_or_hides_one() {
    let refused = |sequence, time_ms| Record {
        device_id: "pump-1".to_owned(),
        ..record(sequence, time_ms, Content::Refused(Refused::default()))
    };
    let refused_ms = |site: &Site| site.pump().last_refusal.as_ref().map(|event| event.time_ms);
    let ahead_ms = START_MS + DAY_MS;
    let ended = [refused(1, ahead_ms - 9_000), seen(2, ahead_ms, "")];
    let open = [seen(1, ahead_ms - 9_000, ""), refused(2, ahead_ms)];
    for (records, expected) in [(ended, None), (open, Some(START_MS))] {
        let mut site = Site::new();
        site.now_ms = ahead_ms;
        site.report("edge-1", &records);
        site.now_ms = START_MS;
        site.report("edge-1", &[seen(3, START_MS, "")]);
        assert_eq!(refused_ms(&site), expected);
        site.now_ms += 1_000;
        site.report("edge-1", &[refused(4, START_MS + 1_000)]);
        assert_eq!(refused_ms(&site), Some(START_MS + 1_000));
    }
}
