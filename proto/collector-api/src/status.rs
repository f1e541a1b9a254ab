//! Errors as gRPC status, and back.

use std::error::Error as _;

use common::error::{Error, with_causes};
use common::reason::{REASON_METADATA, Reason};
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

#[must_use]
pub fn to_status(error: &Error) -> Status {
    let codes = [
        (Reason::InvalidArgument, Code::InvalidArgument),
        (Reason::Denied, Code::PermissionDenied),
        (Reason::Unauthenticated, Code::Unauthenticated),
        (Reason::Internal, Code::Internal),
    ];
    let code = codes.iter().find(|(reason, _)| *reason == error.reason());
    let code = code.map_or(Code::Unavailable, |(_, code)| *code);
    let mut status = Status::new(code, error.message());
    let reason = MetadataValue::from_static(error.reason().as_str());
    status.metadata_mut().insert(REASON_METADATA, reason);
    status
}

/// The error of a call to the collector at `address`.
pub(crate) fn to_error(status: &Status, address: &str) -> Error {
    let reason = status.metadata().get(REASON_METADATA);
    if let Some(reason) = reason.and_then(|it| it.to_str().ok()?.parse().ok()) {
        return Error::new(reason, status.message());
    }
    if status.code() == Code::Unimplemented {
        let message = format!("the collector at {address} runs an older version; upgrade it");
        return Error::new(Reason::VersionNewer, message);
    }
    // The code of tonic for a message over the limit of its receiver.
    if status.code() == Code::OutOfRange {
        let message = format!(
            "a message to or from the collector at {address} is too large ({}); name fewer \
             devices or findings, or see the limits in docs/reference/limits.md",
            status.message()
        );
        return Error::new(Reason::Unavailable, message);
    }
    let mut cause = status.source();
    while let Some(inner) = cause.and_then(|it| it.source()) {
        cause = Some(inner);
    }
    let cause = cause.map_or_else(|| status.message().to_owned(), with_causes);
    let message = format!("the collector at {address} does not answer ({cause}); does it run?");
    Error::new(Reason::Unavailable, message)
}
