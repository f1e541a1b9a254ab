//! Framers: what all of them guarantee, and what their tests share.

mod astm;
pub(crate) mod dicom;
mod hl7;
mod hl7_charsets;
mod http;
mod mqtt;
mod recorded;
mod streams;

use super::*;

/// An object that was cut: its bytes and its end; `None` when it is still open.
type Object = (Vec<u8>, Option<Completeness>);

/// The framer of one direction of a flow whose other one is idle.
fn observer(protocol: Protocol) -> MessageFramer {
    let [observer, _] = MessageFramer::both_directions(protocol);
    observer
}

/// Shows `stream` in chunks of the given sizes, in turn.
fn cut_all(observer: &mut MessageFramer, stream: &[u8], sizes: &[usize]) -> Vec<Object> {
    let mut objects = Vec::new();
    let mut rest = Vec::new();
    show(observer, &mut rest, stream, sizes, &mut objects);
    show_last(observer, &mut rest, &mut objects);
    let bare = |(object, _): (Object, MessageLabels)| object;
    objects.into_iter().map(bare).collect()
}

/// The same, with the labels of each object, which may have begun before. `rest` are the bytes that
/// wait for more, before and behind the stream.
fn show(
    observer: &mut MessageFramer,
    rest: &mut Vec<u8>,
    mut stream: &[u8],
    sizes: &[usize],
    objects: &mut Vec<(Object, MessageLabels)>,
) {
    let mut sizes = sizes.iter().copied().cycle();
    while !stream.is_empty() {
        let (chunk, later) = stream.split_at(sizes.next().unwrap().clamp(1, stream.len()));
        rest.extend_from_slice(chunk);
        while !rest.is_empty() && !observer.waits(rest) {
            let cut = observer.cut(rest);
            add(observer, rest, cut, objects);
        }
        stream = later;
    }
    if let Some(end) = observer.settle() {
        objects.last_mut().unwrap().0.1 = Some(end);
    }
}

/// Nothing follows what waits for more.
fn show_last(
    observer: &mut MessageFramer,
    rest: &mut Vec<u8>,
    objects: &mut Vec<(Object, MessageLabels)>,
) {
    while !rest.is_empty() {
        let cut = observer.cut_last(rest);
        add(observer, rest, cut, objects);
    }
}

/// Adds what was cut off `rest` to the open object.
fn add(
    observer: &MessageFramer,
    rest: &mut Vec<u8>,
    cut: Framed,
    objects: &mut Vec<(Object, MessageLabels)>,
) {
    if objects.last().is_none_or(|((_, end), _)| end.is_some()) {
        objects.push(((Vec::new(), None), MessageLabels::default()));
    }
    let (open, label) = objects.last_mut().unwrap();
    open.0.extend(rest.drain(..cut.used));
    open.1 = cut.end;
    *label = observer.label_so_far().clone();
    let has_moved = cut.used > 0 || cut.end.is_some();
    assert!(has_moved, "an observer that does not move");
    let is_empty = cut.end.is_some() && open.0.is_empty();
    assert!(!is_empty, "an object ended empty");
}

/// Both directions of a flow, as the archive shows them.
struct Talk {
    observers: [MessageFramer; 2],
    unread: [Vec<u8>; 2],
    objects: [Vec<(Object, MessageLabels)>; 2],
}

/// Which side sends, and what; no bytes are the end of the direction.
type Part<'a> = (usize, &'a [u8]);

impl Talk {
    fn new(protocol: Protocol) -> Self {
        Self {
            observers: MessageFramer::both_directions(protocol),
            unread: Default::default(),
            objects: Default::default(),
        }
    }

