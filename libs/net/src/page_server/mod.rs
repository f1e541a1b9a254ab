//! What the pages of nodes, gateways and the collector have in common: a listener for few
//! connections, HELP texts, upkeep, and metrics under their names of the first release.

mod metric_help;
mod metric_names;
mod upkeep;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub use metric_help::with_help;
pub use metric_names::with_released_names;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
pub use upkeep::with_upkeep;

use crate::listener::{Connection, Listener};

/// Accepts up to a limit; further connections wait in the kernel's queue.
pub struct PageListener<L> {
    listener: L,
    connections: Arc<Semaphore>,
    connection_age_max: Option<Duration>,
}

impl<L> PageListener<L> {
    /// Accepts at most `connections_max` at once, each for as long as it likes.
    pub fn new(listener: L, connections_max: usize) -> Self {
        Self {
            listener,
            connections: Arc::new(Semaphore::new(connections_max)),
            connection_age_max: None,
        }
    }

    #[must_use]
    pub fn with_connection_age_max(mut self, age: Duration) -> Self {
        self.connection_age_max = Some(age);
        self
    }
}

impl<L: axum::serve::Listener> axum::serve::Listener for PageListener<L> {
    type Io = Connection<L::Io, ()>;
    type Addr = L::Addr;

    async fn accept(&mut self) -> (Self::Io, L::Addr) {
        // Never closed, so there is always a permit in the end.
        let permit = Arc::clone(&self.connections).acquire_owned().await.ok();
        let (stream, address) = self.listener.accept().await;
        let mut connection = Connection::new(stream, (), permit);
        if let Some(age) = self.connection_age_max {
            connection = connection.with_age_max(age);
        }
        (connection, address)
    }

    fn local_addr(&self) -> io::Result<L::Addr> {
        self.listener.local_addr()
    }
}

impl axum::serve::Listener for Listener {
    type Io = TcpStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (TcpStream, SocketAddr) {
        loop {
            if let Ok(accepted) = self.accept_any().await {
                return accepted;
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Self::local_addr(self)
    }
}

#[cfg(test)]
mod tests {
    use axum::serve::Listener as _;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpListener;

    use super::*;

    // Mutation: a permit that is dropped early lets the second connection in.
    #[tokio::test]
    async fn one_connection_more_waits_until_another_ends() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let listener = Listener::new("pages", listener);
        let mut limited = PageListener::new(listener, 1);
        let _clients = [
            TcpStream::connect(address).await.unwrap(),
            TcpStream::connect(address).await.unwrap(),
        ];
        let (first, _) = limited.accept().await;
        let waiting = tokio::time::timeout(Duration::from_millis(50), limited.accept());
        assert!(waiting.await.is_err());
        drop(first);
        limited.accept().await;
    }

    #[tokio::test]
    async fn an_idle_connection_ends_at_its_age() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let limited = PageListener::new(listener, 1);
        let mut limited = limited.with_connection_age_max(Duration::from_millis(10));
        let _client = TcpStream::connect(address).await.unwrap();
        let (mut connection, _) = limited.accept().await;
        let read = connection.read_u8().await;
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
