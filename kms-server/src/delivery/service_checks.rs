//! The checks of services that operators have just requested. In memory only, so that no restore or
//! replay of the log makes a core connect again.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use routes::delivery::{SERVICE_CHECK_AGE_MAX, ServiceCheck};

#[derive(Default)]
pub(crate) struct RequestedChecks(Mutex<Vec<(Instant, ServiceCheck)>>);

impl RequestedChecks {
    /// Returns false if there are too many.
    pub(crate) fn add(&self, check: ServiceCheck, now: Instant) -> bool {
        let mut recent = self.lock_recent(now);
        if recent.iter().any(|(_, known)| known.id == check.id) {
            return true;
        }

        let has_space = recent.len() < CHECKS_MAX;
        recent.extend(has_space.then_some((now, check)));
        has_space
    }

    pub(crate) fn recent(&self, now: Instant) -> Vec<ServiceCheck> {
        let recent = self.lock_recent(now);
        recent.iter().map(|(_, check)| check.clone()).collect()
    }

    fn lock_recent(&self, now: Instant) -> MutexGuard<'_, Vec<(Instant, ServiceCheck)>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|(requested, _)| now < *requested + SERVICE_CHECK_AGE_MAX);
        all
    }
}

const CHECKS_MAX: usize = 32;
