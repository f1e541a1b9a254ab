//! ASTM E1381: sessions are one object in each direction, whatever happens on the way.

use std::time::Duration;

use super::super::*;
use super::{Talk, check, cut_all, observer};

/// A frame with its checksum, as the standard makes it.
fn frame(number: u8, text: &str, last: u8) -> Vec<u8> {
    let summed = [&[b'0' + number % 8], text.as_bytes(), &[last]].concat();
    let sum = summed
        .iter()
        .fold(0_u8, |sum, byte| sum.wrapping_add(*byte));
    [&[STX], &summed[..], format!("{sum:02X}\r\n").as_bytes()].concat()
}

/// A result in so many frames.
fn frames(count: u8) -> Vec<Vec<u8>> {
    let text = |number| format!("R|{number}|^^^GLU|5.4|mmol/L\r");
    (1..=count)
        .map(|number| frame(number, &text(number), ETX))
        .collect()
}

#[test]
fn a_frame_of_a_real_analyser_is_valid() {
    let frame = b"\x025R|2|^^^1.0000+950+1.0|15|||^5^||V||34001637|20080516153540|\
        20080516153602|34001637\r\x033D\r\n";
    let before: Vec<u8> = frames(4).concat();
    let session = [b"\x05", &before[..], frame, b"\x04"].concat();
    let expected = [(&session[..], "whole ENQ")];
    let talk = check(Protocol::Astm, &[(0, &session)], [&expected, &[]]);
    assert_eq!(talk.anomalies()[0], Anomalies::default());
}

