//! The error of handlers and of the middleware.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use common::error_detail::ErrorDetail;
use common::reason::{IDENTITY_ENDED, IdentityRefusal, Reason};

/// Why a request fails, as the caller learns it.
///
/// # Security
/// The message is text of this program, and never has bytes of the request. The one exception is
/// a login without a role, which quotes groups that the provider has signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApiError {
    pub(crate) reason: Reason,
    /// For people: what happened, and what to do.
    pub(crate) message: String,
    /// For `NotLeader`: the leader's API address, `host:port`.
    pub(crate) leader: Option<String>,
    /// For `Quota`: when the request will fit the quota, if the caller makes no other.
    pub(crate) retry_after: Option<Duration>,
    /// For `Denied` of an identity that has ended: why.
    pub(crate) identity: Option<IdentityRefusal>,
    /// What Ward's own programs need to know besides the reason.
    pub(crate) detail: Option<ErrorDetail>,
    /// For `Denied` by policies: which, for the audit record alone.
    pub(crate) denied_by: Arc<[String]>,
}

impl ApiError {
    /// Fails for `reason`; `message` says what, and what to do.
    pub(crate) fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
            leader: None,
            retry_after: None,
            identity: None,
            detail: None,
            denied_by: Arc::new([]),
        }
    }

    pub(crate) fn with_detail(mut self, detail: ErrorDetail) -> Self {
        self.detail = Some(detail);
        self
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(Reason::InvalidArgument, message)
    }

    /// An error in Ward itself. The log has the details, which the caller need not know.
    pub(crate) fn internal(what: &'static str) -> Self {
        tracing::error!(what, "a request failed because of an error in this program");
        Self::new(Reason::Internal, "an error of this node; see its log")
    }

    pub(crate) fn identity_ended(refusal: IdentityRefusal) -> Self {
        Self {
            identity: Some(refusal),
            detail: Some(ErrorDetail::IdentityEnded),
            ..Self::new(Reason::Denied, IDENTITY_ENDED)
        }
    }

    /// Only the leader does this; none if the cluster has no leader.
    pub(crate) fn not_leader(leader: Option<String>) -> Self {
        match leader {
            Some(address) => {
                // Generic clients show only the message.
                let message = format!("only the leader serves this request; send it to {address}");
                Self {
                    leader: Some(address),
                    ..Self::new(Reason::NotLeader, message)
                }
            }
            None => Self::new(
                Reason::NoLeader,
                "the cluster has no leader now, and needs a quorum to elect one; try again",
            ),
        }
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiError {}
