//! Audit mode. Each stream of the other tests is also replayed in it, by `outcome`.

use protocols::testing::{associate, command, pdu, pdv};
use routes::RulesDigest;

use super::*;

fn auditor(protocol: Protocol, allow: &str) -> FilteredReader {
    enforcer(protocol, allow).audited_as(Some(RulesDigest::of(&Default::default())))
}

/// Each message that is reported of a stream, which is the same wherever the stream is split.
#[track_caller]
pub(super) fn replay(protocol: Protocol, allow: &str, stream: &[u8]) -> Vec<String> {
    let reported = |mut seed: u64, size_max: usize| {
        let mut auditor = auditor(protocol, allow);
        let mut rest = stream;
        let mut all = Vec::new();
        while !rest.is_empty() {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let size = 1 + (seed >> 33) as usize % size_max;
            let (piece, behind) = rest.split_at(size.min(rest.len()));
            for (violation, count) in auditor.audit(piece) {
                all.extend((0..count).map(|_| violation.to_string()));
            }
            rest = behind;
        }
        assert_eq!((auditor.refused(), auditor.decided()), (None, 0));
        all
    };
    let seed = testkit::random::seed();
    let whole = reported(0, usize::MAX);
    for size_max in [4, 40, 400] {
        assert_eq!(
            reported(seed, size_max),
            whole,
            "seed {seed}, at most {size_max} bytes"
        );
    }
    whole
}

#[track_caller]
fn check(protocol: Protocol, allow: &str, stream: &[u8], expected: &[&str]) {
    assert_eq!(replay(protocol, allow, stream), expected);
    assert_eq!(
        outcome(protocol, allow, stream).1.as_deref(),
        Some(expected[0])
    );
}

#[test]
fn it_continues_behind_a_message_and_stops_at_malformed_input() {
    let message = |kind: &str| format!("\x0bMSH|^~\\&|||||||{kind}|1|P|2.5\rPID|||4711\r\x1c\r");
    let messages = ["ORU^R01", "QRY^A19", "QRY^A19", "ORU^R01", "ADT^A08"].map(message);
    let stream = format!("{0}text{0}", messages.concat());
    let expected = ["hl7: QRY^A19", "hl7: QRY^A19", "hl7: ADT^A08", "malformed"];
    check(
        Protocol::Hl7,
        r#"hl7 = ["ORU^*"]"#,
        stream.as_bytes(),
        &expected,
    );

    let stream = b"PUT /a HTTP/1.1\r\nContent-Length: 3\r\n\r\nabcGET / HTTP/1.1\r\n\r\n\
        DELETE /4711 HTTP/1.1\r\n\r\n\nDELETE / HTTP/1.1\r\n\r\n";
    check(
        Protocol::Http,
        ANY,
        stream,
        &["http: PUT", "http: DELETE", "malformed"],
    );

    let stream = b"\x10\x0d\0\x04MQTT\x04\0\0\x3c\0\x01m\
        \x30\x04\0\x01b!\x30\x04\0\x01a!\x30\x04\0\x01c!\0\0\x30\x04\0\x01b!";
    let expected = [
        "mqtt_publish: PUBLISH",
        "mqtt_publish: PUBLISH",
        "malformed",
    ];
    check(Protocol::Mqtt, r#"mqtt_publish = ["a"]"#, stream, &expected);

    let store = |class: &str| {
        let data = pdu(4, &pdv(1, 2, b"image"));
        [pdu(4, &pdv(1, 3, &command(1, class, true))), data].concat()
    };
    let stream = [
        associate(1, 2),
        store("1.2"),
        store("1.1"),
        store("1.3"),
        vec![9; 9],
        store("1.4"),
    ];
    let expected = [
        "sop_classes: C-STORE-RQ 1.2",
        "sop_classes: C-STORE-RQ 1.3",
        "malformed",
    ];
    check(
        Protocol::Dicom,
        r#"sop_classes = ["1.1"]"#,
        &stream.concat(),
        &expected,
    );
}

#[test]
fn a_head_without_an_end_is_reported_once_and_its_memory_is_released() {
    let device = Arc::default();
    let mut auditor = auditor(Protocol::Http, ANY);
    auditor.share = MemoryReservation::of(&device);
    assert!(auditor.audit(b"GET / HTTP/1.1\r\nCookie: ").is_empty());
    assert_eq!(device.bytes(), 24);
    let long = vec![b'c'; 3 * UNDECIDED_BYTES_MAX];
    let too_large = FilterViolation::from(ViolationReason::TooLarge);
    assert_eq!(auditor.audit(&long), [(too_large, 1)]);
    assert!(auditor.audit(&long).is_empty() && auditor.audit_end().is_empty());
    assert_eq!(device.bytes(), 0);
}

#[test]
fn an_end_inside_a_head_is_reported_once() {
    let mut auditor = auditor(Protocol::Http, ANY);
    assert!(auditor.audit(b"GET / HTTP/1.1\r\n").is_empty());
    let malformed = FilterViolation::from(ViolationReason::Malformed);
    assert_eq!(auditor.audit_end(), [(malformed, 1)]);
    assert!(auditor.audit_end().is_empty());
}
