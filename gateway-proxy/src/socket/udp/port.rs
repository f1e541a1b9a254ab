//! A UDP listener and its sessions. One data thread reads it, so that datagrams stay in order. The
//! sessions belong to the port and not to its reader, which a reload replaces.

use std::collections::HashMap;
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
use super::queue::Queue;
use super::route_limits::RouteLimits;
use super::session::Session;
use super::{now_ms, poll_batch};
use crate::drain::Drain;
use crate::limits::{
    DATAGRAM_BYTES_MAX, POLL_STEPS_MAX, REFUSAL_LINES_MAX, UDP_REOPEN_PAUSE_MS, UDP_TICK,
};

/// Its sessions end when it is dropped.
pub struct Port {
    socket: Arc<UdpSocket>,
    address: SocketAddr,
    sessions: Mutex<Sessions>,
    /// The kernel's count, when it was read last.
    counted_drops: AtomicU32,
}

type Sessions = HashMap<SocketAddr, Entry>;

struct Entry {
    route: SessionRoute,
    queue: Arc<Queue>,
    limits: Arc<RouteLimits>,
    opened_ms: u64,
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
    /// Reports a source that no route permits.
    fn report_denied(&self, source: IpAddr);
}

/// A session ends when any of this changes for its source.
#[derive(PartialEq, Eq)]
pub(crate) struct SessionRoute {
    pub(crate) device: DeviceId,
    pub(crate) service: ServiceName,
    pub(crate) max_delay_ms: u32,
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

    /// Gives a datagram to its session, or to a new one.
    fn accept(&self, sessions: &mut Sessions, router: &impl Router, datagram: &Datagram<'_>) {
        let source = datagram.source;
        let now_ms = now_ms();
        let arrived_ms = now_ms.saturating_sub(datagram.waited_ms);
        if let Some(entry) = sessions.get(&source) {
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
            queue: Arc::clone(&queue),
            limits: Arc::clone(&limits),
            opened_ms: now_ms,
        };
        let max_delay_ms = entry.route.max_delay_ms;
        sessions.insert(source, entry);
        let session = Session::at_port(&self.socket, source, queue, limits, max_delay_ms);
        router.open(source, self.address, session);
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
    async fn sweep_loop(&self) {
        loop {
            let now_ms = now_ms();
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
            () = self.port.sweep_loop() => {}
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

impl Entry {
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
