//! Checks where a request comes from, passes it to the API or the assets, and adds the headers that
//! restrict the page.

use std::net::IpAddr;
use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use http::{HeaderValue, Method, StatusCode};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use tokio::time::timeout;

use super::assets;
use crate::api;
use crate::exchange::{self, Request, Response};
use crate::limits::REQUEST_READ_MAX;
use crate::state::State;

pub(super) async fn respond(
    state: Arc<State>,
    request: http::Request<Incoming>,
    address: IpAddr,
) -> Response {
    let response = dispatch(&state, request, address).await;
    let mut response = response.unwrap_or_else(|error| exchange::failure(&error));
    let headers = response.headers_mut();
    for (name, value) in HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }
    // With this header, a browser would not let people accept the next self-signed certificate.
    if state.site.is_https() && state.self_signed_sha256.is_none() {
        let year = HeaderValue::from_static("max-age=31536000");
        headers.insert("strict-transport-security", year);
    }
    response
}

async fn dispatch(
    state: &Arc<State>,
    request: http::Request<Incoming>,
    address: IpAddr,
) -> Result<Response, Error> {
    let (head, body) = request.into_parts();
    if !state.site.is_host_of(&head.headers) {
        let text = format!("Open this console as {}/\n", state.site.origin());
        return Ok(exchange::text(StatusCode::MISDIRECTED_REQUEST, text));
    }
    if !head.uri.path().starts_with("/api/") {
        // They hold no data, and a link or the provider leads to them from another site.
        let asset = assets::find(head.uri.path()).filter(|_| head.method == Method::GET);
        let missing = || exchange::text(StatusCode::NOT_FOUND, "No such page.\n".to_owned());
        return Ok(asset.unwrap_or_else(missing));
    }
    if !state.site.is_origin_of(&head.method, &head.headers) {
        let message = "only the console's own page may make this request";
        return Err(Error::new(Reason::Denied, message));
    }
    let body = timeout(
        REQUEST_READ_MAX,
        Limited::new(body, api::body_bytes_max(state, &head)).collect(),
    )
    .await;
    let body = body.ok().and_then(Result::ok).ok_or_else(|| {
        let message = "the request is too large or incomplete";
        Error::new(Reason::InvalidArgument, message)
    })?;
    let request = Request {
        head,
        body: body.to_bytes(),
        address,
    };
    api::respond(state, &request).await
}

/// Trusted Types without a policy: the browser refuses to parse any string as markup.
const CONTENT_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; \
    frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

const HEADERS: [(&str, &str); 7] = [
    ("content-security-policy", CONTENT_POLICY),
    ("cache-control", "no-store"),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
    // With `no-referrer`, browsers send `Origin: null`.
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
];
