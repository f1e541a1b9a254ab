//! Follows the inventory: remembers which addresses routes have named, and gives stored scans to
//! the devices that are enrolled or corrected after their import.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use common::networks::single_address;
use findings::host::scanned::{DeclaredAddress, ScannedHost, Scans};
use inventory::Declared;

use super::holders::Holders;
use crate::model::Observations;

/// The stored scans as they are to be with these declarations.
pub(crate) fn follow(observations: &Observations, declared: &Declared, now_ms: u64) -> Scans {
    let mut scans = Scans::clone(&observations.scans);
    let addresses = Arc::new(declared_addresses(&scans.declared, declared, now_ms));
    scans.declared = Arc::clone(&addresses);
    if scans.hosts.is_empty() {
        return scans;
    }

    let holders = Holders::new(declared, &addresses, observations, now_ms);
    let mut moved = Vec::new();
    for (key, host) in &observations.scans.hosts {
        let has_owner = host.owner.is_some() && holders.owner(&key.0) == host.owner;
        // Its MAC address was declared for the wrong device.
        let with_mac = holders.with_mac(host);
        let is_corrected = has_owner && with_mac.len() == 1 && !with_mac.contains(&*key.0);
        if host.is_ambiguous || (has_owner && !is_corrected) {
            continue;
        }

        let (owner, _) = holders.find(host);
        if owner == host.owner {
            continue;
        }
        scans.remove(key);
        if is_corrected {
            scans.insert(host.disowned());
        }
        moved.push(ScannedHost {
            owner,
            ..ScannedHost::clone(host)
        });
    }

    // Two devices may have exchanged their records.
    for host in moved {
        add(&mut scans, host);
    }
    scans
}

fn add(scans: &mut Scans, mut host: ScannedHost) {
    match scans.remove(&host.key()) {
        Some(stored) if host.owner.is_some() && stored.owner == host.owner => host.merge(stored),
        Some(stored) if stored.scanned_ms > host.scanned_ms => host = stored,
        Some(_) | None => {}
    }
    scans.insert(host);
}

/// Ends the periods of the addresses that no route names any more, and begins those of new ones.
fn declared_addresses(
    stored: &[DeclaredAddress],
    declared: &Declared,
    now_ms: u64,
) -> Vec<DeclaredAddress> {
    let mut new = present_addresses(declared, now_ms);
    let mut all = stored.to_vec();
    let mut ended = Vec::new();
    for period in all.iter_mut().filter(|period| period.until_ms.is_none()) {
        if new
            .remove(&(period.address, period.device_id.clone()))
            .is_none()
        {
            ended.push(period);
        }
    }

    // Routes are read only now and then. An address was free when another device got it.
    let taken = HashMap::<_, _>::from_iter(new.iter().map(|((address, _), ms)| (address, *ms)));
    for period in ended {
        let taken_ms = taken.get(&period.address).map(|ms| ms.saturating_sub(1));
        period.until_ms = Some(taken_ms.unwrap_or(now_ms));
    }

    all.extend(
        new.into_iter()
            .map(|((address, device_id), since_ms)| DeclaredAddress {
                address,
                device_id,
                since_ms,
                until_ms: None,
            }),
    );
    all.sort();
    all
}

/// Each with the time since which a route names it at least.
fn present_addresses(declared: &Declared, now_ms: u64) -> BTreeMap<(IpAddr, String), u64> {
    let forward = declared.routes.iter().flat_map(|(route, status)| {
        let addresses = route.from.iter().filter_map(|from| single_address(from));
        addresses.map(move |address| (address, &route.device, status.changed_ms))
    });
    let reverse = declared.reverse_routes.iter().map(|stored| {
        let address = stored.route.target.ip().to_canonical();
        (address, &stored.route.device, stored.status.changed_ms)
    });

    let mut present = BTreeMap::new();
    for (address, device_id, changed_ms) in forward.chain(reverse) {
        let since_ms = present
            .entry((address, device_id.clone()))
            .or_insert(now_ms);
        *since_ms = changed_ms.min(*since_ms);
    }
    present
}

/// The stored scans without what is old. The results of a device stay until a scan ends them.
pub(crate) fn expire(stored: &Scans, is_old: impl Fn(u64) -> bool) -> Scans {
    let mut scans = stored.clone();
    scans
        .hosts
        .retain(|_, host| host.owner.is_some() || !is_old(host.stored_ms));
    scans.remove_unused_checks();

    let mut declared = scans.declared.to_vec();
    declared.retain(|period| !period.until_ms.is_some_and(&is_old));
    scans.declared = Arc::new(declared);
    scans
}
