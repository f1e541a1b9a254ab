//! Documents of the kind `patch`: their body, how they are written, and which entry applies.

use std::collections::HashMap;

use collector_api::finding::STATED_VERSION;
use collector_api::v1::{Occurrence, PatchStatus};
use common::document::DocumentKind;
use common::error::Error;
use kms_client::Client;
use serde::{Deserialize, Serialize};

use crate::documents::{Named, check_length, write};
use crate::in_force::normal_version;
use crate::limits::{NAME_BYTES_MAX, TEXT_BYTES_MAX};

/// What one command or one imported file has recorded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PatchDocument {
    /// At most one for each advisory and device.
    pub entries: Vec<PatchEntry>,
}

/// The state of one advisory's fix on one device, for as long as it has this version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PatchEntry {
    pub advisory: String,
    pub device: String,
    pub version: String,
    pub state: PatchState,
    /// The day for which it is planned, `YYYY-MM-DD`, or empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub due: String,
    /// Its number in the maintenance system, or empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub work_order: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
}

/// The state of a fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PatchState {
    /// No fix is known.
    None,
    /// The vendor has a fix.
    Available,
    /// The vendor forbids the fix.
    Forbidden,
    Planned,
    /// Another measure reduces the risk.
    Mitigated,
}

/// The latest entry for each advisory, device and version.
#[derive(Debug, Default)]
pub struct Patches(HashMap<(String, String, String), PatchStatus>);

/// Stores entries in the cluster, and returns the names of their documents.
///
/// # Errors
///
/// `INVALID_ARGUMENT` for a text that is too long; `DENIED`; `APPROVAL_REQUIRED`.
pub async fn record(client: &Client, entries: &[PatchEntry]) -> Result<Vec<String>, Error> {
    if entries.is_empty() {
        return Ok(Vec::new());
    }
    for entry in entries {
        check_length("work order", &entry.work_order, NAME_BYTES_MAX)?;
        check_length("note", &entry.note, TEXT_BYTES_MAX)?;
    }
    let document = |entries: &[PatchEntry]| PatchDocument {
        entries: entries.to_vec(),
    };
    write(client, DocumentKind::Patch, entries, document).await
}

impl Patches {
    /// `all` has the oldest first.
    #[must_use]
    pub fn new(all: Vec<Named<PatchDocument>>) -> Self {
        let mut latest = HashMap::new();
        for Named { stored, .. } in all {
            for entry in stored.value.entries {
                let status = PatchStatus {
                    state: entry.state.as_str().to_owned(),
                    due: entry.due,
                    work_order: entry.work_order,
                    note: entry.note,
                    author: stored.author.clone(),
                    written_ms: stored.written_ms,
                };
                let version = declared_version(&entry.version);
                latest.insert((entry.advisory, entry.device, version), status);
            }
        }
        Self(latest)
    }

    /// What people have recorded for this device and its version.
    #[must_use]
    pub fn status(&self, advisory: &str, on: &Occurrence) -> Option<&PatchStatus> {
        let version = declared_version(&on.version);
        let found = self
            .0
            .get(&(advisory.to_owned(), on.device_id.clone(), version));
        found.filter(|it| it.written_ms >= on.enrolled_ms)
    }
}

/// Without the version that the device states, which may follow an installation only later.
fn declared_version(version: &str) -> String {
    normal_version(version.split(STATED_VERSION).next().unwrap_or(version))
}

impl PatchState {
    /// That of a status; of an unknown one, no fix is known.
    #[must_use]
    pub fn of(status: &PatchStatus) -> Self {
        let all = [
            Self::Available,
            Self::Forbidden,
            Self::Planned,
            Self::Mitigated,
        ];
        let found = all.into_iter().find(|it| it.as_str() == status.state);
        found.unwrap_or(Self::None)
    }

    /// Its name in JSON and CSV.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Available => "available",
            Self::Forbidden => "forbidden",
            Self::Planned => "planned",
            Self::Mitigated => "mitigated",
        }
    }
}
