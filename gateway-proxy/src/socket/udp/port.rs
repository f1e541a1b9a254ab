//! A UDP listener and its sessions. One data thread reads it, so that datagrams stay in order. The
//! sessions belong to the port and not to its reader, which a reload replaces.

use std::collections::{BTreeSet, HashMap};
use std::future::poll_fn;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::{fmt, io};

use common::ids::{DeviceId, ServiceName};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use sys::udp::Datagram;

use super::drops::DropReason;
use super::persistent::LatestSession;
use super::queue::Queue;
use super::route_limits::RouteLimits;
use super::session::Session;
use super::{known_sources, now_ms, poll_batch};
use crate::drain::Drain;
use crate::limits::{
    ANSWER_PORT_TIMEOUT, DATAGRAM_BYTES_MAX, POLL_STEPS_MAX, REFUSAL_LINES_MAX,
    UDP_IDLE_TIMEOUT_MS, UDP_REOPEN_PAUSE_MS, UDP_TICK,
};

/// Its sessions end when it is dropped.
pub struct Port {
    socket: Arc<UdpSocket>,
    address: SocketAddr,
    sessions: Mutex<Sessions>,
    /// Those that persist, or may. Locked after `sessions`.
    latest: Mutex<HashMap<DeviceId, LatestSession>>,
    /// The kernel's count, when it was read last.
    counted_drops: AtomicU32,
}

type Sessions = HashMap<SocketAddr, Entry>;

struct Entry {
    route: SessionRoute,
    queue: Arc<Queue>,
    limits: Arc<RouteLimits>,
    opened_ms: u64,
    /// The last datagram of its source, or 0.
    received_ms: u64,
}

/// A port on the data thread that reads it.
pub struct PortReader {
    socket: tokio::net::UdpSocket,
    port: Arc<Port>,
}

/// What a role does with the sources of a port.
pub(crate) trait Router {
    /// The route that permits this source.
    fn route(&self, source: IpAddr) -> Option<SessionRoute>;
    /// Starts the flow of a new session.
    fn open(&self, source: SocketAddr, destination: SocketAddr, session: Session);
    /// Whether this gateway would serve a session that this source has not begun itself.
    fn may_open(&self, source: IpAddr) -> bool;
    /// Whether another host may get this address, and then receive what is sent to it.
    fn may_be_reassigned(&self, source: IpAddr) -> bool;
    /// Reports a source that no route permits.
    fn report_denied(&self, source: IpAddr);
}

/// A session ends when any of this changes for its source.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SessionRoute {
    pub(crate) device: DeviceId,
    pub(crate) service: ServiceName,
    pub(crate) max_delay_ms: u32,
    pub(crate) answer_ports: Vec<u16>,
    pub(crate) version: Option<u64>,
}

