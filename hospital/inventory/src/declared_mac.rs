//! Matches discovered hosts by declared MAC addresses, which the collector's matching lacks.

use std::collections::{BTreeSet, HashMap};

use collector_api::v1::{Host, ObservedDevice};
use kms_client::model::{Device, DeviceState};

use crate::declared::Declared;
use crate::field::{Field, macs_in, normal_mac};

/// By device id, the MAC address that its edge gateway saw.
pub type ObservedMacs<'a> = HashMap<&'a str, &'a str>;

#[must_use]
pub fn observed_macs(devices: &[ObservedDevice]) -> ObservedMacs<'_> {
    devices
        .iter()
        .map(|device| (&*device.device_id, &*device.mac))
        .collect()
}

/// Gives each host the one device that is declared with its MAC address. That overrules a match by
/// the IP address, which DHCP may have reassigned, but none by an observed MAC address.
pub fn match_declared_macs(hosts: &mut [Host], declared: &Declared, observed: &ObservedMacs<'_>) {
    if hosts.is_empty() {
        return;
    }

    let owners = declared.mac_owners();
    for host in hosts {
        let ids = owners.get(&host.mac).filter(|ids| ids.len() == 1);
        let Some(&id) = ids.and_then(BTreeSet::first) else {
            continue;
        };

        let retains_match = if host.device_id == id {
            host.confidence == "certain"
        } else {
            has_observed_mac(host, observed)
        };
        if !retains_match {
            id.clone_into(&mut host.device_id);
            "certain".clone_into(&mut host.confidence);
            "it has its declared MAC address".clone_into(&mut host.match_reason);
            host.evidence = format!("this is {id}: {}", host.match_reason);
        }
    }
}

/// Whether [`match_declared_macs`] needs all devices and their documents for these hosts. `matched`
/// has the devices that the collector has named.
#[must_use]
pub fn has_unexplained_mac(
    hosts: &[Host],
    matched: &[Device],
    observed: &ObservedMacs<'_>,
) -> bool {
    let declared: HashMap<_, _> = matched
        .iter()
        .filter_map(|device| Some((&device.id, first_mac(device)?)))
        .collect();

    hosts
        .iter()
        .filter(|host| !host.mac.is_empty())
        .any(|host| {
            let is_declared = declared.get(&host.device_id) == Some(&host.mac);
            let is_observed = host.confidence == "certain" && has_observed_mac(host, observed);

            !is_declared && !is_observed
        })
}

impl Declared {
    /// All declared MAC addresses of a device.
    pub fn macs(&self, device: &Device) -> impl Iterator<Item = String> {
        first_mac(device).into_iter().chain(self.other_macs(device))
    }

    /// The ids of the devices in service, by MAC address.
    #[must_use]
    pub fn mac_owners(&self) -> HashMap<String, BTreeSet<&str>> {
        let mut by_first = HashMap::<_, BTreeSet<_>>::new();
        let mut owners = HashMap::<_, BTreeSet<_>>::new();

        let devices = self.devices.iter();
        for device in devices.filter(|device| device.state == DeviceState::Active) {
            if let Some(mac) = first_mac(device) {
                by_first.entry(mac).or_default().insert(&*device.id);
            }
            for mac in self.other_macs(device) {
                owners.entry(mac).or_default().insert(&*device.id);
            }
        }

        // Lists keep the adapters that a computer once had. That must not make a device unknown.
        owners.extend(by_first);
        owners
    }

    fn other_macs(&self, device: &Device) -> impl Iterator<Item = String> {
        let document = self.documents.get(&device.id).map(|stored| &stored.value);
        let document = document.filter(|document| document.enrolled_ms == device.enrolled_ms);
        let text = document.and_then(|document| document.fields.get(&Field::OtherMacs));

        macs_in(text.map_or("", String::as_str))
    }
}

fn first_mac(device: &Device) -> Option<String> {
    normal_mac(&device.inventory.as_ref()?.mac)
}

fn has_observed_mac(host: &Host, observed: &ObservedMacs<'_>) -> bool {
    observed.get(&*host.device_id) == Some(&&*host.mac)
}
