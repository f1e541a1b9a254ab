//! The health of a SIEM destination, for the collector's metrics, the tool and the console.

use std::time::Duration;

use common::status::Status;
use common::time::age_of;

use crate::v1::SiemDestination;

impl SiemDestination {
    /// Whether records arrive. A destination that was sent nothing lately may have failed
    /// unnoticed.
    pub fn status(&self, now_ms: u64) -> Status {
        if self.is_failing() {
            return Status::bad(self.error.as_str(), "");
        }

        let age = age_of(self.last_delivery_ms, now_ms);
        Status::observed("records were delivered", age, DELIVERY_AGE_MAX)
    }

    /// Whether the last attempt to deliver has failed.
    #[must_use]
    pub fn is_failing(&self) -> bool {
        !self.error.is_empty()
    }
}

const DELIVERY_AGE_MAX: Duration = Duration::from_mins(1);
