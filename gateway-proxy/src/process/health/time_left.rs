//! How long devices are still served while the KMS grants no lease.

use std::sync::atomic::Ordering;
use std::time::Duration;

use common::ids::DeviceId;
use common::offline_allowance::NO_LIMIT;

use super::Health;
use crate::admin::TimeLeft;
use crate::admission::Leave;

impl Health {
    pub(crate) fn set_certificate_end(&self, end_ms: u64) {
        self.0.certificate_end_ms.store(end_ms, Ordering::Relaxed);
    }

    /// Of the devices that are served now, without another answer of the KMS.
    pub(super) fn time_left(&self) -> Option<TimeLeft> {
        let devices = self.0.devices.load();
        let is_served = |it: &&DeviceId| self.0.device_table.leave(it) == Leave::Given;
        let with_time = |device| Some((self.time_left_of(device)?, device));
        let left: Vec<_> = devices
            .iter()
            .filter(is_served)
            .filter_map(with_time)
            .collect();

        let first = left.iter().min()?;
        let last = left.iter().max()?;
        Some(TimeLeft {
            devices: left.len(),
            devices_without_limit: left.iter().filter(|(time, _)| *time == NO_LIMIT).count(),
            first_device: first.1.to_string(),
            first_s: first.0.as_secs(),
            last_s: last.0.as_secs(),
        })
    }

    fn time_left_of(&self, device: &DeviceId) -> Option<Duration> {
        let table = &self.0.device_table;
        if table.has_no_limit(device) {
            return Some(NO_LIMIT);
        }

        let allowance = table.containment(device)?.allowance;
        let end = table.lease().until()?.saturating_add(allowance);
        let left = end.saturating_sub(sys::clock::boottime());

        // A core has no certificates of devices. Its own lasts about as long, by the same clock.
        let own_end_ms = self.0.certificate_end_ms.load(Ordering::Relaxed);
        let own = Duration::from_millis(own_end_ms.saturating_sub(sys::clock::wall_ms()));

        let certified = self.0.edge_routes.load().devices.valid_for(device);
        let left = left.min(certified.unwrap_or(own));
        Some(Duration::from_secs(left.as_secs()))
    }
}
