//! TLS connections for the gRPC servers of tests.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::{Stream, StreamExt, stream};
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tonic::transport::server::Connected;

/// The connections whose handshake succeeds.
pub(crate) fn incoming(
    listener: TcpListener,
    config: ServerConfig,
) -> impl Stream<Item = io::Result<Accepted>> {
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let accepted = stream::poll_fn(move |context| listener.poll_accept(context).map(Result::ok));
    let handshakes = accepted.map(move |(tcp, _)| acceptor.accept(tcp));
    let finished = handshakes.buffer_unordered(HANDSHAKES_MAX);
    finished.filter_map(|tls| std::future::ready(tls.ok().map(|tls| Ok(Accepted(tls)))))
}

const HANDSHAKES_MAX: usize = 16;

pub(crate) struct Accepted(TlsStream<TcpStream>);

impl Connected for Accepted {
    type ConnectInfo = ();
    fn connect_info(&self) {}
}

impl AsyncRead for Accepted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Accepted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
