//! The gRPC service of one row of the table in `verbs.rs`.
//!
//! tonic frames the messages and limits their size. It sees the same two types for every verb, so
//! its server is compiled once (ADR 0049).

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{Buf, Bytes};
use futures::future::{self, BoxFuture};
use prost::Message;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::server::{Grpc, UnaryService};
use tonic::{Request, Response, Status};
use ward_proto::Rpc;

use crate::api::context::NodeContext;
use crate::api::request::RequestContext;
use crate::limits::RESPONSE_BYTES_MAX;

#[derive(Clone)]
pub(super) struct VerbService {
    pub(super) node: Arc<NodeContext>,
    pub(super) endpoint: &'static Endpoint,
}

/// Where and how a verb is served.
pub(super) struct Endpoint {
    /// `/package.Service/Method`.
    pub(super) path: &'static str,
    pub(super) request_bytes_max: usize,
    /// Decodes the request, and calls the handler as the verb's mode says.
    pub(super) serve: fn(RequestContext, Bytes) -> ResponseFuture,
}

type ResponseFuture = BoxFuture<'static, Result<Response<AnyMessage>, Status>>;

impl tower::Service<http::Request<axum::body::Body>> for VerbService {
    type Response = http::Response<tonic::body::Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<axum::body::Body>) -> Self::Future {
        let mut grpc = Grpc::new(VerbCodec)
            .max_decoding_message_size(self.endpoint.request_bytes_max)
            .max_encoding_message_size(RESPONSE_BYTES_MAX);

        let service = self.clone();
        Box::pin(async move { Ok(grpc.unary(service, request).await) })
    }
}

impl UnaryService<Bytes> for VerbService {
    type Response = AnyMessage;
    type Future = ResponseFuture;

    fn call(&mut self, request: Request<Bytes>) -> ResponseFuture {
        match RequestContext::begin(&self.node, &request) {
            Ok(call) => (self.endpoint.serve)(call, request.into_inner()),
            Err(error) => Box::pin(future::err(error.into())),
        }
    }
}

/// Fields of bytes share the buffer of `encoded`, so no secret is copied.
pub(super) fn decode<R: Rpc + Default>(encoded: Bytes) -> Result<R, Status> {
    // `grpc_errors.rs` adds the reason and the message, as it does for tonic's own refusals.
    R::decode(encoded).map_err(|_| Status::invalid_argument(""))
}

/// Takes only the response that the contract names for the request `R`.
pub(super) fn boxed<R: Rpc>(response: Response<R::Response>) -> Response<AnyMessage> {
    response.map(|message| Box::new(message) as AnyMessage)
}

/// A response is encoded only into tonic's buffer: encoding it earlier would copy its secrets.
type AnyMessage = Box<dyn Encode>;

/// [`Message::encode`] for a trait object.
pub(super) trait Encode: Send {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) -> Result<(), prost::EncodeError>;
}

impl<M: Message> Encode for M {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) -> Result<(), prost::EncodeError> {
        self.encode(buffer)
    }
}

struct VerbCodec;

impl Codec for VerbCodec {
    type Encode = AnyMessage;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for VerbCodec {
    type Item = AnyMessage;
    type Error = Status;

    fn encode(&mut self, message: AnyMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message
            .encode_into(buffer)
            .map_err(|_| Status::internal("the response does not fit into its buffer"))
    }
}

impl Decoder for VerbCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
