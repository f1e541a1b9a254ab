//! Refuses what is not a gRPC request, and gives a reason to every refusal that lacks one.
//!
//! tonic decodes requests below the middleware. Its own refusals (a message that is too large or
//! does not parse, an unknown encoding or service) have no reason and may quote the request. Here
//! each becomes an [`ApiError`] with a message of this file, so that machines can match every
//! refusal of the API.

use bytes::Bytes;
use common::reason::{REASON_METADATA, Reason};
use http::{HeaderMap, Method, Request, Response, StatusCode, header};
use http_body_util::BodyExt;
use hyper::body::Frame;
use tonic::body::Body;
use tonic::{Code, Status};

use crate::api::error::ApiError;
use crate::limits::{HEADERS_BYTES_HARD_MAX, HEADERS_BYTES_MAX};

/// The refusal of a request that gRPC over HTTP/2 does not allow, or whose headers are too large.
/// Clients that do not speak gRPC see an HTTP status that is no success.
pub(crate) fn check_request(request: &Request<Body>) -> Option<Response<Body>> {
    let (status, message) = if request.method() != Method::POST {
        let message = "a verb is called by POST; use a gRPC client";
        (StatusCode::METHOD_NOT_ALLOWED, message)
    } else if !is_grpc(request.headers()) {
        let message = "the content type is not application/grpc; use a gRPC client";
        (StatusCode::UNSUPPORTED_MEDIA_TYPE, message)
    } else if header_bytes(request) > HEADERS_BYTES_MAX as usize {
        let message = "the metadata is larger than 16 KiB; send less";
        (StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, message)
    } else {
        return None;
    };
    let mut refusal = Status::from(ApiError::invalid(message)).into_http();
    *refusal.status_mut() = status;
    Some(refusal)
}

/// `application/grpc`, possibly with `+proto` and parameters.
fn is_grpc(headers: &HeaderMap) -> bool {
    let text = headers.get(header::CONTENT_TYPE).map(|it| it.as_bytes());
    let media = text.and_then(|text| text.split(|byte| *byte == b';').next());
    matches!(
        media.map(<[u8]>::trim_ascii),
        Some(b"application/grpc" | b"application/grpc+proto")
    )
}

/// The size of the headers as HTTP/2 counts it (RFC 9113, section 6.5.2). Of the pseudo-headers
/// only the path counts, since only that can be long.
fn header_bytes(request: &Request<Body>) -> usize {
    let field = |(name, value): (&http::HeaderName, &http::HeaderValue)| {
        name.as_str().len() + value.len() + FIELD_BYTES
    };
    let path = request.uri().path_and_query();
    let path_bytes = path.map_or(0, |path| path.as_str().len() + FIELD_BYTES);
    path_bytes + request.headers().iter().map(field).sum::<usize>()
}

/// A refusal keeps its reason and gets one where it has none, whether it is in the headers or in
/// the trailers behind a body.
pub(crate) fn with_reason(response: Response<Body>) -> Response<Body> {
    if let Some(refusal) = without_reason(response.headers(), Part::Headers) {
        return Status::from(refusal).into_http();
    }
    let of_body = |frame: Frame<Bytes>| match frame.into_trailers() {
        Ok(trailers) => Frame::trailers(trailers_with_reason(trailers)),
        Err(data) => data,
    };
    response.map(|body| Body::new(body.map_frame(of_body)))
}

fn trailers_with_reason(trailers: HeaderMap) -> HeaderMap {
    let Some(refusal) = without_reason(&trailers, Part::Trailers) else {
        return trailers;
    };
    let mut ours = HeaderMap::new();
    match Status::from(refusal).add_header(&mut ours) {
        Ok(()) => ours,
        // Messages of this program are valid header values; if one is not, the bare status remains.
        Err(_) => trailers,
    }
}

#[derive(Clone, Copy)]
enum Part {
    Headers,
    /// Behind a response that could not be finished.
    Trailers,
}

/// What a status without a reason means; none for a success or a refusal that has one.
fn without_reason(headers: &HeaderMap, part: Part) -> Option<ApiError> {
    if headers.contains_key(REASON_METADATA) {
        return None;
    }
    let status = Status::from_header_map(headers)?;
    match (status.code(), part) {
        (Code::Ok, _) => None,
        (code, Part::Headers) => Some(request_refusal(code)),
        (code, Part::Trailers) => Some(response_failure(code)),
    }
}

