//! Orders in the device table: which ones are applied, and when they can be acknowledged. The
//! table holds the orders of one generation of the cluster at a time.

use std::collections::{BTreeSet, HashMap};
use std::sync::{MutexGuard, PoisonError};

use common::generation::Generation;
use common::ids::DeviceId;

use super::{ContainmentState, DeviceAccess, DeviceTable};

/// Names one order. A restored cluster uses the epochs again that its backup lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderId {
    pub device: DeviceId,
    /// The generation of the cluster that has issued it.
    pub generation: Generation,
    /// Its epoch in that generation.
    pub epoch: u64,
}

impl DeviceTable {
    /// The generation of the cluster that the table is from.
    pub fn generation(&self) -> Generation {
        *self.lock_generation()
    }

    /// The generation, and the containment of each device in it.
    pub fn snapshot(&self) -> (Generation, Vec<(DeviceId, ContainmentState)>) {
        let generation = self.lock_generation();
        (*generation, self.containments())
    }

    /// Applies the containment of one device, unless a newer one is known, or it is of another
    /// generation than the table. Returns whether anything has changed.
    pub fn apply(&self, device: &DeviceId, containment: ContainmentState) -> bool {
        let generation = self.lock_generation();
        if containment.generation != *generation {
            return false;
        }
        let Some(access) = self.find_or_make(device) else {
            return false;
        };
        let known = access.containment();
        if known.is_some_and(|known| known.revision > containment.revision) {
            return false;
        }
        self.apply_to(&access, containment)
    }

    /// Replaces the gateway's table of devices with a complete list from the KMS, and stops the
    /// flows that the list forbids. Returns whether anything has changed.
    ///
    /// `generation` rises each time the cluster is restored from a backup. A list from an earlier
    /// generation than the table's is ignored. Otherwise the list always wins: unlike
    /// [`Self::apply`], this does not compare the revisions of single devices.
    pub fn replace(
        &self,
        generation: Generation,
        containments: HashMap<DeviceId, ContainmentState>,
    ) -> bool {
        // The lock is held to the end, so that no other update or snapshot sees a mix of lists.
        let mut table_generation = self.lock_generation();
        if generation < *table_generation {
            return false;
        }
        let mut changed = generation != *table_generation;
        *table_generation = generation;

        // A device that the KMS no longer lists loses its open flows, and gets no new ones.
        for access in self.all() {
            let is_listed = containments.contains_key(access.device());
            if !is_listed && access.containment().is_some() {
                access.forget();
                changed = true;
            }
        }

        for (device, containment) in containments {
            // There is no entry if the table is full. That is logged, and the device is not served.
            if let Some(access) = self.find_or_make(&device) {
                changed |= self.apply_to(&access, containment);
            }
        }
        changed
    }

    /// What is given here outlives a restart: orders up to these may be acknowledged.
    pub fn mark_saved(&self, containments: &[(DeviceId, ContainmentState)]) {
        for (device, containment) in containments {
            if let Some(access) = self.find(device) {
                access.mark_saved(containment.generation, containment.epoch);
            }
        }
        self.0.changed.notify_one();
    }

    /// The orders that can be acknowledged now: nothing that they forbid is forwarded here any
    /// more.
    pub fn due(&self) -> Vec<OrderId> {
        let unacknowledged = self.unacknowledged().clone();
        let due = |device: DeviceId| {
            let (generation, epoch) = self.find(&device)?.acknowledgeable()?;
            Some(OrderId {
                device,
                generation,
                epoch,
            })
        };
        unacknowledged.into_iter().filter_map(due).collect()
    }

    /// Whether nothing that this order forbids is forwarded here any more.
    pub fn is_enforced(&self, order: &OrderId) -> bool {
        let generation = self.lock_generation();
        let access = self.find(&order.device);
        *generation == order.generation && access.is_none_or(|it| it.is_enforced(order.epoch))
    }

    /// The KMS knows that this order is enforced here.
    pub fn acknowledged(&self, order: &OrderId) {
        // Locked over both steps, so that an order that comes in between is not lost.
        let mut unacknowledged = self.unacknowledged();
        let Some(access) = self.find(&order.device) else {
            unacknowledged.remove(&order.device);
            return;
        };
        access.acknowledged(order.generation, order.epoch);
        if !access.is_unacknowledged() {
            unacknowledged.remove(&order.device);
        }
    }

    /// Makes the orders that are not settled due again.
    pub fn forget_acknowledgements(&self) {
        for access in self.all() {
            access.forget_acknowledgement();
            if access.is_unacknowledged() {
                self.unacknowledged().insert(access.device().clone());
                self.0.changed.notify_one();
            }
        }
    }

    /// Returns when something more may be due. For one waiter at a time.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }

    fn apply_to(&self, access: &DeviceAccess, containment: ContainmentState) -> bool {
        let changed = access.apply(containment);
        if changed && access.is_unacknowledged() {
            self.unacknowledged().insert(access.device().clone());
            self.0.changed.notify_one();
        }
        changed
    }

    fn lock_generation(&self) -> MutexGuard<'_, Generation> {
        self.0
            .generation
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn unacknowledged(&self) -> MutexGuard<'_, BTreeSet<DeviceId>> {
        self.0
            .unacknowledged
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
