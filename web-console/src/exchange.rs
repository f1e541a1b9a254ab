//! Requests and responses as the handlers see them, and errors as HTTP.

use std::net::IpAddr;

use common::error::Error;
use common::reason::Reason;
use http::header::{CONTENT_TYPE, SET_COOKIE};
use http::{HeaderValue, StatusCode};
use http_body_util::Full;
use hyper::body::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A request whose host and origin are the console's.
pub(crate) struct Request {
    pub(crate) head: http::request::Parts,
    pub(crate) body: Bytes,
    /// The browser's address; of IPv6, its network.
    pub(crate) address: IpAddr,
}

pub(crate) type Response = http::Response<Full<Bytes>>;

impl Request {
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_slice(&self.body).map_err(|_| {
            let message = "the request is malformed; load the page again";
            Error::new(Reason::InvalidArgument, message)
        })
    }

    /// A parameter of the query; empty if it is absent.
    pub(crate) fn parameter(&self, name: &str) -> String {
        let query = self.head.uri.query().unwrap_or_default();
        let mut pairs = url::form_urlencoded::parse(query.as_bytes());
        let found = pairs.find(|(key, _)| key == name);
        found.map(|(_, it)| it.into_owned()).unwrap_or_default()
    }

    /// A parameter that is a number; 0 if it is absent or none.
    pub(crate) fn number<T: std::str::FromStr + Default>(&self, name: &str) -> T {
        self.parameter(name).parse().unwrap_or_default()
    }
}

pub(crate) fn content(content_type: &'static str, body: impl Into<Bytes>) -> Response {
    let mut response = Response::new(Full::new(body.into()));
    let content_type = HeaderValue::from_static(content_type);
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    response
}

pub(crate) fn text(status: StatusCode, text: String) -> Response {
    let mut response = content("text/plain; charset=utf-8", text);
    *response.status_mut() = status;
    response
}

pub(crate) fn json(value: &impl Serialize) -> Result<Response, Error> {
    let body = serde_json::to_vec(value).map_err(|error| {
        Error::new(Reason::Internal, "cannot write the response").with_source(error)
    })?;
    Ok(content(JSON, body))
}

pub(crate) fn with_cookie(mut response: Response, cookie: &str) -> Response {
    if let Ok(cookie) = HeaderValue::from_str(cookie) {
        response.headers_mut().append(SET_COOKIE, cookie);
    }
    response
}

/// The response to a request that failed: `{"reason": …, "message": …, "detail": …}`.
pub(crate) fn failure(error: &Error) -> Response {
    let statuses = [
        (Reason::InvalidArgument, StatusCode::BAD_REQUEST),
        (Reason::TokenInvalid, StatusCode::UNAUTHORIZED),
        (Reason::Unauthenticated, StatusCode::FORBIDDEN),
        (Reason::Denied, StatusCode::FORBIDDEN),
        (Reason::ApprovalRequired, StatusCode::FORBIDDEN),
        (Reason::DeviceNotFound, StatusCode::NOT_FOUND),
        (Reason::DeviceRevoked, StatusCode::CONFLICT),
        (Reason::Conflict, StatusCode::CONFLICT),
    ];
    let reason = error.reason();
    let status = statuses.into_iter().find(|(listed, _)| *listed == reason);
    let body = serde_json::json!({
        "reason": reason.as_str(),
        "message": error.message(),
        "detail": error.detail().as_ref().map(ToString::to_string),
    });
    let mut response = content(JSON, body.to_string());
    *response.status_mut() = status.map_or(StatusCode::SERVICE_UNAVAILABLE, |(_, it)| it);
    response
}

const JSON: &str = "application/json";

/// With a byte order mark, without which Excel does not read it as UTF-8.
pub(crate) fn csv(text: &str) -> Response {
    content("text/csv; charset=utf-8", format!("\u{feff}{text}"))
}
