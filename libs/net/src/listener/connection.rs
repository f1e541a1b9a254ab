//! An accepted connection as a server reads it: with its peer, its permit and its end.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;
use tonic::transport::server::Connected;

/// A stream that counts against its listener's limit until it is dropped. Every gRPC request on it
/// has a copy of the peer `P` in its extensions.
pub struct Connection<S, P> {
    stream: S,
    peer: P,
    too_old: Option<Pin<Box<Sleep>>>,
    not_after_ms: Option<u64>,
    _permit: Box<dyn Send + Sync>,
}

impl<S, P> Connection<S, P> {
    pub fn new(stream: S, peer: P, permit: impl Send + Sync + 'static) -> Self {
        Self {
            stream,
            peer,
            too_old: None,
            not_after_ms: None,
            _permit: Box::new(permit),
        }
    }

    /// Reading fails from this age on, so that idle connections do not keep others out.
    #[must_use]
    pub fn with_age_max(mut self, age: Duration) -> Self {
        self.too_old = Some(Box::pin(tokio::time::sleep(age)));
        self
    }

    /// Reading fails once the peer's certificate has expired, so that the peer connects again with
    /// its renewed one.
    #[must_use]
    pub fn with_certificate_end(mut self, not_after_ms: u64) -> Self {
        self.not_after_ms = Some(not_after_ms);
        self
    }
}

impl<S, P: Clone + Send + Sync + 'static> Connected for Connection<S, P> {
    type ConnectInfo = P;

    fn connect_info(&self) -> P {
        self.peer.clone()
    }
}

impl<S: AsyncRead + Unpin, P: Unpin> AsyncRead for Connection<S, P> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(too_old) = &mut self.too_old
            && too_old.as_mut().poll(context).is_ready()
        {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        if let Some(not_after_ms) = self.not_after_ms
            && sys::clock::wall_ms() > not_after_ms
        {
            return Poll::Ready(Err(io::Error::other("the peer's certificate has expired")));
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin, P: Unpin> AsyncWrite for Connection<S, P> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffers: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, buffers)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
