//! The entries of a case, and which fields each action uses.

use kms_client::documents::{CaseEntry, StepResult};
use kms_client::model::Document;
use serde::Serialize;

use crate::limits::{DEVICE_IDS_BYTES_MAX, RESULTS_BYTES_MAX};

/// An entry as the cluster has it.
#[derive(Debug, Clone, Serialize)]
pub struct Entry {
    /// From 1, without gaps.
    pub number: u32,
    pub author: String,
    pub written_ms: u64,
    #[serde(flatten)]
    pub body: CaseEntry,
}

/// What an entry records. The names are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum Action {
    /// `text` is the title, `time_ms` the time of awareness or 0 for now; `plan`, `is_drill`, and
    /// the fields of [`Self::Added`].
    Opened,
    /// `devices` and `findings`.
    Added,
    /// `devices`, and the reason in `text`.
    Removed,
    /// `text` is the new title.
    Renamed,
    /// `time_ms` is when the hospital became aware of the incident.
    Aware,
    /// The role `subject` is now that of `owner`, or else of the author.
    Took,
    /// `text`. A [count of patients](crate::patients) also has `subject` and `results`.
    Noted,
    /// `text` answers the step or follow-up `subject`.
    Done,
    /// `text` is why `subject` does not apply: to `devices`, or else to all that the case had then.
    Skipped,
    /// Takes back the answers and skips of `subject`.
    Undone,
    /// `owner` does `text` by `time_ms`.
    FollowUp,
    /// The orders of level `subject` for `devices` were seen to be complete; `text` is empty, or
    /// such as `by statement of alice`.
    Contained,
    /// `devices` had failed `no-traffic` and were contained again, so it counts from now.
    Restarted,
    /// Each of `results` is a lapse; its detail is the time in ms, the device and the text.
    Lapsed,
    /// `devices` have returned: to the level `observe`, or to `none`, as `subject` says. `results`
    /// has their checks before that, and `text` the reason if those had not passed.
    Released,
    /// The approved image with the SHA-256 `subject` and the version `text` was checked for
    /// `devices`.
    FirmwareChecked,
    /// The file with the SHA-256 `subject` was refused for `devices`; `text` is why. It is a lapse.
    FirmwareRefused,
    /// `subject` is the SHA-256 of a report's file, `text` its name; `signature`.
    Reported,
    /// `subject` is the name of a document of the kind `share`, `text` where it went.
    Shared,
    /// `results` has every check, and as `CHECK/DEVICE` the first devices that did not pass it.
    Closed,
    /// `text` is the reason.
    Reopened,
}

impl Entry {
    /// `None` if the document is no entry of a case.
    pub(crate) fn parse(document: &Document) -> Option<Self> {
        Some(Self {
            number: document.name.rsplit_once('.')?.1.parse().ok()?,
            author: document.author.clone(),
            written_ms: document.written_ms,
            body: document.json().ok()?,
        })
    }

    /// `None` for an action of a later version.
    #[must_use]
    pub fn action(&self) -> Option<Action> {
        self.body.action.parse().ok()
    }

    #[must_use]
    pub fn is(&self, action: Action) -> bool {
        self.action() == Some(action)
    }
}

impl Action {
    /// A body with this action, to which the caller adds the other fields.
    #[must_use]
    pub fn body(self, subject: &str, text: &str) -> CaseEntry {
        CaseEntry {
            action: <&str>::from(self).to_owned(),
            subject: subject.to_owned(),
            text: text.to_owned(),
            ..CaseEntry::default()
        }
    }
}

/// Removes and returns the first of `ids` that fit into one document.
pub(crate) fn take_fitting(ids: &mut Vec<String>) -> Vec<String> {
    let mut bytes = 0;
    let fitting = ids.iter().take_while(|id| {
        bytes += id.len() + r#""","#.len();
        bytes <= DEVICE_IDS_BYTES_MAX
    });
    let count = fitting.count().max(1).min(ids.len());
    ids.drain(..count).collect()
}

/// The same for results.
pub(crate) fn take_fitting_results(results: &mut Vec<StepResult>) -> Vec<StepResult> {
    let mut bytes = 0;
    let fitting = results.iter().take_while(|result| {
        bytes += serde_json::to_vec(result).map_or(0, |json| json.len() + 1);
        bytes <= RESULTS_BYTES_MAX
    });
    let count = fitting.count().max(1).min(results.len());
    results.drain(..count).collect()
}
