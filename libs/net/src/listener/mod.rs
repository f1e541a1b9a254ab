//! Accepts connections within limits, for every server but the gateway's data path.
//!
//! ```text
//! accept ─▶ has this address a permit left? ─no─▶ close
//!              │ yes
//!              ▼
//!           the caller's task: handshake within a time ─▶ Connection
//! ```
//!
//! Accepting never waits for a client: one that is idle holds a permit of its own address.

mod connection;
#[cfg(test)]
mod tests;

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

pub use connection::Connection;
use rustls::ServerConfig;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::address::network_prefix;
use crate::limiter::{KeyedLimiter, KeyedPermit};
use crate::tls::{ClassicalPeer, Handshakes};

/// After an error that may repeat at once, as when no file descriptor is free.
const ERROR_PAUSE: Duration = Duration::from_millis(50);

/// A TCP listener that outlasts a shortage of file descriptors or memory.
#[derive(Debug)]
pub struct Listener {
    name: &'static str,
    tcp: TcpListener,
}

/// A connection within the limits.
#[derive(Debug)]
pub struct Accepted {
    pub tcp: TcpStream,
    pub address: SocketAddr,
    /// The connection counts against the limits until this is dropped.
    pub permit: KeyedPermit<IpAddr>,
}

/// Why there is no connection this time. The listener still works.
#[derive(Debug, thiserror::Error)]
pub enum AcceptError {
    #[error("the system did not accept a connection")]
    Failed(#[from] io::Error),
    #[error("the connection from {0} is over a limit")]
    Limit(SocketAddr),
}

impl Listener {
    /// `name` is for the log.
    #[must_use]
    pub fn new(name: &'static str, tcp: TcpListener) -> Self {
        Self { name, tcp }
    }

    /// Where it listens.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.tcp.local_addr()
    }

    /// Waits for the next connection, and takes a permit for the network of its address. No
    /// connection is lost if this is cancelled.
    ///
    /// # Errors
    /// Accepting failed, which is logged; or there is no permit, and the connection is closed.
    pub async fn accept(&self, limiter: &KeyedLimiter<IpAddr>) -> Result<Accepted, AcceptError> {
        let (tcp, address) = self.accept_any().await?;
        let permit = limiter.try_acquire(network_prefix(address.ip()));
        let permit = permit.map_err(|_| AcceptError::Limit(address))?;
        // This fails only for a connection that has ended, which its first read shows too.
        drop(tcp.set_nodelay(true));
        Ok(Accepted {
            tcp,
            address,
            permit,
        })
    }

    pub(crate) async fn accept_any(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let accepted = self.tcp.accept().await;
        if let Err(error) = &accepted {
            self.pause_after(error).await;
        }
        accepted
    }

    /// Without file descriptors each attempt fails at once, so repeated lines are left out.
    async fn pause_after(&self, error: &io::Error) {
        static FAILED: Repeats<(&str, Option<i32>)> = Repeats::new(1, REPEATED_LINE_PERIOD);
        if let Some(Line { left_out }) = FAILED.next((self.name, error.raw_os_error())) {
            let listener = self.name;
            tracing::warn!(listener, %error, left_out, "a connection was not accepted");
        }
        // A client that ends its own connection must not delay the others.
        let is_of_one_client = matches!(
            error.kind(),
            ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset
        );
        if !is_of_one_client {
            tokio::time::sleep(ERROR_PAUSE).await;
        }
    }
}

/// Does the server's side of a TLS handshake.
///
/// # Errors
/// The handshake failed; `TimedOut` if it took longer than `timeout`.
pub async fn handshake(
    tcp: TcpStream,
    config: Arc<ServerConfig>,
    timeout: Duration,
) -> io::Result<TlsStream<TcpStream>> {
    let accepted = tokio::time::timeout(timeout, TlsAcceptor::from(config).accept(tcp)).await?;
    let stream = accepted.map_err(ClassicalPeer::explain)?;
    Handshakes::record(stream.get_ref().1);
    Ok(stream)
}
