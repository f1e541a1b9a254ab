//! Sends the frames of one gRPC request or response with one system call.
//!
//! hyper flushes a request's HEADERS before another task supplies its DATA, and h2 flushes a
//! response's DATA before its trailers. Each would be a TCP segment that wakes the peer. Here such
//! a flush yields to the runtime once, and what is written meanwhile is sent with it. No timer is
//! involved, and what waits is encrypted already, in the buffer of rustls.

use std::io::{self, IoSlice, Write};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsStream;

/// h2 writes a shorter DATA frame together with the frames behind it.
const SEPARATE_DATA_BYTES: usize = 256;

/// This many bytes are worth a system call of their own.
const COALESCED_BYTES_MAX: usize = 4 * 1024;

/// A TLS stream for HTTP/2, after its handshake. Like any buffered writer it has to be flushed.
pub struct CoalescingStream<S> {
    stream: TlsStream<S>,
    /// Written since the last complete flush.
    unsent_bytes: usize,
    has_yielded: bool,
}

impl<S> CoalescingStream<S> {
    /// Wraps the stream of a client or of a server.
    pub fn new(stream: impl Into<TlsStream<S>>) -> Self {
        Self {
            stream: stream.into(),
            unsent_bytes: 0,
            has_yielded: false,
        }
    }

    fn expects_more_frames(&self) -> bool {
        let least = match self.stream {
            TlsStream::Client(_) => 1,
            TlsStream::Server(_) => SEPARATE_DATA_BYTES,
        };
        (least..COALESCED_BYTES_MAX).contains(&self.unsent_bytes)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for CoalescingStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for CoalescingStream<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let buffered = match &mut self.stream {
            TlsStream::Client(stream) => stream.get_mut().1.writer().write_vectored(slices)?,
            TlsStream::Server(stream) => stream.get_mut().1.writer().write_vectored(slices)?,
        };
        let written = match buffered {
            // The buffer is full: this sends from it, or waits for the peer.
            0 => ready!(Pin::new(&mut self.stream).poll_write_vectored(context, slices))?,
            count => count,
        };
        self.unsent_bytes = self.unsent_bytes.saturating_add(written);
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.expects_more_frames() && !std::mem::replace(&mut self.has_yielded, true) {
            // Its first poll is pending; tokio usually runs the tasks that are ready first.
            ready!(pin!(tokio::task::yield_now()).poll(context));
        }
        ready!(Pin::new(&mut self.stream).poll_flush(context))?;
        (self.unsent_bytes, self.has_yielded) = (0, false);
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::task::Waker;

    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;
    use crate::identity::Role;
    use crate::testing::Authority;
    use crate::tls::{
        ALPN_H2, ExpectedPeer, ExpiryCheck, client_config, server_config, server_name,
    };

    type Stream = CoalescingStream<DuplexStream>;

    /// A client and its server.
    async fn connected() -> (Stream, Stream) {
        let authority = Authority::new("ward.test");
        let node = authority.identity(Role::Node, "1");
        let nodes = || ExpectedPeer::of(authority.trust_domain(), &[Role::Node]);
        let client = client_config(&node, nodes(), ALPN_H2).unwrap();
        let server = server_config(&node, nodes(), ExpiryCheck::Checked, ALPN_H2).unwrap();
        let (near, far) = tokio::io::duplex(16 * 1024);
        let client = TlsConnector::from(Arc::new(client)).connect(server_name(), near);
        let server = TlsAcceptor::from(Arc::new(server)).accept(far);
        let (client, server) = tokio::try_join!(client, server).unwrap();
        (Stream::new(client), Stream::new(server))
    }

    fn poll_once<F: Future>(future: F) -> Poll<F::Output> {
        pin!(future).poll(&mut Context::from_waker(Waker::noop()))
    }

    // Mutations: a write is sent at once; the first flush sends; each flush yields.
    #[tokio::test]
    async fn what_is_written_during_the_first_flush_is_sent_with_it() {
        let (mut client, mut server) = connected().await;
        let mut received = [0; 11];
        for _ in 0..2 {
            client.write_all(b"headers").await.unwrap();
            assert!(poll_once(client.flush()).is_pending());
            assert!(poll_once(server.read(&mut received)).is_pending());
            client.write_all(b"data").await.unwrap();
            assert!(poll_once(client.flush()).is_ready());
            server.read_exact(&mut received).await.unwrap();
            assert_eq!(&received, b"headersdata");
        }
    }

    #[tokio::test]
    async fn a_server_sends_short_and_long_responses_without_yielding() {
        let (_client, mut server) = connected().await;
        for (bytes, yields) in [(0, false), (100, false), (300, true), (5_000, false)] {
            server.write_all(&vec![7; bytes]).await.unwrap();
            assert_eq!(poll_once(server.flush()).is_pending(), yields, "{bytes}");
            server.flush().await.unwrap();
        }
    }

    // Mutation: a full buffer is reported as a write of no bytes.
    #[tokio::test]
    async fn more_than_the_buffers_hold_arrives_and_a_shutdown_sends_the_rest() {
        let (mut client, mut server) = connected().await;
        let sent: Vec<u8> = (0..100_000_u32).flat_map(u32::to_be_bytes).collect();
        let mut received = Vec::new();
        let send = async {
            client.write_all(&sent).await?;
            client.shutdown().await
        };
        tokio::try_join!(send, server.read_to_end(&mut received)).unwrap();
        assert!(received == sent);
    }
}
