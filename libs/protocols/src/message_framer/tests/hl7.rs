//! HL7 v2 in MLLP, as in the standard and as in the field: where messages end, their labels, and
//! which answers are unexpected.

use super::super::*;
use super::{Part, Talk, check as check_talk, cut_all, observer};
use crate::hl7::OUTSTANDING_MAX;

/// Checks the objects of a stream, shown whole, in odd pieces and one byte at a time.
fn check(stream: &[u8], expected: &[(&[u8], Option<Completeness>)]) {
    for sizes in [&[usize::MAX][..], &[3, 1, 7], &[1]] {
        let objects = cut_all(&mut observer(Protocol::Hl7), stream, sizes);
        let objects: Vec<_> = objects
            .iter()
            .map(|(bytes, end)| (bytes.as_slice(), *end))
            .collect();
        assert_eq!(objects, expected, "in pieces of {sizes:?}");
    }
}

const WHOLE: Option<Completeness> = Some(Completeness::Complete);
const PART: Option<Completeness> = Some(Completeness::Incomplete);

#[test]
fn a_message_ends_at_eb_cr() {
    check(
        b"\x0bMSH|^~\\&|A\rPID|1\r\x1c\r\x0bMSH|B\r\x1c\r",
        &[
            (b"\x0bMSH|^~\\&|A\rPID|1\r\x1c\r", WHOLE),
            (b"\x0bMSH|B\r\x1c\r", WHOLE),
        ],
    );
}

#[test]
fn a_message_that_has_not_ended_stays_open() {
    check(
        b"\x0bMSH|A\r\x1c\r\x0bMSH|",
        &[(b"\x0bMSH|A\r\x1c\r", WHOLE), (b"\x0bMSH|", None)],
    );
    check(b"\x0bMSH|A\r\x1c", &[(b"\x0bMSH|A\r\x1c", None)]);
}

// Mutation: filler behind the last message is an object of its own.
#[test]
fn filler_between_frames_belongs_to_the_message_before() {
    check(
        b"\0\0\x0bA\x1c\r\x0c\0\n\x0bB\x1c\r\n",
        &[
            (b"\0\0\x0bA\x1c\r\x0c\0\n", WHOLE),
            (b"\x0bB\x1c\r\n", WHOLE),
        ],
    );
    check(
        b"\xef\xbb\xbf\x0bA\x1c\r",
        &[(b"\xef\xbb\xbf\x0bA\x1c\r", WHOLE)],
    );
}

/// NULs that only keep a connection open are no message.
// Mutation: each of them is an object after a moment.
#[test]
fn filler_that_comes_alone_waits_for_the_next_message() {
    let first = &b"\x0bA\x1c\r"[..];
    let next = &b"\0\0\0\x0bB\x1c\r"[..];
    let mut talk = Talk::new(Protocol::Hl7);
    for part in [first, b"\0", b"\0", b"\0", &next[3..]] {
        talk.receive(0, part, &[usize::MAX]);
        talk.pauses(0);
    }
    let expected = [(first, "whole".to_owned()), (next, "whole".to_owned())];
    assert_eq!(talk.objects(0), expected);
}

#[test]
fn stray_bytes_are_opaque_up_to_the_next_message() {
    for stray in [
        &b"GET /\r\n"[..],
        b"tail\x0bof a text\x0b",
        b"x\x0b\x0bMS\x0b",
    ] {
        let stream = [stray, b"\x0bMSH|A\x1c\r"].concat();
        check(&stream, &[(stray, PART), (b"\x0bMSH|A\x1c\r", WHOLE)]);
    }
    check(
        b"\x0bA\x1c\rjunk",
        &[(b"\x0bA\x1c\r", WHOLE), (b"junk", None)],
    );
}

#[test]
fn a_message_inside_a_message_cuts_the_first_short() {
    for next in [
        &b"\x0bMSH|B\x1c\r"[..],
        b"\x0bFHS|B\x1c\r",
        b"\x0bBHS|B\x1c\r",
        b"\x0b\xef\xbb\xbf\r\n MSH|B\x1c\r",
    ] {
        let stream = [b"\x0bMSH|A", next].concat();
        check(&stream, &[(b"\x0bMSH|A", PART), (next, WHOLE)]);
    }
}

