//! Follows the watch, and reads the device table after each resync.

use std::collections::HashMap;
use std::time::Duration;

use common::generation::Generation;
use common::ids::DeviceId;
use kms_client::model::{
    ContainLevel, Containment as Order, Device, DeviceChange, DeviceState, DeviceTraits,
    WatchDetails, WatchEvent, WatchEventKind,
};
use tokio::time::sleep;

use super::{SyncTasks, apply_policies, run_blocking};
use crate::admission::{ContainmentState, PolicyEnds};
use crate::limits::KMS_RETRY_INTERVAL;
use crate::process::kms_fault;

impl SyncTasks {
    pub(super) async fn follow_orders(&self) {
        // A stream that opens after a lease was granted knows everything up to its index, so that
        // the first lease waits for no heartbeat.
        self.lease_requested.notified().await;
        let mut watch = self.client.watch();
        // The watch of the data keys may have reported some before: flows that were opened
        // meanwhile are cut at the first event.
        let mut ended = 0;
        let mut reported_to = Generation::FIRST;
        loop {
            let (event, details) = watch.next_with_details().await;
            // Before the event takes a lease into use.
            let changes = self.device_table.former().changes();
            if changes != ended {
                ended = changes;
                self.device_table.cut_former();
                self.state_writer.changed.notify_one();
            }
            let generation = Generation::of_index(event.applied_index);
            if generation > self.device_table.generation().max(reported_to) {
                self.report_orders(generation).await;
                reported_to = generation;
                // The resync of a new stream has the incarnations that were just reported.
                watch = self.client.watch();
                continue;
            }
            self.apply_event(generation, event, details).await;
        }
    }

    async fn apply_event(&self, generation: Generation, event: WatchEvent, details: WatchDetails) {
        if let WatchEventKind::DeviceChanged(_) | WatchEventKind::Resync = event.kind {
            self.port.changed.notify_one();
        }
        match event.kind {
            WatchEventKind::DeviceChanged(change) => {
                self.change(generation, change, details.traits)
            }
            WatchEventKind::Heartbeat { through_index } => {
                self.taken(self.pending.known_through(through_index));
            }
            WatchEventKind::Resync => {
                let received = sys::clock::boottime();
                // First: policies see devices' gateways, and the saved state may lack those.
                let containments = self.read_table(generation).await;
                if self.client.generation() != generation {
                    // A later one has answered in part, and the watch continues there.
                    return;
                }
                self.replace_table(generation, containments);
                if let Some(policies) = event.flow_policies {
                    let ends_of = |now_ms| PolicyEnds::of(&policies, now_ms, received);
                    let ends = details.now_ms.map(ends_of).unwrap_or_default();
                    let device_table = self.device_table.clone();
                    if run_blocking(move || apply_policies(&device_table, policies, &ends)).await {
                        self.state_writer.changed.notify_one();
                    }
                }
                self.taken(self.pending.known_through(event.applied_index));
            }
            WatchEventKind::KeyChanged(_) => {}
        }
    }

    fn change(&self, generation: Generation, change: DeviceChange, traits: Option<DeviceTraits>) {
        let Ok(device) = change.device_id.parse() else {
            return tracing::warn!("device not served: its id is not a valid name");
        };
        let containment = ContainmentState {
            generation,
            revision: change.revision,
            gateway: change.gateway,
            ..of_order(change.state, change.containment, change.offline_allowance)
        };
        let containment = self.with_traits(&device, containment, traits);
        if self.device_table.apply(&device, containment) {
            self.state_writer.changed.notify_one();
        }
    }

    /// Reads the containment of all devices, however long that takes. The client requests at least
    /// the state that the event before reported.
    async fn read_table(&self, generation: Generation) -> HashMap<DeviceId, ContainmentState> {
        let devices = loop {
            match self.client.list_devices_with_traits().await {
                Ok(devices) => break devices,
                Err(error) => {
                    kms_fault("device list not available", &error);
                    sleep(KMS_RETRY_INTERVAL).await;
                }
            }
        };
        let of_device = |(device, traits): (Device, Option<DeviceTraits>)| {
            let id = device.id.parse().ok()?;
            let containment = ContainmentState {
                generation,
                revision: device.revision,
                gateway: device.gateway,
                ..of_order(device.state, device.containment, device.offline_allowance)
            };
            let containment = self.with_traits(&id, containment, traits);
            Some((id, containment))
        };
        devices.into_iter().filter_map(of_device).collect()
    }

    /// An older node sends no traits. The criticality then stays as it is known.
    fn with_traits(
        &self,
        device: &DeviceId,
        mut containment: ContainmentState,
        traits: Option<DeviceTraits>,
    ) -> ContainmentState {
        if let Some(traits) = traits {
            containment.criticality = traits.criticality;
            containment.is_plain_text_ended = !traits.has_plain_text_order;
        } else if let Some(known) = self.device_table.containment(device) {
            containment.criticality = known.criticality;
        }
        containment
    }
}

fn of_order(state: DeviceState, order: Order, allowance: Duration) -> ContainmentState {
    let level = match state {
        DeviceState::Active => order.level,
        DeviceState::Revoked => ContainLevel::Revoke,
    };
    ContainmentState {
        epoch: order.epoch,
        level,
        services: order.services,
        allowance,
        settled: order.settled,
        ..ContainmentState::default()
    }
}
