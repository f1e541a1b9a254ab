//! Makes a tunnel: the TLS handshake over a new connection, at either end. Called by the edge when
//! it connects and by the core when it accepts.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use net::identity::CertificateInfo;
use net::tls::ClassicalPeer;
use rustls::{ClientConfig, ServerConfig};
use tokio::net::TcpStream;

use super::receive::TunnelSide;
use super::{Tunnel, TunnelError};
use crate::limits::TUNNEL_READ_BYTES;
use crate::socket::ReadMode;
use crate::socket::tls::session::{TlsError, TlsSession};

#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error(transparent)]
    Failed(#[from] TunnelError),
    #[error("the handshake took longer than {0:?}")]
    TooSlow(Duration),
}

/// Makes the handshake as the edge. The session's verifier has checked the identity of the core.
/// The caller limits the time, together with that of connecting.
///
/// # Errors
/// The core is not the one it must be, or refused us.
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
/// The peer has no certificate of this cluster, or did not finish the handshake in time.
pub async fn accept(
    tcp: TcpStream,
    tls: Arc<ServerConfig>,
    timeout: Duration,
) -> Result<(Box<Tunnel>, CertificateInfo), HandshakeError> {
    let session = TlsSession::core(tls).map_err(TunnelError::from)?;
    let work = run(Box::new(Tunnel::new(tcp, session, TunnelSide::Core)));
    let finished = tokio::time::timeout(timeout, work).await;
    finished.map_err(|_elapsed| HandshakeError::TooSlow(timeout))?
}

async fn run(mut tunnel: Box<Tunnel>) -> Result<(Box<Tunnel>, CertificateInfo), HandshakeError> {
    // The connecting end sends first: without input, its session writes the ClientHello. Only once:
    // a second call would drop the part of a record that has come since.
    tunnel.open(&mut [])?;
    let finished = poll_fn(|context| poll(&mut tunnel, context)).await;
    finished.map_err(explain)?;
    tunnel.session.record_handshake();
    let peer = tunnel.session.peer().map_err(TunnelError::from)?;
    Ok((tunnel, peer))
}

/// Names the setting, where a handshake has failed because of it.
fn explain(error: TunnelError) -> TunnelError {
    if let TunnelError::Tls(TlsError::Protocol(tls)) = &error
        && let Some(refusal) = ClassicalPeer::of(tls)
    {
        return TlsError::from(refusal).into();
    }
    error
}

fn poll(tunnel: &mut Tunnel, context: &mut Context<'_>) -> Poll<Result<(), TunnelError>> {
    loop {
        ready!(tunnel.poll_flush(context))?;
        if !tunnel.session.is_handshaking() {
            return Poll::Ready(Ok(()));
        }
        if let Err(error) =
            ready!(tunnel.poll_read(context, ReadMode::WhenReady, TUNNEL_READ_BYTES))
        {
            // There is something to send also then: the alert that says why.
            let _sent: Poll<_> = tunnel.poll_flush(context);
            return Poll::Ready(Err(error));
        }
    }
}
