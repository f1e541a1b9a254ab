//! Counts the routes of life support that do not deliver, where only a class makes their devices
//! life support. Nodes know no classes, so their metric misses these (ADR 0111).

use std::collections::BTreeSet;
use std::sync::Mutex;

use inventory::Snapshot;
use kms_client::health::Health;
use metrics::gauge;

use super::locked;

/// The ids of the devices, as of the last evaluation.
#[derive(Default)]
pub(super) struct LifeSupportByClass(Mutex<Option<BTreeSet<String>>>);

impl LifeSupportByClass {
    pub(super) fn replace(&self, inventory: &Snapshot) {
        let rows = inventory.rows.iter();
        let rows = rows.filter(|row| row.is_life_support_by_class());
        *locked(&self.0) = Some(rows.map(|row| row.id.clone()).collect());
    }

    /// The number is NaN without the cluster's `health`, and before the first evaluation.
    pub(super) fn set_gauge(&self, health: Option<&mut Health>) {
        let count = health.and_then(|health| self.count_faults(health));
        gauge!("ward_collector_routes_not_delivering", "criticality" => "life-support")
            .set(count.map_or(f64::NAN, |count| count as f64));
    }

    fn count_faults(&self, health: &mut Health) -> Option<usize> {
        let devices = locked(&self.0);
        let devices = devices.as_ref()?;
        health.apply_classes(|device| Some(devices.contains(device)));

        let faults = health.delivery()?.faults();
        Some(faults.filter(|it| devices.contains(&it.device)).count())
    }
}
