//! The running servers of a node, and how they are stopped.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::api::context::NodeContext;
use crate::api::server::{serve_api, serve_join};
use crate::limits::{
    API_CONNECTIONS_MAX, DRAIN_DEADLINE, HANDOVER_DEADLINE, JOIN_CONNECTIONS_MAX,
    JOIN_CONNECTIONS_PER_ADDRESS_MAX, PEER_CONNECTIONS_MAX,
};
use crate::listener::accept::Acceptor;
use crate::listener::configs::Port;
use crate::node::NodeError;
use crate::node::assembly::NodeParts;
use crate::node::leadership::hand_over;
use crate::node::listeners::Listeners;
use crate::node::pages::Ops;
use crate::node::peer_server::serve_peers;

pub(super) struct RunningServers {
    /// Clients and joiners: drained first. The accept loops are included, so that a stopped node
    /// has no open port.
    outer: JoinSet<&'static str>,
    /// Peers and operators: needed until Raft is closed.
    inner: JoinSet<&'static str>,
    stop_inner: CancellationToken,
}

impl RunningServers {
    pub(super) fn start(assembled: &NodeParts, listeners: Listeners, ops: Ops) -> Self {
        let node = &assembled.node;
        let configs = &assembled.configs;
        let stop_inner = CancellationToken::new();
        let mut outer = JoinSet::new();
        let mut inner = JoinSet::new();

        let api = Acceptor {
            port: Port::Api,
            listener: listeners.api.listener,
            configs: Arc::clone(configs),
            connections_max: API_CONNECTIONS_MAX,
            per_address_max: API_CONNECTIONS_MAX,
        };
        let stop = node.draining.clone().cancelled_owned();
        let (accepted, accepting) = api.start();
        outer.spawn(accepting.map(|()| "api"));
        outer.spawn(serve_api(Arc::clone(node), accepted, stop).map(|end| ended("api", end)));

        let join = Acceptor {
            port: Port::Join,
            listener: listeners.join.listener,
            configs: Arc::clone(configs),
            connections_max: JOIN_CONNECTIONS_MAX,
            per_address_max: JOIN_CONNECTIONS_PER_ADDRESS_MAX,
        };
        let stop = node.draining.clone().cancelled_owned();
        let (accepted, accepting) = join.start();
        outer.spawn(accepting.map(|()| "join"));
        outer.spawn(serve_join(Arc::clone(node), accepted, stop).map(|end| ended("join", end)));

        let peer = Acceptor {
            port: Port::Peer,
            listener: listeners.peer.listener,
            configs: Arc::clone(configs),
            connections_max: PEER_CONNECTIONS_MAX,
            per_address_max: PEER_CONNECTIONS_MAX,
        };
        let stop = stop_inner.clone().cancelled_owned();
        let known = Arc::clone(&assembled.known);
        let (accepted, accepting) = peer.start();
        inner.spawn(accepting.map(|()| "peer"));
        let peers = serve_peers(Arc::clone(node), known, accepted, stop);
        inner.spawn(peers.map(|end| ended("peer", end)));

        let stop = stop_inner.clone().cancelled_owned();
        let pages = ops.serve(listeners.ops.listener, stop);
        inner.spawn(pages.map(|end| ended("ops", end)));
        Self {
            outer,
            inner,
            stop_inner,
        }
    }

    /// Waits until a listener ends by itself, which is a failure.
    pub(super) async fn failed(&mut self) -> NodeError {
        let listener = tokio::select! {
            Some(ended) = self.outer.join_next() => ended,
            Some(ended) = self.inner.join_next() => ended,
        };
        NodeError::Serve {
            listener: listener.unwrap_or("panicked"),
        }
    }

    /// Transfers leadership while everything is still served: writes are redirected to the new
    /// leader at once, and none waits for an election.
    pub(super) async fn step_down(&self, node: &NodeContext) {
        within(HANDOVER_DEADLINE, "leadership", hand_over(node)).await;
    }

    /// Stops everything: new requests are refused, running ones finish within the deadline, Raft
    /// closes, then the server for peers and the audit log.
    pub(super) async fn drain(mut self, node: &NodeContext) {
        node.draining.cancel();
        within(DRAIN_DEADLINE, "clients", all(&mut self.outer)).await;
        within(DRAIN_DEADLINE, "writes", node.writes.finished()).await;
        within(DRAIN_DEADLINE, "raft", node.replica.shutdown()).await;
        self.stop_inner.cancel();
        within(HANDOVER_DEADLINE, "peers", all(&mut self.inner)).await;
        node.audit.close().await;
    }
}

/// The longest that stopping waits: its steps, one after the other.
pub const STOP_MAX: Duration =
    Duration::from_secs(3 * DRAIN_DEADLINE.as_secs() + 2 * HANDOVER_DEADLINE.as_secs());

/// How long a program then waits for threads that still block. Ending them is as safe as a crash.
pub const BLOCKED_THREADS_TIMEOUT: Duration = Duration::from_secs(2);

async fn all(tasks: &mut JoinSet<&'static str>) {
    while tasks.join_next().await.is_some() {}
}

/// Waits for `work`, but not longer than `deadline`: nothing prevents a node from stopping.
async fn within(deadline: Duration, what: &'static str, work: impl Future<Output = ()>) {
    if tokio::time::timeout(deadline, work).await.is_err() {
        tracing::warn!(what, "took too long while the node stopped");
    }
}

fn ended<E: std::fmt::Display>(listener: &'static str, end: Result<(), E>) -> &'static str {
    if let Err(error) = end {
        tracing::error!(listener, %error, "a listener failed");
    }
    listener
}