impl Port {
    /// Takes a socket of [`super::bind`], also one of a former process.
    ///
    /// # Errors
    /// It is no socket.
    pub fn new(socket: UdpSocket) -> io::Result<Arc<Self>> {
        Ok(Arc::new(Self {
            address: socket.local_addr()?,
            sessions: Mutex::default(),
            latest: Mutex::default(),
            counted_drops: sys::udp::drops(&socket)?.into(),
            socket: Arc::new(socket),
        }))
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn socket(&self) -> &UdpSocket {
        &self.socket
    }

    fn sessions(&self) -> MutexGuard<'_, Sessions> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn latest(&self) -> MutexGuard<'_, HashMap<DeviceId, LatestSession>> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives a datagram to its session, or to a new one.
    fn accept(&self, sessions: &mut Sessions, router: &impl Router, datagram: &Datagram<'_>) {
        let source = datagram.source;
        let now_ms = now_ms();
        let arrived_ms = now_ms.saturating_sub(datagram.waited_ms);
        if let Some(entry) = sessions.get_mut(&source) {
            entry.received_ms = now_ms;
            match entry.limits.push(&entry.queue, datagram.bytes, arrived_ms) {
                Ok(()) => return,
                Err(DropReason::NoFlow) if entry.may_reopen(now_ms) => {}
                Err(reason) => return entry.limits.count_drops(reason, 1),
            }
        }
        let Some(route) = router.route(source.ip()) else {
            return self.deny(router, source);
        };
        let limits = RouteLimits::of(&route.device, &route.service, Some(self.address));
        let queue = match limits.open_session(now_ms) {
            Ok(queue) => queue,
            Err(reason) => return limits.count_drops(reason, 1),
        };
        if let Err(reason) = limits.push(&queue, datagram.bytes, arrived_ms) {
            return limits.count_drops(reason, 1);
        }

        let entry = Entry {
            route,
            queue,
            limits,
            opened_ms: now_ms,
            received_ms: now_ms,
        };
        self.set_latest(sessions, router, source, &entry);
        self.start(sessions, router, source, entry);
    }

    fn start(
        &self,
        sessions: &mut Sessions,
        router: &impl Router,
        source: SocketAddr,
        entry: Entry,
    ) {
        let queue = Arc::clone(&entry.queue);
        let limits = Arc::clone(&entry.limits);
        let max_delay_ms = entry.route.max_delay_ms;
        let session = Session::at_port(&self.socket, source, queue, limits, max_delay_ms);

        sessions.insert(source, entry);
        router.open(source, self.address, session);
    }

    /// Notes a device's new session. Those of its answer ports begin first, for the first answer.
    fn set_latest(
        &self,
        sessions: &mut Sessions,
        router: &impl Router,
        source: SocketAddr,
        entry: &Entry,
    ) {
        let route = &entry.route;
        let mut all = self.latest();
        let was_persistent = all
            .get(&route.device)
            .is_some_and(LatestSession::is_persistent);
        let latest = LatestSession::new(source, Some(Arc::clone(&entry.queue)), was_persistent);
        all.insert(route.device.clone(), latest);

        for other in route.answer_addresses(source) {
            if open_queue(sessions, other).is_none() && router.may_open(source.ip()) {
                self.start_empty(sessions, router, other, route);
            }
        }
    }

    /// Begins a session without a datagram.
    fn start_empty(
        &self,
        sessions: &mut Sessions,
        router: &impl Router,
        source: SocketAddr,
        route: &SessionRoute,
    ) -> Option<Arc<Queue>> {
        let limits = RouteLimits::of(&route.device, &route.service, Some(self.address));
        let queue = limits.open_session(now_ms()).ok()?;
        let entry = Entry {
            route: route.clone(),
            queue: Arc::clone(&queue),
            limits,
            // If it fails, the device's own next attempt need not wait.
            opened_ms: 0,
            received_ms: 0,
        };

        self.start(sessions, router, source, entry);
        Some(queue)
    }

    /// Ends the persistent sessions of addresses that their devices may have left. The server's
    /// datagrams alone would hold them open.
    fn end_stale(&self, sessions: &mut Sessions, router: &impl Router, now_ms: u64) {
        let mut latest = self.latest();
        let of_latest = latest.values().map(|it| (it.source, it.received_ms));
        let of_sessions = sessions
            .iter()
            .map(|(source, it)| (*source, it.received_ms));

        let mut received = HashMap::new();
        for (source, at_ms) in of_latest.chain(of_sessions) {
            let last_ms = received.entry(source.ip()).or_insert(at_ms);
            *last_ms = at_ms.max(*last_ms);
        }
        let received_ms = |ip: IpAddr| received.get(&ip).copied().unwrap_or_default();
        let is_stale = |ip: IpAddr| {
            let idle_ms = now_ms.saturating_sub(received_ms(ip));
            u128::from(idle_ms) >= ANSWER_PORT_TIMEOUT.as_millis() && router.may_be_reassigned(ip)
        };

        latest.retain(|_, session| {
            session.received_ms = received_ms(session.source.ip());
            !is_stale(session.source.ip())
        });
        sessions.retain(|source, entry| {
            !(is_stale(source.ip()) && entry.queue.is_persistent() == Some(true))
        });
    }

    /// Takes the sources that this process knows from its files, and passes on the persistent ones.
    fn exchange_sources(&self, router: &impl Router) {
        let sessions = self.sessions();
        let mut latest = self.latest();

        for source in known_sources::take_offered(self.address) {
            let ip = source.ip();
            let Some(route) = router.route(ip) else {
                continue;
            };

            // A source that the device has used lately is more certain than any file.
            let is_current = |session: &LatestSession| {
                let entry = sessions.get(&session.source);
                session.source.ip() == ip || entry.is_some_and(Entry::is_active)
            };
            let has_session =
                latest.get(&route.device).is_some_and(is_current) || sessions.contains_key(&source);
            if !has_session && !router.may_be_reassigned(ip) {
                latest.insert(route.device, LatestSession::new(source, None, true));
            }
        }

        let persistent = latest.values().filter(|session| session.is_persistent());
        known_sources::set_persistent(self.address, persistent.map(|it| it.source).collect());
    }

    /// Prevents that persistent sessions become idle, and opens again those that have ended.
    fn renew_persistent(&self, router: &impl Router, now_ms: u64) {
        let mut sessions = self.sessions();
        self.end_stale(&mut sessions, router, now_ms);

        self.latest().retain(|device, latest| {
            if !latest.is_persistent() {
                return latest.is_pending();
            }
            let ip = latest.source.ip();
            let Some(route) = router.route(ip).filter(|route| route.device == *device) else {
                return false;
            };

            let mut ended = BTreeSet::new();
            for source in route.answer_addresses(latest.source).chain([latest.source]) {
                if let Some(queue) = open_queue(&sessions, source) {
                    queue.mark_active(now_ms);
                } else {
                    ended.insert(source);
                }
            }

            if !ended.is_empty() && latest.try_attempt(now_ms) && router.may_open(ip) {
                for source in ended {
                    if let Some(queue) = self.start_empty(&mut sessions, router, source, &route) {
                        latest.reopened(source, queue);
                    }
                }
            }
            true
        });
    }

    /// Lines and reports are limited by listener, since a flood can have any number of sources.
    fn deny(&self, router: &impl Router, source: SocketAddr) {
        static DENIED: Repeats<SocketAddr> = Repeats::new(REFUSAL_LINES_MAX, REPEATED_LINE_PERIOD);
        DropReason::SourceDenied.count(None, 1);
        if let Some(Line { left_out }) = DENIED.next(self.address) {
            tracing::warn!(%source, destination = %self.address, left_out,
                "datagram refused: `from` does not contain its address");
            router.report_denied(source.ip());
        }
    }

    /// Removes the sessions that have ended, and counts what the kernel has dropped.
    async fn sweep_loop(&self, router: &impl Router) {
        loop {
            let now_ms = now_ms();
            self.exchange_sources(router);
            self.renew_persistent(router, now_ms);
            self.sessions()
                .retain(|_, entry| !(entry.queue.is_closed() && entry.may_reopen(now_ms)));
            if let Ok(drops) = sys::udp::drops(self.socket()) {
                let counted = self.counted_drops.swap(drops, Ordering::Relaxed);
                DropReason::ReceiveBuffer.count(None, drops.wrapping_sub(counted));
            }
            tokio::time::sleep(UDP_TICK).await;
        }
    }
}

impl PortReader {
    /// Gives a port to the runtime of the thread that calls.
    ///
    /// # Errors
    /// There are no more descriptors, or the runtime does not take it.
    pub fn new(port: &Arc<Port>) -> io::Result<Self> {
        Ok(Self {
            socket: tokio::net::UdpSocket::from_std(port.socket.try_clone()?)?,
            port: Arc::clone(port),
        })
    }

