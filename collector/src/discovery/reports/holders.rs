//! Decides which device a scanned host was at the time of its scan.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::ops::RangeInclusive;

use collector_api::fact;
use common::time::HOUR_MS;
use findings::host::scanned::{DeclaredAddress, Owner, ScannedHost};
use inventory::{Declared, history_start_ms};
use kms_client::model::DeviceState;

use crate::limits::{ADDRESS_MATCH_MS, OBSERVED_ADDRESS_LEAD_MS};
use crate::model::{Device, Observations};

/// The devices in service, and who has had each address.
pub(super) struct Holders<'a> {
    devices: HashMap<&'a str, Holder>,
    by_mac: HashMap<String, BTreeSet<&'a str>>,
    /// Also of devices that are no longer in service.
    periods: HashMap<IpAddr, Vec<Period<'a>>>,
}

struct Holder {
    enrolled_ms: u64,
    /// What is earlier may be of a former device with its id.
    history_start_ms: u64,
    macs: Vec<String>,
}

/// A time in which a device had an address.
struct Period<'a> {
    /// Empty for an unknown host.
    device_id: &'a str,
    since_ms: u64,
    until_ms: u64,
    /// The times within these in which it had another address.
    gaps: Vec<RangeInclusive<u64>>,
    /// How much earlier and later it has had it too, unless another device is known to have.
    lead_ms: u64,
    trail_ms: u64,
    reason: &'static str,
}

impl<'a> Holders<'a> {
    pub(super) fn new(
        declared: &'a Declared,
        addresses: &'a [DeclaredAddress],
        observations: &'a Observations,
        now_ms: u64,
    ) -> Self {
        let in_service = declared.devices.iter();
        let in_service = in_service.filter(|device| device.state == DeviceState::Active);
        let mut devices = HashMap::new();
        let mut observed_macs = HashMap::<_, BTreeSet<_>>::new();
        for device in in_service {
            let holder = Holder {
                enrolled_ms: device.enrolled_ms,
                history_start_ms: history_start_ms(device, now_ms),
                macs: declared.macs(device).collect(),
            };
            let seen = observations.devices.get(&device.id);
            let seen = seen.filter(|seen| seen.last_seen_ms >= holder.history_start_ms);
            if let Some(mac) = seen.and_then(|seen| seen.fact(fact::MAC)) {
                observed_macs
                    .entry(mac.to_owned())
                    .or_default()
                    .insert(&*device.id);
            }
            devices.insert(&*device.id, holder);
        }

        // One that gateways see for several devices is a router's.
        observed_macs.retain(|_, ids| ids.len() == 1);
        for (mac, ids) in &observed_macs {
            if let Some(holder) = ids.first().and_then(|id| devices.get_mut(id)) {
                holder.macs.push(mac.clone());
            }
        }
        let mut by_mac = observed_macs;
        by_mac.extend(declared.mac_owners());

        let mut periods = HashMap::<_, Vec<_>>::new();
        let seen = observations.devices.iter();
        let observed = seen.flat_map(|(id, device)| Period::observed(id, device));
        let scanned = observations.scans.hosts.values();
        let scanned = scanned.filter_map(|host| Period::scanned(host, &by_mac));
        let declared = addresses.iter().map(Period::declared);
        for (address, period) in declared.chain(observed).chain(scanned) {
            periods.entry(address).or_default().push(period);
        }
        Self {
            devices,
            by_mac,
            periods,
        }
    }

    /// The device, if there is one; and why it is that, or none.
    pub(super) fn find(&self, host: &ScannedHost) -> (Option<Owner>, &'static str) {
        let with_mac = self.with_mac(host);
        let found = match with_mac.first() {
            Some(id) if with_mac.len() == 1 => Ok((*id, "it has its MAC address")),
            Some(_) => Err("several devices have its MAC addresses"),
            None => self.find_by_address(host),
        };

        match found {
            Ok((id, reason)) => (self.owner(id), reason),
            Err(reason) => (None, reason),
        }
    }

    /// Whether its device is known for the time of the scan. Otherwise DHCP may have given the
    /// address to another one since the device was seen there.
    pub(super) fn is_certain(&self, host: &ScannedHost) -> bool {
        let id = host.owner.as_ref().map_or("", |owner| &owner.id);
        let mut periods = self.periods.get(&host.address).into_iter().flatten();

        self.with_mac(host).contains(id)
            || periods.any(|it| it.device_id == id && it.is_certain_at(host.scanned_ms))
    }

