//! gRPC status → [`Error`]. The only file that reads one.

use std::error::Error as _;
use std::time::Duration;

use common::error::Error;
use common::error_detail::{DETAIL_METADATA, ErrorDetail};
use common::reason::{
    IDENTITY_METADATA, LEADER_METADATA, REASON_METADATA, RETRY_AFTER_METADATA, Reason,
};
use common::released_text;
use net::identity::CertificateInfo;
use tonic::{Code, Status};

use super::tls_error::{CertificateProblem, LastTlsError};

/// A failed attempt, and what the call loop is to do about it.
#[derive(Debug)]
pub(super) struct AttemptFailure {
    pub(super) error: Error,
    pub(super) remedy: RetryTarget,
    /// Whether it is this client's own certificate that has expired.
    pub(super) own_expired: bool,
}

/// Where the answer may be had instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum RetryTarget {
    /// Nowhere: this is the answer.
    None,
    /// At the leader, whose API address this is.
    Leader(String),
    /// At another node, or here a little later.
    Elsewhere,
    /// At another node; here waiting does not help.
    OtherNodeOnly,
}

impl AttemptFailure {
    pub(super) fn of(reason: Reason, message: impl Into<String>, remedy: RetryTarget) -> Self {
        Self::from_error(Error::new(reason, message), remedy)
    }

    pub(super) fn from_error(error: Error, remedy: RetryTarget) -> Self {
        Self {
            error,
            remedy,
            own_expired: false,
        }
    }
}

/// Reads the status of an attempt at `address`.
pub(super) fn read(
    status: &Status,
    address: &str,
    fault: &LastTlsError,
    own: Option<&CertificateInfo>,
) -> AttemptFailure {
    if let Some(reason) = sent_reason(status) {
        return refusal(reason, status);
    }
    // Only what came over the wire has no source; the rest is this side's transport.
    let transport = status.source().is_some() || status.code() == Code::Unavailable;
    if transport {
        return broken(status, address, fault, own);
    }
    let (reason, remedy) = by_code(status.code());
    AttemptFailure::of(
        reason,
        format!("{address} answered: {}", status.message()),
        remedy,
    )
}

fn sent_reason(status: &Status) -> Option<Reason> {
    status
        .metadata()
        .get(REASON_METADATA)?
        .to_str()
        .ok()?
        .parse()
        .ok()
}

fn retry_after(status: &Status) -> Option<Duration> {
    let wait_ms = status.metadata().get(RETRY_AFTER_METADATA)?.to_str().ok()?;
    wait_ms.parse().ok().map(Duration::from_millis)
}

fn refusal(reason: Reason, status: &Status) -> AttemptFailure {
    let text = |name| status.metadata().get(name)?.to_str().ok();
    let detail = match text(DETAIL_METADATA) {
        Some(sent) => ErrorDetail::parse(sent),
        None => released_text::errors::detail(reason, status.message()),
    };

    let leader = text(LEADER_METADATA);
    let remedy = match (reason, leader) {
        (Reason::NotLeader, Some(leader)) if !leader.is_empty() => {
            RetryTarget::Leader(leader.into())
        }
        // A repair takes longer than a deadline, and the node itself is healthy.
        _ if detail == Some(ErrorDetail::BackupsFailing) => RetryTarget::None,
        _ if reason.may_pass() => RetryTarget::Elsewhere,
        // Each node serves a part of it.
        (Reason::Quota, _) => RetryTarget::OtherNodeOnly,
        // While nodes are brought up to date, one of them knows a verb before another.
        (Reason::VersionNewer, _) => RetryTarget::OtherNodeOnly,
        _ => RetryTarget::None,
    };
    let message = match status.message() {
        "" => format!("refused with {reason}"),
        message => message.to_owned(),
    };
    let identity_refusal = text(IDENTITY_METADATA).and_then(|name| name.parse().ok());

    let error = Error::new(reason, message)
        .with_detail(detail)
        .with_retry_after(retry_after(status))
        .with_identity_refusal(identity_refusal);
    AttemptFailure {
        own_expired: reason == Reason::CertificateExpired,
        ..AttemptFailure::from_error(error, remedy)
    }
}

/// Explains a connection that could not be made or broke.
fn broken(
    status: &Status,
    address: &str,
    fault: &LastTlsError,
    own: Option<&CertificateInfo>,
) -> AttemptFailure {
    if let Some(error) = fault.own_key_error() {
        return AttemptFailure::from_error(error, RetryTarget::None);
    }
    if let Some(verdict) = fault.verdict(own) {
        let remedy = if verdict.node_may_renew() {
            RetryTarget::Elsewhere
        } else {
            RetryTarget::OtherNodeOnly
        };
        let message = format!("{address}: {}", verdict.sentence());
        return AttemptFailure {
            own_expired: verdict == CertificateProblem::OwnExpired,
            ..AttemptFailure::of(verdict.reason(), message, remedy)
        };
    }
    if matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled) {
        let message = format!("{address} did not answer in time; is it overloaded or cut off?");
        return AttemptFailure::of(Reason::Deadline, message, RetryTarget::Elsewhere);
    }
    let message = format!(
        "{address} cannot be reached ({}); is it running?",
        cause(status)
    );
    AttemptFailure::of(Reason::Unavailable, message, RetryTarget::Elsewhere)
}

/// The innermost cause, such as "connection refused"; those around it say nothing more.
fn cause(status: &Status) -> String {
    let Some(mut cause) = status.source() else {
        return status.message().to_owned();
    };
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    cause.to_string()
}

/// Reads a status of a node that sends a reason this version does not know, or of a proxy.
fn by_code(code: Code) -> (Reason, RetryTarget) {
    match code {
        Code::DeadlineExceeded | Code::Cancelled => (Reason::Deadline, RetryTarget::Elsewhere),
        Code::Unavailable => (Reason::Unavailable, RetryTarget::Elsewhere),
        Code::ResourceExhausted => (Reason::Overloaded, RetryTarget::Elsewhere),
        Code::Aborted => (Reason::Conflict, RetryTarget::None),
        Code::Unauthenticated => (Reason::Unauthenticated, RetryTarget::None),
        Code::PermissionDenied => (Reason::Denied, RetryTarget::None),
        Code::InvalidArgument | Code::OutOfRange => (Reason::InvalidArgument, RetryTarget::None),
        Code::Unimplemented => (Reason::VersionNewer, RetryTarget::OtherNodeOnly),
        Code::Ok
        | Code::Unknown
        | Code::NotFound
        | Code::AlreadyExists
        | Code::FailedPrecondition
        | Code::Internal
        | Code::DataLoss => (Reason::Internal, RetryTarget::None),
    }
}

#[cfg(test)]
mod tests {
    use common::reason::IDENTITY_ENDED;

    use super::*;

    #[test]
    fn the_message_gives_the_detail_only_if_the_node_sends_none() {
        let detail = |status: &Status| refusal(Reason::Denied, status).error.detail();
        let mut status = Status::permission_denied(IDENTITY_ENDED);
        assert_eq!(detail(&status), Some(ErrorDetail::IdentityEnded));

        let sent = "forbidden".parse().unwrap();
        status.metadata_mut().insert(DETAIL_METADATA, sent);
        assert_eq!(detail(&status), Some(ErrorDetail::Forbidden));
    }
}
