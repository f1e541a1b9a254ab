//! Moves a gateway to the generation of a restored cluster, which may lack the newest orders.
//!
//! ```text
//!   the lease ends ──▶ report orders ──▶ new watch ──▶ replace incarnations and table ──▶ lease
//!   └──────────── the former orders hold, for each device's offline allowance ───────────┘
//! ```

use std::collections::HashMap;
use std::sync::{Arc, MutexGuard, PoisonError};

use common::generation::Generation;
use common::ids::DeviceId;
use kms_client::model::{ContainLevel, ContainOrder};
use net::identity::Role;
use tokio::time::sleep;

use super::{SyncTasks, apply_policies, run_blocking};
use crate::admission::{ContainmentState, SavedState};
use crate::limits::{KMS_RETRY_INTERVAL, SAVED_STATE_DELAY};
use crate::process::kms_fault;
use crate::undone;

impl SyncTasks {
    /// Ends the lease, and reports the orders and the ended incarnations of gateways to a restored
    /// cluster, however long that takes.
    pub(super) async fn report_orders(&self, generation: Generation) {
        self.pending.meet(generation);
        // During an upgrade the other process may have saved newer orders, and only the report that
        // ends first counts.
        let state_writer = Arc::clone(&self.state_writer);
        let saved = run_blocking(move || state_writer.store.load()).await;
        if saved.generation == self.device_table.generation() {
            self.apply_saved(saved);
        }
        let containments = self.device_table.containments().into_iter();
        let orders: Vec<_> = containments.filter_map(held_order).collect();
        let mut former = self.device_table.former().all();
        former.retain(|last| last.role == Role::Gateway);
        tracing::info!(%generation, orders = orders.len(), former_gateways = former.len(),
            "the cluster was restored; reporting the orders that this gateway holds");
        while let Err(error) = self.client.report_orders(&orders, &former).await {
            kms_fault("orders not reported to the restored cluster yet", &error);
            sleep(KMS_RETRY_INTERVAL).await;
        }
    }

    /// Takes the table of the KMS. The orders of an earlier generation must have been reported.
    pub(super) fn replace_table(
        &self,
        generation: Generation,
        containments: HashMap<DeviceId, ContainmentState>,
    ) {
        let _replacing = self.lock_replacing();
        if generation > self.device_table.generation() {
            self.client.drop_incarnations_before(generation);
            self.record_undone(generation, &containments);
        }
        if self.device_table.replace(generation, containments) {
            self.state_writer.changed.notify_one();
        }
    }

    /// Applies a saved state, where nothing newer is known.
    pub(super) fn apply_saved(&self, saved: SavedState) {
        let _replacing = self.lock_replacing();
        let device_table = &self.device_table;
        let generation = saved.generation;
        if generation < device_table.generation() {
            return;
        }
        // The process that saved a later generation has reported the gateway's orders before.
        let is_later = generation > device_table.generation();
        if is_later {
            // The identity folder may be read-only, and then lacks the generation.
            self.client.observe_index(generation.first_index());
            self.client.drop_incarnations_before(generation);
        }
        for former in &saved.former {
            device_table.former().refuse(former);
        }
        // What the KMS has sent since is newer.
        let is_newer = is_later || device_table.policies().is_none();
        if let Some(policies) = saved.policies.filter(|_| is_newer) {
            apply_policies(device_table, policies, &saved.policy_ends);
        }
        if is_later {
            device_table.replace(generation, saved.containments.into_iter().collect());
        } else {
            for (device, containment) in saved.containments {
                device_table.apply(&device, containment);
            }
        }
        if device_table.group().is_none() && saved.group.is_some() {
            device_table.set_group(saved.group);
        }
        self.pending.saved(generation, saved.until);
        if saved.had_lease {
            // The file may be an old copy, so the KMS gets the chance to correct it first.
            let lease = device_table.lease();
            lease.resume_at(sys::clock::boottime() + SAVED_STATE_DELAY);
        }
    }

    /// Of every device that was known: the restored routes may have removed it from those served.
    fn record_undone(
        &self,
        generation: Generation,
        restored: &HashMap<DeviceId, ContainmentState>,
    ) {
        let served = self.state_writer.served.load();
        let mut differences = Vec::new();
        for (device, held) in self.device_table.containments() {
            differences.extend(undone::of_device(&device, &held, restored.get(&device)));
            if served.contains(&device) && !restored.contains_key(&device) {
                tracing::warn!(%device, level = held.level.as_str(),
                    "device not served: the restored cluster does not know it; enrol it again, and \
                    repeat its containment order if it had one");
            }
        }
        undone::record(&self.state_dir, generation, &differences);
    }

    fn lock_replacing(&self) -> MutexGuard<'_, ()> {
        self.replacing
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

fn held_order((device, held): (DeviceId, ContainmentState)) -> Option<(String, ContainOrder)> {
    let order = ContainOrder {
        services: held.services,
        ..ContainOrder::of(held.level)
    };
    (held.level != ContainLevel::None).then(|| (device.to_string(), order))
}
