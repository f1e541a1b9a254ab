//! The one error of this crate: a stable reason for machines, a sentence for people.

use std::error::Error as StdError;
use std::fmt;
use std::fmt::Write;
use std::time::Duration;

use crate::error_detail::ErrorDetail;
use crate::reason::{IdentityRefusal, Reason};

/// What went wrong and what to do about it.
///
/// `Display` is the sentence alone; `ward` prints it as `error[REASON]: sentence`. Neither holds
/// a secret or any bytes of the request.
#[derive(Debug)]
pub struct Error {
    reason: Reason,
    message: String,
    retry_after: Option<Duration>,
    identity_refusal: Option<IdentityRefusal>,
    detail: Option<ErrorDetail>,
    source: Option<Box<dyn StdError + Send + Sync>>,
}

/// What this crate's functions answer.
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// Makes an error; `message` says what happened, and what to do.
    #[must_use]
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
            retry_after: None,
            identity_refusal: None,
            detail: None,
            source: None,
        }
    }

    /// Makes an error about bad input, with the reason [`Reason::InvalidArgument`].
    #[must_use]
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(Reason::InvalidArgument, message)
    }

    /// Adds when to try again.
    #[must_use]
    pub fn with_retry_after(mut self, retry_after: Option<Duration>) -> Self {
        self.retry_after = retry_after;
        self
    }

    /// Adds why the caller's identity is refused.
    #[must_use]
    pub fn with_identity_refusal(mut self, refusal: Option<IdentityRefusal>) -> Self {
        self.identity_refusal = refusal;
        self
    }

    /// Adds a detail. For Ward's own programs; it may change in any version.
    #[doc(hidden)]
    #[must_use]
    pub fn with_detail(mut self, detail: Option<ErrorDetail>) -> Self {
        self.detail = detail;
        self
    }

    /// Makes an error with the same reason and detail. For Ward's own programs.
    #[doc(hidden)]
    #[must_use]
    pub fn reworded(&self, message: impl Into<String>) -> Self {
        Self::new(self.reason, message).with_detail(self.detail)
    }

    /// Attaches the underlying error, which `source` then returns.
    #[must_use]
    pub fn with_source(mut self, source: impl Into<Box<dyn StdError + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }

    /// Returns the reason, for programs.
    #[must_use]
    pub fn reason(&self) -> Reason {
        self.reason
    }

    /// Returns, with [`Reason::Quota`], after how long the node that refused it has quota again,
    /// without other requests meanwhile; none where waiting does not help.
    #[must_use]
    pub fn retry_after(&self) -> Option<Duration> {
        self.retry_after
    }

    /// Returns, with [`Reason::Denied`], why the caller's identity is refused; none where a policy
    /// refused the request, or the node runs a version without this.
    #[must_use]
    pub fn identity_refusal(&self) -> Option<IdentityRefusal> {
        self.identity_refusal
    }

    /// Returns the detail. For Ward's own programs; it may change in any version.
    #[doc(hidden)]
    #[must_use]
    pub fn detail(&self) -> Option<ErrorDetail> {
        self.detail
    }

    /// Returns what happened and what to do, for people.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl StdError for Error {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}

impl From<envelope::FormatError> for Error {
    fn from(error: envelope::FormatError) -> Self {
        Self::new(Reason::InvalidArgument, error.to_string())
    }
}

impl From<envelope::OpenFailed> for Error {
    fn from(error: envelope::OpenFailed) -> Self {
        Self::new(Reason::OpenFailed, error.to_string())
    }
}

/// An error with its causes, on one line.
#[must_use]
pub fn with_causes(error: &dyn StdError) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        // Writing to a String cannot fail.
        write!(text, ": {error}").unwrap_or_default();
        source = error.source();
    }
    text
}
