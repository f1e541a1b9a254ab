//! Documents of the kind `patch`: their body, how they are written, and which entry applies.

use std::collections::HashMap;

use collector_api::v1::{Occurrence, PatchStatus};
use common::document::DocumentKind;
use common::error::Error;
use common::released_text::findings::main_version_in;
use kms_client::Client;
use serde::{Deserialize, Serialize};

use crate::documents::write;
use inventory::documents::{Named, check_length};
use inventory::limits::{NAME_BYTES_MAX, TEXT_BYTES_MAX};
use inventory::software_version::normal_version;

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

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PatchState {
    /// No fix is known.
    None,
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
                let version = normal_version(main_version_in(&entry.version));
                latest.insert((entry.advisory, entry.device, version), status);
            }
        }
        Self(latest)
    }

    /// What people have recorded for this device and its main version. A device may state a new
    /// version only some time after its installation.
    #[must_use]
    pub fn status(&self, advisory: &str, on: &Occurrence) -> Option<&PatchStatus> {
        self.of_version(advisory, on, main_version_in(&on.version))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A status with the work order of the version that the device still states, after a person has
    /// declared the new one.
    pub(crate) fn with_work_order(
        &self,
        advisory: &str,
        on: &Occurrence,
        state: PatchState,
    ) -> PatchStatus {
        let former = Some(&on.stated_version)
            .filter(|it| !it.is_empty())
            .and_then(|stated| self.of_version(advisory, on, stated))
            .filter(|it| !it.work_order.is_empty());
        PatchStatus {
            state: state.as_str().to_owned(),
            due: String::new(),
            note: String::new(),
            ..former.cloned().unwrap_or_default()
        }
    }

    fn of_version(&self, advisory: &str, on: &Occurrence, version: &str) -> Option<&PatchStatus> {
        let key = (
            advisory.to_owned(),
            on.device_id.clone(),
            normal_version(version),
        );
        self.0
            .get(&key)
            .filter(|it| it.written_ms >= on.enrolled_ms)
    }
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

#[cfg(test)]
mod tests {
    use inventory::Stored;

    use super::*;

    const BOTH: &str = "2.1 (the device says 9.0)";

    fn planned(version: &str) -> Patches {
        let entry = serde_json::json!({"advisory": "A", "device": "", "version": version, "state": "planned"});
        let entries = vec![serde_json::from_value(entry).unwrap()];
        let stored = Stored {
            value: PatchDocument { entries },
            revision: 1,
            written_ms: 1,
            author: String::new(),
        };
        let name = String::new();
        Patches::new(vec![Named { name, stored }])
    }

    #[test]
    fn a_patch_is_bound_to_the_main_version_also_in_what_a_release_has_stored() {
        let current = Occurrence::default().with_versions("2.1", Some("9.0"));
        assert_eq!((&*current.version, &*current.stated_version), (BOTH, "9.0"));
        let released = Occurrence {
            version: BOTH.to_owned(),
            ..Occurrence::default()
        };
        let declared_as_shown = Occurrence::default().with_versions(BOTH, None);
        for occurrence in [current, released, declared_as_shown] {
            for (version, applies) in [("2.1", true), (BOTH, true), ("9.0", false)] {
                let is_found = planned(version).status("A", &occurrence).is_some();
                assert_eq!(is_found, applies, "{version}");
            }
        }
    }
}
