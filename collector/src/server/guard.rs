//! Decides on each request before its body is read, and limits how many are processed at once.

use std::sync::Arc;
use std::task::{Context, Poll};

use collector_api::to_status;
use common::error::Error;
use common::reason::Reason;
use futures::future::BoxFuture;
use kms_client::model::CollectorAction;
use net::identity::{Role, SpiffeId};
use net::limiter::{KeyedLimiter, KeyedPermit};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::{Layer, Service};

use super::accept::Peer;
use crate::limits::{REQUESTS_MAX, REQUESTS_PER_IDENTITY_MAX};
use crate::state::Collector;

/// The action that each RPC needs, by the beginning of its path. Other paths are refused.
const ACTIONS: &[(&str, CollectorAction)] = &[
    ("ReportService/Report", CollectorAction::ReportEvents),
    ("FeedService/List", CollectorAction::ReadObservations),
    ("FeedService/", CollectorAction::ImportObservations),
    ("FindingService/", CollectorAction::ReadObservations),
    ("QueryService/", CollectorAction::ReadObservations),
    (
        "DiscoveryService/ListHost",
        CollectorAction::ReadObservations,
    ),
    (
        "DiscoveryService/DescribeNetworks",
        CollectorAction::ReadObservations,
    ),
    (
        "DiscoveryService/ReportFirewall",
        CollectorAction::ImportObservations,
    ),
    (
        "DiscoveryService/ReportRadius",
        CollectorAction::ImportObservations,
    ),
    (
        "DiscoveryService/ListSwitchSessions",
        CollectorAction::ReadObservations,
    ),
    (
        "DiscoveryService/ImportSightings",
        CollectorAction::ImportObservations,
    ),
    (
        "DiscoveryService/ImportScanReport",
        CollectorAction::ImportObservations,
    ),
];

/// Puts a [`Guard`] in front of the services.
#[derive(Clone)]
pub(super) struct GuardLayer {
    collector: Arc<Collector>,
    /// Separate, so that gateways with a backlog do not hold up readers.
    writes: KeyedLimiter<SpiffeId>,
    reads: KeyedLimiter<SpiffeId>,
}

#[derive(Clone)]
pub(super) struct Guard<S> {
    layer: GuardLayer,
    inner: S,
}

impl GuardLayer {
    /// With no request in progress.
    pub(super) fn new(collector: Arc<Collector>) -> Self {
        Self {
            collector,
            writes: KeyedLimiter::new(REQUESTS_MAX, REQUESTS_PER_IDENTITY_MAX),
            reads: KeyedLimiter::new(REQUESTS_MAX, REQUESTS_PER_IDENTITY_MAX),
        }
    }

    async fn admit(
        &self,
        peer: Option<Arc<Peer>>,
        action: Option<CollectorAction>,
    ) -> Result<Option<KeyedPermit<SpiffeId>>, Error> {
        let (Some(peer), Some(action)) = (peer, action) else {
            let message = "this collector does not know the request; it may be an older version";
            return Err(Error::new(Reason::InvalidArgument, message));
        };
        // Whatever the policies say: an application could have the id of a gateway.
        if action == CollectorAction::ReportEvents && peer.id.role() != Role::Gateway {
            return Err(Error::new(Reason::Denied, "only gateways report events"));
        }
        if let Err(error) = self.collector.access.check(&peer.certificate, action).await {
            // A collector without its policy is itself denied the question.
            let own = self.collector.directory.problem();
            let own = own.filter(|_| self.collector.directory.view().is_none());
            return Err(own.map_or(error, |own| Error::new(Reason::Unavailable, own)));
        }
        let limiter = if action == CollectorAction::ReadObservations {
            &self.reads
        } else {
            &self.writes
        };
        Ok(limiter.acquire(peer.id.clone()).await)
    }
}

impl<S> Layer<S> for GuardLayer {
    type Service = Guard<S>;

    fn layer(&self, inner: S) -> Guard<S> {
        let layer = self.clone();
        Guard { layer, inner }
    }
}

impl<S> Service<Request<Body>> for Guard<S>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    S::Future: Send,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Response<Body>, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        // The one that was found ready serves this request.
        let clone = self.clone();
        let Self { layer, mut inner } = std::mem::replace(self, clone);
        let peer = request.extensions().get::<Arc<Peer>>().cloned();
        let action = action_of(request.uri().path());
        Box::pin(async move {
            match layer.admit(peer, action).await {
                Ok(_permit) => inner.call(request).await,
                Err(error) => {
                    let reason = error.reason().as_str();
                    metrics::counter!("ward_collector_requests_refused_total", "reason" => reason)
                        .increment(1);
                    Ok(to_status(&error).into_http())
                }
            }
        })
    }
}

fn action_of(path: &str) -> Option<CollectorAction> {
    let rpc = path.strip_prefix("/ward.collector.v1.")?;
    let found = ACTIONS.iter().find(|(start, _)| rpc.starts_with(start));
    found.map(|(_, action)| *action)
}
