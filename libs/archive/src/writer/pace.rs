//! Slows a device that sends faster than the archive writes, so that nothing of it is missing while
//! the disk is healthy. It is only for flows that must not be blocked ([`FailMode::Gap`]):
//!
//! ```text
//! little of the device waits, or the queue is not congested ──▶ read on
//! the archive makes progress ──▶ check every few milliseconds ──▶ read on once there is capacity
//!                                    └─ after `PACE_TIMEOUT` ───▶ read on, with a gap
//! ```
//!
//! Only counters are read: there is no lock and no waker.
//!
//! [`FailMode::Gap`]: super::FailMode::Gap

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use tokio::time::Sleep;

use super::backpressure::Backpressure;
use super::limits::{PACE_TIMEOUT, RECHECK_INTERVAL};
use super::metrics;
use super::queue::{QueueSender, StreamHandle};

/// Of one direction of a flow.
pub(super) struct Pace {
    backpressure: Arc<Backpressure>,
    state: State,
}

enum State {
    ReadsOn,
    Waits(Wait),
    /// It has waited without success, and reads on until there is capacity again.
    WaitsNoMore,
}

struct Wait {
    until: Instant,
    next_check: Pin<Box<Sleep>>,
}

impl Pace {
    pub(super) fn new(backpressure: Arc<Backpressure>) -> Self {
        Self {
            backpressure,
            state: State::ReadsOn,
        }
    }

    /// Waits while the device is ahead of the archive, and the archive works at it.
    pub(super) fn poll(
        &mut self,
        queue: &QueueSender,
        source: &StreamHandle,
        context: &mut Context<'_>,
    ) -> Poll<()> {
        loop {
            if !queue.is_ahead(source) {
                self.state = State::ReadsOn;
                return Poll::Ready(());
            }
            if self.backpressure.is_stalled() {
                self.state = State::WaitsNoMore;
            }
            let now = sys::clock::monotonic();
            match &mut self.state {
                State::WaitsNoMore => return Poll::Ready(()),
                State::ReadsOn => self.state = State::Waits(Wait::new(now)),
                State::Waits(wait) if now >= wait.until => self.state = State::WaitsNoMore,
                State::Waits(wait) => {
                    if wait.next_check.as_mut().poll(context).is_pending() {
                        return Poll::Pending;
                    }
                    wait.next_check.set(tokio::time::sleep(RECHECK_INTERVAL));
                }
            }
        }
    }
}

impl Wait {
    fn new(now: Instant) -> Self {
        metrics::slowed(1.0);
        Self {
            until: now + PACE_TIMEOUT,
            next_check: Box::pin(tokio::time::sleep(RECHECK_INTERVAL)),
        }
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        metrics::slowed(-1.0);
    }
}
