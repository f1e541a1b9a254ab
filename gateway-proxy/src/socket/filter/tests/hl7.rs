//! HL7: each message is decided by its kind, wherever it hides.

use envelope::context::reserved;
use proptest::prelude::*;
use protocols::message_framer::MessageFramer;

use super::*;

const ALLOW: &str = r#"hl7 = ["ORU^R01", "ACK"]"#;

fn segments(kind: &str) -> String {
    format!("MSH|^~\\&|MON|ICU|LAB|HOSP|20261124120000||{kind}|1|P|2.5\rPID|||4711||Doe^Jane\r")
}

fn message(kind: &str) -> Vec<u8> {
    format!("\x0b{}\x1c\r", segments(kind)).into()
}

#[track_caller]
fn refuses(parts: [&[u8]; 2], why: &str) {
    super::refuses(Protocol::Hl7, ALLOW, parts, why);
}

#[test]
fn messages_of_the_listed_kinds_pass() {
    let stream = [
        message("ORU^R01"),
        b"\r\n".to_vec(),
        message("ORU^R01^ORU_R01"),
        message("ACK^R01"),
        // What release 2 of MLLP acknowledges frames with.
        b"\x0b\x06\x1c\r".to_vec(),
    ];
    passes(Protocol::Hl7, ALLOW, &stream.concat());
}

#[test]
fn a_message_of_another_kind_does_not() {
    let first = message("ORU^R01");
    refuses([&first, &message("ADT^A08")], "hl7: ADT^A08");
    refuses([&first, &message("ORU^R30")], "hl7: ORU^R30");
    refuses([&first, &message("ORU")], "hl7: ORU");
}

/// Some servers take a frame with several messages for several messages, and some trim its lines.
// Mutations: only the first segment of a frame is checked; MSH only begins right after CR.
#[test]
fn a_message_cannot_hide_behind_another_one() {
    for blanks in [
        "",
        " ",
        "\n",
        "\t \0\r\r \x1f",
        "\u{a0}",
        // Text, for receivers that wait for EB and CR; others find a frame's end or beginning
        // there.
        "OBX|1|TX|a\x1c",
        "OBX|1|TX|a\x1c\x1c\n",
        "OBX|1|TX|a\x1cb\x0c",
    ] {
        let frame = format!("\x0b{}{blanks}", segments("ORU^R01"));
        let hidden = format!("{}\x1c\r", segments("ADT^A40"));
        refuses([frame.as_bytes(), hidden.as_bytes()], "hl7: ADT^A40");
        let allowed = format!("{frame}{}\x1c\r", segments("ORU^R01"));
        passes(Protocol::Hl7, ALLOW, allowed.as_bytes());
    }
    let text = message("ORU^R01\rM\r MS\rOBX|1|TX|an MSH|\r  note");
    passes(Protocol::Hl7, ALLOW, &text);
}

/// Servers read them, and the one thing that is decided is their kind.
// Mutations: SB and EB belong to frames alone; only what is right behind SB is a message.
#[test]
fn messages_pass_as_devices_write_them() {
    let first = message("ORU^R01");
    let (text, end) = first.split_at(first.len() - 2);
    let long = format!(
        "\x0b{}\x1c\r",
        segments("ORU^R01").replace("MON", &"M".repeat(9_000))
    );
    for odd in [
        [b"\x0b\xef\xbb\xbf", &first[1..]].concat(),
        [b"\xef\xbb\xbf", &first[..]].concat(),
        [b"\x0b\r\n", &first[1..]].concat(),
        [b"\x0b  ", &first[1..]].concat(),
        // Soft line ends of Word, and file separators.
        [text, b"OBX|1|TX|one\x0btwo\x0b\x0b\r", end].concat(),
        [text, b"OBX|1|TX|one\x1ctwo\x1c\x1c", end].concat(),
        // Without CR, without any end.
        [text, b"\x1c", &first].concat(),
        [text, &first].concat(),
        long.into(),
    ] {
        passes(Protocol::Hl7, ALLOW, &[&odd[..], &first].concat());
    }
}

