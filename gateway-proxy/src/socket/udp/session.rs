//! One session as its flow sees it: datagrams that wait for the tunnel, and a peer to deliver to.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use std::{fmt, io};

use common::ids::{DeviceId, ServiceName};
use rustix::net::SendFlags;
use sys::buffer::Buffer;
use tokio_util::sync::DropGuard;

use super::drops::DropReason;
use super::queue::{Backlog, Queue};
use super::record::Record;
use super::repetitions::Repetitions;
use super::route_limits::RouteLimits;
use super::source_port::SourcePort;
use super::{bind, host_name, now_ms, poll_batch};
use crate::admission::refusal::RejectReason;
use crate::config::AddressKind;
use crate::delivery::{Reach, ServerContact};
use crate::drain::Drain;
use crate::firewall::used_sources;
use crate::limits::{ANSWER_PORT_TIMEOUT, TRACE_PORT_MIN, UDP_IDLE_TIMEOUT_MS};
use crate::socket::return_path::ReturnPath;

pub(crate) struct Session {
    socket: SessionSocket,
    peer: SocketAddr,
    queue: Arc<Queue>,
    limits: Arc<RouteLimits>,
    max_delay_ms: u32,
    /// ICMP has reported a loss since the last tick.
    is_unreachable: AtomicBool,
    /// A datagram of the peer has arrived since then.
    is_answered: AtomicBool,
    /// When the first datagram was sent that ICMP has not reported as lost.
    unreported_since: Option<Instant>,
    device_source: Option<DeviceSource>,
}

/// Of a session that has the device's own address and port.
struct DeviceSource {
    address: SocketAddr,
    port: Arc<SourcePort>,
    repetitions: Repetitions,
    /// It has had neither a tick nor a datagram of the device.
    is_new: bool,
}

enum SessionSocket {
    /// Weak: a session must not keep the port of a removed route bound.
    Port(Weak<UdpSocket>),
    /// The kernel accepts only the peer's datagrams there.
    Connected {
        socket: tokio::net::UdpSocket,
        counted_drops: u32,
        options: Box<SessionOptions>,
        _lookups: DropGuard,
    },
}

/// Of a session that the other gateway has opened.
#[derive(Clone)]
pub(crate) struct SessionOptions {
    pub(crate) device: DeviceId,
    pub(crate) service: ServiceName,
    pub(crate) max_delay_ms: u32,
    /// Given where the server's answers might arrive at another core.
    pub(crate) return_path: Option<ReturnPath>,
    /// With `keep_source`: the address and port of the device.
    pub(crate) source: Option<SocketAddr>,
    /// The session ends when one of them starts: unlike a connection, it may never end by itself.
    pub(crate) ends: Vec<Drain>,
    pub(crate) contact: ServerContact,
    /// Gets a description for people, at most once a second.
    pub(crate) report_unreachable: Arc<dyn Fn(String) + Send + Sync>,
}

impl Session {
    pub(super) fn at_port(
        socket: &Arc<UdpSocket>,
        peer: SocketAddr,
        queue: Arc<Queue>,
        limits: Arc<RouteLimits>,
        max_delay_ms: u32,
    ) -> Self {
        Self {
            socket: SessionSocket::Port(Arc::downgrade(socket)),
            peer,
            queue,
            limits,
            max_delay_ms,
            is_unreachable: AtomicBool::new(false),
            is_answered: AtomicBool::new(false),
            unreported_since: None,
            device_source: None,
        }
    }

    /// Makes a socket for a server: with the device's address or else this host's, and with any
    /// port where `port` is 0. The session ends when `host` no longer has the address of `peer`.
    pub(crate) fn connect(
        (source, port): (Option<IpAddr>, u16),
        (host, peer): (&str, SocketAddr),
        options: SessionOptions,
    ) -> io::Result<Self> {
        let own = match peer {
            SocketAddr::V4(_) => IpAddr::from([0_u8; 4]),
            SocketAddr::V6(_) => IpAddr::from([0_u8; 16]),
        };
        let own = SocketAddr::new(source.unwrap_or(own), port);
        let socket = bind(own, AddressKind::new(source.is_some(), false))?;
        let limits = RouteLimits::of(&options.device, &options.service, None);
        let queue = limits.new_queue(now_ms());
        Self::connect_with(socket, (host, peer), options, (limits, queue))
    }

    /// As [`Self::connect`], from the device's own address and port.
    pub(crate) fn connect_as(
        source: SocketAddr,
        (host, peer): (&str, SocketAddr),
        options: SessionOptions,
    ) -> io::Result<Self> {
        let limits = RouteLimits::of(&options.device, &options.service, None);
        let queue = limits.new_queue(now_ms());
        let route = (options.device.clone(), options.service.clone());
        let port = SourcePort::claim(route, (source, peer), &queue)?;

        let mut session = Self::connect_with(port.bind()?, (host, peer), options, (limits, queue))?;
        session.device_source = Some(DeviceSource {
            address: source,
            port,
            repetitions: Repetitions::default(),
            is_new: true,
        });
        Ok(session)
    }

