//! What went wrong during a case. It stays, whatever the checks say later.

use common::released_text::case_results;
use common::time::in_utc;
use kms_client::documents::StepResult;
use serde::Serialize;

use crate::entry::Entry;
use crate::limits::LINE_BYTES_MAX;

#[derive(Debug, Clone, Default, Serialize)]
pub struct Lapse {
    pub time_ms: u64,
    pub device: String,
    /// The id of the check that it concerns, or `release`.
    pub step: String,
    /// A clause without the device's id. Devices and people choose parts of it.
    pub text: String,
    /// Whether an entry has it. If not, it is known only while its evidence lasts.
    pub is_stored: bool,
    /// As [`StepResult::evidence`].
    #[serde(skip)]
    pub(crate) evidence: Vec<String>,
}

impl Lapse {
    pub(crate) fn new(time_ms: u64, device: &str, step: &str, text: &str) -> Self {
        Self {
            time_ms,
            device: device.to_owned(),
            step: step.to_owned(),
            text: text.chars().take(LINE_BYTES_MAX).collect(),
            is_stored: false,
            evidence: Vec::new(),
        }
    }

    /// Of an entry that records a refused firmware file.
    pub(crate) fn of_refusal(entry: &Entry, device: &str) -> Self {
        let sha256 = &entry.body.subject;
        let text = format!(
            "the firmware file {sha256} was refused: {}",
            entry.body.text
        );
        Self {
            is_stored: true,
            evidence: vec![sha256.clone()],
            ..Self::new(entry.written_ms, device, "firmware", &text)
        }
    }

    /// With its device and time.
    #[must_use]
    pub fn sentence(&self) -> String {
        let time = date_and_second(self.time_ms);
        format!("Lapse of {} at {time}: {}", self.device, self.text)
    }

    pub(crate) fn result(&self) -> StepResult {
        StepResult {
            step: self.step.clone(),
            state: "failed".to_owned(),
            detail: case_results::lapse_detail(self.time_ms, &self.device, &self.text),
            evidence: self.evidence.clone(),
        }
    }

    pub(crate) fn of_result(result: &StepResult) -> Option<Self> {
        let (time_ms, device, text) = case_results::lapse_fields(&result.detail)?;
        let evidence = if result.evidence.is_empty() {
            case_results::lapse_evidence(&result.step, text)
        } else {
            result.evidence.clone()
        };

        Some(Self {
            is_stored: true,
            evidence,
            ..Self::new(time_ms, device, &result.step, text)
        })
    }

    /// Lapses with equal keys are the same, however the versions that found them word them.
    pub(crate) fn key(&self) -> (&str, &str, &[String], Option<u64>) {
        // A failure of `firmware` has the time at which it was noticed, so that is no part of it.
        let time_ms = (self.step != "firmware").then_some(self.time_ms);
        (&self.device, &self.step, &self.evidence, time_ms)
    }
}

pub(crate) fn date_and_second(ms: u64) -> String {
    in_utc(ms, "%Y-%m-%d %H:%M:%S UTC")
}
