//! What went wrong during a case. It stays, whatever the checks say later.

use common::time::in_utc;
use kms_client::documents::StepResult;
use serde::Serialize;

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
}

impl Lapse {
    pub(crate) fn new(time_ms: u64, device: &str, step: &str, text: &str) -> Self {
        Self {
            time_ms,
            device: device.to_owned(),
            step: step.to_owned(),
            text: text.chars().take(LINE_BYTES_MAX).collect(),
            is_stored: false,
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
            detail: format!("{} {} {}", self.time_ms, self.device, self.text),
        }
    }

    pub(crate) fn of_result(result: &StepResult) -> Option<Self> {
        let (time_ms, rest) = result.detail.split_once(' ')?;
        let (device, text) = rest.split_once(' ')?;
        Some(Self {
            is_stored: true,
            ..Self::new(time_ms.parse().ok()?, device, &result.step, text)
        })
    }

    /// A failure of `firmware` has the time at which it was noticed, so that is no part of it.
    pub(crate) fn key(&self) -> (&str, &str, Option<u64>) {
        let time_ms = (self.step != "firmware").then_some(self.time_ms);
        (&self.device, &self.text, time_ms)
    }
}

pub(crate) fn date_and_second(ms: u64) -> String {
    in_utc(ms, "%Y-%m-%d %H:%M:%S UTC")
}
