//! Which devices a core holds a data key for while they are quiet: those that it has served, as
//! long as they have a route here and are not revoked. After a start, the archive names the devices
//! that were served before.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use archive::writer::SegmentFolder;
use common::ids::DeviceId;
use kms_client::model::ContainLevel;

use super::data_keys::KmsDataKeys;
use super::health::Health;
use crate::admission::DeviceTable;
use crate::telemetry;

/// Pins and unpins leases as devices, routes and orders change. Never ends.
pub(super) async fn pin_loop(
    keys: Arc<KmsDataKeys>,
    segments: SegmentFolder,
    health: Health,
    device_table: DeviceTable,
) {
    let mut served = HashSet::new();
    let mut pinned = HashSet::new();

    loop {
        served.extend(segments.take_archived_devices());
        for device in keys.take_connected() {
            // Its flow has pinned the lease, but the last round may have undone that.
            keys.pin(&device);
            pinned.insert(device.clone());
            served.insert(device);
        }

        let routed = health.routed_devices();
        for device in &served {
            let may_send = routed.contains(device) && is_enrolled(&device_table, device);

            if may_send && !pinned.contains(device) {
                keys.pin(device);
                pinned.insert(device.clone());
            } else if !may_send && pinned.remove(device) {
                keys.unpin(device);
            }
        }

        telemetry::leased_devices(keys.pinned_leases());
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn is_enrolled(device_table: &DeviceTable, device: &DeviceId) -> bool {
    let containment = device_table.containment(device);
    containment.is_some_and(|it| it.level != ContainLevel::Revoke)
}

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
