//! Makes a tunnel: the TLS handshake over a new connection, at either end. Called by the edge when
//! it connects and by the core when it accepts.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use common::identity::CertificateInfo;
use rustls::{ClientConfig, ServerConfig};
use tokio::net::TcpStream;
use tokio::time::error::Elapsed;

use super::receive::TunnelSide;
use super::{Tunnel, TunnelError};
use crate::limits::HANDSHAKE_TIMEOUT;
use crate::socket::ReadMode;
use crate::socket::tls::session::TlsSession;

/// Why a handshake made no tunnel.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The connection or the session failed.
    #[error(transparent)]
    Failed(#[from] TunnelError),
    /// The peer was too slow.
    #[error("the handshake took longer than {HANDSHAKE_TIMEOUT:?}")]
    TooSlow(#[from] Elapsed),
}

/// Makes the handshake as the edge. The session's verifier has checked the identity of the core.
///
/// # Errors
/// The core is not the one it must be, or refused us, or did not answer.
pub async fn connect(
    tcp: TcpStream,
    tls: Arc<ClientConfig>,
) -> Result<Box<Tunnel>, HandshakeError> {
    let session = TlsSession::edge(tls).map_err(TunnelError::from)?;
    let (tunnel, _core) = run(Box::new(Tunnel::new(tcp, session, TunnelSide::Edge))).await?;
    Ok(tunnel)
}

/// Makes the handshake as the core, and says whose device certificate the edge has shown.
///
/// # Errors
/// The peer has no certificate of this cluster, or did not finish the handshake.
pub async fn accept(
    tcp: TcpStream,
    tls: Arc<ServerConfig>,
) -> Result<(Box<Tunnel>, CertificateInfo), HandshakeError> {
    let session = TlsSession::core(tls).map_err(TunnelError::from)?;
    run(Box::new(Tunnel::new(tcp, session, TunnelSide::Core))).await
}

async fn run(mut tunnel: Box<Tunnel>) -> Result<(Box<Tunnel>, CertificateInfo), HandshakeError> {
    // The connecting end sends first: without input, its session writes the ClientHello. Only once:
    // a second call would drop the part of a record that has come since.
    tunnel.open(&mut [])?;
    let work = poll_fn(|context| poll(&mut tunnel, context));
    tokio::time::timeout(HANDSHAKE_TIMEOUT, work).await??;
    let peer = tunnel.session.peer().map_err(TunnelError::from)?;
    Ok((tunnel, peer))
}

fn poll(tunnel: &mut Tunnel, context: &mut Context<'_>) -> Poll<Result<(), TunnelError>> {
    loop {
        ready!(tunnel.poll_flush(context))?;
        if !tunnel.session.is_handshaking() {
            return Poll::Ready(Ok(()));
        }
        if let Err(error) = ready!(tunnel.poll_read(context, ReadMode::WhenReady)) {
            // There is something to send also then: the alert that says why.
            let _sent: Poll<_> = tunnel.poll_flush(context);
            return Poll::Ready(Err(error));
        }
    }
}
