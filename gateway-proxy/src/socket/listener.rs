//! Taking connections: what both halves do before their stacks.

use std::io;
use std::net::{IpAddr, SocketAddr};

use common::backoff::Backoff;
use common::ids::{DeviceId, ServiceName};
use socket2::SockRef;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::net::{TcpListener, TcpStream};

use crate::admission::refusal::RejectReason;
use crate::limits::{ACCEPT_PAUSE, ACCEPT_PAUSE_MAX, REFUSAL_LINES_MAX};
use crate::socket::{self, BoundListener, SocketKind, fd_pressure};
use crate::telemetry;

/// A listener on a data thread, with what is known of all its connections.
#[derive(Debug)]
pub struct Listener {
    tcp: TcpListener,
    /// Where they have connected to; `None` where that is any address of this host.
    address: Option<SocketAddr>,
    /// What they are, where some may lack their options: see [`BoundListener`].
    early: Option<SocketKind>,
}

/// A connection as the kernel gave it. One for local connections is reset when it is dropped.
pub(crate) struct IncomingConnection {
    pub(crate) tcp: TcpStream,
    pub(crate) source: SocketAddr,
    /// The address that was connected to; another host's where they are taken on their way.
    pub(crate) destination: Option<SocketAddr>,
}

impl Listener {
    /// Gives a listener to the runtime of the thread that calls.
    pub fn new(listening: BoundListener) -> io::Result<Self> {
        let BoundListener { tcp, early } = listening;
        let address = tcp.local_addr()?;
        Ok(Self {
            tcp: TcpListener::from_std(tcp)?,
            address: (!address.ip().is_unspecified()).then_some(address),
            early,
        })
    }

    /// Where it listens.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.tcp.local_addr()
    }

    /// The next connection. An error of one connection is not the listener's; when the process is
    /// out of descriptors, the wait gives others time to close.
    pub(crate) async fn next(&self) -> IncomingConnection {
        let mut backoff = Backoff::new(ACCEPT_PAUSE, ACCEPT_PAUSE_MAX);
        loop {
            match self.tcp.accept().await {
                Ok((tcp, source)) => return self.accepted(tcp, source),
                Err(error) => {
                    telemetry::accept_failed();
                    fd_pressure::record(&error);
                    if let Some(Line { left_out }) = FAILED.next(error.raw_os_error()) {
                        tracing::warn!(%error, left_out, "connection not accepted");
                    }
                    tokio::time::sleep(backoff.next_pause()).await;
                }
            }
        }
    }

    fn accepted(&self, tcp: TcpStream, source: SocketAddr) -> IncomingConnection {
        if let Some(kind) = self.early
            && let Err(error) = socket::set_options(&SockRef::from(&tcp), kind)
        {
            tracing::warn!(%error, "connection may end cleanly where it should be reset");
        }
        let destination = self.address.or_else(|| tcp.local_addr().ok());
        IncomingConnection {
            tcp,
            source: plain(source),
            destination: destination.map(plain),
        }
    }
}

/// Resets a connection from an address that is not allowed, and logs it. `device` and `service` are
/// those of the only route of the listener.
pub(crate) fn reset_denied(accepted: IncomingConnection, only: Option<(&DeviceId, &ServiceName)>) {
    let reason = RejectReason::SourceDenied;
    crate::admission::refusal::flow_refused(reason);
    if let Some(Line { left_out }) = DENIED.next(accepted.source.ip()) {
        let destination = accepted.destination.map(tracing::field::display);
        let device = only.map(|(device, _)| tracing::field::display(device));
        let service = only.map(|(_, service)| tracing::field::display(service));
        tracing::warn!(source = %accepted.source, destination, device, service, %reason, left_out,
            "connection refused: `from` does not contain its address");
    }
}

/// By what the kernel says.
static FAILED: Repeats<Option<i32>> = Repeats::new(1, REPEATED_LINE_PERIOD);

/// By address.
static DENIED: Repeats<IpAddr> = Repeats::new(REFUSAL_LINES_MAX, REPEATED_LINE_PERIOD);

/// The address as its network knows it: a listener for both families, which only a service manager
/// makes, shows those of IPv4 as some of IPv6.
fn plain(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Mutation: [`BoundListener::early`] that is never set, or `plain` that changes nothing.
    #[tokio::test]
    async fn connections_from_before_the_start_get_every_option() {
        for kind in [SocketKind::Tunnels, SocketKind::Local] {
            // For both families, as a service manager may bind it.
            let held = std::net::TcpListener::bind("[::]:0").unwrap();
            let at = held.local_addr().unwrap();
            let client = std::net::TcpStream::connect(("127.0.0.1", at.port())).unwrap();
            let listening = socket::InheritedListeners::from(held)
                .listen(at, kind)
                .unwrap();
            let accepted = Listener::new(listening).unwrap().next().await;
            assert_eq!(accepted.source, client.local_addr().unwrap());
            assert_eq!(accepted.destination, client.peer_addr().ok());
            let options = SockRef::from(&accepted.tcp);
            assert!(options.tcp_nodelay().unwrap(), "{kind:?}");
            assert!(options.keepalive().unwrap(), "{kind:?}");
            let resets = options.linger().unwrap().is_some();
            assert_eq!(resets, kind == SocketKind::Local);
        }
    }
}
