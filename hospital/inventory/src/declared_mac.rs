//! Matches discovered hosts by declared MAC addresses, which the collector does not have.

use std::collections::HashMap;

use collector_api::v1::Host;
use kms_client::model::{Device, DeviceState};

use crate::field::normal_mac;

/// Names the device of each host that has none, if exactly one is declared with its MAC address.
pub fn match_declared_macs(hosts: &mut [Host], devices: &[Device]) {
    if hosts.is_empty() {
        return;
    }
    let mut by_mac = HashMap::<_, Vec<_>>::new();
    for device in devices.iter().filter(|it| it.state == DeviceState::Active) {
        if let Some(mac) = device.inventory.as_ref().and_then(|it| normal_mac(&it.mac)) {
            by_mac.entry(mac).or_default().push(&device.id);
        }
    }
    for host in hosts.iter_mut().filter(|host| host.device_id.is_empty()) {
        if let Some([id]) = by_mac.get(&host.mac).map(Vec::as_slice) {
            host.device_id.clone_from(id);
            "certain".clone_into(&mut host.confidence);
            "it has its declared MAC address".clone_into(&mut host.match_reason);
            host.evidence = format!("this is {id}: {}", host.match_reason);
        }
    }
}
