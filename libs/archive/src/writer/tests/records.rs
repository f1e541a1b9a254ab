//! Which messages become records in format 2, in which order, and how much space they take.

use std::fs;

use envelope::segment::{
    GapCause, Item, RECORD_BYTES_MAX, index_name, segment_name, side_car_name,
};
use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{FORMAT_2, message, positions, until, wait_until_after};
use crate::reader::{Direction, scan};

const ANSWER: &[u8] = b"\x0bMSH|^~\\&|EHR|H|MON|ICU|20260101||ACK|1|P|2.5\rMSA|AA|1\r\x1c\r";

/// How many runs and records the first segment has.
fn runs_and_records(rig: &TestArchive) -> (usize, usize) {
    let path = rig.path().join(segment_name(1));
    let runs = positions(&path, |item| matches!(item, Item::Run(_)));
    let records = positions(&path, |item| matches!(item, Item::Record(_)));
    (runs.len(), records.len())
}

#[test]
fn flows_share_a_run_unless_their_contexts_differ() {
    let rig = TestArchive::start_in(FORMAT_2);
    for number in 0..3 {
        rig.send("mon-1", Protocol::Hl7, &message(number));
    }
    assert_eq!((runs_and_records(&rig), rig.keys.uses()), ((1, 3), 1));

    rig.send("mon-2", Protocol::Hl7, &message(3));
    rig.send("mon-1", Protocol::Hl7, ANSWER);
    rig.send("mon-1", Protocol::Tcp, b"bytes");
    rig.send("mon-1", Protocol::Udp, b"bytes");
    let mut flow = rig.open(Protocol::Udp);
    flow.taps.to_device.record(b"bytes");
    rig.flush();
    rig.keys.rotate();
    rig.send("mon-1", Protocol::Hl7, &message(4));

    assert_eq!(runs_and_records(&rig), (7, 9));
    assert_eq!(rig.objects()[4].label["message"], "ACK");
    rig.assert_intact();
}

#[test]
fn a_message_is_a_record_up_to_its_limit_whole_or_in_pieces() {
    for (bytes, records) in [(RECORD_BYTES_MAX, 2), (RECORD_BYTES_MAX + 1, 0)] {
        let rig = TestArchive::start_in(FORMAT_2);
        let sent = [&b"\x0b"[..], &vec![b'x'; bytes - 3], b"\x1c\r"].concat();
        let mut flow = rig.open(Protocol::Hl7);

        // The pieces are queued before the first is read, so that no timer comes between them.
        let hung = rig.keys.hang();
        flow.taps.to_service.record(&sent);
        for piece in sent.chunks(5_000) {
            flow.taps.to_service.record(piece);
        }
        drop(hung);
        rig.flush();

        assert_eq!(runs_and_records(&rig).1, records);
        assert_eq!(rig.payloads(), [sent.clone(), sent]);
    }
}

#[test]
fn a_slow_message_becomes_an_object_with_its_labels() {
    let rig = TestArchive::start_in(FORMAT_2);
    let mut flow = rig.open(Protocol::Hl7);
    let sent = message(1);
    let (head, tail) = sent.split_at(sent.len() - 5);

    flow.taps.to_service.record(head);
    rig.flush();
    until("the object's first fragment", || {
        (rig.reader().verify_structure().unwrap().open == 1).then_some(())
    });
    flow.taps.to_service.record(tail);
    rig.flush();

    assert_eq!(rig.payloads(), [sent]);
    assert_eq!(rig.objects()[0].label["message"], "ORU^R01");
}

// Mutation: a record overtakes the buffered message of the other direction.
#[test]
fn the_messages_of_a_flow_are_listed_by_their_first_bytes() {
    let long_answer = [&b"\x0b"[..], &[b'x'; 40_000], b"\x1c\r"].concat();
    for answer in [ANSWER.to_vec(), long_answer] {
        let rig = TestArchive::start_in(FORMAT_2);
        let mut flow = rig.open(Protocol::Hl7);
        let request = message(1);
        let (head, tail) = request.split_at(request.len() - 5);

        flow.taps.to_service.record(head);
        for piece in answer.chunks(30_000) {
            flow.taps.to_device.record(piece);
        }
        flow.taps.to_service.record(tail);
        rig.flush();

        assert_eq!(rig.payloads(), [request, answer]);
    }
}

