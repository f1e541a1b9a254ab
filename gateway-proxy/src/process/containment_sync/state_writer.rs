//! Saves the device table for a restart. An order is acknowledged only once it is saved.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use common::ids::DeviceId;
use tokio::sync::Notify;
use tokio::time::{MissedTickBehavior, interval, sleep};

use crate::admission::{DeviceTable, SavedState, SavedStateFile};
use crate::limits::{
    KMS_RETRY_INTERVAL, LEASE_SAVE_INTERVAL, SAVE_PAUSE_MAX, SAVE_PAUSE_PER_DEVICE,
};
use crate::process::health::Health;

/// Writes the file, one write at a time.
pub(super) struct StateWriter {
    pub(super) store: SavedStateFile,
    pub(super) served: ArcSwap<HashSet<DeviceId>>,
    pub(super) device_table: DeviceTable,
    pub(super) changed: Notify,
    /// Whether this process has got a lease from the KMS.
    pub(super) has_taken_lease: AtomicBool,
}

impl StateWriter {
    /// Writes what has changed, and from time to time how far the lease has come.
    pub(super) async fn save_loop(self: &Arc<Self>, health: &Health) {
        let mut tick = interval(LEASE_SAVE_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last = None;

        loop {
            tokio::select! {
                () = self.changed.notified() => {}
                _ = tick.tick() => {}
            }
            let (now, others) = SavedState::of(&self.device_table, &self.devices_to_save(health));

            let mut failure = None;
            let is_outdated = |last| now.must_replace(last, sys::clock::boottime());
            // Without a lease the file could only lose what it has.
            if now.had_lease && last.as_ref().is_none_or(is_outdated) {
                failure = self.write(now.clone()).await.err();
                if failure.is_none() {
                    last = Some(now.clone());
                }
            }

            if failure.is_some() {
                self.changed.notify_one();
            } else if now.had_lease {
                self.device_table.mark_saved(&now.containments);
                self.device_table.mark_saved(&others);
            }

            // Each pass covers all devices, so a burst of orders would keep a core busy. Their
            // flows are cut meanwhile; only the acknowledgements wait.
            let devices = u32::try_from(now.containments.len() + others.len()).unwrap_or(u32::MAX);
            let pause = match failure {
                None => (SAVE_PAUSE_PER_DEVICE * devices).min(SAVE_PAUSE_MAX),
                Some(_) => KMS_RETRY_INTERVAL,
            };
            health.set_save_failure(failure);
            sleep(pause).await;
        }
    }

    /// Also those whose route cannot be applied now, and all that the file had until the KMS has
    /// answered: the next start may have their routes, and no KMS to ask.
    fn devices_to_save(&self, health: &Health) -> HashSet<DeviceId> {
        if !self.has_taken_lease.load(Ordering::Relaxed) {
            let known = self.device_table.containments().into_iter();
            return known.map(|(device, _)| device).collect();
        }
        let served = self.served.load();
        let unrouted = health.unrouted_devices();
        served.union(&unrouted).cloned().collect()
    }

    async fn write(self: &Arc<Self>, state: SavedState) -> io::Result<()> {
        let state_writer = Arc::clone(self);
        super::run_blocking(move || state_writer.store.save(&state)).await
    }
}
