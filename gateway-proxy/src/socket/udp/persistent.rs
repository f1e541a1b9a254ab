//! The sessions that an edge holds open, and opens again, without a datagram of the device.
//!
//! A server that sees the device's own address and port may send there at any time, and only a
//! session can take that through the tunnel. So for a service with `keep_source`, the latest
//! session of each route persists, with one more for each of its `answer_ports`.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use common::backoff::Backoff;

use super::queue::Queue;

/// The session that a device has begun last at one port.
pub(super) struct LatestSession {
    pub(super) source: SocketAddr,
    /// The last datagram from its address, in any session.
    pub(super) received_ms: u64,
    /// `None` until an offered source has a session.
    queue: Option<Arc<Queue>>,
    /// As of the last flow that a core has answered.
    is_persistent: bool,
    backoff: Backoff,
    retry_at_ms: u64,
}

impl LatestSession {
    /// `is_persistent` applies until the core has answered.
    pub(super) fn new(source: SocketAddr, queue: Option<Arc<Queue>>, is_persistent: bool) -> Self {
        Self {
            source,
            received_ms: 0,
            queue,
            is_persistent,
            backoff: Backoff::new(RETRY_PAUSE_MIN, RETRY_PAUSE_MAX),
            retry_at_ms: 0,
        }
    }

    pub(super) fn is_persistent(&self) -> bool {
        let answer = self.queue.as_deref().and_then(Queue::is_persistent);
        answer.unwrap_or(self.is_persistent)
    }

    /// Whether a core may still make it persistent.
    pub(super) fn is_pending(&self) -> bool {
        let queue = self.queue.as_deref();
        queue.is_some_and(|queue| queue.is_persistent().is_none() && !queue.is_closed())
    }

    /// It continues with this queue, if that is for its own source.
    pub(super) fn reopened(&mut self, source: SocketAddr, queue: Arc<Queue>) {
        if source == self.source {
            self.is_persistent = self.is_persistent();
            self.queue = Some(queue);
        }
    }

    /// Counts an attempt to open the sessions that have ended, unless it is too early for one.
    pub(super) fn try_attempt(&mut self, now_ms: u64) -> bool {
        if now_ms < self.retry_at_ms {
            return false;
        }

        let has_worked = Duration::from_millis(now_ms - self.retry_at_ms) > RETRY_PAUSE_MAX;
        if has_worked {
            self.backoff.reset();
        }
        self.retry_at_ms = now_ms + self.backoff.next_pause().as_millis() as u64;
        true
    }
}

const RETRY_PAUSE_MIN: Duration = Duration::from_millis(500);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(4);
