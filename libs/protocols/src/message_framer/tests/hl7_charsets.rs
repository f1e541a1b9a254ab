//! HL7 in other character sets: framer, filter, names and whole messages read it alike.

use proptest::prelude::*;

use super::{Talk, check};
use crate::charset::Charset;
use crate::filter::FilterStep;
use crate::hl7::acknowledgement::AnswerRequest;
use crate::hl7::message::{Message, decoded_segments, frame_length};
use crate::names::{Disclosure, NameKind, NameReader};
use crate::protocol::Protocol;

/// The kind that a route's rules are asked about.
fn decided(frame: &[u8]) -> Option<String> {
    match crate::filters::grammar(Protocol::Hl7)?.next(frame) {
        Ok(FilterStep::Decide(request, _)) => Some(request.class()),
        Ok(FilterStep::Pass(_)) | Err(_) => None,
    }
}

#[track_caller]
fn check_message(frame: &[u8], text: &str) {
    assert_eq!(
        decoded_segments(frame),
        Vec::from_iter(text.split_terminator('\r'))
    );
    let message = Message::in_frame(frame).unwrap();
    assert!(frame.ends_with(&message.framed()) && !message.may_be_order());
    assert_eq!(AnswerRequest::all_in(&message)[0].control_id, b"7");
}

#[test]
fn a_byte_of_a_declared_letter_is_no_delimiter() {
    for (charset, name, bytes) in NAMES {
        let text = format!("MSH|^~\\&|@|@|LAB|ICU|2026||ORU^R01|7|P|2.5||||||{charset}\rPID|@\r");
        let framed = format!("\x0b{text}\x1c\r");
        let frame = Vec::from_iter(framed.split('@').map(str::as_bytes)).join(*bytes);
        let labels = format!("whole ORU^R01 {name}");
        check(Protocol::Hl7, &[(0, &frame)], [&[(&frame, &labels)], &[]]);
        assert_eq!(decided(&frame).as_deref(), Some("ORU^R01"), "{charset}");
        check_message(&frame, &text.replace('@', name));
        let mut has_facility = false;
        NameReader::new(Protocol::Hl7).read(&frame, &mut |disclosure| {
            if let Disclosure::Names(names) = disclosure {
                has_facility = names.contains(&(NameKind::Hl7Facility, (*name).into()));
            }
        });
        assert!(has_facility, "{charset}");
    }
}

#[test]
fn a_header_with_a_kind_for_each_way_to_split_it_has_none() {
    for (fields, expected) in [
        ("||||ORM^O01|ORU^R01|7||||||||BIG-5", None),
        ("||||orm|ORU^R01|7||||||||BIG-5", None),
        ("||||ORU^R01|ORM^O01||||||||BIG-5", None),
        ("||||ORU^R01|7||||||||BIG-5", Some("ORU^R01")),
        ("||||ORU^R01|ORM^O01||||||||8859/1", Some("ORU^R01")),
    ] {
        let frame = [b"\x0bMSH|^~\\&|MON|\xb0|", fields.as_bytes(), b"\r\x1c\r"].concat();
        assert_eq!(decided(&frame).as_deref(), expected, "{fields}");
        assert_eq!(
            Message::in_frame(&frame).unwrap().may_be_order(),
            expected.is_none()
        );
    }
}

/// Each way to frame a text in UTF-16.
fn utf16_frames(text: &str) -> Vec<Vec<u8>> {
    let mut frames = Vec::new();
    for order in [u16::to_be_bytes, u16::to_le_bytes] {
        let encode = |text: String| Vec::from_iter(text.encode_utf16().flat_map(order));
        for start in ["\x0b", "\u{feff}\x0b", "\x0b\u{feff}"] {
            frames.push(encode(format!("{start}{text}\x1c\r")));
        }
        for mark in ["", "\u{feff}"] {
            frames.push([b"\x0b", &encode(format!("{mark}{text}"))[..], b"\x1c\r"].concat());
        }
    }
    frames
}

/// Its letters have the bytes of SB, EB, CR and `|`.
const UTF16: &str = "MSH|^~\\&|监护|ż|||||ORU^R01|7\rPID|下不𠀋东\rOBX|下MSH2|东不\r";

