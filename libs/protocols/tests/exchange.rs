//! Kinds of message and answers, for the whole time of a flow and in whatever pieces they arrive.

use protocols::exchange::{Awaited, ExchangeEvent, ExchangeReader, Purpose, Role};
use protocols::protocol::Protocol;

/// `turns` are what the client and the server send alternately.
#[track_caller]
fn check(protocol: Protocol, turns: &[&[u8]], expected: &str) {
    for piece_bytes in [1, 7, 1500, usize::MAX] {
        let reader = |role| ExchangeReader::new(protocol, role).expect("it has answers");
        let mut readers = [Role::Client, Role::Server].map(reader);
        let mut awaited = Awaited::Nothing;
        let mut lines = Vec::new();
        let mut found = |event: ExchangeEvent<'_>| {
            lines.push(match event {
                ExchangeEvent::Kind(kind) => kind.to_owned(),
                ExchangeEvent::Accepted(Purpose::Probe) => "probed".to_owned(),
                ExchangeEvent::Accepted(Purpose::Delivery) => "accepted".to_owned(),
                ExchangeEvent::Answered(_) => "answered".to_owned(),
                ExchangeEvent::Rejected(_, rejection) => rejection.to_string(),
            });
        };
        for (number, turn) in turns.iter().enumerate() {
            for piece in turn.chunks(piece_bytes) {
                readers[number % 2].read(piece, &mut awaited, &mut found);
            }
        }
        lines.extend((awaited != Awaited::Nothing).then(|| "waits".to_owned()));
        assert_eq!(lines.join("; "), expected, "in pieces of {piece_bytes}");
    }
}

fn hl7(kind: &str, rest: &str) -> Vec<u8> {
    format!("\x0bMSH|^~\\&|A|B|C|D|20260101||{kind}|1|P|2.5{rest}\x1c\r").into_bytes()
}

#[test]
fn hl7_is_accepted_only_by_a_positive_code_of_the_server() {
    let result = hl7("ORU^R01", "\rPID|1\r");
    let utf16 = |bytes: Vec<u8>| bytes.into_iter().flat_map(|byte| [byte, 0]).collect();
    let batch = b"\x0bBHS|^~\\&\rMSH|^~\\&\rMSA|AA|1\rZZZ|\rMSH|^~\\&\rMSA|CR|2\rBTS\r\x1c\r";
    for (answer, expected) in [
        (hl7("ACK", "\rMSA|AA|1\r"), "accepted"),
        (hl7("ACK^R01", "\r\nSFT|x\r\nMSA|CA"), "accepted"),
        (
            hl7("ACK", "\rMSA|AR|1|DOE^JANE\r"),
            "HL7 AR, application reject",
        ),
        (
            utf16(hl7("ACK", "\rMSA|AE|1\r")),
            "HL7 AE, application error",
        ),
        (batch.to_vec(), "HL7 CR, commit reject; accepted"),
        (b"\x0bMSH|^~\\&\rMSA|AA|1\r".to_vec(), "waits"),
        (b"\0x\x0b\x15\x1c\r".to_vec(), "HL7 NAK"),
        (hl7("ACK", "\rMSA|OK|1\r"), "answered"),
        (hl7("ORU^R01", "\rOBX|1\rMSA|AA|1\r"), "ORU^R01; waits"),
        (b"HTTP/1.1 400 MSA|AA|\r\n\r\n".to_vec(), "waits"),
    ] {
        check(
            Protocol::Hl7,
            &[&result, &answer],
            &format!("ORU^R01; {expected}"),
        );
    }
    let query = hl7("QBP^Q22", "\r");
    let acknowledgement = hl7("ACK", "\rMSA|CA|1\r");
    check(
        Protocol::Hl7,
        &[&query, &acknowledgement],
        "QBP^Q22; probed",
    );
    check(
        Protocol::Hl7,
        &[&[result, query].concat(), &hl7("RSP^K22", "\rMSA|AA|1\r")],
        "ORU^R01; QBP^Q22; RSP^K22; probed; waits",
    );
    check(Protocol::Hl7, &[&hl7("ORR^O02", "\rMSA|AA|1\r")], "ORR^O02");
    check(Protocol::Hl7, &[&hl7("ORU^R01", "|||NE|NE\r")], "ORU^R01");
}

#[test]
fn a_kind_is_found_behind_a_long_message_and_never_in_other_text() {
    let text = format!("\rOBX|{}\x0bMSH|^~\\&|||||||DOE|\r", "x".repeat(100_000));
    let stream = [
        hl7("ORU^R01", &text),
        hl7("JANE^DOE", ""),
        hl7("ADT^DOE", ""),
    ]
    .concat();
    check(Protocol::Hl7, &[&stream], "ORU^R01; ADT; waits");
}

fn pdu(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind, 0], &(body.len() as u32).to_be_bytes()[..], body].concat()
}

fn fragment(control: u8, body: &[u8]) -> Vec<u8> {
    let length = (body.len() as u32 + 2).to_be_bytes();
    pdu(4, &[&length[..], &[1, control], body].concat())
}

