//! DICOM's upper layer: where objects end, which labels they have and which never, and that odd
//! bytes are framed too.

use proptest::prelude::*;

use super::super::*;
use super::{Object, cut_all, observer};
use crate::testing::{associate, command, conversation, pdu, pdv, store};

/// The objects of a stream with their labels, however the bytes arrive.
#[track_caller]
fn labelled(stream: &[u8]) -> Vec<(Object, MessageLabels)> {
    let seen = |sizes: &[usize]| {
        let mut observer = observer(Protocol::Dicom);
        let mut objects = Vec::new();
        let mut sizes = sizes.iter().copied().cycle();
        let mut at = 0;
        let mut from = 0;
        while at < stream.len() {
            let size = sizes.next().unwrap().min(stream.len() - at);
            let cut = observer.cut(&stream[at..at + size]);
            at += cut.used;
            if cut.end.is_some() {
                let label = observer.label_so_far().clone();
                objects.push(((stream[from..at].to_vec(), cut.end), label));
                from = at;
            }
        }
        if from < at {
            let label = observer.label_so_far().clone();
            objects.push(((stream[from..].to_vec(), None), label));
        }
        objects
    };
    let whole = seen(&[usize::MAX]);
    for sizes in [&[3, 1, 7][..], &[1], &[6]] {
        assert!(seen(sizes) == whole, "in pieces of {sizes:?}");
    }
    whole
}

fn labels(label: &MessageLabels) -> Vec<String> {
    label
        .pairs()
        .map(|(name, value)| format!("{name}={value}"))
        .collect()
}

#[test]
fn each_message_and_each_control_pdu_is_one_object() {
    let parts = conversation();
    let objects = labelled(&parts.concat());
    let bytes: Vec<_> = objects
        .iter()
        .map(|((bytes, _), _)| bytes.clone())
        .collect();
    assert_eq!(bytes, parts);
    assert!(objects.iter().all(|((_, end), _)| *end == WHOLE));
}

#[test]
fn labels_have_titles_classes_and_kinds_and_nothing_else() {
    let objects = labelled(&conversation().concat());
    let called = "ward:called-ae=PACS";
    let calling = "ward:calling-ae=CT-1";
    let expected: [&[&str]; 4] = [
        &[
            "ward:message=A-ASSOCIATE-RQ",
            called,
            calling,
            BOTH_SYNTAXES,
        ],
        &[
            called,
            calling,
            "ward:message=C-ECHO-RQ",
            "ward:sop-class=1.2.840.10008.1.1",
        ],
        &[
            called,
            calling,
            "ward:message=C-STORE-RQ",
            "ward:sop-class=1.2.840.10008.5.1.4.1.1.2",
        ],
        &[called, calling, "ward:message=A-RELEASE-RQ"],
    ];
    for ((_, label), expected) in objects.iter().zip(expected) {
        assert_eq!(labels(label), expected);
    }
    let everything = format!(
        "{objects:?}",
        objects = objects.iter().map(|it| &it.1).collect::<Vec<_>>()
    );
    for secret in ["smith", "secret", INSTANCE] {
        assert!(!everything.contains(secret), "{secret} is in a label");
    }
}

#[test]
fn an_accepted_association_names_the_same_titles() {
    let objects = labelled(&associate(2, 2));
    assert_eq!(
        labels(&objects[0].1),
        [
            "ward:message=A-ASSOCIATE-AC",
            "ward:called-ae=PACS",
            "ward:calling-ae=CT-1"
        ]
    );
}

#[test]
fn titles_are_labelled_in_any_charset_and_invalid_ones_are_not() {
    let mut odd = associate(1, 1);
    odd[10..26].copy_from_slice(b"M\xfcller          ");
    odd[26..42].copy_from_slice(&[b' '; 16]);
    let message = pdu(4, &pdv(1, 3, &command(0x0030, "1.2.840 DOE^JOHN", false)));
    let objects = labelled(&[odd, message].concat());
    let everything: Vec<_> = objects
        .iter()
        .flat_map(|(_, label)| labels(label))
        .collect();
    let syntax = format!("ward:abstract-syntaxes={STORE}");
    assert_eq!(
        everything,
        [
            "ward:message=A-ASSOCIATE-RQ",
            "ward:called-ae=Müller",
            &syntax,
            "ward:called-ae=Müller",
            "ward:message=C-ECHO-RQ"
        ]
    );
}

