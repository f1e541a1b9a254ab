//! What a service answers to a durable device is read only once the request is durable: the device
//! never gets an acknowledgement for something that a power cut could still remove from the
//! archive.
//!
//! ```text
//! request forwarded, recorded ──▶ answer comes in: so much of it, after so many requested bytes
//!    └─▶ early commit, if whole        └─▶ that commit, or a new one ──▶ so much is read
//! ```
//!
//! With the early commit the disk works while the service does. There is at most one until the next
//! answer. Requests that the device sends while an answer is held are for the next answer, so no
//! wait is endless.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};

use envelope::id::FlowId;
use tokio::sync::oneshot;

use super::queue::{CommitRequest, QueueSender};
use crate::tap::PollReadable;

/// The reply's side of a flow.
pub(super) struct ReplyGate {
    /// Bytes that were recorded on their way to the service.
    requested: Arc<AtomicU64>,
    /// So many of them are durable.
    durable: u64,
    early: Option<PendingCommit>,
    /// The length of an answer that has come in and is not read yet, and what it waits for.
    held: Option<(usize, PendingCommit)>,
}

/// The sender's side of a [`CommitRequest`].
struct PendingCommit {
    /// What was requested before it.
    requested: u64,
    is_early: bool,
    has_answer: Arc<AtomicBool>,
    committed: oneshot::Receiver<()>,
}

impl ReplyGate {
    pub(super) fn new(requested: &Arc<AtomicU64>) -> Self {
        Self {
            requested: Arc::clone(requested),
            durable: 0,
            early: None,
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
        let send = |requested, is_early| PendingCommit::send(queue, flow, requested, is_early);
        if self.held.is_none() {
            let answer = come_in(context)?;
            // After looking at the answer: what it answers was recorded by then.
            let requested = self.requested.load(Ordering::Acquire);
            if answer.is_pending() && requested != self.durable && self.early.is_none() {
                self.early = Some(send(requested, true));
            }
            // The end of the stream is an answer too, and is read as one byte would be.
            let bytes = ready!(answer).max(1);
            if requested == self.durable {
                return Poll::Ready(Ok(bytes));
            }
            let early = self.early.take().filter(|it| it.requested == requested);
            let commit = early.unwrap_or_else(|| send(requested, false));
            commit.has_answer.store(true, Ordering::Relaxed);
            self.held = Some((bytes, commit));
        }
        while let Some((bytes, commit)) = &mut self.held {
            match ready!(Pin::new(&mut commit.committed).poll(context)) {
                Ok(()) => {
                    let bytes = *bytes;
                    (self.durable, self.held) = (commit.requested, None);
                    return Poll::Ready(Ok(bytes));
                }
                Err(_) if commit.is_early => *commit = send(commit.requested, false),
                // The archive has stopped, and so does the gateway: nothing becomes durable.
                Err(_) => self.held = None,
            }
        }
        Poll::Pending
    }
}

impl PendingCommit {
    fn send(queue: &QueueSender, flow: FlowId, requested: u64, is_early: bool) -> Self {
        let (done, committed) = oneshot::channel();
        let has_answer = Arc::new(AtomicBool::new(!is_early));
        queue.commit(CommitRequest {
            flow,
            has_answer: Arc::clone(&has_answer),
            done,
        });
        Self {
            requested,
            is_early,
            has_answer,
            committed,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::super::queue::{Event, QueueReceiver, queue};
    use super::*;

    struct Rig(ReplyGate, QueueSender, QueueReceiver);

    impl Rig {
        fn after_a_request() -> Self {
            let (queue, receiver) = queue(1_000);
            let requested = Arc::new(AtomicU64::new(5));
            Self(ReplyGate::new(&requested), queue, receiver)
        }

        fn request_more(&self) {
            self.0.requested.fetch_add(4, Ordering::Release);
        }

        fn poll(&mut self, answer: Option<usize>) -> Option<usize> {
            let flow = FlowId::random();
            let mut context = Context::from_waker(Waker::noop());
            let mut come_in =
                |_: &mut Context<'_>| answer.map_or(Poll::Pending, |it| Poll::Ready(Ok(it)));
            match self.0.poll(&self.1, flow, &mut context, &mut come_in) {
                Poll::Ready(most) => Some(most.unwrap()),
                Poll::Pending => None,
            }
        }

        fn only_commit(&mut self) -> CommitRequest {
            let Some(Event::Commit(request)) = self.2.next() else {
                panic!("no commit was requested");
            };
            assert!(self.2.next().is_none(), "a second commit was requested");
            request
        }
    }

    // Mutation: an answer waits for what was requested after it.
    #[test]
    fn an_answer_waits_for_what_was_requested_before_it_alone() {
        let mut rig = Rig::after_a_request();
        assert_eq!(rig.poll(Some(3)), None);
        rig.request_more();
        assert_eq!(rig.poll(Some(70)), None);
        rig.only_commit().done.send(()).unwrap();
        assert_eq!(rig.poll(Some(70)), Some(3));
        assert_eq!(rig.poll(Some(67)), None, "that may answer the rest");
    }

    #[test]
    fn an_answer_needs_no_commit_but_the_early_one() {
        let mut rig = Rig::after_a_request();
        assert_eq!(rig.poll(None), None);
        let early = rig.only_commit();
        assert!(!early.has_answer.load(Ordering::Relaxed));
        assert_eq!(rig.poll(Some(3)), None);
        assert!(early.has_answer.load(Ordering::Relaxed));
        early.done.send(()).unwrap();
        assert_eq!(rig.poll(Some(3)), Some(3));
        assert_eq!(rig.poll(None), None);
        assert!(rig.2.next().is_none());
    }

    // Mutation: any early commit releases the answer.
    #[test]
    fn an_early_commit_that_was_declined_or_lacks_bytes_is_followed_by_another() {
        for is_declined in [true, false] {
            let mut rig = Rig::after_a_request();
            assert_eq!(rig.poll(None), None);
            if is_declined {
                drop(rig.only_commit());
            } else {
                rig.only_commit().done.send(()).unwrap();
                rig.request_more();
            }
            assert_eq!(rig.poll(None), None);
            assert!(rig.2.next().is_none(), "one early commit for each answer");
            assert_eq!(rig.poll(Some(3)), None);
            rig.only_commit().done.send(()).unwrap();
            assert_eq!(rig.poll(Some(3)), Some(3));
        }
    }
}
