//! Counts the routes of life support that do not deliver, where only a class makes their devices
//! life support. Nodes know no classes, so their metric misses these (ADR 0111).

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use inventory::Snapshot;
use kms_client::health::Health;
use metrics::gauge;

use super::locked;

#[derive(Default)]
pub(super) struct LifeSupportByClass {
    /// For each device whose class is known, as of the last evaluation.
    devices: Mutex<Option<BTreeMap<String, bool>>>,
    /// As of the last status.
    classes_revision: AtomicU64,
}

impl LifeSupportByClass {
    pub(super) fn replace(&self, inventory: &Snapshot) {
        let ids = inventory.rows.iter().map(|row| &row.id);
        let known =
            ids.filter_map(|id| Some((id.clone(), inventory.is_life_support_by_class(id)?)));
        *locked(&self.devices) = Some(known.collect());
    }

    /// Whether a class has changed since the last call.
    pub(super) fn has_class_changed(&self, health: Option<&Health>) -> bool {
        let revision = health
            .and_then(Health::delivery)
            .map(|it| it.classes_revision);
        revision.is_some_and(|it| self.classes_revision.swap(it, Ordering::Relaxed) != it)
    }

    /// The number is NaN without the cluster's `health`, before the first evaluation, and instead
    /// of 0 while a device pauses whose class is not known.
    pub(super) fn set_gauge(&self, health: Option<&mut Health>) {
        let count = health.and_then(|health| self.count_faults(health));
        gauge!("ward_collector_routes_not_delivering", "criticality" => "life-support")
            .set(count.map_or(f64::NAN, |count| count as f64));
    }

    fn count_faults(&self, health: &mut Health) -> Option<usize> {
        let devices = locked(&self.devices);
        let devices = devices.as_ref()?;
        health.apply_classes(|device| devices.get(device).copied());

        let delivery = health.delivery()?;
        let faults = delivery.faults();
        let count = faults
            .filter(|it| devices.get(&it.device) == Some(&true))
            .count();
        (count > 0 || delivery.undecided().next().is_none()).then_some(count)
    }
}
