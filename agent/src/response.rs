//! Answers and refusals in Vault's shapes. Only this file makes HTTP statuses of Ward's reasons.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use kms_client::model::ObjectId;
use kms_client::reason::Reason;
use kms_client::{Client, Error};
use serde_json::{Value, json};

pub(crate) type Body = UnsyncBoxBody<Bytes, io::Error>;
pub(crate) type Response = http::Response<Body>;
pub(crate) type Result<T = Response> = std::result::Result<T, Refusal>;

/// A successful answer, which Vault wraps in the same members everywhere.
pub(crate) struct Answer {
    mount_type: &'static str,
    /// JSON.
    data: String,
    /// JSON members with a comma behind them, or nothing.
    top_level: String,
    auth: Value,
    warnings: Vec<String>,
}

impl Answer {
    pub(crate) fn new(mount_type: &'static str, data: &Value) -> Self {
        Self::of_text(mount_type, data.to_string())
    }

    /// `data` is valid JSON.
    pub(crate) fn of_text(mount_type: &'static str, data: String) -> Self {
        Self {
            mount_type,
            data,
            top_level: String::new(),
            auth: Value::Null,
            warnings: Vec::new(),
        }
    }

    /// Vault repeats the members of some answers beside `data`, and MariaDB reads them there.
    /// `data` is an object with a member.
    pub(crate) fn with_data_at_top_level(self) -> Self {
        let top_level = format!("{},", &self.data[1..self.data.len() - 1]);
        Self { top_level, ..self }
    }

    pub(crate) fn with_auth(self, auth: Value) -> Self {
        Self { auth, ..self }
    }

    pub(crate) fn with_warning(mut self, warning: Option<String>) -> Self {
        self.warnings.extend(warning);
        self
    }

    /// Warns if this request has made a key, version or secret that no backup has. `client` has
    /// the warnings of this request alone.
    pub(crate) fn with_backup_warning(self, client: &Client) -> Self {
        let warning = client.take_backup_warning();
        self.with_warning(warning.map(|warning| format!("{warning} [NOT_IN_BACKUP]")))
    }

    pub(crate) fn ok(self) -> Result {
        self.with_status(StatusCode::OK)
    }

    pub(crate) fn with_status(self, status: StatusCode) -> Result {
        let warnings = json!(Some(self.warnings).filter(|all| !all.is_empty()));
        let id = uuid();
        let data = self.data;
        let auth = self.auth;
        let mount_type = self.mount_type;
        let top_level = self.top_level;
        let text = format!(
            "{{{top_level}\"request_id\":\"{id}\",\"lease_id\":\"\",\"renewable\":false,\
             \"lease_duration\":0,\"data\":{data},\"wrap_info\":null,\"warnings\":{warnings},\
             \"auth\":{auth},\"mount_type\":\"{mount_type}\"}}\n"
        );
        Ok(with_body(status, JSON, full(text)))
    }
}

/// Why a request, or an item of a batch, is not served.
#[derive(Debug, Clone)]
pub(crate) struct Refusal {
    pub(crate) status: StatusCode,
    /// Empty for what does not exist: clients recognize that by an empty list of errors.
    pub(crate) message: String,
    retry_after: Option<Duration>,
    is_about_key: bool,
}

impl Refusal {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self {
            status,
            message: message.into(),
            retry_after: None,
            is_about_key: false,
        }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    /// Of something that Vault does and Ward does not.
    pub(crate) fn unsupported(what: &str, remedy: &str) -> Self {
        Self::invalid(format!("{what} is not supported by Ward: {remedy}"))
    }

    pub(crate) fn denied(why: &str) -> Self {
        Self::new(StatusCode::FORBIDDEN, format!("permission denied: {why}"))
    }

    pub(crate) fn not_found() -> Self {
        Self::new(StatusCode::NOT_FOUND, "")
    }

    pub(crate) fn unknown_path(remedy: &str) -> Self {
        Self::new(StatusCode::NOT_FOUND, format!("unsupported path: {remedy}"))
    }

    pub(crate) fn wrong_method(methods: &str) -> Self {
        let message = format!("unsupported operation: this path takes {methods}");
        Self::new(StatusCode::METHOD_NOT_ALLOWED, message)
    }

    /// For an answer of the KMS that belongs to another request.
    pub(crate) fn unexpected_answer() -> Self {
        let message = "the node's answer is of another kind; are all nodes of one version?";
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    }

