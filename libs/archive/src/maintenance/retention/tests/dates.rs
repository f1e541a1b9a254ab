//! How old a segment is: as old as the ends of its objects, also where a clock was wrong.

use envelope::id::{FlowId, ObjectId, SegmentId};
use envelope::segment::{DeviceShare, OpenObject, Summary};

use super::series::scanner_segment;
use super::*;
use crate::maintenance::retention::catalog::SegmentCatalog;

/// Midnight, some years after there was an archive.
const BEGIN_MS: u64 = 1_798_761_600_000;

/// A segment of `mon-1`, written from one day to another. `open` are the objects that continue
/// behind it, each with whether there is anything of it in here.
fn written(from_day: u64, to_day: u64, open: &[(u8, bool)]) -> Summary {
    let continues = |(object, grows): &(u8, bool)| OpenObject {
        object: ObjectId::from_bytes([*object; 16]),
        flow: FlowId::from_bytes([*object; 16]),
        device: 0,
        bytes: u64::from(*grows),
    };
    Summary {
        segment_id: SegmentId::random(),
        segment_bytes: 1,
        begun_ms: BEGIN_MS + from_day * DAY_MS,
        last_ms: BEGIN_MS + to_day * DAY_MS,
        root: [0; 32],
        devices: vec![DeviceShare {
            device: "mon-1".into(),
            objects: 1,
            bytes: 1,
        }],
        open: open.iter().map(continues).collect(),
    }
}

/// A catalog of these segments, numbered from 1 on, where `mon-1` expires after ten days.
fn catalog(segments: &[Summary]) -> SegmentCatalog {
    let mut catalog = SegmentCatalog::default();
    let rules = expire_after_days(&[("mon-1", 10)]);
    for (sequence, summary) in (1..).zip(segments) {
        catalog.add(sequence, 1, Some(summary), &rules);
    }
    catalog
}

fn expired(catalog: &SegmentCatalog, day: u64) -> Vec<u64> {
    catalog.expired(&ClockReading::at(BEGIN_MS + day * DAY_MS))
}

// Mutation: a segment with an unfinished object waits until the next one expires.
#[test]
fn segments_expire_although_some_object_is_always_open() {
    let day = |day: u8| written(day.into(), u64::from(day) + 1, &[(day, true)]);
    let catalog = catalog(&(0..20).map(day).collect::<Vec<_>>());
    assert!(expired(&catalog, 11).is_empty());
    assert_eq!(expired(&catalog, 12), [1], "its object ended on day 2");
    assert_eq!(expired(&catalog, 20), (1..=9).collect::<Vec<_>>());
}

// Mutation: a segment is dated by the next one, and the object loses its beginning.
#[test]
fn an_object_over_many_segments_keeps_its_beginning_until_its_end_expires() {
    let mut segments: Vec<_> = (0..8)
        .map(|day| written(day, day + 1, &[(1, true)]))
        .collect();
    let growing = catalog(&segments);
    assert!(expired(&growing, 1_000).is_empty(), "its end is to come");
    segments.push(written(8, 9, &[]));
    segments.push(written(9, 10, &[]));
    let ended = catalog(&segments);
    assert!(expired(&ended, 18).is_empty());
    assert_eq!(expired(&ended, 19), (1..=9).collect::<Vec<_>>());
}

#[test]
fn an_unfinished_message_of_an_idle_connection_delays_no_deletion() {
    let mut segments = vec![written(0, 1, &[(1, true)])];
    segments.extend((1..30).map(|day| written(day, day + 1, &[(1, false)])));
    let mut idle = catalog(&segments);
    assert_eq!(expired(&idle, 30), (1..=20).collect::<Vec<_>>());
    for sequence in 1..=20 {
        idle.remove(sequence, &segments[sequence as usize - 1]);
    }
    // Its end comes too late to be read, and retains nothing.
    let rules = expire_after_days(&[("mon-1", 10)]);
    idle.add(31, 1, Some(&written(30, 31, &[])), &rules);
    assert_eq!(expired(&idle, 31), [21]);
}

// Mutation: a segment goes only where the next one is there.
#[test]
fn a_released_segment_is_deleted_also_when_the_next_one_is_deleted_already() {
    let segments = [
        written(0, 1, &[(1, true)]),
        written(1, 2, &[]),
        written(2, 30, &[]),
    ];
    let mut catalog = catalog(&segments);
    catalog.remove(2, &segments[1]);
    assert_eq!(expired(&catalog, 13), [1]);
}

// Mutation: a segment is as old as its own date.
#[test]
fn a_segment_with_a_wrong_date_is_as_old_as_the_next_one() {
    let mut before_there_was_one = written(0, 0, &[]);
    (before_there_was_one.begun_ms, before_there_was_one.last_ms) = (0, 1_000);
    let segments = [
        before_there_was_one,
        written(5, 6, &[]),
        written(1, 2, &[]),
        written(900, 901, &[]),
        written(8, 9, &[]),
    ];
    let all = catalog(&segments);
    assert!(expired(&all, 14).is_empty());
    assert_eq!(
        expired(&all, 15),
        [1],
        "as old as the beginning of the next"
    );
    assert_eq!(expired(&all, 16), [1, 2]);
    assert_eq!(expired(&all, 18), [1, 2, 3, 4], "set back, and set ahead");
    assert_eq!(expired(&all, 19), [1, 2, 3, 4, 5]);
    let unknown = catalog(&segments[..1]);
    assert!(expired(&unknown, 100_000).is_empty(), "nobody knows yet");
}

/// Adds the first segment of another series, which expires after ten days too.
fn add_to_other_series(catalog: &mut SegmentCatalog, summary: &Summary) {
    let rules = expire_after_days(&[("mon-1", 10)]);
    catalog.add(scanner_segment(1), 1, Some(summary), &rules);
}

// Mutation: all segments are dated in the order of their numbers.
#[test]
fn older_dates_in_a_higher_series_are_no_wrong_clock() {
    let mut catalog = catalog(&[written(20, 21, &[])]);
    add_to_other_series(&mut catalog, &written(0, 1, &[]));
    assert_eq!(expired(&catalog, 22), [scanner_segment(1)]);
}

#[test]
fn a_growing_object_neither_ends_in_another_series_nor_retains_it() {
    let mut catalog = catalog(&[written(0, 1, &[(1, true)])]);
    add_to_other_series(&mut catalog, &written(1, 2, &[]));
    assert_eq!(expired(&catalog, 1_000), [scanner_segment(1)]);
}

#[test]
fn confirmed_time_retains_what_a_clock_that_was_set_back_dated_in_a_new_or_idle_series() {
    // On day 100 the clock is set to day 50, and a day later it is corrected.
    let mut clock = ClockReading::at(BEGIN_MS + 100 * DAY_MS);
    clock.jump(BEGIN_MS + 50 * DAY_MS);
    clock.now_ms += DAY_MS;
    clock.jump(BEGIN_MS + 101 * DAY_MS);

    let mut catalog = catalog(&[written(0, 1, &[]), written(50, 51, &[])]);
    add_to_other_series(&mut catalog, &written(50, 51, &[]));
    let all = [1, 2, scanner_segment(1)];
    assert_eq!(expired(&catalog, 101), all, "the dates alone show nothing");

    clock.now_ms = BEGIN_MS + 110 * DAY_MS;
    assert_eq!(catalog.expired(&clock), [1]);
    assert_eq!(catalog.expired(&clock.if_confirmed()), [1]);

    clock.now_ms += DAY_MS;
    assert_eq!(catalog.expired(&clock), all);
}