/// Whoever starts again at SB finds a message there, and so do observers.
// Mutation: behind SB in a text, nothing is decided.
#[test]
fn a_message_cannot_hide_behind_sb_in_a_text() {
    let frame = format!("\x0b{}OBX|1|TX|", segments("ORU^R01"));
    for blanks in ["", " ", "\r\n", "\u{feff}"] {
        let hidden = format!("\x0b{blanks}{}\x1c\r", segments("ADT^A40"));
        refuses([frame.as_bytes(), hidden.as_bytes()], "hl7: ADT^A40");
    }
    let far = format!("{frame}\x0b{}", " ".repeat(1_000));
    refuses(
        [far.as_bytes(), segments("ADT^A40").as_bytes()],
        "hl7: ADT^A40",
    );
    refuses([frame.as_bytes(), b"\x0bBHS|^~\\&|MON\r"], "malformed");
    let first = format!(
        "\x0b{}",
        segments("ORU^R01").replace("ICU", "\x0cMSH|^~\\&")
    );
    refuses([b"", first.as_bytes()], "malformed");
}

#[test]
fn what_receivers_read_in_different_ways_does_not_pass() {
    let first = message("ORU^R01");
    for odd in [
        &b"MSH|^~\\&|MON||||||ORU^R01|1\r"[..],
        b"\x0bBHS|^~\\&|MON\r",
        b"\x0bMSH|^~\\&|MON\r",
        b"\x0bMSH|^~\\&|MON||||||\x0bMSH|^~\\&|MON||||||ORU^R01|1\r",
    ] {
        refuses([&first, odd], "malformed");
    }
    refuses([&first, b"PID|"], "malformed");
}

proptest! {
    #![proptest_config(testkit::random::cases(256))]

    /// What passes has no message in it, for an observer, that was not allowed.
    // Mutation: behind SB in a text, nothing is decided.
    #[test]
    fn observers_find_no_other_messages_than_were_decided(
        parts in proptest::collection::vec(prop::sample::select(PARTS), 1..20),
        size in 1_usize..40,
    ) {
        let stream = [b"\x0b", segments("ORU^R01").as_bytes(), &parts.concat()].concat();
        let mut enforcer = enforcer(Protocol::Hl7, ALLOW);
        let passed = show(&mut enforcer, &stream, size);
        let kinds = kinds_in(&passed);
        prop_assert!(kinds.iter().all(|it| it == "ORU^R01" || it == "COMMIT-ACK"), "{kinds:?}");
    }
}

/// The kinds of the messages that an observer finds.
fn kinds_in(mut stream: &[u8]) -> Vec<String> {
    let [mut observer, _] = MessageFramer::both_directions(Protocol::Hl7);
    let mut kinds = Vec::new();
    while !stream.is_empty() {
        stream = &stream[observer.cut_last(stream).used..];
        let label = observer.label_so_far().pairs();
        kinds.extend(
            label
                .filter(|it| it.0 == reserved::MESSAGE)
                .map(|it| it.1.to_owned()),
        );
    }
    assert_eq!(observer.anomalies().degraded, 0);
    kinds
}

const PARTS: &[&[u8]] = &[
    b"\x0b",
    b"\x1c",
    b"\r",
    b" \n",
    b"\xef\xbb\xbf",
    b"\x0bMSH|^~\\&|MON||||||ORU^R01|1\r",
    b"MSH|^~\\&|MON||||||ADT^A40|1\r",
    b"MSH|",
    b"OBX|1|TX|text",
    b"\x0b\x06\x1c\r",
    b"\x1c\r",
];

/// An image in a message is not waited for.
// Mutation: a message is held until its frame ends.
#[test]
fn the_rest_of_a_message_streams() {
    let mut enforcer = enforcer(Protocol::Hl7, ALLOW);
    let stream = message("ORU^R01");
    let mut shown = &stream[..];
    let mut passed = Vec::new();
    while let Some((piece, rest)) = shown.split_at_checked(10) {
        passed.extend(show(&mut enforcer, piece, 10));
        shown = rest;
        let is_decided = stream.len() - shown.len() > segments("ORU^R01").find('\r').unwrap() + 1;
        // At most the beginning of what could be another message is missing.
        let held = stream.len() - shown.len() - passed.len();
        assert!(!is_decided || held < 4, "{held} bytes are held");
    }
}