#[test]
fn a_session_is_one_object_in_each_direction() {
    let frames = frames(10);
    let mut parts: Vec<(usize, &[u8])> = vec![(0, b"\x05"), (1, b"\x06")];
    for frame in &frames {
        parts.extend([(0, &frame[..]), (1, b"\x06")]);
    }
    parts.push((0, b"\x04"));
    let session = [b"\x05", &frames.concat()[..], b"\x04"].concat();
    let answers = [ACK; 11];
    let twice = [&parts[..], &parts].concat();
    let talk = check(
        Protocol::Astm,
        &twice,
        [
            &[(&session, "whole ENQ"), (&session, "whole ENQ")],
            &[(&answers, "whole ACK"), (&answers, "whole ACK")],
        ],
    );
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

// Mutation: `Sessions` only knows whether one is open, which is so again behind the next ENQ.
#[test]
fn the_answers_of_two_sessions_are_two_objects_however_close_those_are() {
    let session = &b"\x05\x04"[..];
    let next = &b"\x05"[..];
    let parts = [(0, next), (1, b"\x06"), (0, b"\x04\x05"), (1, b"\x06")];
    let expected: [&[(&[u8], &str)]; 2] = [
        &[(session, "whole ENQ"), (next, "open ENQ")],
        &[(b"\x06", "whole ACK"), (b"\x06", "open ACK")],
    ];
    check(Protocol::Astm, &parts, expected);
}

#[test]
fn a_host_sends_its_query_in_a_session_of_its_own() {
    let query = [b"\x05", &frame(1, "Q|1|^4711||ALL\r", ETX)[..], b"\x04"].concat();
    let parts = [
        (1, &query[..6]),
        (0, b"\x06"),
        (1, &query[6..]),
        (0, b"\x05"),
    ];
    let expected: [&[(&[u8], &str)]; 2] = [
        &[(b"\x06", "whole ACK"), (b"\x05", "open ENQ")],
        &[(&query, "whole ENQ")],
    ];
    check(Protocol::Astm, &parts, expected);
}

#[test]
fn a_frame_that_is_damaged_or_broken_off_is_counted_and_comes_again() {
    let good = frame(1, "R|1\r", ETB);
    let mut damaged = good.clone();
    damaged[3] ^= 1;
    let missing = frame(3, "R|2\r", ETX);
    for (odd, count) in [
        (&damaged[..], 1),
        (&good[..4], 1),
        (&missing, 1),
        (&good, 0),
    ] {
        // What follows a frame that is left out is odd as well.
        let last = frame(if odd == missing { 4 } else { 1 }, "R|1\r", ETX);
        let session = [b"\x05", odd, &last, b"\x04"].concat();
        let parts = [(0, &session[..])];
        let talk = check(Protocol::Astm, &parts, [&[(&session, "whole ENQ")], &[]]);
        let Anomalies {
            framing, degraded, ..
        } = talk.anomalies()[0];
        assert_eq!((framing, degraded), (count, 0), "{odd:?}");
    }
}

#[test]
fn where_both_bid_the_one_that_yields_answers() {
    let frame = frame(1, "R|1\r", ETX);
    let talk = check(
        Protocol::Astm,
        &[
            (0, b"\x05"),
            (1, b"\x05"),
            (0, b"\x05"),
            (1, b"\x06"),
            (0, &frame),
            (1, b"\x06"),
            (0, b"\x04"),
        ],
        [
            &[(&[b"\x05\x05", &frame[..], b"\x04"].concat(), "whole ENQ")],
            &[(b"\x05\x06\x06", "whole ENQ")],
        ],
    );
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn a_session_without_eot_ends_after_the_silence_that_the_standard_allows() {
    let frame = frame(1, "R|1\r", ETX);
    let parts = [(0, &b"\x05"[..]), (1, b"\x06"), (0, &frame), (1, b"\x06")];
    let mut talk = Talk::of(Protocol::Astm, &parts, &[usize::MAX]);
    for observer in &talk.observers {
        assert_eq!(observer.idle_timeout(), Some(Duration::from_secs(30)));
    }
    talk.pauses(0);
    assert_eq!(talk.objects(0)[0].1, "part ENQ");
    assert_eq!(
        talk.observers[1].ended_by_other(),
        Some(Completeness::Complete)
    );
    assert_eq!(talk.anomalies()[0].framing, 1);
}

#[test]
fn an_answer_outside_of_any_session_ends_at_once() {
    let talk = Talk::of(Protocol::Astm, &[(1, b"\x15")], &[1]);
    assert_eq!(talk.objects(1)[0].1, "open NAK");
    assert_eq!(talk.observers[1].idle_timeout(), Some(IDLE_TIMEOUT));
}

#[test]
fn records_without_a_session_make_the_stream_opaque_in_the_end() {
    let stray = b"H|\\^&|||LIS\r";
    let session = b"\x05\x04";
    let parts = [(0, &[stray, &session[..]].concat()[..])];
    let expected: [(&[u8], &str); 2] = [(stray, "part"), (session, "whole ENQ")];
    check(Protocol::Astm, &parts, [&expected, &[]]);

    let mut observer = observer(Protocol::Astm);
    for _ in 0..=STRIKES_MAX {
        cut_all(&mut observer, stray, &[usize::MAX]);
        assert_eq!(observer.idle_timeout(), Some(IDLE_TIMEOUT));
        observer.end_idle();
    }
    assert_eq!(observer.anomalies().degraded, 1);
}

/// Analysers send scattergrams in one.
// Mutation: a frame of more than 64 000 bytes is none.
#[test]
fn a_frame_has_any_length() {
    let mut observer = observer(Protocol::Astm);
    let image = frame(1, &"iVBORw0KGgo".repeat(10_000), ETX);
    let session = [b"\x05", &image[..], b"\x04"].concat();
    let objects = cut_all(&mut observer, &session.repeat(2), &[7_000]);
    let whole = (session, Some(Completeness::Complete));
    assert!(objects == [whole.clone(), whole]);
    assert_eq!(observer.anomalies(), Anomalies::default());
}

#[test]
fn a_frame_without_a_checksum_is_followed_by_the_next() {
    let session = b"\x05\x021R|1\r\x03\x022R|2\r\x03\x04";
    let expected = [(&session[..], "whole ENQ")];
    let talk = check(Protocol::Astm, &[(0, session)], [&expected, &[]]);
    assert_eq!(talk.anomalies()[0].framing, 2);
}

/// Some analysers only send STX, text and ETX.
// Mutation: the session belongs to the frames before it.
#[test]
fn a_session_is_found_behind_frames_without_one() {
    let frames = b"\x02D 000101  5.1\x03".repeat(3);
    let session = b"\x05\x021R|1\r\x0328\r\n\x04";
    let stream = [&frames[..], session, session].concat();
    let whole = (&session[..], "whole ENQ");
    let expected = [(&frames[..], "part"), whole, whole];
    check(Protocol::Astm, &[(0, &stream)], [&expected, &[]]);
}

// Mutation: line ends behind a session are an object of their own.
#[test]
fn filler_behind_a_session_belongs_to_it() {
    let session = b"\x05\x04\x04\r\n";
    let expected = [(&session[..], "whole ENQ"), (session, "whole ENQ")];
    let twice = session.repeat(2);
    check(Protocol::Astm, &[(0, &twice)], [&expected, &[]]);
}

#[test]
fn after_lost_bytes_the_next_session_is_found_again() {
    let mut talk = Talk::of(Protocol::Astm, &[(0, b"\x05\x021R"), (1, b"\x06")], &[1]);
    assert_eq!(talk.observers[0].resynchronize(), Completeness::Incomplete);
    assert_eq!(
        talk.observers[1].ended_by_other(),
        Some(Completeness::Complete)
    );
    let objects = cut_all(&mut talk.observers[0], b"5\r\n\x04\x05\x04", &[1]);
    let part = Some(Completeness::Incomplete);
    let whole = Some(Completeness::Complete);
    let expected = [(b"5\r\n\x04".to_vec(), part), (b"\x05\x04".to_vec(), whole)];
    assert_eq!(objects, expected);
    assert_eq!(talk.anomalies()[0], Anomalies::default());
}

// Mutation: `neutral` knows no STX; then each frame behind a pause is a strike, and 16 are too
// many.
#[test]
fn after_lost_bytes_a_slow_session_continues_and_no_error_is_counted() {
    let mut talk = Talk::of(Protocol::Astm, &[(0, b"\x05\x021R")], &[1]);
    talk.loses(0);
    let frames = frames(40);
    for frame in &frames[2..] {
        talk.receive(0, frame, &[1]);
        // Shorter than the timeout of a session.
        if talk.observers[0].idle_timeout() == Some(IDLE_TIMEOUT) {
            talk.pauses(0);
        }
    }
    talk.receive(0, b"\x04\x05\x04", &[1]);
    assert_eq!(talk.anomalies()[0], Anomalies::default());
    let labels: Vec<_> = talk.objects(0).into_iter().map(|it| it.1).collect();
    assert_eq!(labels, ["part ENQ", "part", "part", "whole ENQ"]);
}

const STX: u8 = 0x02;
const ETX: u8 = 0x03;
const ETB: u8 = 0x17;
const ACK: u8 = 0x06;

pub(super) const PARTS: &[&[u8]] = &[
    b"\x05",
    b"\x06",
    b"\x15",
    b"\x04",
    b"\x021R|1\r\x0328\r\n",
    b"\x05\x021R|1\r\x1728\r\n\x022R|2\r\x0300\r\n\x04",
];
