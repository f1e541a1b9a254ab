//! Why audit logs could not be read or exported.

use std::io;
use std::path::Path;

use kms_server_audit::{InvalidDocument, ScanError};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The logs or their anchors were cut, changed or removed.
    #[error("{sentence}")]
    Broken { sentence: String },
    /// A file cannot be read or written; `what` says which.
    #[error("{what}")]
    Io { what: String, source: io::Error },
    #[error(transparent)]
    Scan(#[from] ScanError),
    #[error(transparent)]
    Kms(#[from] kms_client::Error),
    #[error("node-{node}: {error}; use its version")]
    Newer { node: u64, error: InvalidDocument },
    /// An export says why it lacks the log of a node.
    #[error("not in the export ({why})")]
    NotExported { why: String },
    #[error("cannot write JSON")]
    Json(#[source] serde_json::Error),
}

impl Error {
    /// The machine-readable reason.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Broken { .. } => "AUDIT_BROKEN",
            Self::Io { .. } | Self::Scan(_) => "STORAGE",
            Self::Kms(error) => error.reason().as_str(),
            Self::Newer { .. } => "VERSION_NEWER",
            Self::NotExported { .. } => "UNAVAILABLE",
            Self::Json(_) => "INTERNAL",
        }
    }

    /// Reason and sentence in one line, as exports and reports quote it.
    pub fn line(&self) -> String {
        sys::terminal::complaint(self.reason(), &sys::terminal::chain(self))
    }
}

pub(crate) fn broken(sentence: impl Into<String>) -> Error {
    let sentence = sentence.into();
    Error::Broken { sentence }
}

pub(crate) fn io_error(what: &str, source: io::Error) -> Error {
    let what = what.to_owned();
    Error::Io { what, source }
}

pub(crate) fn unreadable(path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| io_error(&format!("cannot read {}", path.display()), error)
}
