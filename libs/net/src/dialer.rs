//! Connects to another process of Ward: TLS with the caller's configuration, and gRPC over it.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint};

use crate::segment_size;
use crate::tls::{ClassicalPeer, Handshakes, server_name};

/// Connects to `address`, `host:port`, and does the handshake. The caller limits its time.
///
/// # Errors
/// Nothing answers there, or the handshake failed; then the error has the `rustls::Error` inside,
/// or [`ClassicalPeer`].
pub async fn connect(address: &str, config: Arc<ClientConfig>) -> io::Result<TlsStream<TcpStream>> {
    let addresses = resolve(address).await?;
    let connect = async |address: SocketAddr| socket_for(address)?.connect(address).await;
    handshake(sys::connect::first(addresses, connect).await?, config).await
}

/// As [`connect`], from an address of this host to `IP:port`.
///
/// # Errors
/// The same, or this host lacks that address.
pub async fn connect_from(
    source: IpAddr,
    address: &str,
    config: Arc<ClientConfig>,
) -> io::Result<TlsStream<TcpStream>> {
    let address: SocketAddr = address.parse().map_err(io::Error::other)?;
    let socket = socket_for(address)?;
    socket.bind(SocketAddr::new(source, 0))?;
    handshake(socket.connect(address).await?, config).await
}

async fn resolve(address: &str) -> io::Result<Vec<SocketAddr>> {
    let parts = address.rsplit_once(':');
    let parts = parts.and_then(|(host, port)| Some((host, port.parse().ok()?)));

    match (address.parse(), parts) {
        (Ok(address), _) => Ok(vec![address]),
        (Err(_), Some((host, port))) => sys::connect::resolve(host, port).await,
        (Err(error), None) => Err(io::Error::new(io::ErrorKind::InvalidInput, error)),
    }
}

fn socket_for(peer: SocketAddr) -> io::Result<TcpSocket> {
    let socket = match peer {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    segment_size::limit(&socket, peer.ip())?;
    Ok(socket)
}

async fn handshake(tcp: TcpStream, config: Arc<ClientConfig>) -> io::Result<TlsStream<TcpStream>> {
    tcp.set_nodelay(true)?;
    let connector = TlsConnector::from(config);
    let connected = connector.connect(server_name(), tcp).await;
    let stream = connected.map_err(ClassicalPeer::explain)?;
    Handshakes::record(stream.get_ref().1);
    Ok(stream)
}

/// The settings of a [`channel`], to which the caller adds its timeouts. `address` only fills the
/// `:authority` header.
///
/// # Errors
/// `address` is not `host:port`.
pub fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    // `http`, so that gRPC does no TLS of its own.
    Endpoint::from_shared(format!("http://{address}"))
}

/// A channel that calls `connect` on its first use, and again whenever the connection is gone. It
/// needs a tokio runtime.
pub fn channel<F, S>(endpoint: &Endpoint, connect: impl Fn() -> F + Send + 'static) -> Channel
where
    F: Future<Output = io::Result<S>> + Send + 'static,
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    endpoint.connect_with_connector_lazy(tower::service_fn(move |_| {
        let connecting = connect();
        async move { connecting.await.map(TokioIo::new) }
    }))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tonic::body::Body;
    use tonic::codegen::http::Request;
    use tower::ServiceExt;

    use super::*;

    #[tokio::test]
    async fn a_channel_connects_when_it_is_used_and_again_after_a_failure() {
        static ATTEMPTS: AtomicUsize = AtomicUsize::new(0);
        assert!(endpoint("no address").is_err());
        let channel = channel(&endpoint("node.invalid:1").unwrap(), || async {
            ATTEMPTS.fetch_add(1, Ordering::Relaxed);
            Err::<TcpStream, _>(io::Error::other("refused"))
        });
        for attempts in 0..2 {
            assert_eq!(ATTEMPTS.load(Ordering::Relaxed), attempts);
            let answer = channel.clone().oneshot(Request::new(Body::empty())).await;
            assert!(answer.is_err());
        }
        assert_eq!(ATTEMPTS.load(Ordering::Relaxed), 2);
    }
}
