//! The checks of services that the nodes have passed on to this core. Each is made once, although
//! the nodes repeat its request for a while.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use routes::delivery::{SERVICE_CHECK_AGE_MAX, ServiceCheck, ServiceCheckResult};
use sys::clock::monotonic;

use crate::core::CoreContext;

#[derive(Clone, Default)]
pub(super) struct ServiceChecks(Arc<Mutex<Checks>>);

/// By id: when each began, and its result once it has one.
type Checks = BTreeMap<u64, (Instant, Option<ServiceCheckResult>)>;

impl ServiceChecks {
    /// Starts those that are new.
    pub(super) fn start(&self, core: &CoreContext, requested: Vec<ServiceCheck>) {
        for check in requested {
            let mut known = self.lock_recent();
            if known.contains_key(&check.id) {
                continue;
            }
            known.insert(check.id, (monotonic(), None));

            let checks = self.clone();
            let core = core.clone();
            // Owned by the runtime; ends with the connection's timeout.
            sys::task::spawn("service check", async move {
                let found = core.check_service(&check).await;
                if let Some((_, result)) = checks.lock_recent().get_mut(&check.id) {
                    *result = Some(found);
                }
            });
        }
    }

    /// The newest first.
    pub(super) fn results(&self) -> Vec<ServiceCheckResult> {
        let mut all: Vec<_> = self.lock_recent().values().cloned().collect();
        all.sort_by_key(|(began, _)| std::cmp::Reverse(*began));
        all.into_iter().filter_map(|(_, result)| result).collect()
    }

    fn lock_recent(&self) -> MutexGuard<'_, Checks> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, (began, _)| began.elapsed() < RETENTION);
        all
    }
}

const RETENTION: Duration = Duration::from_secs(40);

const _: () = assert!(2 * SERVICE_CHECK_AGE_MAX.as_secs() < RETENTION.as_secs());