/// Word writes it for a soft line end, which is then pasted into reports.
// Mutation: SB always begins a message.
#[test]
fn sb_in_a_text_is_text() {
    let soft = b"Dear colleague,\x0b".repeat(2 * STRIKES_MAX as usize);
    let blank = [b"\x0b", &b" ".repeat(40)[..], b"MSH far behind"].concat();
    for text in [&soft[..], b"\x0b", b"\x0b\x0bMS", b"\x0b MSA", &blank] {
        let letter = [b"\x0bMSH|A\rOBX|1|TX|", text, b"\r\x1c\r"].concat();
        let stream = [&letter[..], b"\x0bMSH|B\x1c\r"].concat();
        check(&stream, &[(&letter, WHOLE), (b"\x0bMSH|B\x1c\r", WHOLE)]);
    }
}

#[test]
fn eb_without_cr_is_content_or_an_end_before_the_next_message() {
    check(b"\x0bA\x1cB\x1c\r", &[(b"\x0bA\x1cB\x1c\r", WHOLE)]);
    check(b"\x0bA\x1c\x1c\r", &[(b"\x0bA\x1c\x1c\r", WHOLE)]);
    check(b"\x0bA\x1c\x0bB\x1c\r", &[(b"\x0bA\x1c\x0bB\x1c\r", WHOLE)]);
    check(
        b"\x0bA\x1c\x0bMSH|B\x1c\r",
        &[(b"\x0bA\x1c", WHOLE), (b"\x0bMSH|B\x1c\r", WHOLE)],
    );
}

#[test]
fn silence_ends_everything_but_a_message() {
    let open = |stream: &[u8]| {
        let mut observer = observer(Protocol::Hl7);
        cut_all(&mut observer, stream, &[usize::MAX]);
        let waits = observer.idle_timeout().is_some();
        (waits, observer.end_idle())
    };
    assert_eq!(open(b"\0\0"), (true, Completeness::Complete));
    assert_eq!(open(b"stray"), (true, Completeness::Incomplete));
    assert_eq!(open(b"\x0bA\x1c"), (true, Completeness::Complete));
    assert!(!open(b"\x0bA").0, "a stalled message is waited for");
    assert!(!open(b"\x0bA\x1c\r").0, "nothing is open");
}

#[test]
fn the_end_of_a_direction_decides_whether_a_message_is_complete() {
    let ended = |protocol, stream: &[u8], finished| {
        let mut observer = observer(protocol);
        cut_all(&mut observer, stream, &[usize::MAX]);
        observer.ended(finished)
    };
    assert_eq!(
        ended(Protocol::Hl7, b"\x0bA", true),
        Completeness::Incomplete
    );
    assert_eq!(
        ended(Protocol::Hl7, b"\x0bA\x1c", true),
        Completeness::Complete
    );
    assert_eq!(ended(Protocol::Tcp, b"A", true), Completeness::Complete);
    assert_eq!(ended(Protocol::Tcp, b"A", false), Completeness::Incomplete);
}

#[test]
fn after_lost_bytes_the_next_frame_is_found_again() {
    let mut observer = observer(Protocol::Hl7);
    cut_all(&mut observer, b"\x0bfirst half", &[usize::MAX]);
    assert_eq!(observer.resynchronize(), Completeness::Incomplete);
    let objects = cut_all(&mut observer, b"tail\x1c\r\x0bMSH|B\x1c\r", &[1]);
    assert_eq!(
        objects,
        [
            (b"tail\x1c\r".to_vec(), PART),
            (b"\x0bMSH|B\x1c\r".to_vec(), WHOLE)
        ]
    );
    assert_eq!(
        observer.anomalies().framing,
        0,
        "what Ward lost is not the sender's fault"
    );
    observer.resynchronize();
    let objects = cut_all(&mut observer, b"\x0bMSH|C\x1c\r", &[1]);
    assert_eq!(objects, [(b"\x0bMSH|C\x1c\r".to_vec(), WHOLE)]);
}