#[test]
fn utf16_is_read_in_each_kind_of_frame() {
    for frame in utf16_frames(UTF16) {
        let stream = frame.repeat(3);
        let object = (&frame[..], "whole ORU^R01 监护");
        let talk = check(Protocol::Hl7, &[(0, &stream)], [&[object; 3], &[]]);
        assert_eq!(talk.anomalies()[0].framing, 0);
        check_message(&frame, UTF16);
        assert_eq!(frame_length(&stream), Some(frame.len()));
        assert_eq!(
            decoded_segments(&frame[..frame.len() - 16])[1],
            "PID|下不𠀋东"
        );
    }
}

#[test]
fn utf16_is_found_after_a_loss_when_long_and_without_its_last_line_end() {
    for text in [
        format!("{UTF16}OBX|{}\r", "x".repeat(9_000)),
        UTF16.trim_end().to_owned(),
    ] {
        for frame in utf16_frames(&text) {
            let mut talk = Talk::new(Protocol::Hl7);
            talk.loses(0);
            for _ in 0..2 {
                talk.receive(0, &frame, &[1_000]);
                talk.pauses(0);
                let (bytes, labels) = talk.objects(0).pop().unwrap();
                assert_eq!(labels, "whole ORU^R01 监护");
                assert_eq!(decoded_segments(bytes).join("\r"), text.trim_end());
            }
        }
    }
}

proptest! {
    #![proptest_config(testkit::random::cases(256))]

    #[test]
    fn any_bytes_are_decoded_without_a_panic(
        bytes in prop::collection::vec(prop::sample::select(BYTES), 0..24),
    ) {
        for (charset, ..) in NAMES {
            drop(Charset::declared(charset.as_bytes(), b'~').decode_parts(&bytes, b"|"));
        }
        drop(decoded_segments(&[b"\x0b\0M\0S\0H\0|", &bytes[..]].concat()));
    }
}

const BYTES: &[u8] = b"\0\x0e\x1b\x1c$()-BD0|\x81\xd8\xdc\xff";

/// A declaration, a name, and its bytes as Python's codecs write them.
const NAMES: &[(&str, &str, &[u8])] = &[
    ("8859/2", "Łucja", b"\xa3ucja"),
    ("8859/5", "Анна", b"\xb0\xdd\xdd\xd0"),
    ("8859/7", "Ζωή", b"\xc6\xf9\xde"),
    ("8859/9", "Işık", b"I\xfe\xfdk"),
    ("8859/15", "œuf", b"\xbduf"),
    ("ISO_IR 127", "نور", b"\xe6\xe8\xd1"),
    ("ISO_IR 138", "שרה", b"\xf9\xf8\xe4"),
    ("ISO_IR 166", "นาม", b"\xb9\xd2\xc1"),
    ("windows-1251", "Анна", b"\xc0\xed\xed\xe0"),
    ("UNICODE UTF-8", "王", b"\xe7\x8e\x8b"),
    ("UNICODE UTF-8~8859/1", "王", b"\xe7\x8e\x8b"),
    ("BIG-5", "四院許", b"\xa5|\xb0|\xb3\x5c"),
    ("ASCII~BIG-5", "院", b"\xb0|"),
    ("GB 18030-2000", "東㐀區", b"\x96|\x819\xee9\x85^"),
    ("GBK", "東", b"\x96|"),
    ("Shift_JIS", "ポタｱ", b"\x83|\x83^\xb1"),
    ("ISO_IR 13", "ﾔﾏ", b"\xd4\xcf"),
    ("~ISO IR87", "日本ま", b"\x1b$BF|K\x5c$^\x1b(B"),
    ("ISO IR6~ISO IR159", "鷗日", b"\x1b$(Dl?\x1b$BF|\x1b(B"),
    ("ISO-2022-JP", "日", b"\x1b$BF|\x1b(B"),
    ("KS X 1001", "홍길", b"\xc8\xab\xb1\xe6"),
    ("KS X 1001", "관형", b"\x1b$)C\x0e0|G|\x0f"),
];
