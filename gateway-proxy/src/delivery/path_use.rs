//! Turns what happens to one flow into evidence on its route and path.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use protocols::protocol::Protocol;
use sys::clock::monotonic;

use super::failure::Cause;
use super::outcome::Reach;
use super::tracker::RouteTracker;

/// One flow on one path, from its OPEN to its end.
#[derive(Debug)]
pub(crate) struct PathUse {
    route: Arc<RouteTracker>,
    path: usize,
    /// What the other gateway has said last.
    reach: Option<Reach>,
    accepted_at: Option<Instant>,
    /// It counts among the path's open flows.
    is_counted: bool,
    /// The bytes to and from the destination that were noted.
    noted: [u64; 2],
    /// The bytes to the destination that belong to no message.
    filler: u64,
    first_sent_at: Option<Instant>,
    /// Its source has closed the connection only after it had waited for an answer.
    has_source_waited: bool,
}

impl PathUse {
    /// Boxed: the task of each flow would otherwise have the memory for it twice.
    pub(crate) fn new(route: &Arc<RouteTracker>, path: usize) -> Box<Self> {
        Box::new(Self {
            route: Arc::clone(route),
            path,
            reach: None,
            accepted_at: None,
            is_counted: false,
            noted: [0; 2],
            filler: 0,
            first_sent_at: None,
            has_source_waited: false,
        })
    }

    /// The other gateway has said what it knows of the destination.
    pub(crate) fn set_reach(&mut self, reach: Reach) {
        self.reach = Some(reach);
        if self.accepted_at.is_some() && !self.route.protocol.is_udp() {
            self.record_reach();
        }
    }

    /// Whether it has said that it fails.
    pub(crate) fn is_peer_failing(&self) -> bool {
        matches!(self.reach, Some(Reach::Failed(_)))
    }

    /// The other gateway has accepted the flow. `means_connected` if it would have said otherwise.
    pub(crate) fn accepted(&mut self, means_connected: bool) {
        self.accepted_at = Some(monotonic());

        // A session counts only with its datagrams: the gateway may have opened it by itself.
        if !self.route.protocol.is_udp() {
            self.reach = self
                .reach
                .take()
                .or(means_connected.then_some(Reach::Reached));
            self.record_reach();
        }
    }

    /// Takes a short read. Some senders of HL7 keep their connection open with line ends or empty
    /// frames, which get no answer and show nothing of the device's work.
    pub(crate) fn note_short_read(&mut self, bytes: &[u8]) {
        let is_filler = |byte: &u8| byte.is_ascii_control() || *byte == b' ';
        if self.route.protocol == Protocol::Hl7 && bytes.iter().all(is_filler) {
            self.filler += bytes.len() as u64;
        }
    }

    /// Called with the totals of the flow's bytes whenever it has moved some.
    pub(crate) fn note_bytes(&mut self, sent: u64, received: u64) {
        let sent = sent.saturating_sub(self.filler);
        if self.accepted_at.is_none() || self.noted == [sent, received] {
            return;
        }

        let traffic = &self.route.traffic[self.path];
        for (flag, has_grown) in [
            (&traffic.to_destination, sent > self.noted[0]),
            (&traffic.from_destination, received > self.noted[1]),
        ] {
            // Reading first leaves the flag in every processor's cache.
            if has_grown && !flag.load(Ordering::Relaxed) {
                flag.store(true, Ordering::Relaxed);
            }
        }
        if sent > 0 {
            self.first_sent_at.get_or_insert_with(monotonic);
        }
        self.noted = [sent, received];

        if received > 0 && !self.is_counted && !self.route.protocol.is_udp() {
            self.set_reach(Reach::Reached);
        }
    }

    /// A UDP session has sent datagrams within the last second.
    pub(crate) fn datagrams_sent(&mut self) {
        self.record_reach();
    }

    /// Whether a UDP session should end, so that the next one takes another path.
    pub(crate) fn should_move(&self) -> bool {
        self.route.state().evidence.has_better_path(self.path)
    }

