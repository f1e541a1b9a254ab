//! The framers of a flow partition any two streams, and how the bytes arrive does not matter.
#![no_main]

use protocols::framer::{Anomalies, Completeness};
use protocols::message_framer::MessageFramer;
use protocols::protocol::Protocol;

/// Where the objects of each direction end, and how, and what was odd.
type Seen = ([Vec<(usize, Completeness)>; 2], [Anomalies; 2]);

/// Shows the parts to the two directions in turn, each in pieces of this size.
fn seen(protocol: Protocol, parts: &[&[u8]], piece: usize) -> Seen {
    let mut framers = MessageFramer::both_directions(protocol);
    let mut ends = [Vec::new(), Vec::new()];
    let mut at = [0, 0];
    let mut unread = [Vec::new(), Vec::new()];
    for (number, part) in parts.iter().enumerate() {
        let side = number % 2;
        let framer = &mut framers[side];
        let rest = &mut unread[side];
        let before = at[side] + rest.len();
        for piece in part.chunks(piece) {
            rest.extend_from_slice(piece);
            show(framer, rest, &mut ends[side], &mut at[side]);
        }
        assert_eq!(at[side] + rest.len() - before, part.len());
        ends[side].extend(framer.settle().map(|end| (at[side], end)));
        if let Some(end) = framers[1 - side].ended_by_other() {
            ends[1 - side].push((at[1 - side], end));
        }
    }
    for ends in &ends {
        let begun = ends.first().is_none_or(|(at, _)| *at > 0);
        let grows = begun && ends.is_sorted_by(|one, next| one.0 < next.0);
        assert!(grows, "an object ended empty");
    }
    (ends, framers.map(|framer| framer.anomalies()))
}

/// Shows what has come of a direction, and leaves what waits for more.
fn show(
    framer: &mut MessageFramer,
    rest: &mut Vec<u8>,
    ends: &mut Vec<(usize, Completeness)>,
    at: &mut usize,
) {
    while !rest.is_empty() && !framer.waits(rest) {
        let cut = framer.cut(rest);
        assert!(
            cut.used > 0 || cut.end.is_some(),
            "a framer that does not move"
        );
        *at += cut.used;
        ends.extend(cut.end.map(|end| (*at, end)));
        rest.drain(..cut.used);
    }
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    // The byte that parts the directions is one that no protocol here needs.
    let Some((piece, stream)) = bytes.split_first() else {
        return;
    };
    let parts: Vec<&[u8]> = stream.split(|byte| *byte == 0xfe).collect();
    for protocol in Protocol::ALL {
        assert_eq!(
            seen(protocol, &parts, usize::from(*piece).max(1)),
            seen(protocol, &parts, stream.len().max(1))
        );
    }
});
