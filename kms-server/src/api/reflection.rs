//! `grpc.reflection.v1` and `v1alpha`: describes the services of the API's listener, so that
//! generic clients such as grpcurl need no .proto files.
//!
//! The contract is public, so every identity may read it, and no audit record is written.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::LazyLock;
use std::time::Duration;

use common::reason::Reason;
use futures::stream::{self, Stream, StreamExt};
use http::Uri;
use net::limiter::KeyedPermit;
use prost_reflect::{DescriptorPool, FileDescriptor};
use tonic::body::Body;
use tonic::service::Routes;
use tonic::{Code, Request, Response, Status, Streaming};
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;
use tonic_reflection::pb::v1::server_reflection_server::{
    ServerReflection, ServerReflectionServer,
};
use tonic_reflection::pb::v1::{
    ErrorResponse, ExtensionNumberResponse, FileDescriptorResponse, ListServiceResponse,
    ServerReflectionRequest, ServerReflectionResponse, ServiceResponse,
};
use tower::ServiceExt;

use crate::api::cluster::watch::watch_refusal;
use crate::api::context::Api;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::api::verbs::service_names;

/// Adds both versions. Their messages are the same on the wire, so one server answers both.
pub(super) fn add_to(routes: Routes, api: Api) -> Routes {
    let server = ServerReflectionServer::new(api).max_decoding_message_size(REQUEST_BYTES_MAX);
    let as_v1 = |mut request: http::Request<axum::body::Body>| {
        *request.uri_mut() = Uri::from_static(PATH_V1);
        request.map(Body::new)
    };

    let router = routes.add_service(server.clone()).into_axum_router();
    router
        .route_service(PATH_V1ALPHA, server.map_request(as_v1))
        .into()
}

type Responses = Pin<Box<dyn Stream<Item = Result<ServerReflectionResponse, Status>> + Send>>;

#[tonic::async_trait]
impl ServerReflection for Api {
    type ServerReflectionInfoStream = Responses;

    async fn server_reflection_info(
        &self,
        request: Request<Streaming<ServerReflectionRequest>>,
    ) -> Result<Response<Responses>, Status> {
        let call = RequestContext::begin(&self.node, &request)?;
        let permit = self.node.watches.try_acquire(call.audit_name());
        let permit = permit.map_err(watch_refusal)?;

        // The first caller decodes the contract, which must not delay other requests.
        let pool = tokio::task::spawn_blocking(|| LazyLock::force(&POOL)).await;
        let pool = pool.map_err(|_| ApiError::internal("the contract cannot be decoded"))?;

        let session = Session {
            call,
            pool,
            requests: request.into_inner(),
            count: 0,
            sent_files: BTreeSet::new(),
            _permit: permit,
        };
        let responses = stream::try_unfold(session, Session::next);
        Ok(Response::new(responses.boxed()))
    }
}

/// One open stream.
struct Session {
    call: RequestContext,
    pool: &'static DescriptorPool,
    requests: Streaming<ServerReflectionRequest>,
    /// How many requests have come.
    count: usize,
    sent_files: BTreeSet<String>,
    _permit: KeyedPermit<String>,
}

impl Session {
    /// Answers the next request. Clients open another stream when an idle one has ended.
    async fn next(mut self) -> Result<Option<(ServerReflectionResponse, Self)>, Status> {
        let received = tokio::time::timeout(IDLE_TIMEOUT, self.requests.message());
        let received = self.call.node.draining.run_until_cancelled(received).await;
        let request = match received {
            Some(Ok(Ok(Some(request)))) => request,
            Some(Ok(Err(_))) => {
                let message = "the request is no ServerReflectionRequest of at most 4 KiB";
                return Err(ApiError::invalid(message).into());
            }
            Some(Ok(Ok(None)) | Err(_)) | None => return Ok(None),
        };

        self.call.check_caller()?;
        // The limit of an identity's rate counts only streams.
        self.count += 1;
        if self.count > REQUESTS_MAX {
            let message = "this stream has reached its limit of requests; open another";
            return Err(ApiError::new(Reason::Quota, message).into());
        }

        let response = ServerReflectionResponse {
            valid_host: request.host.clone(),
            message_response: Some(self.answer(request.message_request.as_ref())),
            original_request: Some(request),
        };
        Ok(Some((response, self)))
    }

    fn answer(&mut self, request: Option<&MessageRequest>) -> MessageResponse {
        let file = match request {
            Some(MessageRequest::ListServices(_)) => return services(),
            Some(MessageRequest::FileByFilename(name)) => self.pool.get_file_by_name(name),
            Some(MessageRequest::FileContainingSymbol(name)) => file_of(self.pool, name),
            // The contract has no extensions.
            Some(MessageRequest::FileContainingExtension(_)) => None,
            Some(MessageRequest::AllExtensionNumbersOfType(name)) => {
                return MessageResponse::AllExtensionNumbersResponse(ExtensionNumberResponse {
                    base_type_name: name.clone(),
                    extension_number: Vec::new(),
                });
            }
            None => return error(Code::InvalidArgument, "the request is empty"),
        };

        match file.filter(|file| file.package_name() != PEER_PACKAGE) {
            Some(file) => self.with_imports(file),
            None => error(Code::NotFound, "the contract has no such name"),
        }
    }

    /// The file, then what it imports and this stream has not sent yet.
    fn with_imports(&mut self, file: FileDescriptor) -> MessageResponse {
        self.sent_files.insert(file.name().to_owned());
        let mut pending = vec![file];
        let mut encoded = Vec::new();

        while let Some(file) = pending.pop() {
            encoded.push(file.encode_to_vec());
            let imports = file.dependencies();
            pending.extend(imports.filter(|it| self.sent_files.insert(it.name().to_owned())));
        }
        MessageResponse::FileDescriptorResponse(FileDescriptorResponse {
            file_descriptor_proto: encoded,
        })
    }
}

fn services() -> MessageResponse {
    let services = service_names().map(|name| ServiceResponse { name: name.into() });
    MessageResponse::ListServicesResponse(ListServiceResponse {
        service: services.collect(),
    })
}

/// The file that declares a service, message or enum, or a method or field of one.
fn file_of(pool: &DescriptorPool, symbol: &str) -> Option<FileDescriptor> {
    let declaring = |name: &str| {
        let of_service = pool.get_service_by_name(name).map(|it| it.parent_file());
        of_service
            .or_else(|| Some(pool.get_message_by_name(name)?.parent_file()))
            .or_else(|| Some(pool.get_enum_by_name(name)?.parent_file()))
    };
    declaring(symbol).or_else(|| declaring(symbol.rsplit_once('.')?.0))
}

/// It does not end the stream.
fn error(code: Code, message: &str) -> MessageResponse {
    MessageResponse::ErrorResponse(ErrorResponse {
        error_code: code.into(),
        error_message: message.to_owned(),
    })
}

static POOL: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let mut pool = DescriptorPool::new();
    for descriptors in [
        ward_proto::DESCRIPTORS,
        tonic_health::pb::FILE_DESCRIPTOR_SET,
        tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET,
        tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET,
    ] {
        pool.decode_file_descriptor_set(descriptors)
            .expect("a protobuf compiler has written them");
    }
    pool
});

const PATH_V1: &str = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
const PATH_V1ALPHA: &str = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo";

/// Nodes call each other on a listener of their own.
const PEER_PACKAGE: &str = "ward.peer.v1";

/// A request has one name.
const REQUEST_BYTES_MAX: usize = 4 * 1_024;
/// Enough to request each message of the contract.
const REQUESTS_MAX: usize = 2_000;
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
