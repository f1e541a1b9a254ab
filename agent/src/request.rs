//! Reads a request as Vault does: an operation, a path, and fields from the body or the query.

use bytes::{Bytes, BytesMut};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

use crate::fields::Fields;
use crate::limits::{BODY_BYTES_MAX, BODY_VALUES_MAX, TRANSFER_MAX};
use crate::response::{Refusal, Result};

/// What a method means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Read,
    List,
    /// POST or PUT.
    Write,
    Patch,
    Delete,
}

pub(crate) struct Request {
    pub(crate) operation: Operation,
    /// Decoded, and without `/v1/`.
    pub(crate) path: String,
    /// Of the body for a write or a patch, otherwise of the query.
    pub(crate) fields: Fields,
    pub(crate) body: Bytes,
}

impl Request {
    pub(crate) fn parse(head: &http::request::Parts, body: Bytes) -> Result<Self> {
        let path = percent_decode_str(head.uri.path()).decode_utf8_lossy();
        let Some(path) = path.strip_prefix("/v1/") else {
            return Err(Refusal::not_found());
        };
        if path.contains("//") {
            return Err(Refusal::unknown_path("it has two slashes in a row"));
        }
        let query = query_fields(head.uri.query().unwrap_or_default());
        let operation = match head.method.as_str() {
            "GET" if query.flag("list")? => Operation::List,
            "GET" | "HEAD" => Operation::Read,
            "LIST" => Operation::List,
            "POST" | "PUT" => Operation::Write,
            "PATCH" => check_merge_patch(head).map(|()| Operation::Patch)?,
            "DELETE" => Operation::Delete,
            _ => return Err(Refusal::wrong_method("no such method")),
        };
        let fields = match operation {
            Operation::Write | Operation::Patch => body_fields(&body)?,
            Operation::Read | Operation::List | Operation::Delete => query,
        };
        // A list shows a folder as `lab/`, which must not name the secret `lab`.
        let path = match operation {
            Operation::List => path.trim_end_matches('/'),
            Operation::Write | Operation::Patch if path.ends_with('/') => {
                return Err(Refusal::invalid("cannot write to a path ending in '/'"));
            }
            Operation::Read | Operation::Write | Operation::Patch | Operation::Delete => path,
        };
        Ok(Self {
            operation,
            path: path.to_owned(),
            fields,
            body,
        })
    }

    /// Refuses every other operation.
    pub(crate) fn require(&self, operation: Operation) -> Result<()> {
        if self.operation == operation {
            return Ok(());
        }
        Err(Refusal::wrong_method(match operation {
            Operation::Read => "GET",
            Operation::List => "LIST",
            Operation::Write => "POST or PUT",
            Operation::Patch => "PATCH",
            Operation::Delete => "DELETE",
        }))
    }
}

/// Reads a whole body. The permits are its bytes in `budget`: hold them until it is answered.
pub(crate) async fn read_body(
    mut body: Incoming,
    budget: &Semaphore,
) -> Result<(Bytes, Vec<SemaphorePermit<'_>>)> {
    let reading = async {
        let mut bytes = BytesMut::new();
        let mut permits = Vec::new();
        let is_announced_too_large = body.size_hint().lower() > BODY_BYTES_MAX as u64;
        let mut refusal = is_announced_too_large.then(too_large);
        // Also after a refusal: most clients read the answer only when they have sent everything.
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|_| Refusal::invalid("the body ends too early"))?;
            let Some(piece) = frame.data_ref().filter(|_| refusal.is_none()) else {
                continue;
            };
            if bytes.len() + piece.len() > BODY_BYTES_MAX {
                refusal = Some(too_large());
            } else if let Ok(permit) = budget.try_acquire_many(piece.len() as u32) {
                permits.push(permit);
                bytes.extend_from_slice(piece);
            } else {
                let message = "the agent is busy with other large requests; send this one again";
                refusal = Some(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, message));
            }
            if refusal.is_some() {
                (bytes, permits) = (BytesMut::new(), Vec::new());
            }
        }
        refusal.map_or(Ok((bytes.freeze(), permits)), Err)
    };
    timeout(TRANSFER_MAX, reading).await.unwrap_or_else(|_| {
        let message = "the body did not arrive within 30 seconds; nothing was done";
        Err(Refusal::new(StatusCode::REQUEST_TIMEOUT, message))
    })
}

fn too_large() -> Refusal {
    let message = "the request body is too large: it has at most 32 MiB; encrypt larger data \
                   under a key from datakey/plaintext";
    Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, message)
}

fn check_merge_patch(head: &http::request::Parts) -> Result<()> {
    let content_type = head.headers.get(CONTENT_TYPE);
    if content_type.is_some_and(|it| it.as_bytes().starts_with(b"application/merge-patch+json")) {
        return Ok(());
    }
    let message = "PATCH requires the Content-Type application/merge-patch+json";
    Err(Refusal::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, message))
}

/// The values of a repeated name are joined with commas.
fn query_fields(query: &str) -> Fields {
    let mut fields = Map::new();
    for (name, value) in url::form_urlencoded::parse(query.as_bytes()) {
        let value = match fields.get(&*name).and_then(Value::as_str) {
            Some(former) => format!("{former},{value}"),
            None => value.into_owned(),
        };
        fields.insert(name.into_owned(), value.into());
    }
    Fields::new(fields)
}

fn body_fields(body: &[u8]) -> Result<Fields> {
    if body.trim_ascii().is_empty() {
        return Ok(Fields::default());
    }
    let separators = body
        .iter()
        .filter(|byte| matches!(byte, b',' | b'[' | b'{'));
    if body.len() > BODY_VALUES_MAX && separators.count() > BODY_VALUES_MAX {
        let message = format!("the body has more than {BODY_VALUES_MAX} values; send several");
        return Err(Refusal::invalid(message));
    }
    // The parser's own message may quote the body.
    match serde_json::from_slice::<Option<Map<String, Value>>>(body) {
        Ok(members) => Ok(Fields::new(members.unwrap_or_default())),
        Err(error) => Err(Refusal::invalid(format!(
            "error parsing JSON: the body must be one object, in UTF-8; see line {}, column {}",
            error.line(),
            error.column()
        ))),
    }
}
