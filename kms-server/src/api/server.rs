//! The gRPC servers of the API and of joiners: which services each has, and what bounds their
//! connections. Every request passes the [`Middleware`] first.

use std::future::Future;
use std::num::NonZeroU32;
use std::sync::Arc;

use tonic::service::Routes;
use tonic::transport::Server;
use tonic_health::pb::health_server::HealthServer;
use ward_proto::admin::v1::backup_service_server::BackupServiceServer;
use ward_proto::v1::batch_service_server::BatchServiceServer;
use ward_proto::v1::join_service_server::JoinServiceServer;
use ward_proto::v1::login_service_server::LoginServiceServer;
use ward_proto::v1::watch_service_server::WatchServiceServer;

use crate::api::context::{Api, NodeContext};
use crate::api::middleware::Middleware;
use crate::api::request_limits::IdentityRate;
use crate::api::verb_service::VerbService;
use crate::api::{reflection, verbs};
use crate::limits::{
    BATCH_BYTES_MAX, HEADERS_BYTES_HARD_MAX, JOIN_CONNECTION_AGE_MAX, JOIN_CONNECTION_GRACE,
    JOIN_REQUEST_BYTES_MAX, JOINS_PER_SECOND, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT,
    REQUEST_BYTES_MAX, RESETS_PENDING_MAX, RESPONSE_BYTES_MAX, STREAMS_MAX,
};
use crate::listener::accept::Incoming;

type Served = Result<(), tonic::transport::Error>;

pub(crate) async fn serve_api(
    node: Arc<NodeContext>,
    incoming: Incoming,
    stop: impl Future<Output = ()>,
) -> Served {
    let api = Api {
        node: Arc::clone(&node),
    };
    let written_out = Routes::default()
        .add_service(
            BatchServiceServer::new(api.clone())
                .max_decoding_message_size(BATCH_BYTES_MAX)
                .max_encoding_message_size(RESPONSE_BYTES_MAX),
        )
        .add_service(
            WatchServiceServer::new(api.clone())
                .max_decoding_message_size(REQUEST_BYTES_MAX)
                .max_encoding_message_size(RESPONSE_BYTES_MAX),
        )
        .add_service(
            BackupServiceServer::new(api.clone()).max_decoding_message_size(REQUEST_BYTES_MAX),
        )
        .add_service(HealthServer::new(api.clone()).max_decoding_message_size(REQUEST_BYTES_MAX));

    let mut router = reflection::add_to(written_out, api).into_axum_router();
    for endpoint in verbs::ENDPOINTS {
        let node = Arc::clone(&node);
        router = router.route_service(endpoint.path, VerbService { node, endpoint });
    }

    bounded()
        .layer(Middleware::for_identities(node))
        .add_routes(router.into())
        .serve_with_incoming_shutdown(incoming, stop)
        .await
}

pub(crate) async fn serve_join(
    node: Arc<NodeContext>,
    incoming: Incoming,
    stop: impl Future<Output = ()>,
) -> Served {
    bounded()
        // Joiners have no identity yet: an idle connection of theirs is closed soon.
        .max_connection_age(JOIN_CONNECTION_AGE_MAX)
        .max_connection_age_grace(JOIN_CONNECTION_GRACE)
        .layer(Middleware::for_joiners(
            Arc::clone(&node),
            IdentityRate::new(JOIN_RATE),
        ))
        .add_service(
            LoginServiceServer::new(Api {
                node: Arc::clone(&node),
            })
            .max_decoding_message_size(JOIN_REQUEST_BYTES_MAX),
        )
        .add_service(
            JoinServiceServer::new(Api { node })
                .max_decoding_message_size(JOIN_REQUEST_BYTES_MAX),
        )
        .serve_with_incoming_shutdown(incoming, stop)
        .await
}

pub(crate) fn bounded() -> Server {
    Server::builder()
        .max_concurrent_streams(STREAMS_MAX)
        .http2_max_header_list_size(HEADERS_BYTES_HARD_MAX)
        .http2_max_pending_accept_reset_streams(Some(RESETS_PENDING_MAX))
        .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
}

const JOIN_RATE: NonZeroU32 =
    NonZeroU32::new(JOINS_PER_SECOND).expect("the limit is not zero; checked when compiled");