#[test]
fn a_message_may_begin_behind_another_in_one_pdu() {
    let first = [
        pdv(1, 3, &command(0x0001, STORE, true)),
        pdv(1, 2, b"image"),
    ]
    .concat();
    let second = pdv(1, 3, &command(0x0030, ECHO, false));
    let stream = pdu(4, &[first.clone(), second.clone()].concat());
    let objects = labelled(&stream);
    let expected = [[&stream[..6], &first].concat(), second];
    let bytes: Vec<_> = objects
        .iter()
        .map(|((bytes, _), _)| bytes.clone())
        .collect();
    assert_eq!(bytes, expected);
    assert_eq!(labels(&objects[1].1)[0], "ward:message=C-ECHO-RQ");
}

#[test]
fn fragments_of_interleaved_messages_are_one_object() {
    let fragments = [
        pdv(1, 3, &command(0x0001, STORE, true)),
        pdv(3, 3, &command(0x0001, STORE, true)),
        pdv(1, 0, b"one"),
        pdv(3, 2, b"two"),
        pdv(1, 2, b"one"),
    ];
    let stream = [pdu(4, &fragments.concat()), pdu(5, &[0; 4])].concat();
    let objects = labelled(&stream);
    assert_eq!(objects.len(), 2);
    assert_eq!(objects[0].0.0.len(), stream.len() - 10);
}

#[test]
fn a_command_set_in_fragments_is_read_as_one() {
    let whole = command(0x8001, STORE, false);
    let (head, tail) = whole.split_at(21);
    let stream = [pdu(4, &pdv(1, 1, head)), pdu(4, &pdv(1, 3, tail))].concat();
    let objects = labelled(&stream);
    assert_eq!(objects.len(), 1);
    assert_eq!(objects[0].0.1, WHOLE);
    assert_eq!(labels(&objects[0].1)[0], "ward:message=C-STORE-RSP");
}

#[test]
fn an_abort_cuts_a_message_short() {
    let mut stream = store(&[1; 100], 50);
    stream.truncate(stream.len() - 62);
    let cut_at = stream.len();
    stream.extend(pdu(7, &[0; 4]));
    let objects = labelled(&stream);
    assert_eq!(objects[0].0, (stream[..cut_at].to_vec(), PART));
    assert_eq!(objects[1].0, (stream[cut_at..].to_vec(), WHOLE));
}

#[test]
fn what_cannot_be_followed_is_opaque_and_counted() {
    let release = pdu(5, &[0; 4]);
    let anomalies: [(&str, Vec<u8>); 9] = [
        ("another protocol", b"GET / HTTP/1.1\r\n\r\n".to_vec()),
        ("a release of another length", pdu(5, &[0; 5])),
        ("an association without titles", pdu(1, &[0; 20])),
        ("a PDU of 4 GiB", vec![4, 0, 0xff, 0xff, 0xff, 0xff, 1, 1]),
        ("no fragment in a PDU", pdu(4, &[])),
        ("a fragment beyond its PDU", pdu(4, &[0, 0, 1, 0, 1, 3, 0])),
        (
            "an even context",
            pdu(4, &pdv(2, 3, &command(0x0030, ECHO, false))),
        ),
        (
            "a data set without a command set",
            pdu(4, &pdv(1, 2, b"data")),
        ),
        (
            "a command set that is none",
            pdu(4, &pdv(1, 3, b"no elements here")),
        ),
    ];
    for (what, odd) in anomalies {
        let stream = [release.clone(), odd, release.repeat(3)].concat();
        let mut observer = observer(Protocol::Dicom);
        let objects = cut_all(&mut observer, &stream, &[usize::MAX]);
        assert_eq!(objects[0], (release.clone(), WHOLE), "{what}");
        assert_eq!(observer.anomalies().degraded, 1, "{what}");
        assert!(
            objects.last().unwrap().1.is_none(),
            "{what}: the rest is one stretch"
        );
        assert!(observer.idle_timeout().is_some(), "{what}: silence ends it");
        let joined: Vec<u8> = objects
            .iter()
            .flat_map(|(bytes, _)| bytes.clone())
            .collect();
        assert_eq!(joined, stream, "{what}");
    }
}

#[test]
fn more_contexts_than_there_can_be_are_counted_and_followed() {
    for (contexts, odd) in [(128, 0), (129, 1)] {
        let stream = [associate(1, contexts), pdu(5, &[0; 4])].concat();
        let mut observer = observer(Protocol::Dicom);
        assert_eq!(cut_all(&mut observer, &stream, &[usize::MAX]).len(), 2);
        let Anomalies {
            framing, degraded, ..
        } = observer.anomalies();
        assert_eq!((framing, degraded), (odd, 0));
    }
}

