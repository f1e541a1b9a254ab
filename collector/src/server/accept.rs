//! Accepts connections and does their TLS handshakes, within limits. It never waits for a client.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use kms_client::Client;
use net::identity::{Identity, Role, SpiffeId};
use net::limiter::KeyedLimiter;
use net::listener;
use net::listener::{AcceptError, Listener};
use net::tls::{self, ALPN_H2, ExpectedPeer, ExpiryCheck};
use rustls::pki_types::CertificateDer;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_rustls::server::TlsStream;

use crate::limits::{
    CONNECTIONS_MAX, CONNECTIONS_PER_IDENTITY_MAX, HANDSHAKE_TIMEOUT, HANDSHAKES_MAX,
    HANDSHAKES_PER_ADDRESS_MAX,
};

pub(super) type Connection = listener::Connection<TlsStream<TcpStream>, Arc<Peer>>;

/// The other side. Every request has an `Arc` of it in its extensions.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) id: SpiffeId,
    pub(super) certificate: CertificateDer<'static>,
}

/// Passes verified connections to `queue`. Each handshake uses the client's latest certificate.
pub(super) async fn run(
    listener: TcpListener,
    client: &Client,
    queue: mpsc::Sender<Connection>,
) -> Infallible {
    let listener = Listener::new("collector", listener);
    let handshakes = KeyedLimiter::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
    let connections = KeyedLimiter::new(CONNECTIONS_MAX, CONNECTIONS_PER_IDENTITY_MAX);
    let mut running = JoinSet::new();
    loop {
        while running.try_join_next().is_some() {}
        let accepted = match listener.accept(&handshakes).await {
            Ok(accepted) => accepted,
            Err(AcceptError::Failed(error)) => {
                refused(None, &error);
                continue;
            }
            Err(AcceptError::Limit(address)) => {
                refused(Some(address), &io::Error::other("too many handshakes"));
                continue;
            }
        };
        let identity = client.identity();
        let connections = connections.clone();
        let queue = queue.clone();
        running.spawn(async move {
            let _permit = accepted.permit;
            match handshake(accepted.tcp, &identity, &connections).await {
                // Fails only while the process stops.
                Ok(connection) => drop(queue.send(connection).await),
                Err(error) => refused(Some(accepted.address), &error),
            }
        });
    }
}

async fn handshake(
    stream: TcpStream,
    identity: &Identity,
    connections: &KeyedLimiter<SpiffeId>,
) -> io::Result<Connection> {
    let roles = [Role::Gateway, Role::Operator, Role::App];
    let expected = ExpectedPeer::of(identity.id().trust_domain(), &roles);
    let config = tls::server_config(identity, expected, ExpiryCheck::Checked, ALPN_H2);
    let config = Arc::new(config.map_err(io::Error::other)?);
    let stream = listener::handshake(stream, config, HANDSHAKE_TIMEOUT).await?;
    let session = stream.get_ref().1;
    let (Some([certificate, ..]), Some(ALPN_H2)) =
        (session.peer_certificates(), session.alpn_protocol())
    else {
        return Err(io::Error::other("the client does not speak gRPC"));
    };
    let facts = tls::peer_facts(session.peer_certificates()).map_err(io::Error::other)?;
    let permit = connections.try_acquire(facts.id.clone());
    let permit = permit.map_err(|_| io::Error::other("too many connections"))?;
    let peer = Peer {
        id: facts.id,
        certificate: certificate.clone().into_owned(),
    };
    Ok(Connection::new(stream, Arc::new(peer), permit).with_certificate_end(facts.not_after_ms))
}

fn refused(address: Option<SocketAddr>, error: &io::Error) {
    static REFUSED: Repeats<io::ErrorKind> = Repeats::new(3, REPEATED_LINE_PERIOD);
    metrics::counter!("ward_collector_connections_refused_total").increment(1);
    if let Some(Line { left_out }) = REFUSED.next(error.kind()) {
        let address = address.map(tracing::field::display);
        tracing::info!(address, %error, left_out, "a connection was refused");
    }
}
