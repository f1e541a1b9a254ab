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

use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use net::address::network_prefix;
use net::identity::CertificateInfo;
use net::limiter::KeyedLimiter;
use net::listener::{AcceptError, Accepted, Listener, handshake};
use net::tls::{ALPN_H2, CoalescingStream, peer_facts};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::limits::{
    ACCEPTED_QUEUE_MAX, HANDSHAKE_TIMEOUT, HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX,
    HANDSHAKES_PER_SECOND,
};
use crate::listener::configs::{Port, TlsConfigs};

/// The connections that gRPC serves.
pub(crate) type Incoming = ReceiverStream<io::Result<Connection>>;

type Connection = net::listener::Connection<CoalescingStream<TcpStream>, PeerInfo>;

/// The other side. Every request of the connection has a copy in its extensions.
#[derive(Clone, Debug)]
pub(crate) struct PeerInfo {
    pub(crate) address: SocketAddr,
    /// Its verified certificate; none on the join listener.
    pub(crate) certificate: Option<Arc<CertificateInfo>>,
}

/// A listener with the source of its TLS configurations.
pub(crate) struct Acceptor {
    pub(crate) port: Port,
    pub(crate) listener: TcpListener,
    pub(crate) configs: Arc<TlsConfigs>,
    pub(crate) connections_max: usize,
    pub(crate) per_address_max: usize,
}

impl Acceptor {
    /// The accepted connections, and the accept loop. The loop ends when the stream is dropped, and
    /// closes the port.
    pub(crate) fn start(self) -> (Incoming, impl Future<Output = ()> + Send + 'static) {
        let (accepted, incoming) = mpsc::channel(ACCEPTED_QUEUE_MAX);
        (ReceiverStream::new(incoming), self.run(accepted))
    }

    async fn run(self, queue: mpsc::Sender<io::Result<Connection>>) {
        let listener = Listener::new(self.port.name(), self.listener);
        let handshakes = KeyedLimiter::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
        let rate: DefaultDirectRateLimiter = RateLimiter::direct(Quota::per_second(RATE));
        let connections = KeyedLimiter::new(self.connections_max, self.per_address_max);
        loop {
            let accepted = tokio::select! {
                () = queue.closed() => return,
                accepted = listener.accept(&handshakes) => accepted,
            };
            match accepted {
                // The address's share is checked first, so that an address over its share does not
                // use up the rate.
                Ok(accepted) if rate.check().is_ok() => {
                    let handshake = Handshake {
                        port: self.port,
                        configs: Arc::clone(&self.configs),
                        connections: connections.clone(),
                        queue: queue.clone(),
                    };
                    drop(sys::task::spawn("handshake", handshake.run(accepted)));
                }
                Ok(_) | Err(AcceptError::Limit(_)) => count_refused(self.port.name()),
                // The listener has logged it.
                Err(AcceptError::Failed(_)) => {}
            }
        }
    }
}

/// What the task of a handshake needs from its listener.
struct Handshake {
    port: Port,
    configs: Arc<TlsConfigs>,
    connections: KeyedLimiter<IpAddr>,
    queue: mpsc::Sender<io::Result<Connection>>,
}

impl Handshake {
    async fn run(self, accepted: Accepted) {
        let address = accepted.address;
        let config = match self.configs.for_handshake(self.port).await {
            Ok(config) => Arc::new(config),
            Err(error) => return log_failed_handshake(address, &io::Error::other(error)),
        };
        let stream = match handshake(accepted.tcp, config, HANDSHAKE_TIMEOUT).await {
            Ok(stream) => stream,
            Err(error) => return log_failed_handshake(address, &error),
        };
        drop(accepted.permit);
        let session = stream.get_ref().1;
        // TLS accepts clients that name no protocol, such as browsers that a web page has sent
        // here.
        if session.alpn_protocol() != Some(ALPN_H2) {
            tracing::info!(%address, "a client named no protocol");
            return;
        }
        let Ok(permit) = self.connections.try_acquire(network_prefix(address.ip())) else {
            count_refused(self.port.name());
            return;
        };
        // There is none on the join listener; on the others the verifier has accepted it.
        let certificate = peer_facts(session.peer_certificates()).ok().map(Arc::new);
        let peer = PeerInfo {
            address,
            certificate,
        };
        let connection = Connection::new(CoalescingStream::new(stream), peer, permit);
        // The receiver is dropped only when the node stops; then the connection closes.
        drop(self.queue.send(Ok(connection)).await);
    }
}

/// A load balancer checks the port every second.
fn log_failed_handshake(address: SocketAddr, error: &io::Error) {
    static FAILED: Repeats<(IpAddr, io::ErrorKind)> = Repeats::new(3, REPEATED_LINE_PERIOD);
    if let Some(Line { left_out }) = FAILED.next((address.ip(), error.kind())) {
        tracing::info!(%address, %error, left_out, "a handshake failed");
    }
}

fn count_refused(listener: &'static str) {
    metrics::counter!("ward_connections_refused_total", "listener" => listener).increment(1);
}

const RATE: NonZeroU32 = match NonZeroU32::new(HANDSHAKES_PER_SECOND) {
    Some(rate) => rate,
    None => panic!("the rate is not zero; checked when compiled"),
};
