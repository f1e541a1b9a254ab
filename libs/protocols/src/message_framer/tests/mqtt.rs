//! MQTT: which packets are objects of their own, which are gathered, and that labels have nothing
//! of a client or of a patient.

use std::time::Duration;

use super::super::*;
use super::{Part, check, cut_all, observer};

#[test]
fn each_message_is_one_object_and_its_topic_is_not_labelled() {
    let talk = check(
        Protocol::Mqtt,
        &[
            (0, CONNECT),
            (1, CONNACK),
            (0, &[PUBLISH, PUBLISH].concat()),
            (1, &[PUBACK, PUBACK].concat()),
            (0, DISCONNECT),
        ],
        [
            &[
                (CONNECT, "whole CONNECT"),
                (PUBLISH, "whole PUBLISH"),
                (PUBLISH, "whole PUBLISH"),
                (DISCONNECT, "whole DISCONNECT"),
            ],
            &[
                (CONNACK, "whole CONNACK"),
                (&[PUBACK, PUBACK].concat(), "open PUBACK"),
            ],
        ],
    );
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn version_5_and_bridges_and_the_first_version_are_followed() {
    let five = b"\x10\x18\0\x04MQTT\x05\xc2\0\x3c\0\0\x02id\0\x02me\0\x03pwd";
    let bridge = b"\x10\x0e\0\x04MQTT\x84\x02\0\x3c\0\x02id";
    let old = b"\x10\x10\0\x06MQIsdp\x03\x02\0\x3c\0\x02id";
    for connect in [&five[..], bridge, old] {
        let parts = [(0, connect), (0, PUBLISH)];
        let expected = [(connect, "whole CONNECT"), (PUBLISH, "whole PUBLISH")];
        check(Protocol::Mqtt, &parts, [&expected, &[]]);
    }
    // A broker that authenticates a client of version 5 in several steps.
    let auth = b"\xf0\x02\x18\0";
    let expected = [(&auth[..], "whole AUTH"), (CONNACK, "whole CONNACK")];
    check(Protocol::Mqtt, &[(1, auth), (1, CONNACK)], [&[], &expected]);
}

// Mutation: `name_of` allows PUBREL, SUBSCRIBE and UNSUBSCRIBE no flags but those of later
// versions.
#[test]
fn packets_that_version_3_1_sends_again_are_framed() {
    let again: [&[u8]; 3] = [b"\x8a\x02\0\x01", b"\xaa\x02\0\x02", b"\x6a\x02\0\x03"];
    let [subscribe, unsubscribe, release] = again;
    let parts = [(0, CONNECT), (0, &again.concat()[..]), (0, b"")];
    let expected = [
        (CONNECT, "whole CONNECT"),
        (subscribe, "whole SUBSCRIBE"),
        (unsubscribe, "whole UNSUBSCRIBE"),
        (release, "whole PUBREL"),
    ];
    let talk = check(Protocol::Mqtt, &parts, [&expected, &[]]);
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn acknowledgements_are_one_object_until_a_pause_and_pings_for_longer() {
    let exactly_once = [&b"\x50\x02\0\x07"[..], b"\x70\x02\0\x07"].concat();
    let mut talk = check(
        Protocol::Mqtt,
        &[
            (1, CONNACK),
            (1, PINGRESP),
            (1, PINGRESP),
            (1, &exactly_once),
        ],
        [
            &[],
            &[
                (CONNACK, "whole CONNACK"),
                (&[PINGRESP, PINGRESP].concat(), "whole PINGRESP"),
                (&exactly_once, "open PUBREC"),
            ],
        ],
    );
    assert_eq!(talk.observers[1].idle_timeout(), Some(IDLE_TIMEOUT));
    talk.pauses(1);
    talk.receive(1, PINGRESP, &[1]);
    assert_eq!(talk.observers[1].idle_timeout(), None::<Duration>);
    talk.receive(1, b"", &[1]);
    let objects = talk.objects(1);
    assert_eq!(objects[2], (&exactly_once[..], "whole PUBREC".to_owned()));
    assert_eq!(objects[3], (PINGRESP, "whole PINGRESP".to_owned()));
}

#[test]
fn pings_without_end_are_several_objects() {
    let mut observer = observer(Protocol::Mqtt);
    cut_all(&mut observer, CONNECT, &[usize::MAX]);
    let objects = cut_all(&mut observer, &b"\xc0\0".repeat(200), &[2]);
    let packets: Vec<_> = objects.iter().map(|(bytes, _)| bytes.len() / 2).collect();
    assert_eq!(packets, [64, 64, 64, 8]);
}

#[test]
fn a_packet_may_have_any_length_up_to_the_longest() {
    for (length, groups) in [
        (0, &b"\0"[..]),
        (127, b"\x7f"),
        (128, b"\x80\x01"),
        (16_383, b"\xff\x7f"),
        (16_384, b"\x80\x80\x01"),
        (2_097_152, b"\x80\x80\x80\x01"),
    ] {
        let packet = [b"\x30", groups, &vec![0; length]].concat();
        let stream = [CONNECT, &packet, DISCONNECT].concat();
        let objects = cut_all(&mut observer(Protocol::Mqtt), &stream, &[70_000]);
        let lengths: Vec<_> = objects.iter().map(|(bytes, _)| bytes.len()).collect();
        assert_eq!(lengths, [CONNECT.len(), packet.len(), 2]);
    }
}

#[test]
fn what_cannot_be_followed_is_opaque_and_counted() {
    let odd: [(&str, &[u8]); 8] = [
        ("another protocol", b"GET / HTTP/1.1\r\n\r\n"),
        ("a message before any CONNECT", PUBLISH),
        ("a reserved type", b"\x00\x00"),
        ("flags that the type does not have", b"\x11\x00"),
        ("a length of five groups", b"\x10\xff\xff\xff\xff\x01"),
        ("a CONNECT with nothing in it", b"\x10\0\0\0"),
        ("another protocol's name", b"\x10\x07\0\x04MQTX\x04"),
        (
            "a version that nobody knows yet",
            b"\x10\x0c\0\x04MQTT\x06\x02\0\x3c\0\0",
        ),
    ];
    for (what, odd) in odd {
        let stream = [odd, PUBLISH, PUBLISH].concat();
        let mut seen = Vec::new();
        for sizes in [&[usize::MAX][..], &[1], &[5, 2]] {
            let mut observer = observer(Protocol::Mqtt);
            let objects = cut_all(&mut observer, &stream, sizes);
            assert_eq!(objects.concat_bytes(), stream, "{what}");
            let Anomalies {
                framing, degraded, ..
            } = observer.anomalies();
            assert_eq!((framing, degraded), (1, 1), "{what}");
            assert!(observer.idle_timeout().is_some(), "{what}: silence ends it");
            seen.push(objects);
        }
        assert!(seen.iter().all(|it| *it == seen[0]), "{what}");
    }
}

#[test]
fn a_packet_that_is_cut_off_is_a_part() {
    let half: Part<'_> = (0, &PUBLISH[..9]);
    let expected = [(CONNECT, "whole CONNECT"), (half.1, "part PUBLISH")];
    check(
        Protocol::Mqtt,
        &[(0, CONNECT), half, (0, b"")],
        [&expected, &[]],
    );
}

#[test]
fn after_lost_bytes_the_rest_is_opaque_and_no_error_is_counted() {
    let mut observer = observer(Protocol::Mqtt);
    cut_all(&mut observer, CONNECT, &[usize::MAX]);
    assert_eq!(observer.resynchronize(), Completeness::Incomplete);
    let objects = cut_all(&mut observer, &PUBLISH.repeat(3), &[usize::MAX]);
    assert_eq!(objects, [(PUBLISH.repeat(3), None)]);
    assert_eq!(observer.anomalies(), Anomalies::default());
}

trait ConcatBytes {
    fn concat_bytes(&self) -> Vec<u8>;
}

impl ConcatBytes for Vec<super::Object> {
    fn concat_bytes(&self) -> Vec<u8> {
        self.iter().flat_map(|(bytes, _)| bytes.clone()).collect()
    }
}

/// Version 3.1.1, with client id, user name and password (3.1.1, 3.1).
const CONNECT: &[u8] = b"\x10\x1f\0\x04MQTT\x04\xc2\0\x3c\0\x05mon-1\0\x04anna\0\x06secret";
const CONNACK: &[u8] = b"\x20\x02\0\0";
/// At least once, with the packet id 10 (3.1.1, 3.3).
const PUBLISH: &[u8] = b"\x32\x15\0\x0fpatient/4711/hr\0\x0a72";
const PUBACK: &[u8] = b"\x40\x02\0\x0a";
const PINGRESP: &[u8] = b"\xd0\0";
const DISCONNECT: &[u8] = b"\xe0\0";

pub(super) const PARTS: &[&[u8]] = &[
    CONNECT,
    CONNACK,
    PUBLISH,
    PUBLISH,
    PUBACK,
    PINGRESP,
    DISCONNECT,
    b"\xc0\0",
    b"\x62\x02\0\x07",
];
