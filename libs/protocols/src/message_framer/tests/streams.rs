//! Arbitrary streams, with pauses and losses: framers partition them, and it does not matter how
//! the bytes arrive.

use proptest::prelude::*;

use super::super::*;
use super::{Talk, astm, hl7, http, mqtt};

/// What happens to a direction.
#[derive(Clone, Debug)]
enum Event {
    Receives(Vec<u8>),
    /// A pause as long as the timeout of whatever is open.
    Pauses,
    /// An answer waits for the commit of what was sent.
    IsNeeded,
    Loses,
}

/// What a protocol allows. The first two begin a connection, one in each direction.
fn parts_of(protocol: Protocol) -> Vec<Vec<u8>> {
    let parts = match protocol {
        Protocol::Hl7 => hl7::PARTS,
        Protocol::Http => http::PARTS,
        Protocol::Mqtt => mqtt::PARTS,
        Protocol::Astm => astm::PARTS,
        Protocol::Tls | Protocol::Tcp | Protocol::Udp => &[&b"any"[..], b"thing"],
        Protocol::Dicom => {
            let begin = [
                crate::testing::associate(1, 3),
                crate::testing::associate(2, 3),
            ];
            return [&begin[..], &crate::testing::conversation()[1..]].concat();
        }
    };
    parts.iter().map(|part| part.to_vec()).collect()
}

/// A connection that begins well. What follows is now and then cut off, damaged, of another
/// protocol, or of none.
fn events(protocol: Protocol) -> impl Strategy<Value = Vec<(usize, Event)>> {
    let own = parts_of(protocol);
    let begin = [0, 1].map(|side| (side, Event::Receives(own[side].clone())));
    let all = Protocol::ALL
        .into_iter()
        .flat_map(parts_of)
        .collect::<Vec<_>>();
    let part = prop_oneof![
        60 => prop::sample::select(own),
        1 => prop::sample::select(all),
        1 => proptest::collection::vec(any::<u8>(), 1..9),
    ];
    let damaged = (part, any::<prop::sample::Index>(), 0_u8..60, any::<u8>());
    let part = damaged.prop_map(|(mut part, at, what, byte)| {
        let at = at.index(part.len());
        match what {
            0 => part[at] = byte,
            1 => part.truncate(at + 1),
            _ => {}
        }
        Event::Receives(part)
    });
    let event = prop_oneof![
        40 => part,
        5 => Just(Event::Pauses),
        5 => Just(Event::IsNeeded),
        1 => Just(Event::Loses),
    ];
    let events = proptest::collection::vec((0_usize..2, event), 0..24);
    events.prop_map(move |events| [&begin[..], &events].concat())
}

fn talk(protocol: Protocol, events: &[(usize, Event)], sizes: &[usize]) -> Talk {
    let mut talk = Talk::new(protocol);
    for (side, event) in events {
        match event {
            Event::Receives(part) => talk.receive(*side, part, sizes),
            Event::Pauses => talk.pauses(*side),
            Event::IsNeeded => talk.is_needed(*side),
            Event::Loses => talk.loses(*side),
        }
        talk.check_other_direction(*side);
    }
    (0..2).for_each(|side| talk.finish_unread(side));
    talk
}

proptest! {
    #![proptest_config(testkit::random::cases(1_024))]

    // Mutation: a step uses bytes of another position than it was given.
    #[test]
    fn objects_partition_any_stream_however_it_comes(
        (protocol, events) in prop::sample::select(Protocol::ALL.to_vec())
            .prop_flat_map(|protocol| (Just(protocol), events(protocol))),
        sizes in proptest::collection::vec(1_usize..64, 1..16),
    ) {
        let whole = talk(protocol, &events, &[usize::MAX]);
        for (side, objects) in whole.objects.iter().enumerate() {
            let sent = events.iter().filter(|(by, _)| *by == side);
            let sent = sent.filter_map(|(_, event)| match event {
                Event::Receives(part) => Some(&part[..]),
                Event::Pauses | Event::IsNeeded | Event::Loses => None,
            });
            let sent: Vec<u8> = sent.collect::<Vec<_>>().concat();
            let objects = objects.iter();
            let joined: Vec<u8> = objects.flat_map(|((bytes, _), _)| bytes.clone()).collect();
            prop_assert_eq!(joined, sent);
        }
        let pieces = talk(protocol, &events, &sizes);
        prop_assert!(pieces.objects == whole.objects, "{}", protocol);
        prop_assert_eq!(pieces.anomalies(), whole.anomalies());
    }
}