#[test]
fn a_stream_without_mllp_is_opaque_and_counted() {
    let mut talk = Talk::new(Protocol::Hl7);
    let noise = b"x\x0by\x0bz".repeat(100);
    for _ in 0..STRIKES_MAX {
        talk.receive(0, &noise, &[5]);
        assert_eq!(talk.anomalies()[0].degraded, 0);
        talk.pauses(0);
    }
    talk.receive(0, &noise, &[5]);
    assert_eq!(talk.anomalies()[0].degraded, 1);
    assert_eq!(talk.objects(0).len(), STRIKES_MAX as usize + 1);
}

#[test]
fn a_message_without_end_is_cut_at_its_limit() {
    let mut observer = observer(Protocol::Hl7);
    let chunk = vec![b'x'; 1 << 20];
    assert_eq!(observer.cut(b"\x0b").end, None);
    let mut seen = 1;
    let cut = loop {
        let cut = observer.cut(&chunk);
        seen += cut.used as u64;
        if cut.end.is_some() {
            break cut;
        }
    };
    assert_eq!((seen, cut.end), (MESSAGE_BYTES_MAX, PART));
    let rest = cut_all(&mut observer, b"the rest\x1c\r\x0bB\x1c\r", &[1]);
    let rest: Vec<_> = rest.iter().map(|(_, end)| *end).collect();
    assert_eq!(rest, [PART, WHOLE], "the next object goes on with it");
}

#[test]
fn a_sender_that_writes_something_before_each_frame_is_followed_all_the_same() {
    let stream = b"#1 \x0bMSH|A\x1c\r".repeat(3 * STRIKES_MAX as usize);
    let mut observer = observer(Protocol::Hl7);
    let objects = cut_all(&mut observer, &stream, &[usize::MAX]);
    assert_eq!(objects.len(), 6 * STRIKES_MAX as usize);
    assert_eq!(observer.anomalies().degraded, 0);
}

