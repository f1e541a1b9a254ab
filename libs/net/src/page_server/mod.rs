//! What the pages of nodes, gateways and the collector have in common: a listener for few
//! connections, HELP texts, and metrics under their names of the first release.

mod metric_help;
mod metric_names;

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::serve::Listener;
pub use metric_help::with_help;
pub use metric_names::with_released_names;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Sleep;

/// Accepts up to a limit; further connections wait in the kernel's queue.
pub struct LimitedListener<L> {
    listener: L,
    connections: Arc<Semaphore>,
    connection_age_max: Option<Duration>,
}

/// A connection that counts towards the limit. Reading from it fails once it is too old, so that
/// idle ones do not keep others out.
pub struct LimitedConnection<S> {
    stream: S,
    expiry: Option<Pin<Box<Sleep>>>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl<L> LimitedListener<L> {
    /// Accepts at most `connections_max` at once, each for as long as it likes.
    pub fn new(listener: L, connections_max: usize) -> Self {
        Self {
            listener,
            connections: Arc::new(Semaphore::new(connections_max)),
            connection_age_max: None,
        }
    }

    /// Ends connections of this age.
    #[must_use]
    pub fn with_connection_age_max(mut self, age: Duration) -> Self {
        self.connection_age_max = Some(age);
        self
    }
}

impl<L: Listener> Listener for LimitedListener<L> {
    type Io = LimitedConnection<L::Io>;
    type Addr = L::Addr;

    async fn accept(&mut self) -> (Self::Io, L::Addr) {
        // Never closed, so there is always a permit in the end.
        let permit = Arc::clone(&self.connections).acquire_owned().await.ok();
        let (stream, address) = self.listener.accept().await;
        let expiry = self.connection_age_max.map(tokio::time::sleep);
        let connection = LimitedConnection {
            stream,
            expiry: expiry.map(Box::pin),
            _permit: permit,
        };
        (connection, address)
    }

    fn local_addr(&self) -> io::Result<L::Addr> {
        self.listener.local_addr()
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for LimitedConnection<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(expiry) = &mut self.expiry
            && expiry.as_mut().poll(context).is_ready()
        {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for LimitedConnection<S> {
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

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    // Mutation: a permit that is dropped early lets the second connection in.
    #[tokio::test]
    async fn one_connection_more_waits_until_another_ends() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut limited = LimitedListener::new(listener, 1);
        let _clients = [
            TcpStream::connect(address).await.unwrap(),
            TcpStream::connect(address).await.unwrap(),
        ];
        let (first, _) = Listener::accept(&mut limited).await;
        let waiting = tokio::time::timeout(Duration::from_millis(50), limited.accept());
        assert!(waiting.await.is_err());
        drop(first);
        limited.accept().await;
    }

    #[tokio::test]
    async fn an_idle_connection_ends_at_its_age() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let limited = LimitedListener::new(listener, 1);
        let mut limited = limited.with_connection_age_max(Duration::from_millis(10));
        let _client = TcpStream::connect(address).await.unwrap();
        let (mut connection, _) = limited.accept().await;
        let read = connection.read_u8().await;
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