    fn connect_with(
        socket: UdpSocket,
        (host, peer): (&str, SocketAddr),
        mut options: SessionOptions,
        (limits, queue): (Arc<RouteLimits>, Arc<Queue>),
    ) -> io::Result<Self> {
        socket.connect(peer)?;
        queue.set_persistent(options.source.is_some());

        let max_delay_ms = options.max_delay_ms;
        let (lookups, moved) = host_name::watch(host, peer.ip());
        if let Some(path) = options.return_path {
            path.watch(peer.ip(), moved.clone());
        }
        options.ends.push(moved);
        Ok(Self {
            socket: SessionSocket::Connected {
                socket: tokio::net::UdpSocket::from_std(socket)?,
                counted_drops: 0,
                options: Box::new(options),
                _lookups: lookups,
            },
            peer,
            queue,
            limits,
            max_delay_ms,
            is_unreachable: AtomicBool::new(false),
            is_answered: AtomicBool::new(false),
            unreported_since: None,
            device_source: None,
        })
    }

    /// Lets a box's session reach its device, and no other host. Call it before the first datagram.
    pub(crate) fn restrict_to_device(&self, bridge: &str) -> io::Result<()> {
        let SessionSocket::Connected { socket, .. } = &self.socket else {
            return Err(io::ErrorKind::NotConnected.into());
        };
        crate::socket::device_port::restrict(socket, bridge)
    }

    pub(crate) fn peer(&self) -> SocketAddr {
        self.peer
    }

    /// `None` unless it has a socket of its own.
    pub(crate) fn source_addr(&self) -> Option<SocketAddr> {
        let SessionSocket::Connected { socket, .. } = &self.socket else {
            return None;
        };
        socket.local_addr().ok()
    }

    /// Whether its peer has never sent a datagram.
    pub(crate) fn is_unused(&self) -> bool {
        self.queue.is_unused()
    }

    /// Core: whether the edge is to hold it open, and to open it again when it ends.
    pub(crate) fn requests_persistence(&self) -> bool {
        matches!(self.socket, SessionSocket::Connected { .. })
            && self.queue.is_persistent() == Some(true)
    }

    /// Edge: what the core has requested.
    pub(crate) fn set_persistent(&self, is_persistent: bool) {
        if matches!(self.socket, SessionSocket::Port(_)) {
            self.queue.set_persistent(is_persistent);
        }
    }

    /// Returns what waits for the tunnel. The task is woken when that is no longer nothing.
    pub(crate) fn poll_backlog(&self, context: &mut Context<'_>) -> Backlog {
        let SessionSocket::Connected { socket, .. } = &self.socket else {
            return self.queue.backlog(Some(context.waker()));
        };
        let received = poll_batch(socket, context, |datagram| {
            // Another host may have reached the socket before it was connected.
            let is_peer = datagram.source.port() == self.peer.port()
                && (datagram.source.ip() == self.peer.ip() || self.peer.ip().is_unspecified());
            let arrived_ms = now_ms().saturating_sub(datagram.waited_ms);
            let pushed = if is_peer {
                self.is_answered.store(true, Ordering::Relaxed);
                self.limits.push(&self.queue, datagram.bytes, arrived_ms)
            } else {
                Err(DropReason::SourceDenied)
            };
            if let Err(reason) = pushed {
                self.limits.count_drops(reason, 1);
            }
        });
        if let Poll::Ready(received) = received {
            if received.is_err() {
                self.count_unreachable();
            }
            sys::task::wake_after_others(context);
        }
        self.queue.backlog(None)
    }

    /// As [`Queue::take`].
    pub(crate) fn take(&self, most: usize, batch: &mut Buffer) -> bool {
        self.queue.take(most, batch)
    }

    /// As [`Queue::mark_sent`].
    pub(crate) fn mark_sent(&self) {
        self.queue.mark_sent();
    }

    /// Sends a datagram to the peer, or counts it as dropped. Returns whether it was sent.
    pub(crate) fn deliver(&mut self, datagram: &[u8], age_ms: u32, now_ms: u64) -> bool {
        self.queue.mark_active(now_ms);
        self.unreported_since
            .get_or_insert_with(sys::clock::monotonic);
        let sent = if self.max_delay_ms > 0 && age_ms > self.max_delay_ms {
            Err(DropReason::Late)
        } else {
            self.send(datagram)
        };
        if let Err(reason) = sent {
            self.limits.count_drops(reason, 1);
        }
        sent.is_ok()
    }

