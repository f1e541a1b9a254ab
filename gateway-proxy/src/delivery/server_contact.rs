//! What a gateway has last seen of the destinations that it connects to. That answers probes, and
//! judges UDP, which has no connection that could fail.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use common::ids::ServiceName;

use super::EVIDENCE_AGE_MAX;
use super::failure::Failure;
use super::outcome::{Outcome, Reach};
use crate::admission::refusal::RejectReason;

/// Of all services of one host, by name and port.
#[derive(Debug, Default)]
pub(crate) struct HostContacts(Mutex<Contacts>);

type Contacts = HashMap<(ServiceName, u16), Contact>;

#[derive(Clone, Debug)]
pub(crate) struct ServerContact {
    host: Arc<HostContacts>,
    key: (ServiceName, u16),
    is_udp: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Contact {
    reached: Option<Instant>,
    failure: Option<Failure>,
    /// The failure is one of TCP, and nothing at the host has answered.
    is_host_silent: bool,
}

impl ServerContact {
    pub(crate) fn new(host: Arc<HostContacts>, key: (ServiceName, u16), is_udp: bool) -> Self {
        Self { host, key, is_udp }
    }

    pub(crate) fn host(&self) -> &Arc<HostContacts> {
        &self.host
    }

    /// It has accepted a connection, or sent a datagram.
    pub(crate) fn reached(&self, now: Instant) {
        self.change(|contact| {
            contact.reached = Some(now);
            contact.failure = None;
        });
    }

    /// A connection has failed, or ICMP has reported the loss of a datagram.
    pub(crate) fn failed(&self, reason: RejectReason, now: Instant) {
        self.change(|contact| {
            Failure::record(&mut contact.failure, reason.into(), now, now);
            contact.is_host_silent = !self.is_udp && reason == RejectReason::UpstreamUnreachable;
        });
    }

    /// ICMP has reported nothing for the datagrams that were sent since `sent_at`.
    pub(crate) fn end_failure_before(&self, sent_at: Instant) {
        self.change(|contact| {
            contact.failure.take_if(|it| it.last < sent_at);
        });
    }

    /// For UDP without evidence of its own, that of the host's other services.
    pub(crate) fn outcome(&self, now: Instant) -> Outcome {
        let contacts = self.lock();
        let own = contacts.get(&self.key).copied().unwrap_or_default();

        let (failure, reached) = if self.is_udp {
            let reached = contacts.values().filter_map(|it| it.reached).max();
            let silent = contacts.values().filter(|it| it.is_host_silent);

            // What has failed since before the host was last reached concerns only its own port.
            let of_host = silent.filter_map(|it| it.failure.filter(|it| Some(it.since) > reached));
            let failures = own.failure.into_iter().chain(of_host);
            (failures.max_by_key(|it| it.last), reached)
        } else {
            (own.failure, own.reached)
        };

        let (reach, at) = match (failure, reached) {
            (Some(failure), _) => (Reach::Failed(failure.cause.reason.to_owned()), failure.last),
            (None, Some(at)) => (Reach::Reached, at),
            (None, None) => return Outcome::default(),
        };
        let age = now.saturating_duration_since(at);
        if age >= EVIDENCE_AGE_MAX {
            return Outcome::default();
        }

        Outcome {
            age_ms: age.as_millis() as u32,
            ..Outcome::of(reach)
        }
    }

    fn change(&self, change: impl FnOnce(&mut Contact)) {
        let mut contacts = self.lock();
        match contacts.get_mut(&self.key) {
            Some(contact) => change(contact),
            None => change(contacts.entry(self.key.clone()).or_default()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Contacts> {
        self.host.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn datagrams_follow_the_connections_to_their_host() {
        let host = Arc::<HostContacts>::default();
        let [alarms, lab, filtered] =
            [("alarms", true), ("lab", false), ("filtered", false)].map(|(name, is_udp)| {
                ServerContact::new(host.clone(), (name.parse().unwrap(), 1), is_udp)
            });
        let start = sys::clock::monotonic();
        let at = |seconds| start + Duration::from_secs(seconds);
        let unreachable = Reach::Failed("UPSTREAM_UNREACHABLE".to_owned());
        assert_eq!(alarms.outcome(at(0)).reach, Reach::Unknown);

        filtered.failed(RejectReason::UpstreamUnreachable, at(1));
        assert_eq!(alarms.outcome(at(1)).reach, unreachable);
        assert_eq!(lab.outcome(at(1)).reach, Reach::Unknown);

        // One port that is filtered says nothing about a host that answers.
        lab.reached(at(2));
        filtered.failed(RejectReason::UpstreamUnreachable, at(3));
        assert_eq!(alarms.outcome(at(3)).reach, Reach::Reached);

        lab.failed(RejectReason::UpstreamRefused, at(4));
        assert_eq!(alarms.outcome(at(4)).reach, Reach::Reached);
        lab.failed(RejectReason::UpstreamUnreachable, at(5));
        assert_eq!(alarms.outcome(at(5)).reach, unreachable);

        let later = at(5) + EVIDENCE_AGE_MAX;
        assert_eq!(alarms.outcome(later).reach, Reach::Unknown);
    }
}