    /// Reads until the gateway drains, which ends the sessions.
    pub(crate) async fn serve(self, router: impl Router, drain: &Drain) {
        self.port
            .sessions()
            .retain(|source, entry| router.route(source.ip()).as_ref() == Some(&entry.route));
        let read_loop = async {
            loop {
                poll_fn(|context| self.poll_read(context, &router)).await;
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            biased;
            () = drain.started() => {}
            () = read_loop => {}
            () = self.port.sweep_loop(&router) => {}
        }
        self.port.sessions().clear();
    }

    /// Ready when so much was read that the flows have to empty their queues first.
    fn poll_read(&self, context: &mut Context<'_>, router: &impl Router) -> Poll<()> {
        let mut sessions = self.port.sessions();
        let mut bytes = 0;
        for _ in 0..2 * POLL_STEPS_MAX {
            let received = ready!(poll_batch(&self.socket, context, |datagram| {
                bytes += datagram.bytes.len();
                self.port.accept(&mut sessions, router, &datagram);
            }));
            // ICMP reports nothing to a socket that is not connected, so no error lasts.
            if received.is_err() || bytes >= DATAGRAM_BYTES_MAX {
                break;
            }
        }
        Poll::Ready(())
    }
}

impl SessionRoute {
    /// The other ports at which the device of `source` receives.
    fn answer_addresses(&self, source: SocketAddr) -> impl Iterator<Item = SocketAddr> {
        let others = self
            .answer_ports
            .iter()
            .filter(move |port| **port != source.port());
        others.map(move |port| {
            let mut address = source;
            address.set_port(*port);
            address
        })
    }
}

impl Entry {
    fn is_active(&self) -> bool {
        self.received_ms != 0 && now_ms() < self.received_ms + UDP_IDLE_TIMEOUT_MS
    }