    /// As `from`, for a read: what does not exist is a 404 without a message.
    pub(crate) fn of_read(error: Error) -> Self {
        if [Reason::KeyNotFound, Reason::ObjectNotFound].contains(&error.reason()) {
            return Self::not_found();
        }
        error.into()
    }

    /// Whether it is about the key, the caller or the cluster, and so holds for a whole batch.
    pub(crate) fn is_general(&self) -> bool {
        self.is_about_key || self.status != StatusCode::BAD_REQUEST
    }

    pub(crate) fn into_response(self) -> Response {
        let errors = Vec::from_iter(Some(self.message).filter(|text| !text.is_empty()));
        let mut response = plain_json(self.status, &json!({ "errors": errors }));
        if let Some(wait) = self.retry_after {
            let seconds = HeaderValue::from(wait.as_secs() + 1);
            response.headers_mut().insert(RETRY_AFTER, seconds);
        }
        response
    }
}

impl From<Error> for Refusal {
    /// The message begins with the phrase that Vault's clients search for, if there is one.
    fn from(error: Error) -> Self {
        let reason = error.reason();
        let known = STATUSES.iter().find(|(known, ..)| *known == reason);
        let (status, phrase) = match known {
            Some((_, status, phrase)) => (*status, *phrase),
            None if reason.may_pass() => (StatusCode::SERVICE_UNAVAILABLE, ""),
            None => (StatusCode::INTERNAL_SERVER_ERROR, ""),
        };
        Self {
            status,
            message: format!("{phrase}{} [{reason}]", error.message()),
            retry_after: error.retry_after(),
            is_about_key: [Reason::KeyDisabled, Reason::KeyUsage].contains(&reason),
        }
    }
}

/// JSON without Vault's usual members around it.
pub(crate) fn plain_json(status: StatusCode, value: &Value) -> Response {
    with_body(status, JSON, full(format!("{value}\n")))
}

pub(crate) fn no_content() -> Result {
    Ok(with_body(StatusCode::NO_CONTENT, JSON, full(Bytes::new())))
}

pub(crate) fn with_body(status: StatusCode, content_type: &'static str, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

pub(crate) fn full(bytes: impl Into<Bytes>) -> Body {
    let body = Full::new(bytes.into());
    body.map_err(|never| match never {}).boxed_unsync()
}

fn uuid() -> String {
    let mut id = ObjectId::random().to_string();
    for position in [20, 16, 12, 8] {
        id.insert(position, '-');
    }
    id
}

const JSON: &str = "application/json";
const INVALID: StatusCode = StatusCode::BAD_REQUEST;
const FORBIDDEN: StatusCode = StatusCode::FORBIDDEN;
const DENIED: &str = "permission denied: ";
const TOO_OLD: &str = "ciphertext or signature version is disallowed by policy (too old): ";
const CHANGED: &str = "cipher: message authentication failed: ";

#[rustfmt::skip]
const STATUSES: [(Reason, StatusCode, &str); 19] = [
    (Reason::KeyNotFound, INVALID, "encryption key not found: "),
    (Reason::AliasNotFound, INVALID, "encryption key not found: "),
    (Reason::KeyDisabled, INVALID, ""),
    (Reason::VersionDisabled, INVALID, ""),
    (Reason::VersionTooOld, INVALID, TOO_OLD),
    (Reason::KeyUsage, INVALID, ""),
    (Reason::NameTaken, INVALID, ""),
    (Reason::Conflict, INVALID, ""),
    (Reason::InvalidArgument, INVALID, ""),
    (Reason::VersionNewer, INVALID, "not supported until every node is upgraded: "),
    (Reason::OpenFailed, INVALID, CHANGED),
    (Reason::Denied, FORBIDDEN, DENIED),
    (Reason::DeviceRevoked, FORBIDDEN, DENIED),
    (Reason::ApprovalRequired, FORBIDDEN, DENIED),
    (Reason::Unauthenticated, FORBIDDEN, DENIED),
    (Reason::ObjectNotFound, StatusCode::NOT_FOUND, ""),
    (Reason::DeviceNotFound, StatusCode::NOT_FOUND, ""),
    (Reason::Quota, StatusCode::TOO_MANY_REQUESTS, "rate limit quota exceeded: "),
    (Reason::CertificateExpired, StatusCode::SERVICE_UNAVAILABLE, ""),
];
