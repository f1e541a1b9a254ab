//! Bounds the datagrams, sessions and memory of each route, over all data threads. Routes share
//! none of these limits, so that a device's log lines do not displace its alarms. The source of a
//! datagram can be forged, so the limits apply before a flow is opened.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use common::ids::{DeviceId, ServiceName};

use super::drops::DropReason;
use super::queue::Queue;
use crate::limits::{
    DATAGRAMS_PER_SECOND_MAX, UDP_ROUTE_LIMITS_MAX, UDP_SESSION_BURST_MAX, UDP_SESSIONS_MAX,
    UDP_SESSIONS_PER_SECOND_MAX,
};
use crate::memory::{MemoryReservation, MemoryUsage};

pub(super) struct RouteLimits {
    device: DeviceId,
    service: ServiceName,
    datagrams: Rate,
    openings: Rate,
    /// The sessions at ports. The other gateway bounds those with a connected socket.
    sessions: Mutex<Vec<Weak<Queue>>>,
    memory: Arc<MemoryUsage>,
}

/// The generic cell rate algorithm: when the next event is due, in microseconds.
#[derive(Default)]
struct Rate(AtomicU64);

impl RouteLimits {
    /// `listener` is `None` at the gateway that connects. So a route and a reverse route of the
    /// same name have different limits.
    pub(super) fn of(
        device: &DeviceId,
        service: &ServiceName,
        listener: Option<SocketAddr>,
    ) -> Arc<Self> {
        type Key = (DeviceId, ServiceName, Option<SocketAddr>);
        static ALL: Mutex<BTreeMap<Key, Arc<RouteLimits>>> = Mutex::new(BTreeMap::new());

        let mut all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() >= UDP_ROUTE_LIMITS_MAX {
            all.retain(|_, limits| Arc::strong_count(limits) > 1);
        }

        let key = (device.clone(), service.clone(), listener);
        let limits = all.entry(key).or_insert_with(|| {
            Arc::new(Self {
                device: device.clone(),
                service: service.clone(),
                datagrams: Rate::default(),
                openings: Rate::default(),
                sessions: Mutex::default(),
                memory: Arc::default(),
            })
        });
        Arc::clone(limits)
    }

    pub(super) fn new_queue(&self, now_ms: u64) -> Arc<Queue> {
        Arc::new(Queue::new(MemoryReservation::of(&self.memory), now_ms))
    }

    /// The queue of a new session at a port. Where the route has too many, the one that has been
    /// idle longest ends.
    pub(super) fn open_session(&self, now_ms: u64) -> Result<Arc<Queue>, DropReason> {
        let rate = UDP_SESSIONS_PER_SECOND_MAX;
        let burst = UDP_SESSION_BURST_MAX;
        if !self.openings.permits(now_ms, rate, burst) {
            return Err(DropReason::SessionLimit);
        }
        let mut sessions = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
        sessions.retain(|it| it.upgrade().is_some_and(|queue| !queue.is_closed()));
        if sessions.len() >= UDP_SESSIONS_MAX {
            let queues = sessions.iter().filter_map(Weak::upgrade);
            if let Some(idlest) = queues.min_by_key(|queue| queue.active_ms()) {
                idlest.close();
            }
        }
        let queue = self.new_queue(now_ms);
        sessions.push(Arc::downgrade(&queue));
        Ok(queue)
    }

    /// Adds a datagram to one of the route's queues.
    pub(super) fn push(&self, queue: &Queue, bytes: &[u8], at_ms: u64) -> Result<(), DropReason> {
        let rate = DATAGRAMS_PER_SECOND_MAX;
        if !self.datagrams.permits(at_ms, rate, rate) {
            return Err(DropReason::RateLimit);
        }
        queue.push(bytes, at_ms)
    }

    pub(super) fn count_drops(&self, reason: DropReason, datagrams: u32) {
        reason.count(Some((&self.device, &self.service)), datagrams);
    }
}

impl Rate {
    /// Two threads at the same moment may count as one event.
    fn permits(&self, now_ms: u64, per_second: u64, burst: u64) -> bool {
        let now_us = now_ms * 1000;
        let interval_us = 1_000_000 / per_second;
        let due_us = self.0.load(Ordering::Relaxed).max(now_us) + interval_us;
        let is_permitted = due_us <= now_us + burst * interval_us;
        if is_permitted {
            self.0.store(due_us, Ordering::Relaxed);
        }
        is_permitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits(device: &str) -> Arc<RouteLimits> {
        of_route(device, "log", Some(514))
    }

    fn of_route(device: &str, service: &str, port: Option<u16>) -> Arc<RouteLimits> {
        let listener = port.map(|port| SocketAddr::from(([192, 0, 2, 4], port)));
        RouteLimits::of(
            &device.parse().unwrap(),
            &service.parse().unwrap(),
            listener,
        )
    }

    #[test]
    fn a_route_at_all_its_limits_takes_nothing_from_the_others_of_its_device() {
        let others = [("alarms", Some(514)), ("log", Some(162)), ("log", None)];
        let others = others.map(|(service, port)| of_route("mon-1", service, port));
        let idle = others.each_ref().map(|it| it.open_session(0).unwrap());

        let log = limits("mon-1");
        let queues: Vec<_> = std::iter::from_fn(|| log.open_session(1_000).ok()).collect();
        while log.push(queues.last().unwrap(), b"line", 1_000).is_ok() {}

        assert!(idle.iter().all(|queue| !queue.is_closed()));
        for other in others {
            assert_eq!(other.memory.bytes(), 0);
            let queue = other.open_session(1_000).unwrap();
            assert_eq!(other.push(&queue, b"alarm", 1_000), Ok(()));
        }
    }

    #[test]
    fn a_route_has_one_rate_for_all_its_sessions() {
        let passed = |device, at_ms| {
            let limits = limits(device);
            let queue = limits.new_queue(at_ms);
            let pushed = (0..5_000).filter(|_| limits.push(&queue, b"", at_ms).is_ok());
            pushed.count()
        };
        assert_eq!(passed("flood-1", 1_000), 2_000);
        assert_eq!(passed("flood-1", 1_000), 0);
        assert_eq!(passed("flood-1", 1_100), 200);
        assert_eq!(passed("other-1", 1_100), 2_000);
    }

    #[test]
    fn the_idlest_session_ends_and_openings_are_limited() {
        let limits = limits("poller-1");
        let open = || limits.open_session(1_000);
        let queues: Vec<_> = (0..UDP_SESSIONS_MAX).map(|_| open().unwrap()).collect();
        queues[0].mark_active(2_000);
        let _next = open().unwrap();
        let closed = (0..queues.len()).filter(|at| queues[*at].is_closed());
        assert_eq!(closed.collect::<Vec<_>>(), [1]);
        assert_eq!((0..1_000).filter(|_| open().is_ok()).count(), 63);
        assert!(limits.open_session(1_100).is_ok());
    }
}
