//! Each record counts once, and numbers that are missing or used again are reported.

use collector_api::event::EventKind;

use super::*;

#[test]
fn a_repeated_record_counts_once_also_after_a_restart() {
    let mut site = Site::new();
    let first = counted(1, START_MS, 3);
    let second = counted(2, START_MS, 4);
    let tally = site.report("edge-1", &[first.clone(), first.clone()]);
    assert_eq!((tally.stored, tally.repeated), (1, 1));
    let mut site = site.restart();
    let tally = site.report("edge-1", &[first, second]);
    assert_eq!((tally.stored, tally.repeated), (1, 1));
    assert_eq!(site.flows(), [(START_MS, 7)]);
    assert_eq!(site.events(EventKind::LogRestored), []);
}

#[test]
fn missing_numbers_are_named_and_counted_as_lost() {
    let mut site = Site::new();
    site.report(
        "edge-1",
        &[counted(1, START_MS, 1), counted(5, START_MS, 1)],
    );
    let gaps = site.events(EventKind::SequenceGap);
    let gaps: Vec<_> = gaps.iter().map(|it| (&*it.before, &*it.after)).collect();
    assert_eq!(gaps, [("2", "4")]);
    assert_eq!(site.observations.reporters["edge-1"].lost, 3);
}

#[test]
fn another_record_with_a_known_number_is_stored_and_reported() {
    let mut site = Site::new();
    site.report(
        "edge-1",
        &[counted(1, START_MS, 1), counted(2, START_MS, 1)],
    );
    site.report("edge-1", &[counted(2, START_MS, 10)]);
    assert_eq!(site.flows(), [(START_MS, 12)]);
    assert_eq!(site.events(EventKind::LogRestored).len(), 1);
}

#[test]
fn malformed_records_hold_up_no_other() {
    let mut site = Site::new();
    let sent = vec![
        vec![0xff; 3],
        counted(0, START_MS, 100).encode_to_vec(),
        counted(1, START_MS, 1).encode_to_vec(),
    ];
    let tally = site.report_bytes("edge-1", sent);
    assert_eq!((tally.stored, tally.ignored), (1, 2));
    assert_eq!(site.flows(), [(START_MS, 1)]);
}

#[test]
fn ignored_records_make_one_event_an_hour() {
    let mut site = Site::new();
    for (pause_ms, events) in [(0, 1), (REPEATED_EVENT_MS - 1, 1), (1, 2)] {
        site.now_ms += pause_ms;
        site.report_bytes("edge-1", vec![vec![0xff]]);
        assert_eq!(site.events(EventKind::RecordsIgnored).len(), events);
    }
}

#[test]
fn a_store_that_lacks_acknowledged_records_reports_it_once_and_answers_so_each_time() {
    for (stored, first) in [(vec![], "1"), (vec![counted(1, START_MS, 1)], "2")] {
        let mut site = Site::new();
        site.report("edge-1", &stored);
        site.acknowledged = stored.len() as u64;
        assert_eq!(site.report("edge-1", &[]).store_lost_ms, 0);
        for _ in 0..2 {
            site.acknowledged = 5;
            assert_eq!(site.report("edge-1", &[]).store_lost_ms, START_MS);
            site.now_ms += 1;
            site = site.restart();
        }
        let events = site.events(EventKind::StoreLost);
        let events: Vec<_> = events.iter().map(|it| (&*it.before, &*it.after)).collect();
        assert_eq!(events, [(first, "5")]);
    }
}

#[test]
fn a_copy_of_a_gateway_is_no_loss_of_the_store() {
    let mut site = Site::new();
    site.report(
        "edge-1",
        &[counted(5, START_MS, 1), counted(2, START_MS, 1)],
    );
    site.acknowledged = 5;
    assert_eq!(site.report("edge-1", &[]).store_lost_ms, 0);
}
