//! The accept loop: does TLS handshakes within limits, and gives the connections to gRPC.
//!
//! ```text
//! accept ─▶ may this address begin a handshake? ─no─▶ close
//!              │ yes
//!              ▼
//!           handshake task (5 s) ─▶ fewer connections than the limit? ─no─▶ close
//!                                        │ yes
//!                                        ▼
//!                                     queue ─▶ tonic
//! ```
//!
//! Accepting never waits for a client. One that is idle occupies a handshake of its own address's
//! share, and counts as a connection only after its handshake.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::sync::Arc;

use arc_swap::ArcSwap;
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use net::address::network_prefix;
use net::tls::ALPN_H2;
use rustls::ServerConfig;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;
use tokio_stream::wrappers::ReceiverStream;

use crate::limits::{
    ACCEPT_PAUSE, ACCEPTED_QUEUE_MAX, HANDSHAKE_TIMEOUT, HANDSHAKES_MAX,
    HANDSHAKES_PER_ADDRESS_MAX, HANDSHAKES_PER_SECOND,
};
use crate::listener::connection::Connection;
use net::limiter::{KeyedLimiter, KeyedPermit};

/// The connections that gRPC serves.
pub(crate) type Incoming = ReceiverStream<io::Result<Connection>>;

/// A listener with its TLS configuration, which may be replaced while it runs.
pub(crate) struct Acceptor {
    /// Names it in the log.
    pub(crate) name: &'static str,
    pub(crate) listener: TcpListener,
    /// Read at each handshake, so that the next one uses a renewed certificate.
    pub(crate) config: Arc<ArcSwap<ServerConfig>>,
    /// How many connections there may be at once.
    pub(crate) connections_max: usize,
    /// How many of them from one address.
    pub(crate) per_address_max: usize,
}

/// Logs that a connection was not accepted. Without file descriptors each attempt fails, many times
/// a second, so repeated lines are left out.
pub(crate) fn log_accept_error(listener: &'static str, error: &io::Error) {
    static FAILED: Repeats<(&str, Option<i32>)> = Repeats::new(1, REPEATED_LINE_PERIOD);
    if let Some(Line { left_out }) = FAILED.next((listener, error.raw_os_error())) {
        tracing::warn!(listener, %error, left_out, "a connection was not accepted");
    }
}

/// A load balancer checks the port every second.
fn log_failed_handshake(address: SocketAddr, error: &io::Error) {
    static FAILED: Repeats<(IpAddr, io::ErrorKind)> = Repeats::new(3, REPEATED_LINE_PERIOD);
    if let Some(Line { left_out }) = FAILED.next((address.ip(), error.kind())) {
        tracing::info!(%address, %error, left_out, "a handshake failed");
    }
}

impl Acceptor {
    /// The accepted connections, and the accept loop. The loop ends when the stream is dropped, and
    /// closes the port.
    pub(crate) fn start(self) -> (Incoming, impl Future<Output = ()> + Send + 'static) {
        let (accepted, incoming) = mpsc::channel(ACCEPTED_QUEUE_MAX);
        (ReceiverStream::new(incoming), self.run(accepted))
    }

    async fn run(self, accepted: mpsc::Sender<io::Result<Connection>>) {
        let connections = Arc::new(KeyedLimiter::new(
            self.connections_max,
            self.per_address_max,
        ));
        let handshakes = HandshakeLimiter::new();
        loop {
            let stream = tokio::select! {
                () = accepted.closed() => return,
                stream = self.listener.accept() => stream,
            };
            let (stream, address) = match stream {
                Ok(connection) => connection,
                Err(error) => {
                    self.handle_error(&error).await;
                    continue;
                }
            };
            let Some(permit) = handshakes.admit(address.ip()) else {
                count_refused(self.name);
                continue;
            };
            let handshake = Handshake {
                listener: self.name,
                acceptor: TlsAcceptor::from(self.config.load_full()),
                stream,
                address,
                connections: Arc::clone(&connections),
                accepted: accepted.clone(),
            };
            drop(sys::task::spawn("handshake", handshake.run(permit)));
        }
    }

    /// Logs the error. Without file descriptors or memory, the loop pauses and continues: the
    /// listener must still work when the shortage ends.
    async fn handle_error(&self, error: &io::Error) {
        let exhausted = matches!(
            error.raw_os_error(),
            Some(
                libc_errors::EMFILE
                    | libc_errors::ENFILE
                    | libc_errors::ENOBUFS
                    | libc_errors::ENOMEM
            )
        );
        log_accept_error(self.name, error);
        if exhausted {
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
    }
}

struct HandshakeLimiter {
    rate: DefaultDirectRateLimiter,
    running: KeyedLimiter<IpAddr>,
}

impl HandshakeLimiter {
    fn new() -> Self {
        Self {
            rate: RateLimiter::direct(Quota::per_second(RATE)),
            running: KeyedLimiter::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX),
        }
    }

    /// The address's share is checked first, so that an address over its share does not use up the
    /// rate.
    fn admit(&self, address: IpAddr) -> Option<KeyedPermit<IpAddr>> {
        let permit = self.running.try_acquire(network_prefix(address)).ok()?;
        self.rate.check().is_ok().then_some(permit)
    }
}

const RATE: NonZeroU32 = match NonZeroU32::new(HANDSHAKES_PER_SECOND) {
    Some(rate) => rate,
    None => panic!("the rate is not zero; checked when compiled"),
};

fn count_refused(listener: &'static str) {
    metrics::counter!("ward_connections_refused_total", "listener" => listener).increment(1);
}

/// A connection whose handshake runs.
struct Handshake {
    listener: &'static str,
    acceptor: TlsAcceptor,
    stream: TcpStream,
    address: SocketAddr,
    connections: Arc<KeyedLimiter<IpAddr>>,
    accepted: mpsc::Sender<io::Result<Connection>>,
}

impl Handshake {
    async fn run(self, permit: KeyedPermit<IpAddr>) {
        let address = self.address;
        if let Err(error) = self.stream.set_nodelay(true) {
            tracing::debug!(%address, %error, "the connection closed before its handshake");
            return;
        }
        let handshake = self.acceptor.accept(self.stream);
        let stream = match tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => {
                log_failed_handshake(address, &error);
                return;
            }
            Err(_) => {
                log_failed_handshake(address, &io::ErrorKind::TimedOut.into());
                return;
            }
        };
        drop(permit);
        // TLS accepts clients that name no protocol, such as browsers that a web page has sent
        // here.
        if stream.get_ref().1.alpn_protocol() != Some(ALPN_H2) {
            tracing::info!(%address, "a client named no protocol");
            return;
        }
        let Ok(permit) = self.connections.try_acquire(network_prefix(address.ip())) else {
            count_refused(self.listener);
            return;
        };
        // The receiver is dropped only when the node stops; then the connection closes.
        let connection = Connection::new(stream, address, permit);
        drop(self.accepted.send(Ok(connection)).await);
    }
}

/// The Linux error numbers of shortages that end by themselves.
mod libc_errors {
    use rustix::io::Errno;

    pub(super) const EMFILE: i32 = Errno::MFILE.raw_os_error();
    pub(super) const ENFILE: i32 = Errno::NFILE.raw_os_error();
    pub(super) const ENOBUFS: i32 = Errno::NOBUFS.raw_os_error();
    pub(super) const ENOMEM: i32 = Errno::NOMEM.raw_os_error();
}
