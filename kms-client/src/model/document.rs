//! Documents, and what the cluster decides for the collector.

use std::ops::Range;

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A document of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Document {
    /// The kind of document, which says what its body describes.
    pub kind: DocumentKind,
    /// The document's name, unique among the documents of its kind.
    pub name: String,
    /// The document's content, as it was written.
    pub body: Vec<u8>,
    /// Changes with each write, and is never 0.
    pub revision: u64,
    /// When it was written, in milliseconds since 1970-01-01 UTC.
    pub written_ms: u64,
    /// The id of the operator who wrote it.
    pub author: String,
}

impl Document {
    /// Reads a body that is JSON.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when it is not a `T`.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_slice(&self.body).map_err(|_| {
            let kind = self.kind;
            let name = &self.name;
            let message = format!("the document {kind}/{name} is not readable; write it again");
            Error::new(Reason::InvalidArgument, message)
        })
    }
}

/// The body of the document of the kind `collector` that is named [`Self::NAME`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CollectorEndpoint {
    /// The id of its identity, which is an application's.
    pub id: String,
    /// The collector's address, as `host:port`.
    pub address: String,
}

impl CollectorEndpoint {
    /// The name of the document.
    pub const NAME: &str = "default";
}

/// The body of a document of the kind `absence`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absences {
    /// The periods, past and future, in which the device is expected to be silent.
    pub absences: Vec<Absence>,
}

/// A period in which a device is expected to be silent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absence {
    /// In milliseconds since 1970-01-01 UTC.
    pub period_ms: Range<u64>,
    /// Why the device is expected to be silent, as free text.
    pub reason: String,
}

/// What a peer asks of the collector; an action of the policies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[non_exhaustive]
pub enum CollectorAction {
    /// To store a gateway's events.
    ReportEvents,
    /// To query the observations that the collector has stored.
    ReadObservations,
    /// To store what another tool has seen.
    ImportObservations,
}

impl CollectorAction {
    /// Returns the action's name in policies, such as `ReportEvents`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}