    fn of(protocol: Protocol, parts: &[Part<'_>], sizes: &[usize]) -> Self {
        let mut talk = Self::new(protocol);
        for (side, bytes) in parts {
            talk.receive(*side, bytes, sizes);
        }
        talk
    }

    fn receive(&mut self, side: usize, bytes: &[u8], sizes: &[usize]) {
        if bytes.is_empty() {
            self.finish_unread(side);
            let end = self.observers[side].ended(true);
            self.end(side, end);
        }
        show(
            &mut self.observers[side],
            &mut self.unread[side],
            bytes,
            sizes,
            &mut self.objects[side],
        );
        self.check_other_direction(side);
    }

    /// Nothing follows what waits for more.
    fn finish_unread(&mut self, side: usize) {
        let observer = &mut self.observers[side];
        let rest = &mut self.unread[side];
        show_last(observer, rest, &mut self.objects[side]);
    }

    /// What one direction was shown may have ended what is open in the other one.
    fn check_other_direction(&mut self, from: usize) {
        if let Some(end) = self.observers[1 - from].ended_by_other() {
            self.end(1 - from, end);
        }
    }

    /// A pause as long as the timeout of whatever is open.
    fn pauses(&mut self, side: usize) {
        if self.observers[side].idle_timeout().is_some() {
            let end = self.observers[side].end_idle();
            if let Some(((_, None), label)) = self.objects[side].last_mut() {
                *label = self.observers[side].label_so_far().clone();
            }
            self.end(side, end);
        }
    }

    /// An answer waits for the commit of what was sent.
    fn is_needed(&mut self, side: usize) {
        if let Some(end) = self.observers[side].end_now() {
            self.end(side, end);
        }
    }

    fn loses(&mut self, side: usize) {
        self.finish_unread(side);
        let end = self.observers[side].resynchronize();
        self.end(side, end);
    }

    fn end(&mut self, side: usize, end: Completeness) {
        if let Some(((_, open @ None), _)) = self.objects[side].last_mut() {
            *open = Some(end);
        }
    }

    /// The objects of a direction, each with its end and its labels.
    fn objects(&self, side: usize) -> Vec<(&[u8], String)> {
        let objects = self.objects[side].iter();
        objects
            .map(|((bytes, end), label)| {
                let end = match end {
                    Some(Completeness::Complete) => "whole",
                    Some(Completeness::Incomplete) => "part",
                    None => "open",
                };
                let labels = label.pairs().map(|(_, value)| value);
                let labels: Vec<_> = [end].into_iter().chain(labels).collect();
                (bytes.as_slice(), labels.join(" "))
            })
            .collect()
    }

    fn anomalies(&self) -> [Anomalies; 2] {
        self.observers.each_ref().map(MessageFramer::anomalies)
    }
}

/// Checks the objects of both directions, cut at every position and in odd pieces.
#[track_caller]
fn check(protocol: Protocol, parts: &[Part<'_>], expected: [&[(&[u8], &str)]; 2]) -> Talk {
    let whole = Talk::of(protocol, parts, &[usize::MAX]);
    for (side, expected) in expected.into_iter().enumerate() {
        let seen = whole.objects(side);
        let seen: Vec<_> = seen
            .iter()
            .map(|(bytes, labels)| (*bytes, labels.as_str()))
            .collect();
        assert_eq!(seen, expected, "side {side}");
    }
    let longest = parts.iter().map(|(_, bytes)| bytes.len()).max().unwrap();
    let splits = (1..longest).map(|at| vec![at, usize::MAX]);
    for sizes in splits.chain([vec![1], vec![3, 1, 7]]) {
        let pieces = Talk::of(protocol, parts, &sizes);
        assert!(pieces.objects == whole.objects, "in pieces of {sizes:?}");
        assert_eq!(pieces.anomalies(), whole.anomalies(), "in {sizes:?}");
    }
    whole
}

#[test]
fn a_stretch_ends_at_its_limit() {
    // No protocol begins with this.
    let stream = vec![0xff; OPAQUE_BYTES_MAX as usize * 2 + 5];
    for protocol in Protocol::ALL {
        let objects = cut_all(&mut observer(protocol), &stream, &[100_000]);
        let lengths: Vec<_> = objects
            .iter()
            .map(|(bytes, _)| bytes.len() as u64)
            .collect();
        let expected = [OPAQUE_BYTES_MAX, OPAQUE_BYTES_MAX, 5];
        assert_eq!(lengths, expected, "{protocol}");
    }
}

#[test]
fn the_last_part_of_a_unit_is_a_part_and_the_next_unit_is_whole() {
    let session = b"\x05\x021R|1\r\x0328\r\n\x04";
    let mut talk = Talk::new(Protocol::Astm);
    talk.receive(0, &session[..1], &[1]);
    talk.is_needed(0);
    talk.receive(0, &session[1..], &[1]);
    talk.receive(0, session, &[1]);
    let objects = talk.objects(0);
    let ends: Vec<_> = objects.iter().map(|(_, labels)| labels.as_str()).collect();
    assert_eq!(ends, ["part ENQ", "part ENQ", "whole ENQ"]);
}
