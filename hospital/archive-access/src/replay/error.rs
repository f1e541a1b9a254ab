//! Why a replay stops.

use std::io;
use std::time::Duration;

use common::reason::Reason;
use common::time::rfc3339_or_unknown;
use net::address::HostPort;

#[derive(Debug)]
pub enum SendError {
    /// None of its bytes has left.
    NotSent(ReplayError),
    /// The receiver may have it.
    Unconfirmed {
        error: ReplayError,
        /// The option that may help.
        advice: Option<&'static str>,
    },
}

/// What went wrong with an object, the connection or the receiver.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    #[error(transparent)]
    Unreadable(#[from] common::error::Error),
    #[error("cannot connect to {address}: {error}; check --receiver")]
    Connect { address: HostPort, error: io::Error },
    #[error(
        "no TLS with the receiver: {0}; name its authority with --ca, and the name in its \
         certificate with --server-name"
    )]
    ForeignCertificate(io::Error),
    #[error("no TLS with the receiver: its certificate {0}; renew it, or set this host's clock")]
    CertificateDates(DateProblem),
    #[error("no TLS with the receiver: {0}; it may need --cert")]
    TlsAlert(io::Error),
    #[error(
        "the receiver does not accept the certificate of --cert ({0}): check its dates and issuers, \
         and that the receiver trusts its authority"
    )]
    OwnCertificateRefused(io::Error),
    #[error("no TLS with the receiver: {0}; one without TLS needs --plaintext")]
    NoTls(io::Error),
    #[error("the connection to the receiver was lost: {0}")]
    Lost(io::Error),
    #[error("the receiver closed the connection without an answer")]
    Closed,
    #[error("the receiver did not answer within {} s (--timeout)", .0.as_secs())]
    TimedOut(Duration),
    #[error("the receiver accepted {accepted} of the {total} messages in that frame; then {cause}")]
    PartlyAnswered {
        accepted: usize,
        total: usize,
        cause: Box<Self>,
    },
    #[error("the receiver sent {0}: check its port, and whether it expects TLS")]
    Unexpected(&'static str),
    #[error(
        "the receiver does not accept SOP class {class} in transfer syntax {syntax}: enable it \
         there, since Ward converts no image"
    )]
    NotAccepted { class: String, syntax: String },
    #[error("the receiver answered the image before again, with status {0:04X}")]
    AnsweredAgain(u16),
    #[error("the receiver does not know the calling title: set --calling-ae")]
    CallingTitle,
    #[error("the receiver has another title: set --called-ae")]
    CalledTitle,
    #[error("the receiver rejected the association, source {by}, reason {reason}")]
    Rejected { by: u8, reason: u8 },
    #[error("the receiver aborted the association")]
    Aborted,
}

/// How a certificate's dates exclude the present. Times are in ms since 1970.
#[derive(Debug, thiserror::Error)]
pub enum DateProblem {
    #[error("expired at {}", rfc3339_or_unknown(*.0))]
    ExpiredAt(u64),
    #[error("is not valid before {}", rfc3339_or_unknown(*.0))]
    NotValidBefore(u64),
    #[error("has expired")]
    Expired,
    #[error("is not valid yet")]
    NotValidYet,
}

impl ReplayError {
    /// The reason for programs; `None` where the receiver has answered, and not as it should.
    pub fn reason(&self) -> Option<Reason> {
        match self {
            Self::Unreadable(error) => Some(error.reason()),
            Self::PartlyAnswered { cause, .. } => cause.reason(),
            Self::ForeignCertificate(_) | Self::CertificateDates(_) => {
                Some(Reason::CertificateForeign)
            }
            Self::TimedOut(_) => Some(Reason::Deadline),
            Self::Connect { .. }
            | Self::TlsAlert(_)
            | Self::OwnCertificateRefused(_)
            | Self::NoTls(_)
            | Self::Lost(_)
            | Self::Closed => Some(Reason::Unavailable),
            Self::Unexpected(_)
            | Self::NotAccepted { .. }
            | Self::AnsweredAgain(_)
            | Self::CallingTitle
            | Self::CalledTitle
            | Self::Rejected { .. }
            | Self::Aborted => None,
        }
    }
}