    /// A source whose flows are refused gets one attempt a second, and not one for each datagram.
    fn may_reopen(&self, now_ms: u64) -> bool {
        now_ms >= self.opened_ms + UDP_REOPEN_PAUSE_MS
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.queue.close();
    }
}

impl fmt::Debug for Port {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Port({})", self.address)
    }
}

fn open_queue(sessions: &Sessions, source: SocketAddr) -> Option<&Queue> {
    let queue = &*sessions.get(&source)?.queue;
    (!queue.is_closed()).then_some(queue)
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use super::*;

    #[derive(Default)]
    struct OneRoute {
        opened: RefCell<Vec<Session>>,
        is_contained: Cell<bool>,
        has_pool: bool,
    }

    impl Router for OneRoute {
        fn route(&self, _: IpAddr) -> Option<SessionRoute> {
            Some(SessionRoute {
                device: "serial-1".parse().unwrap(),
                service: "vitals".parse().unwrap(),
                max_delay_ms: 0,
                answer_ports: vec![4_001],
                version: None,
            })
        }

        fn open(&self, _: SocketAddr, _: SocketAddr, session: Session) {
            self.opened.borrow_mut().push(session);
        }

        fn may_open(&self, _: IpAddr) -> bool {
            !self.is_contained.get()
        }

        fn may_be_reassigned(&self, _: IpAddr) -> bool {
            self.has_pool
        }

        fn report_denied(&self, _: IpAddr) {}
    }

    impl OneRoute {
        fn answer(&self, is_persistent: bool) {
            for session in self.opened.borrow().iter() {
                session.set_persistent(is_persistent);
            }
        }

        /// Returns the ports of the sessions.
        fn end_all(&self) -> Vec<u16> {
            let sessions = self.opened.take();
            sessions.iter().map(|it| it.peer().port()).collect()
        }
    }

    #[test]
    fn the_sessions_of_a_silent_address_end_if_it_is_of_a_pool() {
        let timeout_ms = ANSWER_PORT_TIMEOUT.as_millis() as u64;
        for (has_pool, idle_ms, left) in [
            (true, timeout_ms / 2, 2),
            (true, timeout_ms, 0),
            (false, timeout_ms, 2),
        ] {
            let port = Port::new(UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap();
            let router = OneRoute {
                has_pool,
                ..OneRoute::default()
            };
            let datagram = Datagram {
                bytes: b"hello",
                source: ([192, 0, 2, 64], 5_000).into(),
                waited_ms: 0,
            };
            port.accept(&mut port.sessions(), &router, &datagram);
            router.answer(true);

            port.renew_persistent(&router, now_ms() + idle_ms);
            assert_eq!(port.sessions().len(), left);
        }
    }

    #[test]
    fn an_offered_source_gets_sessions_unless_another_host_may_have_its_address() {
        for (has_pool, expected) in [(false, &[4_001, 5_000][..]), (true, &[])] {
            let port = Port::new(UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap();
            let router = OneRoute {
                has_pool,
                ..OneRoute::default()
            };

            known_sources::offer(port.address(), ([192, 0, 2, 64], 5_000).into());
            port.exchange_sources(&router);
            port.renew_persistent(&router, now_ms());
            assert_eq!(router.end_all(), expected);
        }
    }

    #[test]
    fn the_latest_session_and_the_answer_ports_persist_while_the_core_wants_that() {
        let port = Port::new(UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap();
        let router = OneRoute::default();
        let device = |port: u16| SocketAddr::from(([192, 0, 2, 64], port));
        for source in [5_000, 5_001].map(device) {
            let datagram = Datagram {
                bytes: b"hello",
                source,
                waited_ms: 0,
            };
            port.accept(&mut port.sessions(), &router, &datagram);
        }
        let mut later_ms = now_ms();
        let mut pause = || {
            later_ms += UDP_IDLE_TIMEOUT_MS;
            port.renew_persistent(&router, later_ms);
            later_ms
        };

        // From before the device has moved.
        known_sources::offer(port.address(), ([192, 0, 2, 65], 6_000).into());
        port.exchange_sources(&router);

        router.answer(true);
        let at_ms = pause();
        let is_active = |number| port.sessions()[&device(number)].queue.active_ms() == at_ms;
        assert_eq!([4_001, 5_000, 5_001].map(is_active), [true, false, true]);
        assert_eq!(router.end_all(), [4_001, 5_000, 5_001]);

        // No core answers these.
        for _ in 0..2 {
            pause();
            assert_eq!(router.end_all(), [4_001, 5_001]);
        }

        router.is_contained.set(true);
        pause();
        assert!(router.end_all().is_empty());

        router.is_contained.set(false);
        pause();
        router.answer(false);
        assert_eq!(router.end_all(), [4_001, 5_001]);
        pause();
        assert!(router.end_all().is_empty());
    }
}