    /// Whoever connected has sent its last byte.
    pub(crate) fn closed_by_source(&mut self, now: Instant) {
        let has_waited = |since: Instant| now >= since + ANSWER_WAIT_MIN;
        self.has_source_waited = self.first_sent_at.is_some_and(has_waited);
    }

    /// The flow has ended cleanly in both directions.
    pub(crate) fn finished(&self) {
        let now = monotonic();
        match self.noted {
            [0, _] => {}
            [_, 0] if self.route.protocol.awaits_answer() => self.dropped(Cause::UPSTREAM_CLOSED),
            // It may connect again sooner than a server counts as silent.
            [_, 0] if self.has_source_waited => self.route.state().arrived(Some(self.path), now),
            _ => self.route.state().finished(Some(self.path), now),
        }
    }

    /// The destination has reset the connection. Some servers end each one like that, once they
    /// have read all its bytes, but one for HL7 would have answered.
    pub(crate) fn reset_by_destination(&self, was_all_sent: bool) {
        let is_new = self
            .accepted_at
            .is_some_and(|at| at.elapsed() < NEW_FLOW_TIME);
        if !is_new || self.noted[1] > 0 {
            return;
        }

        let lacks_answer = self.route.protocol == Protocol::Hl7 && self.noted[0] > 0;
        if !was_all_sent || lacks_answer {
            self.dropped(Cause::UPSTREAM_CLOSED);
        } else if self.noted[0] > 0 {
            self.broken();
        }
    }

    /// The flow was connected, and its message has not got through.
    pub(crate) fn dropped(&self, cause: Cause) {
        // What it has forwarded before must not end this failure.
        self.route.traffic[self.path].take();
        let now = monotonic();
        let evidence = &mut self.route.state().evidence;
        evidence.failed(cause, now, now);

        if cause == Cause::UPSTREAM_CLOSED {
            evidence.closed_by_destination(self.path, now);
        }
    }

    /// The flow has ended, and nothing shows that its bytes have arrived.
    pub(crate) fn broken(&self) {
        if self.accepted_at.is_some() {
            let mut state = self.route.state();
            state.evidence.broken();
            state.answers.settle();
        }
    }

    /// Whoever connected has reset the connection. One that does so at once has awaited no answer.
    pub(crate) fn reset_by_source(&self) {
        if self
            .accepted_at
            .is_some_and(|at| at.elapsed() < ANSWER_WAIT_MIN)
        {
            self.route.state().answers.settle();
        }
    }

    fn record_reach(&mut self) {
        let now = monotonic();
        let mut state = self.route.state();

        match &self.reach {
            Some(Reach::Reached) => {
                state.evidence.reached(self.path, now);
                if !self.route.protocol.is_udp() && !std::mem::replace(&mut self.is_counted, true) {
                    *state.evidence.open_flows(self.path) += 1;
                }
            }
            Some(Reach::Failed(reason)) => {
                let cause = Cause::of_destination(reason);
                state.evidence.path_failed(self.path, cause, now, now);
                state.evidence.failed(cause, now, now);
            }
            Some(Reach::Unknown) | None => {
                // That ICMP has stopped is all that shows the return of a server for UDP.
                if self.route.protocol.is_udp() && self.reach.is_some() {
                    state.evidence.end_path_failure(self.path, now);
                }
                state.evidence.accepted(self.path, now);
                state.unconfirmed = self.route.protocol.is_udp().then_some(now);
            }
        }
    }
}

impl Drop for PathUse {
    fn drop(&mut self) {
        if self.is_counted {
            *self.route.state().evidence.open_flows(self.path) -= 1;
        }
    }
}

const ANSWER_WAIT_MIN: Duration = Duration::from_secs(1);

/// A later reset of a connection without an answer may be that of an idle timeout.
const NEW_FLOW_TIME: Duration = Duration::from_secs(5);
