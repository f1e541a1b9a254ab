//! Accepts the connections of browsers, and serves HTTP/1.1 on them.

mod assets;
mod dispatch;
pub(crate) mod self_signed;
mod tls;

use std::convert::Infallible;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use net::address::network_prefix;
use net::limiter::KeyedLimiter;
use net::listener::{Listener, handshake};
use rustls::ServerConfig;
pub(crate) use tls::Tls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::limits::{
    CONNECTION_AGE_MAX, CONNECTION_DRAIN_MAX, CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX,
    HANDSHAKE_MAX, HEAD_BYTES_MAX, REQUEST_READ_MAX,
};
use crate::state::State;

/// Serves until it is dropped, which ends all connections.
pub(crate) async fn serve(
    state: &Arc<State>,
    listener: &Listener,
    tls: Option<&Tls>,
) -> Infallible {
    match tls {
        Some(certificate) => tokio::select! {
            never = accept_loop(state, listener, tls) => never,
            never = certificate.reload_loop() => never,
        },
        None => accept_loop(state, listener, None).await,
    }
}

async fn accept_loop(state: &Arc<State>, listener: &Listener, tls: Option<&Tls>) -> Infallible {
    let limiter = KeyedLimiter::new(CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX);
    let mut connections = JoinSet::new();
    loop {
        let Ok(accepted) = listener.accept(&limiter).await else {
            continue;
        };
        while connections.try_join_next().is_some() {}
        let address = network_prefix(accepted.address.ip());
        let served = serve_tcp(
            Arc::clone(state),
            accepted.tcp,
            address,
            tls.map(Tls::config),
        );
        let served = Box::pin(served);
        connections.spawn(async move {
            served.await;
            drop(accepted.permit);
        });
    }
}

async fn serve_tcp(
    state: Arc<State>,
    tcp: TcpStream,
    address: IpAddr,
    tls: Option<Arc<ServerConfig>>,
) {
    let Some(tls) = tls else {
        return serve_http(state, Box::new(tcp), address).await;
    };
    if let Ok(stream) = handshake(tcp, tls, HANDSHAKE_MAX).await {
        serve_http(state, Box::new(stream), address).await;
    }
}

/// A connection with or without TLS.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

async fn serve_http(state: Arc<State>, stream: Box<dyn Stream>, address: IpAddr) {
    let service = service_fn(move |request| {
        let response = Box::pin(dispatch::respond(Arc::clone(&state), request, address));
        async move { Ok::<_, Infallible>(response.await) }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(REQUEST_READ_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = pin!(connection);
    if timeout(CONNECTION_AGE_MAX, &mut connection).await.is_err() {
        connection.as_mut().graceful_shutdown();
        drop(timeout(CONNECTION_DRAIN_MAX, connection).await);
    }
}
