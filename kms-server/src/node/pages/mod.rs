//! Health and metrics, plain HTTP on a port of their own: `/live`, `/ready`, `/health`,
//! `/metrics`. Nothing here names a key, a device or a person.

mod metrics;
mod status_cache;

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HeaderName};
use axum::routing::get;
use common::status::Status;
use common::time::rfc3339;
use net::listener::Listener;
use net::page_server::{PageListener, with_upkeep};
use tokio::net::TcpListener;

use self::status_cache::StatusCache;
use crate::api::context::NodeContext;
use crate::api::health::has_quorum;
use crate::limits::{OPS_CONNECTION_AGE_MAX, OPS_CONNECTIONS_MAX, OPS_STATUS_TTL};
use crate::listener::configs::has_retired_issuer;
use crate::raft::ReplicaRole;

#[derive(Clone)]
pub(crate) struct Ops {
    node: Arc<NodeContext>,
    ready: Arc<AtomicBool>,
    /// When this process started: a node is sealed from then on, or not at all.
    began_ms: u64,
    status_cache: Arc<StatusCache>,
}

impl Ops {
    /// Pages for `node`, which is not ready until [`Self::set_ready`].
    pub(crate) fn new(node: Arc<NodeContext>) -> Self {
        metrics::install();
        Self {
            node,
            ready: Arc::new(AtomicBool::new(false)),
            began_ms: sys::clock::wall_ms(),
            status_cache: Arc::new(StatusCache::new(OPS_STATUS_TTL)),
        }
    }

    /// Sets whether the node has started and does not stop.
    pub(crate) fn set_ready(&self, ready: bool) {
        self.ready.store(ready, Ordering::Release);
    }

    /// Since when this node lacks the root key, in RFC 3339; none when it has it.
    fn sealed_since(&self) -> Option<String> {
        let sealed = self.node.is_sealed();
        sealed.then(|| rfc3339(self.began_ms).unwrap_or_default())
    }

    /// Whether this node can serve a use of a key now.
    async fn readiness(&self) -> Status {
        if !self.ready.load(Ordering::Acquire) || self.has_stopped() {
            return Status::unknown("it starts or stops");
        }
        if let Err(sealed) = self.node.check_manual_seal() {
            return Status::bad(sealed.to_string(), "");
        }
        if let Some(since) = self.sealed_since() {
            return Status::bad(
                format!("sealed since {since}: only the cluster's status is served"),
                "the node unseals by itself when its seal file or its token is back; \
                 `ward cluster status` says what is missing",
            );
        }
        if !self.node.audit.is_available() {
            return Status::bad("its audit log cannot be written", "check its disk");
        }
        if !has_quorum(&self.node).await {
            let remedy = "start most of the nodes, and check the network between them";
            return Status::bad("no leader with a quorum answers", remedy);
        }
        if has_retired_issuer(&self.node.replica, &self.node.identity.load()) {
            let remedy = "the node renews it by itself; its log says why it has not";
            return Status::bad("its certificate is of a retired authority", remedy);
        }
        Status::observed_now("a leader with a quorum answered")
    }

    fn has_stopped(&self) -> bool {
        self.node.replica.status().role == ReplicaRole::Stopped
    }

    /// Serves until `stop`.
    pub(crate) async fn serve(
        self,
        listener: TcpListener,
        stop: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<()> {
        let pages = Router::new()
            .route("/live", get(live))
            .route("/ready", get(ready))
            .route("/health", get(health))
            .route("/metrics", get(metrics_page))
            .with_state(self);
        let listener = Listener::new("ops", listener);
        let listener = PageListener::new(listener, OPS_CONNECTIONS_MAX)
            .with_connection_age_max(OPS_CONNECTION_AGE_MAX);

        let server = axum::serve(listener, pages).with_graceful_shutdown(stop);
        with_upkeep(server.into_future(), metrics::run_upkeep).await
    }
}

/// A node whose replica has ended is about to end itself; until then `/live` reports it.
async fn live(State(ops): State<Ops>) -> (StatusCode, &'static str) {
    if ops.has_stopped() {
        (StatusCode::SERVICE_UNAVAILABLE, "stopped\n")
    } else {
        (StatusCode::OK, "live\n")
    }
}

/// Whether requests may be sent here. A sealed node refuses everything but requests for its status.
async fn ready(State(ops): State<Ops>) -> (StatusCode, String) {
    let status = ops.readiness().await;
    if status.is_good() {
        (StatusCode::OK, "ready\n".to_owned())
    } else {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            format!("not ready: {status}\n"),
        )
    }
}

async fn health(State(ops): State<Ops>) -> ([(HeaderName, &'static str); 1], String) {
    let is_ready = ops.readiness().await.is_good();
    let status = ops.node.replica.status();
    let health = serde_json::json!({
        "node": ops.node.id.0,
        "role": role(status.role),
        "leader": status.leader.map(|leader| leader.0),
        "sealed": ops.node.is_sealed(),
        "sealed_since": ops.sealed_since(),
        "audit_available": ops.node.audit.is_available(),
        "applied_index": status.applied_index,
        "ready": is_ready,
    });
    ([(CONTENT_TYPE, "application/json")], health.to_string())
}

async fn metrics_page(State(ops): State<Ops>) -> String {
    metrics::page(&ops.node, &ops.status_cache).await
}

/// The word for a role, in the pages and in metrics.
fn role(role: ReplicaRole) -> &'static str {
    match role {
        ReplicaRole::Leader => "leader",
        ReplicaRole::Follower => "follower",
        ReplicaRole::Learner => "learner",
        ReplicaRole::Candidate => "candidate",
        ReplicaRole::Stopped => "stopped",
    }
}
