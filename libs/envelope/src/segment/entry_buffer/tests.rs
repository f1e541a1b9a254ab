//! The buffer of a commit: when it seals, what it reveals, and which runs a new segment needs.

use std::collections::HashSet;

use super::*;
use crate::segment::{CommitMark, RECORD_BYTES_MAX, RUN_RECORDS_MAX};
use crate::tests::run_fixture::{DeviceKey, FIELDS, V2, items, run_and_records};

const MESSAGE: &[u8] = b"MSH|^~\\&|MONITOR|ICU";
const MARK: Entry<'static> = Entry::Mark(CommitMark { at_ms: 4 });

fn has_plaintext(bytes: &[u8]) -> bool {
    bytes.windows(MESSAGE.len()).any(|it| it == MESSAGE)
}

#[test]
fn equal_messages_get_rising_numbers_and_different_nonces() {
    let key = DeviceKey::new("mon-1");
    let messages = vec![MESSAGE; 8 * WAITING_MAX];
    let bytes = key.seal(0, &messages);
    assert!(!has_plaintext(&bytes));
    assert_eq!(key.open(&bytes).unwrap(), messages);

    let (_, records) = run_and_records(&bytes);
    let numbers = records.iter().map(|record| record.number as usize);
    assert!(numbers.eq(1..=messages.len()));
    let nonces: HashSet<_> = records.iter().map(|it| &it.sealed[..NONCE_BYTES]).collect();
    assert_eq!(nonces.len(), messages.len());
}

#[test]
fn the_time_changes_the_last_six_bytes_of_a_nonce() {
    let nonce = nonce([0x11; NONCE_BYTES], 0x0102_0304_0506);
    assert_eq!(hex::encode(nonce), "111111111111101312151417");
}

#[test]
fn sealed_bytes_never_change() {
    let mut run = DeviceKey::new("mon-1").run(0);
    let mut buffer = EntryBuffer::new(V2);
    buffer.append_record(&mut run, &FIELDS, MESSAGE);
    let length = buffer.len();
    let first = buffer.sealed().to_vec();
    assert_eq!(first.len(), length);

    buffer.append_record(&mut run, &FIELDS, MESSAGE);
    assert!(buffer.sealed().starts_with(&first));
    assert_eq!(buffer.len(), length + MESSAGE.len() + 72);
}

#[test]
fn no_record_waits_while_the_buffer_grows() {
    type Append<'a> = &'a dyn Fn(&mut EntryBuffer, &mut RunSealer);

    let key = DeviceKey::new("mon-1");
    let appends: [Append<'_>; 3] = [
        &|buffer, _| buffer.append(&MARK),
        &|buffer, run| buffer.append_record(run, &FIELDS, b"next"),
        &|buffer, _| buffer.append_record(&mut key.run(1), &FIELDS, b"next"),
    ];
    for append in appends {
        // The capacity ends at each byte of the appended entries, and then after them.
        for spare_bytes in 0..400 {
            let mut run = key.run(0);
            let mut buffer = EntryBuffer::new(V2);
            buffer.append_record(&mut run, &FIELDS, MESSAGE);
            buffer.bytes.shrink_to_fit();
            buffer.bytes.reserve_exact(spare_bytes);
            let capacity = buffer.bytes.capacity();

            append(&mut buffer, &mut run);
            let has_grown = buffer.bytes.capacity() > capacity;
            assert_eq!(has_plaintext(&buffer.bytes), !has_grown, "{spare_bytes}");
        }
    }
}

#[test]
fn a_caller_that_writes_itself_sees_no_plaintext_and_can_undo() {
    let mut buffer = EntryBuffer::new(V2);
    buffer.append_record(&mut DeviceKey::new("mon-1").run(0), &FIELDS, MESSAGE);
    for (accepts, entries) in [(false, 2), (true, 3)] {
        let is_appended = buffer.append_with(|out| {
            assert!(!has_plaintext(out));
            append_entry(V2, &MARK, out);
            accepts
        });
        assert_eq!(is_appended, accepts);
        assert_eq!(items(buffer.sealed()).len(), entries);
    }
}