#[test]
fn messages_that_a_pause_ends_are_records_in_their_order() {
    let rig = TestArchive::start_in(FORMAT_2);
    let mut flow = rig.open(Protocol::Tcp);
    flow.taps.to_device.record(b"poll");
    flow.taps.to_service.record(b"data");

    until("both", || (rig.objects().len() == 2).then_some(()));
    assert_eq!(rig.payloads(), [b"poll", b"data"]);
    assert_eq!(runs_and_records(&rig), (2, 2));
}

// Mutation: the mark of another series passes a buffered message.
#[test]
fn after_a_power_cut_the_gap_includes_a_buffered_message() {
    let mut rig = TestArchive::start_in(FORMAT_2);
    let mut flow = rig.open(Protocol::Hl7);
    flow.taps.to_device.record(ANSWER);
    flow.taps.to_service.record(b"\x0bMSH|half");
    let recorded_ms = sys::clock::wall_ms();
    wait_until_after(recorded_ms);
    rig.send("ct-1", Protocol::Dicom, b"image");

    rig.cut_power();
    rig.restart();
    rig.flush();

    let gap = rig.flow_gaps().remove(0).gap;
    assert_eq!(gap.cause, GapCause::UncleanStop);
    assert_eq!(gap.ranges.map(|range| range.from), [0, ANSWER.len() as u64]);
    assert!(gap.from_ms <= recorded_ms, "{gap:?}");
    rig.assert_intact();
}

#[test]
fn no_record_is_written_before_its_key_is_durable() {
    let rig = TestArchive::start_in(FORMAT_2);
    rig.send("mon-1", Protocol::Hl7, &message(0));
    let syncs = testkit::Syncs::of(&rig.path());
    syncs.fail(".keys");

    let mut flow = rig.open_of("mon-2", Protocol::Hl7);
    flow.taps.to_service.record(&message(1));
    rig.wait_until_stalled();
    assert_eq!(runs_and_records(&rig), (1, 1));

    syncs.mend();
    rig.send("mon-3", Protocol::Hl7, &message(2));
    rig.send("mon-4", Protocol::Hl7, &message(3));
    assert_eq!(rig.payloads(), [0, 1, 2, 3].map(message));
    rig.assert_intact();
}

#[test]
fn an_open_side_car_that_was_cut_is_restored_with_the_next_key() {
    let rig = TestArchive::start_in(FORMAT_2);
    rig.send("mon-1", Protocol::Hl7, &message(0));
    fs::write(rig.path().join(side_car_name(1)), "").unwrap();

    rig.send("mon-2", Protocol::Hl7, &message(1));

    assert_eq!(rig.payloads(), [0, 1].map(message));
}

/// An hour of 500 monitors: one exchange a minute, and three data keys each.
#[test]
fn an_object_takes_at_most_120_bytes_beyond_its_payload() {
    const OBJECTS: usize = 500 * 60 * 2;
    /// In a real hour, each object may have a commit of its own.
    const MARK_BYTES: usize = 11;

    let mut rig = TestArchive::start_in(FORMAT_2);
    let open = |number| rig.open_of(&format!("monitor-{number}"), Protocol::Hl7);
    let mut flows: Vec<_> = (0..500).map(open).collect();
    let request = message(1);
    for _ in 0..3 {
        for flow in &mut flows {
            for _ in 0..20 {
                flow.taps.to_service.record(&request);
                flow.taps.to_device.record(ANSWER);
            }
        }
        rig.flush();
        rig.keys.renew();
    }
    flows.into_iter().for_each(|flow| rig.close(flow));
    rig.stop();

    let index = scan(&rig.path(), 1, None).unwrap().index.unwrap();
    fs::write(rig.path().join(index_name(1)), index).unwrap();
    let files = fs::read_dir(rig.path()).unwrap();
    let stored: u64 = files.map(|it| it.unwrap().metadata().unwrap().len()).sum();
    let payload = OBJECTS / 2 * (request.len() + ANSWER.len());
    let overhead = (stored as usize - payload).div_ceil(OBJECTS) + MARK_BYTES;

    assert_eq!(runs_and_records(&rig), (3_000, OBJECTS));
    assert!(overhead <= 120, "{overhead} bytes");
}

#[test]
fn a_buffered_message_continues_in_the_next_segment() {
    let rig = TestArchive::start_in(FORMAT_2);
    let mut flow = rig.open(Protocol::Hl7);
    let sent = [0, 1].map(message).concat();

    for piece in sent.chunks(40) {
        flow.taps.to_service.record(piece);
        let _other = rig.open_of("mon-2", Protocol::Hl7);
        rig.end_segment();
    }

    assert_eq!(rig.joined(&rig.objects(), Direction::ToService), sent);
    rig.assert_intact();
}