#[test]
fn a_message_beyond_the_limit_is_several_objects_and_is_followed() {
    let mut observer = observer(Protocol::Dicom);
    cut_all(
        &mut observer,
        &pdu(4, &pdv(1, 3, &command(0x0001, STORE, true))),
        &[usize::MAX],
    );
    let fragment_bytes = 1 << 20;
    let more = pdu(4, &pdv(1, 0, &vec![9; fragment_bytes]));
    let mut parts = Vec::new();
    for _ in 0..=MESSAGE_BYTES_MAX as usize / fragment_bytes {
        let mut rest = &more[..];
        while !rest.is_empty() {
            let cut = observer.cut(rest);
            rest = &rest[cut.used..];
            parts.extend(cut.end.map(|end| (end, labels(observer.label_so_far()))));
        }
    }
    assert_eq!(parts.len(), 1);
    assert_eq!(
        (parts[0].0, parts[0].1[0].as_str()),
        (Completeness::Incomplete, "ward:message=C-STORE-RQ")
    );
    let last = cut_all(&mut observer, &pdu(4, &pdv(1, 2, b"end")), &[usize::MAX]);
    assert_eq!(last[0].1, Some(Completeness::Incomplete));
    assert_eq!(
        labels(observer.label_so_far())[0],
        "ward:message=C-STORE-RQ"
    );
    assert_eq!(observer.anomalies(), Anomalies::default());
}

#[test]
fn after_lost_bytes_the_rest_is_opaque_and_no_error_is_counted() {
    let mut observer = observer(Protocol::Dicom);
    let stream = conversation().concat();
    cut_all(&mut observer, &stream[..100], &[usize::MAX]);
    assert_eq!(observer.resynchronize(), Completeness::Incomplete);
    let objects = cut_all(&mut observer, &stream, &[usize::MAX]);
    assert_eq!(objects, [(stream, None)]);
    assert_eq!(observer.anomalies(), Anomalies::default());
}

#[test]
fn a_message_that_stalls_is_waited_for_and_one_that_was_cut_is_a_part() {
    let stream = store(&[1; 100], 50);
    let mut observer = observer(Protocol::Dicom);
    cut_all(&mut observer, &stream[..stream.len() - 1], &[usize::MAX]);
    assert!(observer.idle_timeout().is_none());
    assert_eq!(observer.ended(true), Completeness::Incomplete);
}

/// A stream of PDUs, some of them damaged.
fn damaged() -> impl Strategy<Value = Vec<u8>> {
    let part = prop_oneof![
        Just(associate(1, 3)),
        Just(associate(2, 1)),
        Just(pdu(4, &pdv(3, 3, &command(0x0030, ECHO, false)))),
        (0_usize..300, 1_usize..90).prop_map(|(length, size)| store(&vec![7; length.max(1)], size)),
        Just(pdu(7, &[0; 4])),
        proptest::collection::vec(any::<u8>(), 0..8),
    ];
    let parts = proptest::collection::vec(part, 0..8);
    let flips = proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..3);
    (parts, flips).prop_map(|(parts, flips)| {
        let mut stream = parts.concat();
        for (at, byte) in flips {
            if !stream.is_empty() {
                let at = at.index(stream.len());
                stream[at] = byte;
            }
        }
        stream
    })
}

proptest! {
    #![proptest_config(testkit::random::cases(256))]

    #[test]
    fn objects_partition_any_stream_however_it_comes(
        stream in damaged(),
        sizes in proptest::collection::vec(1_usize..64, 1..16),
    ) {
        let whole = cut_all(&mut observer(Protocol::Dicom), &stream, &[usize::MAX]);
        let joined: Vec<u8> = whole.iter().flat_map(|(bytes, _)| bytes.clone()).collect();
        prop_assert_eq!(&joined, &stream);
        let pieces = cut_all(&mut observer(Protocol::Dicom), &stream, &sizes);
        prop_assert_eq!(pieces, whole);
    }
}

const WHOLE: Option<Completeness> = Some(Completeness::Complete);
const PART: Option<Completeness> = Some(Completeness::Incomplete);
const STORE: &str = "1.2.840.10008.5.1.4.1.1.2";
const ECHO: &str = "1.2.840.10008.1.1";
const BOTH_SYNTAXES: &str = "ward:abstract-syntaxes=1.2.840.10008.5.1.4.1.1.2 1.2.840.10008.1.1";
/// One examination's image: not for labels.
const INSTANCE: &str = "1.2.826.0.1.3680043.8.498.4711";
