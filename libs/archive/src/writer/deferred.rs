//! Lets the request of a durable device overtake what large transfers have put into the queue.
//!
//! While a commit is in the queue, the pieces of devices with a large backlog are deferred. The
//! events of a flow and the pieces of a device stay in order, and nothing overtakes a piece that is
//! much older. Without durable devices nothing is deferred.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use envelope::id::FlowId;

use super::limits::{DEFERRED_AGE_MAX, DEFERRED_BACKLOG_BYTES};
use super::queue::{Event, QueueReceiver};

/// Events that were taken from the queue, and still use its capacity.
#[derive(Default)]
pub(super) struct DeferredEvents {
    events: VecDeque<Event>,
    /// How many of them each source has; never 0.
    counts: HashMap<Source, usize>,
    /// None of the pieces was recorded earlier, in milliseconds since 1970-01-01 UTC.
    since_ms: u64,
}

/// Events with the same source stay in order.
#[derive(PartialEq, Eq, Hash)]
enum Source {
    Flow(FlowId),
    Device(usize),
}

impl DeferredEvents {
    /// The next event to write; `None` only if nothing is deferred and the queue is empty.
    pub(super) fn next(&mut self, queue: &mut QueueReceiver) -> Option<Event> {
        while let Some(event) = queue.next_until_commit() {
            if !self.defers(&event) {
                return Some(event);
            }
            self.push(event);
        }
        self.pop().or_else(|| queue.next())
    }

    fn defers(&self, event: &Event) -> bool {
        let overtakes = !self.events.is_empty();
        if overtakes && sources(event).any(|source| self.counts.contains_key(&source)) {
            return true;
        }
        match event {
            Event::Piece(piece) => {
                let age = Duration::from_millis(piece.at_ms.abs_diff(self.since_ms));
                piece.device_backlog_bytes() >= DEFERRED_BACKLOG_BYTES
                    || (overtakes && age > DEFERRED_AGE_MAX)
            }
            Event::Flush(_) | Event::Segments(_) => overtakes,
            Event::Opened { .. }
            | Event::Omitted { .. }
            | Event::Ended { .. }
            | Event::Closed { .. }
            | Event::Commit(_) => false,
        }
    }

    fn push(&mut self, event: Event) {
        if let Event::Piece(piece) = &event
            && self.events.is_empty()
        {
            self.since_ms = piece.at_ms;
        }
        for source in sources(&event) {
            *self.counts.entry(source).or_default() += 1;
        }
        self.events.push_back(event);
    }

    fn pop(&mut self) -> Option<Event> {
        let event = self.events.pop_front()?;
        if let Event::Piece(piece) = &event {
            self.since_ms = piece.at_ms;
        }
        for source in sources(&event) {
            if let Entry::Occupied(mut count) = self.counts.entry(source) {
                *count.get_mut() -= 1;
                if *count.get() == 0 {
                    count.remove();
                }
            }
        }
        Some(event)
    }
}

