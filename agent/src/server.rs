//! Accepts connections, and serves HTTP/1.1 on them.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::serve::Listener;
use http::HeaderValue;
use http::header::CONNECTION;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::dispatch::Agent;
use crate::limits::{DRAIN_MAX, HEAD_BYTES_MAX, IDLE_MAX, UNAUTHENTICATED_MAX};

/// Serves and renews the certificate until `stop`, and then answers the requests that have begun.
/// `listener` limits the connections.
pub async fn serve(agent: Agent, mut listener: impl Listener, stop: impl Future<Output = ()>) {
    let agent = Arc::new(agent);
    let mut connections = JoinSet::new();
    let stopping = CancellationToken::new();
    let accepting = async {
        loop {
            let (stream, _) = listener.accept().await;
            while connections.try_join_next().is_some() {}
            let served = serve_connection(Arc::clone(&agent), stream, stopping.child_token());
            connections.spawn(Box::pin(served));
        }
    };
    tokio::select! {
        () = accepting => {}
        never = Box::pin(agent.client().renewal_loop()) => match never {},
        () = stop => {}
    }
    drop(listener);
    stopping.cancel();
    while connections.join_next().await.is_some() {}
}

async fn serve_connection(
    agent: Arc<Agent>,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    stopping: CancellationToken,
) {
    let agent = &agent;
    let is_authenticated = &AtomicBool::new(false);
    let service = service_fn(|request: http::Request<_>| {
        let has_token = agent.guard().has_token(request.headers());
        is_authenticated.fetch_or(has_token, Ordering::Relaxed);
        Box::pin(async move {
            let mut response = agent.respond(request, has_token).await;
            if !has_token {
                // Its client must not use it again while it is being closed below.
                let close = HeaderValue::from_static("close");
                response.headers_mut().insert(CONNECTION, close);
            }
            Ok::<_, Infallible>(response)
        })
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = pin!(connection);
    let unauthenticated = async {
        sleep(UNAUTHENTICATED_MAX).await;
        if is_authenticated.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
    };
    tokio::select! {
        biased;
        _ended = &mut connection => {}
        () = unauthenticated => {}
        () = stopping.cancelled() => {
            connection.as_mut().graceful_shutdown();
            drop(timeout(DRAIN_MAX, connection).await);
        }
    }
}