#[test]
fn labels_have_the_kind_and_the_sending_application_and_nothing_else() {
    let talk = check_talk(
        Protocol::Hl7,
        &[(0, RESULT), (1, ACCEPTED)],
        [
            &[(RESULT, "whole ORU^R01 MON")],
            &[(ACCEPTED, "whole ACK^R01 AA EHR")],
        ],
    );
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

// Mutation: `is_over` skips the LF only where it comes together with its CR.
#[test]
fn segments_that_end_in_cr_lf_are_read_wherever_a_piece_ends() {
    let talk = check_talk(
        Protocol::Hl7,
        &[(0, RESULT), (1, ACCEPTED_IN_LINES)],
        [
            &[(RESULT, "whole ORU^R01 MON")],
            &[(ACCEPTED_IN_LINES, "whole ACK^R01 AA EHR")],
        ],
    );
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn invalid_codes_and_names_are_not_labelled() {
    let long = format!("\x0bMSH|^~\\&|{}||||||ACK\r\x1c\r", "N".repeat(65));
    for (message, labels) in [
        (
            &b"\x0bMSH|^~\\&|M\xfcller||||||ORU^DOE^JOHN\r\x1c\r"[..],
            "whole ORU Müller",
        ),
        (b"\x0bMSH|^~\\&|MON||||||DOE-JOHN\r\x1c\r", "whole MON"),
        (
            b"\x0bMSH|^~\\&|MON^1.2.3^ISO|||||||7\rMSA|DOE|1|JOHN\r\x1c\r",
            "whole MON",
        ),
        // Other delimiters than the usual ones.
        (
            b"\x0bMSH*%~\\&*MON%X******ADT%A01%ADT_A01\r\x1c\r",
            "whole ADT^A01 MON",
        ),
        (b"\x0bFHS|^~\\&|MON\rBHS|^~\\&|MON\r\x1c\r", "whole"),
        (b"\x0b\x1c\r", "whole"),
        (
            b"\x0b\xef\xbb\xbf\r\n MSH|^~\\&|MON||||||ORU^R01\r\x1c\r",
            "whole ORU^R01 MON",
        ),
        (long.as_bytes(), "whole ACK"),
    ] {
        check_talk(Protocol::Hl7, &[(0, message)], [&[(message, labels)], &[]]);
    }
}

#[test]
fn a_label_is_known_before_the_message_is_over() {
    let mut observer = observer(Protocol::Hl7);
    let known = |observer: &mut MessageFramer, bytes: &[u8]| {
        observer.cut(bytes);
        observer.label().is_some()
    };
    assert!(!known(&mut observer, b"\x0bMSH|^~\\&|MON||||||ORU^R01\r"));
    assert!(!known(&mut observer, b"SFT|Vendor\rPI"));
    assert!(known(&mut observer, b"D"), "the patient's segment begins");
}

#[test]
fn a_header_without_an_end_is_read_up_to_its_limit() {
    let mut observer = observer(Protocol::Hl7);
    observer.cut(b"\x0bMSH|^~\\&|MON|");
    for _ in 0..5 {
        observer.cut(&[b'x'; 1000]);
    }
    assert_eq!(observer.label(), Some(&MessageLabels::NONE));
}

/// How many answers were out of turn.
#[track_caller]
fn out_of_turn(parts: &[Part<'_>]) -> u32 {
    let talk = Talk::of(Protocol::Hl7, parts, &[usize::MAX]);
    let [there, back] = talk.anomalies();
    assert_eq!((there.framing, back.framing), (0, 0));
    there.answers_out_of_turn + back.answers_out_of_turn
}

/// A message with its control id, and the answer that it requests in the enhanced mode.
fn message(control_id: usize, accept: &str) -> Vec<u8> {
    let header = format!("MSH|^~\\&|A||B||||ORU^R01|{control_id}|P|2.5|||{accept}|AL\r");
    format!("\x0b{header}PID|1\r\x1c\r").into_bytes()
}

/// An answer, which may request one itself.
fn answer(code: &str, control_id: usize, own_id: usize, accept: &str) -> Vec<u8> {
    let header = format!("MSH|^~\\&|B||A||||ACK|{own_id}|P|2.5|||{accept}|\r");
    format!("\x0b{header}MSA|{code}|{control_id}\r\x1c\r").into_bytes()
}

// Mutation: `answer` in pending.rs does not remove the digest of a final answer.
#[test]
fn an_answer_to_nothing_outstanding_is_counted() {
    let one = message(1, "");
    let two = message(2, "");
    let to_one = answer("AA", 1, 7, "");
    let to_two = answer("AE", 2, 8, "");
    let usual = [(0, &one[..]), (1, &to_one), (0, &two), (1, &to_two)];
    assert_eq!(out_of_turn(&usual), 0);
    let late = [(0, &one[..]), (0, &two), (1, &to_one), (1, &to_two)];
    assert_eq!(out_of_turn(&late), 0, "late, and on the same connection");
    assert_eq!(out_of_turn(&[(0, &two), (1, &to_one)]), 1, "another's");
    assert_eq!(out_of_turn(&[(0, &one), (1, &to_one), (1, &to_one)]), 1);
    assert_eq!(out_of_turn(&[(1, &two), (0, &to_two)]), 0, "either way");
}

#[test]
fn in_the_enhanced_mode_a_message_has_two_answers_and_the_second_is_answered() {
    let message = message(1, "AL");
    let taken = answer("CA", 1, 50, "");
    let done = answer("AA", 1, 51, "AL");
    let thanks = answer("CA", 51, 2, "NE");
    let all = [(0, &message[..]), (1, &taken), (1, &done), (0, &thanks)];
    assert_eq!(out_of_turn(&all), 0);
    // Some send AA for both, and the second comes after the next message.
    let next = self::message(2, "AL");
    let also = answer("AA", 2, 53, "");
    let last = answer("AA", 2, 54, "AL");
    let late = [(0, &message[..]), (1, &done), (0, &next), (1, &also)];
    let both = [&late[..], &[(1, &done), (1, &last)]].concat();
    assert_eq!(out_of_turn(&both), 0);
    let thrice = [&both[..], &[(1, &last)]].concat();
    assert_eq!(out_of_turn(&thrice), 1);
    let refused = answer("CE", 1, 52, "");
    let after = [(0, &message[..]), (1, &refused), (1, &done)];
    assert_eq!(out_of_turn(&after), 1, "nothing follows a refusal");
}

#[test]
fn commit_blocks_of_mllp_release_2_are_recognised() {
    let accepted = &b"\x0b\x06\x1c\r"[..];
    let refused = &b"\x0b\x15\x1c\r"[..];
    let talk = check_talk(
        Protocol::Hl7,
        &[
            (0, RESULT),
            (1, accepted),
            (0, RESULT),
            (1, refused),
            (1, ACCEPTED),
        ],
        [
            &[(RESULT, "whole ORU^R01 MON"), (RESULT, "whole ORU^R01 MON")],
            &[
                (accepted, "whole COMMIT-ACK"),
                (refused, "whole COMMIT-NAK"),
                (ACCEPTED, "whole ACK^R01 AA EHR"),
            ],
        ],
    );
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn an_answer_that_comes_before_a_missing_cr_is_in_turn() {
    let message = message(1, "");
    let answer = answer("AA", 1, 7, "");
    let without_cr = &message[..message.len() - 1];
    let mut talk = Talk::of(Protocol::Hl7, &[(0, without_cr), (1, &answer)], &[1]);
    talk.pauses(0);
    assert_eq!(talk.objects(0)[0].1, "whole ORU^R01 A");
    assert_eq!(talk.anomalies()[1], Anomalies::default());
}

#[test]
fn after_lost_messages_an_unexpected_answer_is_not_counted() {
    let mut talk = Talk::new(Protocol::Hl7);
    talk.observers[0].resynchronize();
    talk.receive(1, &answer("AA", 1, 7, ""), &[usize::MAX]);
    assert_eq!(talk.anomalies()[1].answers_out_of_turn, 0);
    talk.receive(0, &message(2, ""), &[usize::MAX]);
    talk.receive(1, &answer("AA", 2, 8, ""), &[usize::MAX]);
    talk.receive(1, &answer("AA", 1, 9, ""), &[usize::MAX]);
    assert_eq!(talk.anomalies()[1].answers_out_of_turn, 1, "from here on");
}

// Mutation: an answer to a forgotten message is counted as unexpected.
#[test]
fn only_so_many_messages_are_remembered() {
    let mut talk = Talk::new(Protocol::Hl7);
    let count = 2 * OUTSTANDING_MAX;
    for number in 0..count {
        talk.receive(0, &message(number, ""), &[usize::MAX]);
    }
    for number in 0..count {
        talk.receive(1, &answer("AA", number, 1000, ""), &[usize::MAX]);
    }
    assert_eq!(talk.anomalies()[1].answers_out_of_turn, 0);
    talk.receive(1, &answer("AA", 0, 1000, ""), &[usize::MAX]);
    assert_eq!(talk.anomalies()[1].answers_out_of_turn, 1, "once more");
}

const RESULT: &[u8] = b"\x0bMSH|^~\\&|MON|ICU|EHR|HOSP|20261124120000||ORU^R01^ORU_R01|C1|P|2.5\r\
    PID|1||4711||DOE^JOHN\rOBX|1|NM|8867-4^HR||72|/min\r\x1c\r";
const ACCEPTED: &[u8] = b"\x0bMSH|^~\\&|EHR|HOSP|MON|ICU|20261124120001||ACK^R01|A1|P|2.5\r\
    MSA|AA|C1|DOE JOHN IS KNOWN\r\x1c\r";
const ACCEPTED_IN_LINES: &[u8] =
    b"\x0bMSH|^~\\&|EHR|HOSP|MON|ICU|20261124120001||ACK^R01|A1|P|2.5\r\n\
    MSA|AA|C1\r\n\x1c\r";

pub(super) const PARTS: &[&[u8]] = &[
    RESULT,
    ACCEPTED,
    ACCEPTED_IN_LINES,
    b"\x0b\x06\x1c\r",
    b"\x0bA\x1c",
    b"text\x0bMS",
    b"\0\x0b\0M\0S\0H\0|\0\r\0\x1c\0\r",
    b"\xff\xfe\x0b\0M\0S\0H\0|\0\r\0\x1c\0\r\0",
    b"\x0bM\0S\0H\0|\0",
    b"\x1c\r",
    b"\x0b",
    b"\0\x0c\r\n",
];