fn sources(event: &Event) -> impl Iterator<Item = Source> + use<> {
    let (flow, device) = match event {
        Event::Piece(piece) => (Some(piece.flow), Some(piece.device_key())),
        Event::Opened { info, .. } => (Some(info.flow), None),
        Event::Omitted { bytes, .. } => (Some(bytes.flow), None),
        Event::Ended { flow, .. } | Event::Closed { flow, .. } => (Some(*flow), None),
        Event::Commit(request) => (Some(request.flow), None),
        Event::Flush(_) | Event::Segments(_) => (None, None),
    };
    let sources = [flow.map(Source::Flow), device.map(Source::Device)];
    sources.into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocols::protocol::Protocol;
    use tokio::sync::oneshot;

    use super::super::queue::{CommitRequest, QueueSender, StreamHandle, queue};
    use super::*;
    use crate::tap::{Direction, FlowInfo};
    use crate::writer::payload::Payload;

    /// Flows 0 and 1 are a scanner's, and flow 2 is a monitor's.
    struct Rig {
        sender: QueueSender,
        receiver: QueueReceiver,
        streams: [StreamHandle; 3],
        deferred: DeferredEvents,
    }

    impl Rig {
        fn with_backlog() -> Self {
            let (sender, receiver) = queue(usize::MAX);
            let streams = [(0, "ct-1"), (1, "ct-1"), (2, "mon-1")].map(|(number, device)| {
                let info = FlowInfo {
                    flow: FlowId::from_bytes([number; 16]),
                    device: device.parse().unwrap(),
                    protocol: Protocol::Tcp,
                    service: "tcp@127.0.0.1:6661".parse().unwrap(),
                    incarnations: None,
                };
                sender.source(&info, Direction::ToService)
            });
            let backlog = Payload::copy_of(&vec![0; DEFERRED_BACKLOG_BYTES]);
            assert!(sender.record(&streams[0], 0, 5_000, backlog, true));
            Self {
                sender,
                receiver,
                streams,
                deferred: DeferredEvents::default(),
            }
        }

        fn record(&self, flow: usize, at_ms: u64) {
            let stream = &self.streams[flow];
            assert!(
                self.sender
                    .record(stream, 0, at_ms, Payload::copy_of(b"x"), true)
            );
        }

        fn commit(&self, flow: usize) {
            self.sender.commit(CommitRequest {
                flow: self.streams[flow].flow,
                has_answer: Arc::default(),
                done: oneshot::channel().0,
            });
        }

        fn take(&mut self, most: usize) -> String {
            let name = |kind, flow: FlowId| format!("{kind} {}", flow.as_bytes()[0]);
            let events = std::iter::from_fn(|| self.deferred.next(&mut self.receiver));
            let names = events.take(most).map(|event| match event {
                Event::Piece(piece) => name("piece", piece.flow),
                Event::Commit(request) => name("commit", request.flow),
                Event::Ended { flow, .. } => name("end", flow),
                Event::Flush(_) => "flush".to_owned(),
                Event::Opened { .. }
                | Event::Omitted { .. }
                | Event::Closed { .. }
                | Event::Segments(_) => unreachable!(),
            });
            names.collect::<Vec<_>>().join(", ")
        }
    }

    #[test]
    fn without_a_commit_the_order_is_that_of_the_queue() {
        let mut rig = Rig::with_backlog();
        rig.record(2, 5_000);
        assert_eq!(rig.take(9), "piece 0, piece 2");
    }

    // Mutation: a commit, an end or a flush overtakes the bytes before it.
    #[test]
    fn only_another_device_overtakes_a_backlog() {
        let mut rig = Rig::with_backlog();
        rig.commit(0);
        let scanner = rig.streams[0].flow;
        rig.sender.ended(scanner, Direction::ToService, 0, true);
        rig.sender.flush(oneshot::channel().0);
        rig.record(2, 5_000);
        rig.commit(2);
        let order = "piece 2, commit 2, piece 0, commit 0, end 0, flush";
        assert_eq!(rig.take(9), order);
        assert!(rig.deferred.counts.is_empty());
    }

    // Mutation: only flows stay in order.
    #[test]
    fn a_device_stays_in_order_when_its_backlog_has_become_small() {
        let mut rig = Rig::with_backlog();
        rig.record(0, 5_000);
        rig.commit(2);
        assert_eq!(rig.take(2), "commit 2, piece 0");
        rig.record(1, 5_000);
        rig.commit(1);
        assert_eq!(rig.take(9), "piece 0, piece 1, commit 1");
    }

    // Mutation: busy monitors defer a scanner for ever.
    #[test]
    fn an_old_backlog_is_not_overtaken_even_if_the_clock_was_set_back() {
        for at_ms in [6_001, 3_999] {
            let mut rig = Rig::with_backlog();
            rig.record(2, at_ms);
            rig.commit(2);
            assert_eq!(rig.take(9), "piece 0, piece 2, commit 2");
        }
    }
}