    fn send(&mut self, datagram: &[u8]) -> Result<(), DropReason> {
        if let Some(source) = &mut self.device_source {
            source.is_new = false;
            source.port.end_others(&self.queue);

            // Nothing answers in a loop.
            let may_circle = self.queue.is_unused() && source.repetitions.add(datagram);
            if may_circle && source.trace(datagram, self.peer).is_ok() {
                return Ok(());
            }
        }

        let is_sent = match &self.socket {
            SessionSocket::Port(socket) => {
                let socket = socket.upgrade().ok_or(DropReason::NoFlow)?;
                socket.send_to(datagram, self.peer).is_ok()
            }
            SessionSocket::Connected { socket, .. } => {
                let send = || rustix::net::send(socket, datagram, SendFlags::empty()).is_ok();
                // An error that does not recur is the report of ICMP about an earlier datagram.
                // The session continues: a server that restarts costs no new flow.
                if send() {
                    return Ok(());
                }
                let is_sent = send();
                if is_sent {
                    self.count_unreachable();
                }
                is_sent
            }
        };
        is_sent.then_some(()).ok_or(DropReason::SendFailed)
    }

    /// Called every second: closes a session that is idle or has to end, and counts what the kernel
    /// has dropped.
    pub(crate) fn tick(&mut self) {
        self.queue.release_if_empty();
        let has_to_end = match &self.socket {
            SessionSocket::Port(_) => false,
            SessionSocket::Connected { options, .. } => options.ends.iter().any(Drain::has_started),
        };
        // The edge ends those that need not persist.
        let idle_ms = now_ms().saturating_sub(self.queue.active_ms());
        let is_idle = idle_ms >= UDP_IDLE_TIMEOUT_MS;
        if has_to_end || (is_idle && !self.requests_persistence()) {
            self.close();
        }
        self.count_kernel_drops();

        if let Some(source) = &mut self.device_source
            && let SessionSocket::Connected { options, .. } = &self.socket
        {
            source.tick(options, idle_ms);
        }
    }

    /// Whether its datagrams arrive, as far as that is known. `None` for a session at a port.
    pub(crate) fn reach(&self) -> Option<Reach> {
        let SessionSocket::Connected { options, .. } = &self.socket else {
            return None;
        };
        Some(options.contact.outcome(sys::clock::monotonic()).reach)
    }

    /// Accepts no more datagrams of the peer. At a port, its next one begins another session.
    pub(crate) fn close(&self) {
        self.queue.close();
    }

    /// Counts the datagrams of these records as dropped, since their flow has ended.
    pub(crate) fn discard(&self, mut records: &[u8]) {
        let mut datagrams = 0;
        while let Some(record) = Record::first(records) {
            datagrams += u32::from(record.datagram.is_some());
            records = &records[record.bytes()..];
        }
        self.limits.count_drops(DropReason::NoFlow, datagrams);
    }

    fn count_unreachable(&self) {
        self.limits.count_drops(DropReason::Unreachable, 1);
        self.is_unreachable.store(true, Ordering::Relaxed);
    }

    fn count_kernel_drops(&mut self) {
        let SessionSocket::Connected {
            socket,
            counted_drops,
            options,
            ..
        } = &mut self.socket
        else {
            return;
        };
        let has_error = matches!(socket.take_error(), Ok(Some(_)));
        self.limits
            .count_drops(DropReason::Unreachable, has_error.into());

        let now = sys::clock::monotonic();
        if self.is_unreachable.swap(false, Ordering::Relaxed) || has_error {
            let detail = format!("{}: ICMP reports that datagrams do not arrive", self.peer);
            (options.report_unreachable)(detail);
            options
                .contact
                .failed(RejectReason::UpstreamUnreachable, now);
            self.unreported_since = None;
        } else if self.is_answered.swap(false, Ordering::Relaxed) {
            options.contact.reached(now);
        } else if let Some(sent_at) = self.unreported_since.take_if(|at| now >= *at + ICMP_TIME) {
            options.contact.end_failure_before(sent_at);
        }

        let drops = sys::udp::drops(&*socket).unwrap_or(*counted_drops);
        let new = drops.wrapping_sub(std::mem::replace(counted_drops, drops));
        self.limits.count_drops(DropReason::ReceiveBuffer, new);
    }
}

impl DeviceSource {
    /// Sends a datagram from another port, so that it opens a flow if it comes back.
    fn trace(&self, datagram: &[u8], server: SocketAddr) -> io::Result<usize> {
        let mut source = self.address;
        source.set_port(source.port().wrapping_add(1) | TRACE_PORT_MIN);
        bind(source, AddressKind::Transparent)?.send_to(datagram, server)
    }

    fn tick(&mut self, options: &SessionOptions, idle_ms: u64) {
        self.repetitions.tick();

        // The kernel learns ports from datagrams, and forgets them.
        let is_forgotten_soon = Duration::from_millis(idle_ms) > ANSWER_PORT_TIMEOUT / 2;
        if std::mem::take(&mut self.is_new) || is_forgotten_soon {
            used_sources::add_port(&options.device, &options.service, self.address);
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.close();
        let mut left = Buffer::default();
        self.take(usize::MAX, &mut left);
        self.mark_sent();
        self.discard(left.filled());
        self.count_kernel_drops();
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Session({})", self.peer)
    }
}

/// ICMP may take so long: a router searches for a missing host for three seconds.
const ICMP_TIME: Duration = Duration::from_secs(5);
