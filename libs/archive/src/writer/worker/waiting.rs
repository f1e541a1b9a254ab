//! How the archive's thread treats a device without a data key: its events wait, and are written
//! once the key is there. They become a gap if the key is refused, the capacity for waiting is used
//! up, or the gateway stops.

use std::time::{Duration, Instant};

use common::ids::DeviceId;
use envelope::id::FlowId;

use super::Worker;
use super::disk::Waiting;
use crate::writer::flow::StreamEvent;
use crate::writer::limits::{KEY_TIMEOUT, RECHECK_INTERVAL};
use crate::writer::metrics;
use crate::writer::stream::WithoutKey;

impl Worker {
    /// Writes an event, unless it has to wait. It then waits behind all others of its device: a
    /// framer has to see a request before its answer, and readers list objects as they are written.
    pub(super) fn write_or_hold(&mut self, id: FlowId, event: StreamEvent) {
        let rest = if self.is_waiting(id) {
            Some(event)
        } else {
            self.with_flow(id, |flow, context| flow.take(event, context))
                .flatten()
        };

        if let Some(rest) = rest
            && let Some(flow) = self.flows.get(&id)
        {
            let now = sys::clock::monotonic();
            self.waiting.push_back(&flow.info().device, id, rest, now);
            self.shed_overflow();
        }
    }

    /// Whether the device of this flow waits for a data key.
    pub(super) fn is_waiting(&self, id: FlowId) -> bool {
        if self.waiting.is_empty() {
            return false;
        }
        let flow = self.flows.get(&id);
        flow.is_some_and(|flow| self.waiting.contains(&flow.info().device))
    }

    /// Looks for the data keys of the devices that are due, and writes what has waited for them.
    pub(super) fn retry_waiting(&mut self) {
        if self.waiting.is_empty() {
            return;
        }
        let now = sys::clock::monotonic();
        let mut blocked_changed = false;

        for _ in 0..CHECKS_PER_TURN_MAX {
            let Some((device, waited)) = self.waiting.take_due(now) else {
                break;
            };
            blocked_changed |= self.retry(device, waited, now);
        }
        self.shed_overflow();

        if blocked_changed {
            self.backpressure.set_without_key(self.waiting.blocked());
        }
        metrics::awaiting_key(self.waiting.bytes());
    }

    /// The gateway stops: waits so long for keys that are on their way, then records the rest as
    /// gaps.
    pub(super) fn end_waiting(&mut self, timeout: Duration) {
        let deadline = sys::clock::monotonic() + timeout;
        while !self.waiting.is_empty() && sys::clock::monotonic() < deadline {
            self.retry_waiting();
            std::thread::park_timeout(RECHECK_INTERVAL);
        }

        for device in self.waiting.devices() {
            self.write_backlog(&device, WithoutKey::Gap);
            self.waiting.remove(&device);
        }
    }

    /// Returns whether the device has become blocked, or has ceased to be.
    fn retry(&mut self, device: DeviceId, waited: Duration, now: Instant) -> bool {
        let must_lose_nothing = self.backpressure.blocks(device.as_str());
        let is_refused = !must_lose_nothing && self.keys.is_refused(&device);
        let without_key = if is_refused && waited >= REFUSAL_RECHECK_TIME {
            WithoutKey::Gap
        } else {
            WithoutKey::Wait
        };

        if self.write_backlog(&device, without_key) {
            return self.waiting.remove(&device);
        }

        let is_overdue = waited >= KEY_TIMEOUT;
        let mut is_newly_blocked = false;
        if is_overdue && must_lose_nothing {
            is_newly_blocked = self.waiting.block(&device);
        } else if is_overdue {
            self.waiting.buffer(&device);
            self.backpressure.lacks_data_key(&device);
        } else if is_refused {
            // Slowing the device would save nothing.
            self.waiting.buffer(&device);
        }

        self.waiting.postpone(device, waited, now);
        is_newly_blocked
    }

    /// Writes a device's events until one has to wait; returns whether none is left.
    fn write_backlog(&mut self, device: &DeviceId, without_key: WithoutKey) -> bool {
        while let Some((id, event)) = self.waiting.pop_front(device) {
            if let Some(rest) = self.write_delayed(id, event, without_key) {
                self.waiting.push_front(device, id, rest);
                return false;
            }

            if self.writers.is_full() && !self.stalled {
                self.commit_all();
            }
            // A large backlog is no sign of a disk that hangs.
            self.finish_writes(Waiting::AheadOfDisk);
            self.record_progress();
        }
        true
    }

    fn shed_overflow(&mut self) {
        while let Some(device) = self.waiting.overflowing()
            && let Some((id, event)) = self.waiting.pop_front(&device)
        {
            self.write_delayed(id, event, WithoutKey::Gap);
        }
    }

    /// Writes an event that has waited; returns what of it has to wait further.
    fn write_delayed(
        &mut self,
        id: FlowId,
        event: StreamEvent,
        without_key: WithoutKey,
    ) -> Option<StreamEvent> {
        self.with_flow(id, |flow, context| {
            context.without_key = without_key;
            flow.take_delayed(event, context)
        })?
    }
}

/// After so many devices the queue has its turn again.
const CHECKS_PER_TURN_MAX: usize = 256;

/// A known refusal may have ended unseen. New bytes repeat the request, and wait so long for its
/// answer.
const REFUSAL_RECHECK_TIME: Duration = Duration::from_secs(1);
