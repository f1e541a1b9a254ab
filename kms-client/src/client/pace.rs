//! How soon a client leaves a node, and how often it connects again.
//!
//! A busy node answers late. If thousands of clients take that for a failure and connect again,
//! their handshakes keep it busy. So the members of edge groups wait longer than other clients, and
//! all calls of one member share the pauses between its connections to a node.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::Client;
use super::backoff::Backoff;
use crate::limits::{
    MEMBER_BACKOFF_RESET, MEMBER_PING_INTERVAL, MEMBER_PING_TIMEOUT, MEMBER_ROUTE_WAIT,
    MEMBER_WATCH_IDLE_TIMEOUT, PING_INTERVAL, PING_TIMEOUT, ROUTE_WAIT, WATCH_IDLE_TIMEOUT,
};

impl Client {
    /// Sets whether this client is a gateway in an edge group. A member pings less often, pauses
    /// longer between attempts and polls for routes for longer, so that a node can serve thousands.
    /// It leaves a node that hangs after some 5 seconds instead of 1.5.
    pub fn set_group_member(&self, is_member: bool) {
        let pace = if is_member {
            Pace::Member
        } else {
            Pace::Prompt
        };
        self.inner.nodes.set_pace(pace);
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Pace {
    #[default]
    Prompt,
    Member,
}

impl Pace {
    /// The interval of pings, and the time for an answer.
    pub(super) fn pings(self) -> (Duration, Duration) {
        match self {
            Self::Prompt => (PING_INTERVAL, PING_TIMEOUT),
            Self::Member => (MEMBER_PING_INTERVAL, MEMBER_PING_TIMEOUT),
        }
    }

    pub(super) fn watch_idle_timeout(self) -> Duration {
        match self {
            Self::Prompt => WATCH_IDLE_TIMEOUT,
            Self::Member => MEMBER_WATCH_IDLE_TIMEOUT,
        }
    }

    pub(super) fn route_wait(self) -> Duration {
        match self {
            Self::Prompt => ROUTE_WAIT,
            Self::Member => MEMBER_ROUTE_WAIT,
        }
    }

    pub(super) fn backoff(self) -> Backoff {
        match self {
            Self::Prompt => Backoff::default(),
            Self::Member => Backoff::for_member(),
        }
    }
}

/// The pauses between a member's connections to one node.
#[derive(Default)]
pub(super) struct ConnectionPauses(Mutex<Option<NextConnection>>);

struct NextConnection {
    not_before: Instant,
    backoff: Backoff,
}

impl ConnectionPauses {
    /// Returns when the caller may connect.
    pub(super) async fn wait(&self) {
        while let Some(left) = self.begin(sys::clock::monotonic()) {
            tokio::time::sleep(left).await;
        }
    }

    /// Counts a connection, or returns the time until the next one may begin.
    fn begin(&self, now: Instant) -> Option<Duration> {
        let mut next = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(next) = next.as_ref().filter(|next| now < next.not_before) {
            return Some(next.not_before - now);
        }
        let recent = next
            .take()
            .filter(|next| now < next.not_before + MEMBER_BACKOFF_RESET);
        let mut backoff = recent.map_or_else(Backoff::for_member, |next| next.backoff);
        *next = Some(NextConnection {
            not_before: now + backoff.next(),
            backoff,
        });
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::{MEMBER_BACKOFF_FIRST, MEMBER_BACKOFF_MAX};

    #[test]
    fn connections_get_rarer_however_often_they_are_tried_and_a_lasting_one_resets_that() {
        let pauses = ConnectionPauses::default();
        let start = sys::clock::monotonic();
        let minute = (0..6_000).map(|tick| start + Duration::from_millis(10 * tick));
        let begun: Vec<_> = minute.filter(|now| pauses.begin(*now).is_none()).collect();
        assert_eq!(begun[0], start);
        assert!((12..30).contains(&begun.len()), "{}", begun.len());
        assert!(begun[8] - begun[7] >= MEMBER_BACKOFF_MAX / 2);

        let later = start + Duration::from_secs(3_600);
        assert_eq!(pauses.begin(later), None);
        assert!(pauses.begin(later).unwrap() <= MEMBER_BACKOFF_FIRST);
    }
}