    /// The devices that have one of its MAC addresses.
    pub(super) fn with_mac(&self, host: &ScannedHost) -> BTreeSet<&'a str> {
        let ids = host.macs.iter().filter_map(|mac| self.by_mac.get(mac));
        ids.flatten().copied().collect()
    }

    /// The device that now has this id, if it is in service.
    pub(super) fn owner(&self, id: &str) -> Option<Owner> {
        self.devices.get(id).map(|holder| Owner {
            id: id.to_owned(),
            enrolled_ms: holder.enrolled_ms,
        })
    }

    /// Whether a device's record at another address is of another interface, and not of the same
    /// one before DHCP has moved it.
    pub(super) fn is_other_interface(&self, stored: &ScannedHost, scan: &ScannedHost) -> bool {
        let id = stored.owner.as_ref().map_or("", |owner| &owner.id);
        let mut periods = self.periods.get(&stored.address).into_iter().flatten();
        let has_both = periods.any(|it| it.device_id == id && it.contains(scan.scanned_ms));

        let own_macs = self.devices.get(id).map_or(&[][..], |holder| &holder.macs);
        let has_other_mac = !scan.macs.is_empty()
            && !stored.shares_mac_with(scan)
            && stored.macs.iter().any(|mac| own_macs.contains(mac));
        has_both || has_other_mac
    }

    fn find_by_address(&self, host: &ScannedHost) -> Result<(&'a str, &'static str), &'static str> {
        let time_ms = host.scanned_ms;
        if time_ms == 0 {
            return Err("the report has no time, and no device has its MAC address");
        }
        let periods = self.periods.get(&host.address);
        let periods = periods.ok_or(NO_DEVICE)?;

        let of_devices = || periods.iter().filter(|it| !it.device_id.is_empty());
        let mut at_the_time = Vec::from_iter(of_devices().filter(|it| it.contains(time_ms)));
        if at_the_time.is_empty() {
            // The last one that was seen there, unless that is an unknown host.
            let before = periods.iter().filter(|it| it.until_ms < time_ms);
            let last = before.max_by_key(|it| it.until_ms);
            at_the_time.extend(last.filter(|it| it.is_just_before(time_ms)));

            let has_had_it =
                |id: &str| of_devices().any(|it| it.device_id != id && it.since_ms <= time_ms);
            let is_next = |it: &&Period<'_>| it.is_soon_after(time_ms) && !has_had_it(it.device_id);
            at_the_time.extend(of_devices().filter(is_next));
        }

        let why_none = if of_devices().next().is_some() {
            ANOTHER_TIME
        } else {
            NO_DEVICE
        };
        let period = at_the_time.first().ok_or(why_none)?;
        if at_the_time
            .iter()
            .any(|other| other.device_id != period.device_id)
        {
            return Err("several devices had its address at the time of the scan");
        }
        let holder = self.devices.get(period.device_id);
        let holder = holder.filter(|holder| holder.history_start_ms <= time_ms);
        let holder = holder.ok_or("the device that had its address is no longer in service")?;
        if !host.macs.is_empty() && !holder.macs.is_empty() {
            return Err("it has the address of a device, but another MAC address");
        }
        Ok((period.device_id, period.reason))
    }
}

impl<'a> Period<'a> {
    /// A static address is set on the device before a route names it.
    fn declared(declared: &'a DeclaredAddress) -> (IpAddr, Self) {
        let period = Self {
            device_id: &declared.device_id,
            since_ms: declared.since_ms,
            until_ms: declared.until_ms.unwrap_or(u64::MAX),
            gaps: Vec::new(),
            lead_ms: ADDRESS_MATCH_MS,
            trail_ms: 0,
            reason: "its route named this address at the time",
        };
        (declared.address, period)
    }

    /// The present address is the first.
    fn observed(id: &'a str, device: &'a Device) -> impl Iterator<Item = (IpAddr, Self)> {
        let facts = device.facts.iter().filter(|it| it.name == fact::ADDRESS);
        facts
            .clone()
            .enumerate()
            .filter_map(move |(position, seen)| {
                let (until_ms, trail_ms) = match position {
                    0 => (seen.last_seen_ms.max(device.last_seen_ms), ADDRESS_MATCH_MS),
                    _ => (seen.last_seen_ms, 0),
                };
                let gaps = facts.clone().filter(|other| {
                    seen.first_seen_ms < other.first_seen_ms
                        && other.last_seen_ms < seen.last_seen_ms
                });
                let period = Self {
                    gaps: gaps.map(|it| it.first_seen_ms..=it.last_seen_ms).collect(),
                    device_id: id,
                    since_ms: seen.first_seen_ms,
                    until_ms,
                    lead_ms: OBSERVED_ADDRESS_LEAD_MS,
                    trail_ms,
                    reason: "a gateway saw it at this address at the time",
                };
                Some((seen.value.parse().ok()?, period))
            })
    }

    /// An earlier scan has found a MAC address there: a device's, or that of another host.
    fn scanned(
        host: &'a ScannedHost,
        by_mac: &HashMap<String, BTreeSet<&str>>,
    ) -> Option<(IpAddr, Self)> {
        let device_id = host.owner.as_ref().map_or("", |owner| &owner.id);
        let mut owners = host.macs.iter().filter_map(|mac| by_mac.get(mac));
        let is_identified = host.owner.is_none() || owners.any(|ids| ids.contains(device_id));

        let period = Self {
            device_id,
            since_ms: host.scanned_ms,
            until_ms: host.scanned_ms,
            gaps: Vec::new(),
            lead_ms: 0,
            trail_ms: if host.owner.is_some() {
                ADDRESS_MATCH_MS
            } else {
                0
            },
            reason: "another scan has just found its MAC address at this address",
        };
        (is_identified && !host.macs.is_empty() && !host.has_former_macs)
            .then_some((host.address, period))
    }

    fn contains(&self, time_ms: u64) -> bool {
        (self.since_ms..=self.until_ms).contains(&time_ms)
            && !self.gaps.iter().any(|gap| gap.contains(&time_ms))
    }

    fn is_certain_at(&self, time_ms: u64) -> bool {
        let is_just_ended = self.is_just_before(time_ms) && time_ms - self.until_ms <= CERTAIN_MS;
        self.contains(time_ms) || self.is_soon_after(time_ms) || is_just_ended
    }

    fn is_soon_after(&self, time_ms: u64) -> bool {
        (self.since_ms.saturating_sub(self.lead_ms)..self.since_ms).contains(&time_ms)
    }

    fn is_just_before(&self, time_ms: u64) -> bool {
        (self.until_ms..self.until_ms.saturating_add(self.trail_ms)).contains(&time_ms)
    }
}

/// DHCP seldom gives an address to another host sooner.
const CERTAIN_MS: u64 = HOUR_MS;

const NO_DEVICE: &str = "no device has its IP or MAC address";
const ANOTHER_TIME: &str = "a device had its address, but not at the time of the scan: declare the device's MAC address, \
     or scan again";