#[test]
fn the_key_of_an_ended_run_is_dropped_once_its_records_are_sealed() {
    let key = DeviceKey::new("mon-1");
    let mut run = key.run(0);
    let run_key = Arc::downgrade(&run.key);
    let mut buffer = EntryBuffer::new(V2);
    buffer.append_record(&mut run, &FIELDS, MESSAGE);
    drop(run);

    assert_eq!(key.open(buffer.sealed()).unwrap(), [MESSAGE]);
    assert_eq!(run_key.strong_count(), 0);
}

#[test]
fn blocks_open_in_a_new_segment_after_their_earlier_runs() {
    let key = DeviceKey::new("mon-1");
    let mut continued = key.run(0);
    let mut buffer = EntryBuffer::new(V2);
    buffer.append_record(&mut continued, &FIELDS, MESSAGE);
    buffer.append_record(&mut key.run(1), &FIELDS, MESSAGE);
    let first = Arc::new(buffer.take_block(b"padding".to_vec()));
    assert_eq!(EntryBlock::join(&[Arc::clone(&first)]), first.entries());
    assert!(buffer.is_empty());

    let mut new = key.run(2);
    let blocks = [(); 2].map(|()| {
        buffer.append_record(&mut continued, &FIELDS, b"old");
        buffer.append_record(&mut new, &FIELDS, b"new");
        assert!(buffer.earlier_runs().starts_with(&continued.entry));
        Arc::new(buffer.take_block(Vec::new()))
    });
    drop(continued);
    assert!(key.open(blocks[0].entries()).is_err());

    let moved = EntryBlock::join(&blocks);
    assert_eq!(
        items(&moved).len(),
        6,
        "each run once, but not the idle one"
    );
    assert_eq!(key.open(&moved).unwrap(), [b"old", b"new", b"old", b"new"]);
}

#[test]
fn a_run_is_full_after_its_last_number() {
    let key = DeviceKey::new("mon-1");
    let mut run = key.run(0);
    let mut buffer = EntryBuffer::new(V2);
    buffer.append_record(&mut run, &FIELDS, MESSAGE);
    run.records = RUN_RECORDS_MAX - 1;
    assert!(!run.is_full());

    buffer.append_record(&mut run, &FIELDS, MESSAGE);
    assert!(run.is_full());
    assert_eq!(key.open(buffer.sealed()).unwrap(), [MESSAGE; 2]);
}

#[test]
#[should_panic(expected = "number")]
fn a_full_run_takes_no_record() {
    let mut run = DeviceKey::new("mon-1").run(0);
    run.records = RUN_RECORDS_MAX;
    EntryBuffer::new(V2).append_record(&mut run, &FIELDS, MESSAGE);
}

#[test]
#[should_panic(expected = "length")]
fn a_long_message_is_no_record() {
    DeviceKey::new("mon-1").seal(0, &[&[0; RECORD_BYTES_MAX + 1]]);
}

#[test]
#[should_panic(expected = "format 1 has no runs")]
fn format_1_takes_no_record() {
    let mut run = DeviceKey::new("mon-1").run(0);
    EntryBuffer::new(SegmentFormat::V1).append_record(&mut run, &FIELDS, MESSAGE);
}

#[test]
fn a_time_beyond_48_bits_is_clamped() {
    let key = DeviceKey::new("mon-1");
    let fields = RecordFields {
        at_ms: 1 << 48,
        ..FIELDS
    };
    let mut buffer = EntryBuffer::new(V2);
    buffer.append_record(&mut key.run(0), &fields, MESSAGE);

    assert_eq!(key.open(buffer.sealed()).unwrap(), [MESSAGE]);
    let (_, records) = run_and_records(buffer.sealed());
    assert_eq!(records[0].fields.at_ms, (1 << 48) - 1);
}