fn command(field: u16, status: u16) -> Vec<u8> {
    let elements = [
        [0, 0x100, 2, 0, field],
        [0, 0x800, 2, 0, 0x101],
        [0, 0x900, 2, 0, status],
    ];
    fragment(
        3,
        &Vec::from_iter(elements.concat().into_iter().flat_map(u16::to_le_bytes)),
    )
}

#[test]
fn an_hl7_batch_is_a_probe_only_if_all_its_messages_are_queries() {
    for (kinds, expected) in [
        (["QBP^Q22", "QRY^A19"], "probed"),
        (["QBP^Q22", "ORU^R01"], "accepted"),
        (["ORU^R01", "QBP^Q22"], "accepted"),
    ] {
        let messages = kinds.map(|kind| format!("MSH|^~\\&|A|B|C|D|20260101||{kind}|1|P|2.5\r"));
        let batch = format!("\x0bBHS|^~\\&\r{}BTS\r\x1c\r", messages.concat());
        check(
            Protocol::Hl7,
            &[batch.as_bytes(), &hl7("ACK", "\rMSA|AA|1\r")],
            &format!("{}; {expected}", kinds.join("; ")),
        );
    }
}

#[test]
fn dicom_is_accepted_only_by_a_status() {
    let request = pdu(1, &[0; 68]);
    let abort = pdu(7, &[0; 4]);
    let answer = |result| {
        pdu(
            2,
            &[&[0; 68][..], &[0x21, 0, 0, 4, 1, 0, result, 0]].concat(),
        )
    };
    let rejected = "DICOM A-ASSOCIATE-RJ 1/7, called AE title not recognized";
    check(
        Protocol::Dicom,
        &[&request, &pdu(3, &[0, 1, 1, 7])],
        rejected,
    );
    let no_context = "DICOM A-ASSOCIATE-AC, no presentation context accepted";
    check(Protocol::Dicom, &[&request, &answer(3)], no_context);
    let images = [command(1, 0), fragment(2, &[7; 70_000]), command(0x20, 0)].concat();
    for (response, expected) in [
        (command(0x8001, 0), "accepted"),
        (command(0x8030, 0), "probed; waits"),
        (
            [command(0x8001, 0xb000), abort.clone()].concat(),
            "accepted",
        ),
        (command(0x8020, 0xff00), "answered; waits"),
        (command(0x8020, 0), "probed; waits"),
        (
            command(0x8001, 0xa700),
            "DICOM status A700, out of resources",
        ),
        (abort, "DICOM A-ABORT"),
    ] {
        let expected = format!("answered; C-STORE; C-FIND; {expected}");
        check(
            Protocol::Dicom,
            &[&request, &answer(0), &images, &response],
            &expected,
        );
    }
}

#[test]
fn mqtt_is_answered_only_with_a_quality_of_service() {
    let connect = b"\x10\x0c\0\x04MQTT\x04\x02\0\x3c\0\0";
    check(
        Protocol::Mqtt,
        &[connect, b"\x20\x02\0\x05"],
        "MQTT CONNACK 5, not authorized",
    );
    let connected = |publish: &[u8], answer: &[u8], expected: &str| {
        let turns = [&connect[..], b"\x20\x02\0\0", publish, answer];
        check(
            Protocol::Mqtt,
            &turns,
            &format!("probed; PUBLISH{expected}"),
        );
    };
    let publish = b"\x32\x05\0\x01t\0\x99";
    connected(b"\x30\x03\0\x01t", b"", "");
    connected(publish, b"\xd0\0", "; answered; waits");
    connected(publish, b"\x40\x02\0\x99", "; accepted");
    connected(publish, b"\x40\x03\0\x99\x97", "; MQTT PUBACK 151");
}

#[test]
fn http_has_the_status_of_each_response_and_none_from_a_body() {
    let turns: [&[u8]; 6] = [
        b"HEAD / HTTP/1.1\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Length: 900\r\n\r\n",
        b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n",
        b"HTTP/1.1 100 Go\r\n\r\nHTTP/1.1 503 No\r\nContent-Length: 19\r\n\r\nHTTP/1.1 200 OK\r\n\r\n",
        b"GET / HTTP/1.1\r\n\r\n",
        b"HTTP/1.1 302 Login\r\n\r\n",
    ];
    check(
        Protocol::Http,
        &turns,
        "HEAD; probed; POST; HTTP 503; GET; answered",
    );
}

#[test]
fn astm_is_accepted_only_as_a_whole_transfer() {
    let frame = b"\x021H|\\^&\r\x03E5\r\n";
    let turns: [&[u8]; 7] = [b"\x05", b"\x06", frame, b"\x15", frame, b"\x06", b"\x04"];
    check(
        Protocol::Astm,
        &turns,
        "answered; ASTM NAK; probed; accepted",
    );
    let turns: [&[u8]; 5] = [frame, b"\x06", frame, b"\x15", b"\x04"];
    check(
        Protocol::Astm,
        &turns,
        "probed; ASTM NAK; ASTM NAK, transfer abandoned",
    );
}
