//! Accepts connections and does their TLS handshakes, within limits. It never waits for a client.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use kms_client::Client;
use net::address::network_prefix;
use net::identity::{Identity, Role, SpiffeId};
use net::limiter::KeyedLimiter;
use net::tls::{self, ALPN_H2, ExpectedPeer, ExpiryCheck};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::connection::{Connection, Peer};
use crate::limits::{
    ACCEPT_PAUSE, CONNECTIONS_MAX, CONNECTIONS_PER_IDENTITY_MAX, HANDSHAKE_TIMEOUT, HANDSHAKES_MAX,
    HANDSHAKES_PER_ADDRESS_MAX,
};

/// Passes verified connections to `accepted`. Each handshake uses the client's latest certificate.
pub(super) async fn run(
    listener: TcpListener,
    client: &Client,
    accepted: mpsc::Sender<Connection>,
) -> Infallible {
    let handshakes = KeyedLimiter::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
    let connections = KeyedLimiter::new(CONNECTIONS_MAX, CONNECTIONS_PER_IDENTITY_MAX);
    let mut running = JoinSet::new();
    loop {
        while running.try_join_next().is_some() {}
        let (stream, address) = match listener.accept().await {
            Ok(connection) => connection,
            Err(error) => {
                refused(None, &error);
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Ok(permit) = handshakes.try_acquire(network_prefix(address.ip())) else {
            refused(Some(address), &io::Error::other("too many handshakes"));
            continue;
        };
        let (identity, connections, accepted) =
            (client.identity(), connections.clone(), accepted.clone());
        running.spawn(async move {
            let _permit = permit;
            match handshake(stream, &identity, &connections).await {
                // Fails only while the process stops.
                Ok(connection) => drop(accepted.send(connection).await),
                Err(error) => refused(Some(address), &error),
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
    let acceptor = TlsAcceptor::from(Arc::new(config.map_err(io::Error::other)?));
    stream.set_nodelay(true)?;
    let stream = timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await??;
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
        not_after_ms: facts.not_after_ms,
    };
    Ok(Connection::new(stream, peer, permit))
}

fn refused(address: Option<SocketAddr>, error: &io::Error) {
    static REFUSED: Repeats<io::ErrorKind> = Repeats::new(3, REPEATED_LINE_PERIOD);
    metrics::counter!("ward_collector_connections_refused_total").increment(1);
    if let Some(Line { left_out }) = REFUSED.next(error.kind()) {
        let address = address.map(tracing::field::display);
        tracing::info!(address, %error, left_out, "a connection was refused");
    }
}
