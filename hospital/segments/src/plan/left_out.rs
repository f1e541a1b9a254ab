//! Which addresses an enforced segment leaves out for life support and unknown criticality.
//!
//! A class does not count, since a device gets it by what was observed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use common::networks::parse_network;
use inventory::{MOST_CRITICAL, needs_naming, standard_criticality};
use ipnet::IpNet;
use kms_client::model::Device;

use crate::rules::Rules;
use crate::sources::{Sources, single};

/// The devices that are not retired, by id.
pub(super) type Devices<'a> = BTreeMap<&'a str, &'a Device>;

pub(super) fn leave_out(segments: &mut [Rules], devices: &Devices<'_>, sources: &Sources) {
    let mut by_start = BTreeMap::<IpAddr, Vec<_>>::new();
    for device in devices.values() {
        for source in sources.all(&device.id) {
            by_start
                .entry(source.addr())
                .or_default()
                .push((source, *device));
        }
    }

    for rules in segments {
        let members: Vec<_> = rules
            .networks
            .iter()
            .flat_map(|network| by_start.range(network.network()..=network.broadcast()))
            .flat_map(|(_, members)| members.iter().copied())
            .collect();

        leave_out_former(rules, devices, sources);
        leave_out_members(rules, &members);
    }
}

pub(crate) fn declared_criticality(device: &Device) -> &str {
    let inventory = device.inventory.as_ref();
    standard_criticality(inventory.map_or("", |inventory| &inventory.criticality))
}

fn leave_out_members(rules: &mut Rules, members: &[(IpNet, &Device)]) {
    let segment = &rules.document.value;
    let [left_out, included, less_critical] =
        [&segment.left_out, &segment.included, &segment.less_critical].map(BTreeSet::from_iter);

    for (source, device) in members {
        let id = &device.id;
        let criticality = declared_criticality(device);
        let is_included =
            included.contains(id) || (criticality.is_empty() && less_critical.contains(id));
        let is_left_out = left_out.contains(id) || (needs_naming(criticality) && !is_included);

        // Each new device is of unknown criticality, and must not open a whole network.
        let opens_network = is_left_out && criticality == MOST_CRITICAL && rules.encloses(source);

        match single(*source) {
            Some(address) if is_left_out => {
                rules.left_out.insert(address, id.clone());
            }
            Some(address) => {
                rules.filtered_devices.insert(address);
            }
            None if opens_network => {
                rules.left_out_pools.insert(*source, id.clone());
            }
            None => {}
        }
    }
}

/// What the guard has stored when routes or devices were changed.
fn leave_out_former(rules: &mut Rules, devices: &Devices<'_>, sources: &Sources) {
    let segment = &rules.document.value;
    let included = BTreeSet::from_iter(&segment.included);
    let former = segment.left_out_addresses.iter();
    let former = former.filter(|(_, id)| !included.contains(id));

    for (text, id) in former.chain(&segment.postponed) {
        let source = parse_network(text)
            .ok()
            .filter(|source| rules.encloses(source));
        let Some(source) = source.filter(|_| devices.contains_key(id.as_str())) else {
            continue;
        };

        if let Some(address) = single(source) {
            rules.left_out.insert(address, id.clone());
        } else if !sources.all(id).any(|present| rules.encloses(&present)) {
            rules.left_out_pools.insert(source, id.clone());
        }
    }
}
