//! How far containment orders are carried out. Each query is audited, so the older an order is, the
//! less often it is queried.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use inventory::Row;
use kms_client::Client;
use kms_client::model::{ContainLevel, PendingGateway};
use sys::clock::boottime;
use tokio::time::timeout;

use crate::limits::{PROGRESS_ORDERS_MAX, PROGRESS_WAIT_MAX};

/// By device and epoch.
#[derive(Default)]
pub(crate) struct Progress(Mutex<HashMap<(String, u64), Entry>>);

#[derive(Clone)]
struct Entry {
    first_at: Duration,
    read_at: Duration,
    pending: Option<Vec<PendingGateway>>,
}

impl Progress {
    /// The gateways that have not carried out a device's order; `None` if that is not known.
    pub(crate) async fn pending(&self, client: &Client, row: &Row) -> Option<Vec<PendingGateway>> {
        let order = row.containment.as_ref();
        let Some(order) = order.filter(|it| !it.settled && it.level != ContainLevel::None) else {
            return Some(Vec::new());
        };
        let (key, now) = ((row.id.clone(), order.epoch), boottime());
        let known = self.entries().get(&key).cloned();
        let first_at = known.as_ref().map_or(now, |entry| entry.first_at);
        if let Some(entry) = known.filter(|entry| entry.is_current(now)) {
            return entry.pending;
        }
        let report = Box::pin(client.describe_containment(&row.id, Duration::ZERO));
        let report = timeout(PROGRESS_WAIT_MAX, report).await;
        let pending = report.ok().and_then(Result::ok).map(|it| it.pending);
        let mut entries = self.entries();
        if entries.len() >= PROGRESS_ORDERS_MAX {
            entries.clear();
        }
        let entry = Entry {
            first_at,
            read_at: now,
            pending: pending.clone(),
        };
        entries.insert(key, entry);
        pending
    }

    fn entries(&self) -> MutexGuard<'_, HashMap<(String, u64), Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entry {
    fn is_current(&self, now: Duration) -> bool {
        let is_complete = self.pending.as_ref().is_some_and(Vec::is_empty);
        is_complete || now < self.read_at + self.read_at.saturating_sub(self.first_at) / 4
    }
}
