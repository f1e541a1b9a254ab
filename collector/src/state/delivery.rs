//! Counts the routes of life support that do not deliver, where only a class makes their devices
//! life support. Nodes know no classes, so their metric misses these (ADR 0111).

use std::collections::BTreeMap;
use std::sync::Mutex;

use inventory::Snapshot;
use kms_client::health::Health;
use metrics::gauge;

use super::locked;

/// For each device whose class is known, as of the last evaluation.
#[derive(Default)]
pub(super) struct LifeSupportByClass(Mutex<Option<BTreeMap<String, bool>>>);

impl LifeSupportByClass {
    pub(super) fn replace(&self, inventory: &Snapshot) {
        let ids = inventory.rows.iter().map(|row| &row.id);
        let known =
            ids.filter_map(|id| Some((id.clone(), inventory.is_life_support_by_class(id)?)));
        *locked(&self.0) = Some(known.collect());
    }

    /// The number is NaN without the cluster's `health`, before the first evaluation, and instead
    /// of 0 while a device pauses whose class is not known.
    pub(super) fn set_gauge(&self, health: Option<&mut Health>) {
        let count = health.and_then(|health| self.count_faults(health));
        gauge!("ward_collector_routes_not_delivering", "criticality" => "life-support")
            .set(count.map_or(f64::NAN, |count| count as f64));
    }

    fn count_faults(&self, health: &mut Health) -> Option<usize> {
        let devices = locked(&self.0);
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
