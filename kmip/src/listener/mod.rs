//! Accepts connections, and follows the cluster for the certificate.

mod connection;
mod follow;
mod refusals;
mod shared;
mod tls;

use std::sync::Arc;

use kms_client::Client;
use net::limiter::KeyedLimiter;
use net::listener::Listener;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

use self::shared::Shared;
use crate::limits::{DRAIN_TIMEOUT, PENDING_MAX};

/// Serves until `stop`, and then answers the requests that have begun. `on_state` gets a line
/// when the cluster has first answered or failed to, and at each change. Until the cluster has sent
/// the certificate, every connection is closed.
pub async fn serve(
    cluster: Client,
    tcp: TcpListener,
    on_state: impl FnMut(&str),
    stop: impl Future<Output = ()>,
) {
    let address = tcp
        .local_addr()
        .map(|it| it.to_string())
        .unwrap_or_default();
    let listener = Listener::new("kmip", tcp);
    let pending = KeyedLimiter::new(PENDING_MAX.0, PENDING_MAX.1);
    let shared = Arc::new(Shared::new(cluster));
    let mut connections = JoinSet::new();

    let accepting = async {
        loop {
            // The listener logs its own errors, and closes a connection beyond the limits.
            let Ok(accepted) = listener.accept(&pending).await else {
                continue;
            };
            while connections.try_join_next().is_some() {}
            connections.spawn(Box::pin(connection::serve(Arc::clone(&shared), accepted)));
        }
    };
    tokio::select! {
        () = accepting => {}
        never = Box::pin(follow::follow(&shared, &address, on_state)) => match never {},
        never = Box::pin(shared.cluster.renewal_loop()) => match never {},
        () = stop => {}
    }

    drop(listener);
    shared.stopping.cancel();
    drop(timeout(DRAIN_TIMEOUT, connections.join_all()).await);
}
