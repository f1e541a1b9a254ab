//! An accepted connection, with the verified certificate of the other side.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use net::identity::SpiffeId;
use net::limiter::KeyedPermit;
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tonic::transport::server::Connected;

/// A connection after its handshake. It ends with the peer's certificate, so that the peer connects
/// again with its renewed one.
pub(super) struct Connection {
    stream: TlsStream<TcpStream>,
    peer: Arc<Peer>,
    _permit: KeyedPermit<SpiffeId>,
}

/// The other side. Every request has an `Arc` of it in its extensions.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) id: SpiffeId,
    pub(super) certificate: CertificateDer<'static>,
    pub(super) not_after_ms: u64,
}

impl Connection {
    /// It counts against the limits until it is dropped.
    pub(super) fn new(
        stream: TlsStream<TcpStream>,
        peer: Peer,
        permit: KeyedPermit<SpiffeId>,
    ) -> Self {
        Self {
            stream,
            peer: Arc::new(peer),
            _permit: permit,
        }
    }
}

impl Connected for Connection {
    type ConnectInfo = Arc<Peer>;

    fn connect_info(&self) -> Arc<Peer> {
        Arc::clone(&self.peer)
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if sys::clock::wall_ms() > self.peer.not_after_ms {
            return Poll::Ready(Err(io::Error::other("the peer's certificate has expired")));
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
