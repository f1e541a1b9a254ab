//! Where one direction has to know of the other, the archive's thread shows both in their order.

use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{FORMATS, message, until};
use crate::reader::Direction;

/// The kinds of the objects and their bytes, once there are so many.
fn listed(rig: &TestArchive, count: usize) -> Vec<(String, u64)> {
    let objects = until("the objects", || {
        let objects = rig.objects();
        (objects.len() == count).then_some(objects)
    });
    let kind = |name: &str, object: &crate::reader::ObjectInfo| {
        object.label.get(name).cloned().unwrap_or_default()
    };
    let mut listed: Vec<_> = objects
        .iter()
        .map(|object| {
            let labels = [kind("message", object), kind("status", object)].join(" ");
            (labels.trim().to_owned(), object.bytes)
        })
        .collect();
    listed.sort();
    listed
}

// Mutation: `ArchivedFlow::take` does not look across; then the answers are listed half a minute
// later.
#[test]
fn the_answers_of_a_session_are_listed_once_it_is_over() {
    for format in FORMATS {
        let rig = TestArchive::start_in(format);
        let mut flow = rig.open(Protocol::Astm);
        for part in [&b"\x05"[..], b"\x021L|1\r\x033A\r\n"] {
            flow.taps.to_service.record(part);
            flow.taps.to_device.record(b"\x06");
        }
        flow.taps.to_service.record(b"\x04");
        let expected = [("ACK".to_owned(), 2), ("ENQ".to_owned(), 13)];
        assert_eq!(listed(&rig, 2), expected);
        rig.close(flow);
    }
}

// Mutation: `arm` answers the deadline of the session, which is half a minute later.
#[test]
fn objects_after_a_session_are_listed_at_once() {
    for format in FORMATS {
        let rig = TestArchive::start_in(format);
        let mut flow = rig.open(Protocol::Astm);
        for part in [&b"\x05"[..], b"\x04", b"?!"] {
            flow.taps.to_service.record(part);
        }
        let expected = [(String::new(), 2), ("ENQ".to_owned(), 2)];
        assert_eq!(listed(&rig, 2), expected);
        rig.close(flow);
    }
}

#[test]
fn each_datagram_with_bytes_is_an_object() {
    for format in FORMATS {
        let rig = TestArchive::start_in(format);
        let mut flow = rig.open(Protocol::Udp);
        for length in [3, 0, 65_507, 1] {
            flow.taps.to_service.record(&vec![7; length]);
        }
        let expected = [1, 3, 65_507].map(|bytes| (String::new(), bytes));
        assert_eq!(listed(&rig, 3), expected);
        rig.close(flow);
    }
}

/// Some end a frame in CR LF, and keep a connection open with NULs.
// Mutations: what follows a message ends after a moment, as an object; or the last of it is lost.
#[test]
fn a_message_is_one_object_whatever_is_in_between() {
    for format in FORMATS {
        let rig = TestArchive::start_in(format);
        let mut flow = rig.open(Protocol::Hl7);
        let mut sent = Vec::new();
        for number in 0..3 {
            for part in [&b"\0"[..], b"\0", &[&message(number)[..], b"\n"].concat()] {
                flow.taps.to_service.record(part);
                sent.extend_from_slice(part);
            }
            until("the message", || {
                (rig.objects().len() == number + 1).then_some(())
            });
        }
        rig.close(flow);
        rig.flush();
        let objects = rig.objects();
        assert_eq!((objects.len(), rig.gaps().len()), (3, 0));
        assert_eq!(rig.joined(&objects, Direction::ToService), sent);
    }
}

/// The data key of a connection that was idle for an hour has expired; the next one takes a moment.
// Mutation: what waits for more is a gap as soon as the connection ends.
#[test]
fn filler_at_the_end_of_a_connection_waits_for_a_data_key() {
    for format in FORMATS {
        let rig = TestArchive::start_in(format);
        rig.keys.withhold(true);
        let mut flow = rig.open(Protocol::Hl7);
        flow.taps.to_service.record(b"\0");
        rig.close(flow);
        until("a data key to be asked for", || {
            (rig.keys.requests() > 0).then_some(())
        });
        rig.keys.withhold(false);
        let object = until("the object", || rig.objects().pop());
        assert_eq!(rig.get(&object).unwrap(), b"\0");
        assert_eq!(rig.gaps().len(), 0);
    }
}

/// Whether SB is text is not known before what follows it.
// Mutation: what waits for more is forgotten where there is no data key, or at the end.
#[test]
fn bytes_that_cannot_be_framed_yet_wait_and_are_archived() {
    for format in FORMATS {
        let rig = TestArchive::start_in(format);
        let mut flow = rig.open(Protocol::Hl7);
        rig.keys.withhold(true);
        let text = String::from_utf8(message(1)).unwrap();
        let letter = text.replace("PID|1||4711", "OBX|1|TX|one\x0btwo\x0b MS\x0b");
        let cut = "\x0bMSH|cut\x0b M";
        let sent = ["\0\0", &letter, &text, cut].concat();
        for (at, byte) in sent.bytes().enumerate() {
            flow.taps.to_service.record(&[byte]);
            if at == 5 {
                rig.flush();
                rig.keys.withhold(false);
            }
        }
        rig.close(flow);
        let objects = until("the objects", || {
            Some(rig.objects()).filter(|objects| objects.len() == 3)
        });
        let bytes: Vec<_> = objects.iter().map(|it| it.bytes as usize).collect();
        assert_eq!(bytes, [2 + letter.len(), text.len(), cut.len()]);
        assert_eq!(rig.joined(&objects, Direction::ToService), sent.as_bytes());
    }
}

// Mutation: `ArchivedFlow::retry` takes one direction first; then the next protocol is read as a
// request.
#[test]
fn events_that_waited_for_a_data_key_are_handled_in_order() {
    for format in FORMATS {
        let rig = TestArchive::start_in(format);
        let mut flow = rig.open(Protocol::Http);
        rig.keys.withhold(true);
        let request = b"GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n";
        flow.taps.to_service.record(request);
        let agreed = b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: h2c\r\n\r\n";
        flow.taps.to_device.record(agreed);
        flow.taps
            .to_service
            .record(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
        rig.flush();
        rig.keys.withhold(false);
        let expected = [("", 24), ("GET", request.len()), ("GET 101", agreed.len())];
        let expected = expected.map(|(labels, bytes)| (labels.to_owned(), bytes as u64));
        assert_eq!(listed(&rig, 3), expected);
        rig.close(flow);
    }
}

// Mutation: `ArchivedFlow::next` lets a direction continue while the other one waits.
#[test]
fn a_response_waits_behind_its_request_for_a_data_key() {
    for format in FORMATS {
        let rig = TestArchive::start_in(format);
        let mut flow = rig.open(Protocol::Http);
        for _ in 0..20 {
            rig.keys.withhold(true);
            flow.taps.to_service.record(b"HEAD / HTTP/1.1\r\n\r\n");
            rig.flush();
            // From here on there is one for whoever asks first.
            rig.keys.withhold(false);
            let response = b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n";
            flow.taps.to_device.record(response);
        }
        let listed = listed(&rig, 40);
        let heads = listed
            .iter()
            .filter(|(labels, _)| labels == "HEAD 200")
            .count();
        assert_eq!(heads, 20, "{listed:?}");
        rig.close(flow);
    }
}