fn request_refusal(code: Code) -> ApiError {
    match code {
        Code::OutOfRange | Code::ResourceExhausted => ApiError::invalid(
            "the request is larger than this verb takes; seal large data under a data key",
        ),
        Code::Internal | Code::InvalidArgument => ApiError::invalid(
            "the request is no message of this verb; is the client of another version?",
        ),
        Code::Unimplemented => ApiError::new(
            Reason::VersionNewer,
            "this address does not serve this verb or encoding; is the node older, or the port \
             another one's?",
        ),
        Code::DeadlineExceeded | Code::Cancelled => ApiError::new(
            Reason::Deadline,
            "the request did not end in time; repeat it",
        ),
        Code::Ok
        | Code::Unknown
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::FailedPrecondition
        | Code::Aborted
        | Code::Unavailable
        | Code::DataLoss
        | Code::Unauthenticated => ApiError::internal("a refusal without a reason"),
    }
}

fn response_failure(code: Code) -> ApiError {
    if matches!(code, Code::OutOfRange | Code::ResourceExhausted) {
        return ApiError::invalid("the response would be larger than 4 MiB; request smaller pages");
    }
    ApiError::internal("a response ended without a reason")
}

/// What HTTP/2 adds for each header.
const FIELD_BYTES: usize = 32;

// Below the transport's own limit, whose refusal has no reason.
const _: () = assert!(HEADERS_BYTES_MAX < HEADERS_BYTES_HARD_MAX);
// As in the messages above.
const _: () = assert!(HEADERS_BYTES_MAX == 16 * 1_024);
const _: () = assert!(crate::limits::RESPONSE_BYTES_MAX == 4 * 1_024 * 1_024);

#[cfg(test)]
mod tests {
    use super::*;

    fn request() -> http::request::Builder {
        Request::builder()
            .method(Method::POST)
            .header(header::CONTENT_TYPE, "application/grpc")
    }

    fn check(request: http::request::Builder, expected: Option<StatusCode>) {
        let refusal = check_request(&request.body(Body::empty()).unwrap());
        let status = refusal.map(|refusal| {
            assert_eq!(refusal.headers()[REASON_METADATA], "INVALID_ARGUMENT");
            refusal.status()
        });
        assert_eq!(status, expected);
    }

    #[test]
    fn only_posted_grpc_requests_with_small_headers_are_accepted() {
        check(request(), None);
        check(
            request().method(Method::GET),
            Some(StatusCode::METHOD_NOT_ALLOWED),
        );
        let other = Some(StatusCode::UNSUPPORTED_MEDIA_TYPE);
        check(Request::builder().method(Method::POST), other);
        for (content_type, expected) in [
            ("application/grpc+proto", None),
            ("application/grpc; charset=utf-8", None),
            ("application/grpc+json", other),
            ("application/grpc-web", other),
            ("application/json", other),
            ("", other),
        ] {
            let request = Request::builder()
                .method(Method::POST)
                .header(header::CONTENT_TYPE, content_type);
            check(request, expected);
        }
        let large = Some(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE);
        check(request().header("note", "x".repeat(16_000)), None);
        check(request().header("note", "x".repeat(16_384)), large);
        check(request().uri(format!("/{}", "x".repeat(16_384))), large);
    }

    async fn trailers(status: Status) -> HeaderMap {
        let mut trailers = HeaderMap::new();
        status.add_header(&mut trailers).unwrap();
        let frames = [
            Ok::<_, Status>(Frame::data(Bytes::from_static(b"page"))),
            Ok(Frame::trailers(trailers)),
        ];
        let body = http_body_util::StreamBody::new(futures::stream::iter(frames));
        let response = with_reason(Response::new(Body::new(body)));
        let collected = response.into_body().collect().await.unwrap();
        let trailers = collected.trailers().unwrap().clone();
        assert_eq!(collected.to_bytes(), b"page".as_slice());
        trailers
    }

    #[tokio::test]
    async fn a_refusal_behind_a_body_gets_a_reason_and_a_success_none() {
        let large = trailers(Status::out_of_range("canary")).await;
        assert_eq!(large[REASON_METADATA], "INVALID_ARGUMENT");
        assert!(!large["grpc-message"].to_str().unwrap().contains("canary"));
        let ours = ApiError::new(Reason::Unavailable, "this node stops");
        let ours = trailers(ours.into()).await;
        assert_eq!(ours[REASON_METADATA], "UNAVAILABLE");
        let success = trailers(Status::ok("")).await;
        assert!(!success.contains_key(REASON_METADATA));
    }

    #[test]
    fn every_refusal_in_the_headers_has_a_reason() {
        for code in (1..=16).map(Code::from_i32) {
            let response = with_reason(Status::new(code, "canary").into_http());
            let reason = response.headers()[REASON_METADATA].to_str().unwrap();
            assert!(reason.parse::<Reason>().is_ok(), "{code:?}: {reason}");
            let message = response.headers()["grpc-message"].to_str().unwrap();
            assert!(!message.contains("canary"));
        }
        let denied = ApiError::new(Reason::Denied, "no");
        let response = with_reason(Status::from(denied).into_http());
        assert_eq!(response.headers()[REASON_METADATA], "DENIED");
    }
}
