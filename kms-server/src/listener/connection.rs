//! An accepted connection, with the address and the certificate of the other side.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use net::identity::CertificateInfo;
use net::tls::{CoalescingStream, peer_facts};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tonic::transport::server::Connected;

use net::limiter::KeyedPermit;

/// A connection after its handshake. It counts against the listener's limit until it is dropped.
pub(crate) struct Connection {
    stream: CoalescingStream<TcpStream>,
    peer: PeerInfo,
    _permit: KeyedPermit<IpAddr>,
}

/// The other side. Every request of the connection has a copy in its extensions.
#[derive(Clone, Debug)]
pub(crate) struct PeerInfo {
    pub(crate) address: SocketAddr,
    /// Its verified certificate; none on the join listener.
    pub(crate) certificate: Option<Arc<CertificateInfo>>,
}

impl Connection {
    /// Reads the other side's certificate, once for the whole connection.
    pub(crate) fn new(
        stream: TlsStream<TcpStream>,
        address: SocketAddr,
        permit: KeyedPermit<IpAddr>,
    ) -> Self {
        // There is none on the join listener; on the others the verifier has accepted it.
        let certificate = peer_facts(stream.get_ref().1.peer_certificates())
            .ok()
            .map(Arc::new);
        Self {
            stream: CoalescingStream::new(stream),
            peer: PeerInfo {
                address,
                certificate,
            },
            _permit: permit,
        }
    }
}

impl Connected for Connection {
    type ConnectInfo = PeerInfo;

    fn connect_info(&self) -> PeerInfo {
        self.peer.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
