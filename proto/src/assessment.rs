//! Converts a [`Status`] to its message and back.

use std::time::Duration;

use common::status::Status;

use crate::v1::{Assessment, AssessmentState};

impl From<Status> for Assessment {
    fn from(status: Status) -> Self {
        let mut message = Self::default();
        match status {
            Status::Good(evidence) => {
                message.set_state(AssessmentState::Good);
                evidence.seen().clone_into(&mut message.text);
                message.age_ms = evidence.age().as_millis().try_into().unwrap_or(u64::MAX);
            }
            Status::Bad { cause, remedy } => {
                message.set_state(AssessmentState::Bad);
                (message.text, message.remedy) = (cause, remedy);
            }
            Status::Unknown { missing } => message.text = missing,
        }
        message
    }
}

impl From<Assessment> for Status {
    fn from(message: Assessment) -> Self {
        let age = Duration::from_millis(message.age_ms);
        match message.state() {
            // The sender has checked the age.
            AssessmentState::Good => Self::observed(message.text, Some(age), age),
            AssessmentState::Bad => Self::bad(message.text, message.remedy),
            AssessmentState::Unspecified => Self::unknown(message.text),
        }
    }
}
