//! What a service answers to a durable device is read only once the request is durable: the device
//! never gets an acknowledgement for something that a power cut could still remove from the
//! archive.
//!
//! ```text
//! request forwarded, recorded ──▶ answer comes in: so much of it, after so many requested bytes
//!                                      └─▶ commit ──▶ so much is read, and no more
//! ```
//!
//! Requests that the device sends meanwhile are for the next answer: so no wait is endless, and
//! without an answer there is no additional commit.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};

use envelope::id::FlowId;
use tokio::sync::oneshot;

use super::queue::QueueSender;
use crate::tap::PollReadable;

/// The reply's side of a flow.
pub(super) struct ReplyGate {
    /// Bytes that were recorded on their way to the service.
    requested: Arc<AtomicU64>,
    /// So many of them are durable.
    durable: u64,
    held: Option<HeldReply>,
}

/// An answer that has come in and is not read yet.
struct HeldReply {
    bytes: usize,
    /// What was requested before it.
    requested: u64,
    committed: oneshot::Receiver<()>,
}

impl ReplyGate {
    pub(super) fn new(requested: &Arc<AtomicU64>) -> Self {
        Self {
            requested: Arc::clone(requested),
            durable: 0,
            held: None,
        }
    }

    /// Waits for an answer, and then until everything that was requested before it is durable.
    /// Returns how many bytes of it may be read.
    pub(super) fn poll(
        &mut self,
        queue: &QueueSender,
        flow: FlowId,
        context: &mut Context<'_>,
        come_in: PollReadable<'_>,
    ) -> Poll<io::Result<usize>> {
        if self.held.is_none() {
            // The end of the stream is an answer too, and is read as one byte would be.
            let bytes = ready!(come_in(context))?.max(1);
            // After looking at the answer: what it answers was recorded by then.
            let requested = self.requested.load(Ordering::Acquire);
            if requested == self.durable {
                return Poll::Ready(Ok(bytes));
            }
            let (done, committed) = oneshot::channel();
            queue.commit(flow, done);
            self.held = Some(HeldReply {
                bytes,
                requested,
                committed,
            });
        }
        let Some(held) = &mut self.held else {
            return Poll::Pending;
        };
        let (bytes, requested) = (held.bytes, held.requested);
        let answer = ready!(Pin::new(&mut held.committed).poll(context));
        self.held = None;
        if answer.is_err() {
            // The archive has stopped, and so does the gateway: nothing becomes durable.
            return Poll::Pending;
        }
        self.durable = requested;
        Poll::Ready(Ok(bytes))
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::super::queue::{Event, queue};
    use super::*;

    // Mutation: there is a commit without an answer, or an answer waits for what was requested
    // after it.
    #[test]
    fn an_answer_waits_for_what_was_requested_before_it_alone() {
        let (queue, mut receiver) = queue(1_000);
        let requested = Arc::new(AtomicU64::new(5));
        let mut reply = ReplyGate::new(&requested);
        let mut context = Context::from_waker(Waker::noop());
        let mut poll = |there: Option<usize>| {
            let mut come_in =
                |_: &mut Context<'_>| there.map_or(Poll::Pending, |it| Poll::Ready(Ok(it)));
            match reply.poll(&queue, FlowId::random(), &mut context, &mut come_in) {
                Poll::Ready(most) => Some(most.unwrap()),
                Poll::Pending => None,
            }
        };
        assert_eq!(poll(None), None);
        assert!(receiver.next().is_none());
        assert_eq!(poll(Some(3)), None);
        requested.store(9, Ordering::Release);
        assert_eq!(poll(Some(70)), None);
        let Some(Event::Commit { done, .. }) = receiver.next() else {
            panic!("no commit was asked for");
        };
        assert!(receiver.next().is_none(), "one for each answer");
        done.send(()).unwrap();
        assert_eq!(poll(Some(70)), Some(3));
        assert_eq!(poll(Some(67)), None, "that may answer the rest");
    }
}
