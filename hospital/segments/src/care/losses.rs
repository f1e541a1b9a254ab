//! Compares two plans: which traffic do devices of life support or unknown criticality lose,
//! although nobody has chosen that for them? No I/O and no clock. This file uses what is known of
//! the devices themselves, and `peers.rs` what is known of the other ends.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use common::time::DAY_MS;
use inventory::{MOST_CRITICAL, Snapshot, needs_naming};
use ipnet::IpNet;
use kms_client::documents::Port;
use kms_client::model::{ContainLevel, Containment};

use super::loss::{Cause, Loss};
use super::sightings::Sightings;
use crate::crossing::Crossing;
use crate::entry::{Direction, Permit, Transport};
use crate::limits::{ATTEMPT_CURRENT_MS, SEGMENT_OBSERVED_DAYS_MIN, SENSOR_PAUSE_MAX_MS};
use crate::plan::Plan;
use crate::rules::{Connection, Rules};

/// What such devices lack now, compared with a network without Ward's rules.
#[must_use]
pub fn cut_off(plan: &Plan, snapshot: &Snapshot) -> Vec<Loss> {
    if !plan.filters_anything() {
        return Vec::new();
    }

    let sightings = Sightings::of(snapshot, Vec::new());
    let no_order = Containment::default();
    let rows = snapshot.rows.iter().filter(|row| row.is_in_service());
    let devices = rows.filter_map(|row| {
        let order = row.containment.as_ref().unwrap_or(&no_order);
        Protected::new(&row.id, &row.criticality, order, plan, &sightings)
    });

    present_losses(plan, &Vec::from_iter(devices), &sightings)
}

/// As [`cut_off`].
pub(super) fn present_losses(
    plan: &Plan,
    devices: &[Protected<'_>],
    sightings: &Sightings,
) -> Vec<Loss> {
    let comparison = Comparison {
        before: &Plan::default(),
        after: plan,
        sightings,
    };
    let at_devices = devices
        .iter()
        .flat_map(|device| comparison.at_routers(device));

    // Who includes a device for a segment has chosen that for its peers in it too.
    let mut at_peers = comparison.at_destinations(devices, ATTEMPT_CURRENT_MS);
    at_peers.retain(|loss| {
        plan.segment(&loss.segment)
            .is_none_or(|rules| !rules.included.contains(&loss.device))
    });

    // Without observations a device seems to have lost the class for which it is filtered.
    let lacks_class = |loss: &Loss| {
        let segment = plan
            .segment(&loss.segment)
            .map(|rules| &rules.document.value);
        !sightings.is_observed
            && !loss.is_life_support
            && segment.is_some_and(|segment| segment.less_critical.contains(&loss.device))
    };

    let losses = at_devices.chain(at_peers).filter(|loss| !lacks_class(loss));
    Vec::from_iter(losses.collect::<BTreeSet<_>>())
}

/// A device of life support or unknown criticality that nobody has isolated.
pub(super) struct Protected<'a> {
    pub(super) id: &'a str,
    is_life_support: bool,
    order: &'a Containment,
    /// Where it may be.
    pub(super) addresses: BTreeSet<IpAddr>,
}

impl<'a> Protected<'a> {
    pub(super) fn new(
        id: &'a str,
        criticality: &str,
        order: &'a Containment,
        plan: &Plan,
        sightings: &Sightings,
    ) -> Option<Self> {
        if !needs_naming(criticality) || order.level >= ContainLevel::Isolate {
            return None;
        }

        let seen = sightings.addresses.get(id).into_iter().flatten().copied();
        let mut addresses: BTreeSet<_> = plan.addresses(id).chain(seen).collect();
        if addresses.is_empty() {
            addresses.extend(plan.former_addresses(id));
        }

        Some(Self {
            id,
            is_life_support: criticality == MOST_CRITICAL,
            order,
            addresses,
        })
    }

    fn is_restricted(&self) -> bool {
        self.order.level == ContainLevel::Restrict
    }

    /// Whether a person has chosen that it has only what the segment permits.
    fn is_filtered_by_name(&self, rules: &Rules) -> bool {
        self.is_restricted() || rules.included.contains(self.id)
    }

    pub(super) fn may_use(&self, service: &String) -> bool {
        !self.is_restricted() || self.order.services.contains(service)
    }

    pub(super) fn loses(&self, rules: Option<&Rules>, cause: Cause) -> Loss {
        Loss {
            device: self.id.to_owned(),
            is_life_support: self.is_life_support,
            segment: rules.map(|rules| rules.name.clone()).unwrap_or_default(),
            cause,
        }
    }
}

pub(super) struct Comparison<'a> {
    pub(super) before: &'a Plan,
    pub(super) after: &'a Plan,
    pub(super) sightings: &'a Sightings,
}

impl Comparison<'_> {
    /// `ports` are those of the boxes that filter, by device.
    pub(super) fn at_devices(
        &self,
        devices: &[Protected<'_>],
        ports: &BTreeMap<&str, &Port>,
    ) -> BTreeSet<Loss> {
        let mut losses = BTreeSet::new();

        for device in devices {
            losses.extend(self.at_routers(device));
            losses.extend(self.by_expiry(device));
            losses.extend(self.in_unobserved_pools(device));
            if let Some(port) = ports.get(device.id) {
                losses.extend(self.at_port(device, port));
            }
        }
        losses
    }

    /// The connections that devices have made within `period_ms`, and that are dropped at their
    /// destination, such as a central station.
    pub(super) fn at_destinations(&self, devices: &[Protected<'_>], period_ms: u64) -> Vec<Loss> {
        let now_ms = self.sightings.now_ms;
        let mut losses = Vec::new();

        for device in devices {
            let destinations = self
                .sightings
                .destinations
                .get(device.id)
                .into_iter()
                .flatten();
            for &(transport, destination, seen_ms) in destinations {
                let address = destination.ip();
                let port = destination.port();
                let is_cut = |own: &IpAddr| {
                    let arrival = Connection {
                        direction: Direction::In,
                        transport,
                        member: address,
                        peer: *own,
                        port,
                    };
                    own.is_ipv4() == address.is_ipv4() && self.cuts(&arrival)
                };

                if now_ms.saturating_sub(seen_ms) < period_ms && device.addresses.iter().any(is_cut)
                {
                    losses.push(device.loses(
                        self.after.segment_of(address),
                        self.peer_cause(address, port),
                    ));
                }
            }
        }
        losses
    }

    pub(super) fn peer_cause(&self, address: IpAddr, port: u16) -> Cause {
        match self.after.ordered_for(address) {
            Some(device) if self.after.isolated.contains(&address) => Cause::IsolatedPeer {
                address,
                device: device.to_owned(),
            },
            Some(_) | None => Cause::Peer { address, port },
        }
    }

    /// Whether a connection no longer passes at its member: now, or when all entries have expired.
    pub(super) fn cuts(&self, connection: &Connection) -> bool {
        [self.sightings.now_ms, u64::MAX]
            .into_iter()
            .any(|time_ms| {
                self.before.passes(connection, time_ms) && !self.after.passes(connection, time_ms)
            })
    }

    /// While the collector is away, life support may be at each address of its pool.
    fn in_unobserved_pools(&self, device: &Protected<'_>) -> Vec<Loss> {
        let segments = self
            .after
            .segments
            .iter()
            .filter(|_| self.sightings.lacks_collector);
        let mut losses = Vec::new();

        for rules in segments {
            let pools = rules
                .left_out_pools
                .iter()
                .filter(|(_, id)| *id == device.id);
            let others = pools.flat_map(|(pool, _)| {
                rules
                    .filtered_devices
                    .range(pool.network()..=pool.broadcast())
            });

            for &address in others {
                if rules.is_enforced_for(address) && self.before.filtering(address).is_none() {
                    losses.push(device.loses(Some(rules), Cause::Unobserved { address }));
                }
            }
        }
        losses
    }

    fn at_routers(&self, device: &Protected<'_>) -> Vec<Loss> {
        let mut losses = Vec::new();

        for &address in &device.addresses {
            let rules = self.after.segment_of(address);
            let causes = self.at_address(device, address).into_iter();
            losses.extend(causes.map(|cause| device.loses(rules, cause)));
        }
        losses
    }

    /// Returns the reasons why `device`, which is or may be life support, loses traffic at
    /// `address` when the firewall rules change from `self.before` to `self.after`.
    ///
    /// An empty list means that the device loses nothing new there, or that a person has chosen the
    /// loss by naming this device. An isolated address has no traffic through the firewall at all;
    /// a filtered address has only the traffic that the allow-list of its network segment permits.
    fn at_address(&self, device: &Protected<'_>, address: IpAddr) -> Vec<Cause> {
        // Either nothing is left to lose, or a person has named this device when containing
        // (quarantining) another one at the same address.
        let was_isolated = self.before.isolated.contains(&address);
        if was_isolated || self.after.is_included_at(address, device.id) {
            return Vec::new();
        }

        // If the address is blocked because another device is contained, the cause names that
        // device.
        let cause_of_blocking = || match self.after.ordered_for(address) {
            Some(contained) if contained != device.id => Cause::Order {
                address,
                device: contained.to_owned(),
            },
            Some(_) | None => Cause::Filtered { address },
        };
        if self.after.isolated.contains(&address) {
            return vec![cause_of_blocking()];
        }

        let Some(new_rules) = self.after.filtering(address) else {
            return Vec::new();
        };
        let former_rules = self.before.filtering(address);

        let mut causes = if let Some(former_rules) = former_rules {
            self.lost_permissions(former_rules, new_rules, address)
        } else {
            // Filtering begins here. A person must have chosen that for the device, and the
            // device's entries in the allow-list must apply at this address.
            let is_intended = device.is_filtered_by_name(new_rules)
                && self.has_entries(device, new_rules, address);
            if !is_intended {
                return vec![cause_of_blocking()];
            }
            Vec::new()
        };

        // Even intended filtering must not drop the device's connections to its gateways.
        causes.extend(lost_routes(device, address, former_rules, new_rules));
        causes
    }

    /// Whether the entries that name a device apply at this address.
    fn has_entries(&self, device: &Protected<'_>, rules: &Rules, address: IpAddr) -> bool {
        rules
            .permits_of(device.id, self.sightings.now_ms)
            .filter(|permit| permit.peer.addr().is_ipv4() == address.is_ipv4())
            .all(|permit| permit.is_for(address) || rules.is_only_for_boxes(permit))
    }

    fn lost_permissions(&self, former: &Rules, rules: &Rules, address: IpAddr) -> Vec<Cause> {
        let now_ms = self.sightings.now_ms;
        let applies = |permit: &&Permit| permit.is_in_force(now_ms) && permit.is_for(address);
        let remaining = Vec::from_iter(rules.permits.iter().filter(applies));

        let entries = former.permits.iter().filter(applies).filter(|permit| {
            !is_replaced(permit, &remaining, rules)
                && !former.is_only_for_boxes(permit)
                && self.may_be_needed(permit, address)
        });
        let networks = former
            .open_networks()
            .filter(|network| !rules.open_networks().any(|open| open.contains(network)));

        let entries = entries.map(|permit| Cause::Entry {
            number: permit.number,
        });
        entries
            .chain(networks.map(|network| Cause::Network { network }))
            .collect()
    }

    /// Returns `true` if the device at `address` may depend on `permit`, an entry in a firewall's
    /// allow-list, so that removing the entry counts as a loss of traffic.
    ///
    /// An entry that was seen in use is always needed. Any other is presumed to be needed, with two
    /// exceptions: the network sensor has watched the address well enough to show that the entry is
    /// unused, or the entry is a temporary inbound access, such as a vendor's remote maintenance.
    fn may_be_needed(&self, permit: &Permit, address: IpAddr) -> bool {
        // `until_ms` is 0 for an entry that never expires.
        let is_temporary_access = permit.until_ms != 0 && permit.direction == Direction::In;
        let Some(host) = self.sightings.traffic.get(&address) else {
            return !is_temporary_access;
        };

        let crossings = Crossing::of_host(host);
        let is_used = crossings
            .iter()
            .any(|crossing| permit.covers(&crossing.connection));

        // Seeing no use proves something only if the observation was long, is recent, and has
        // dropped nothing. It never proves that ICMP is unused.
        let observed_ms = host
            .observed_until_ms
            .saturating_sub(host.observed_since_ms);
        let pause_ms = self.sightings.now_ms.saturating_sub(host.observed_until_ms);
        let would_have_seen_use = observed_ms >= SEGMENT_OBSERVED_DAYS_MIN * DAY_MS
            && pause_ms <= SENSOR_PAUSE_MAX_MS
            && host.dropped_ms == 0
            && permit.transport != Transport::Icmp;

        let is_removable_if_unused = is_temporary_access || would_have_seen_use;
        is_used || !is_removable_if_unused
    }

    /// No sensor shows whether an entry is in use at a box.
    fn at_port(&self, device: &Protected<'_>, port: &Port) -> Vec<Loss> {
        let is_filtered = port.is_included || device.is_restricted();
        let segments = self
            .before
            .segment(&port.segment)
            .zip(self.after.segment(&port.segment));
        let Some((former, rules)) = segments.filter(|_| is_filtered) else {
            return Vec::new();
        };

        let now_ms = self.sightings.now_ms;
        let remaining = Vec::from_iter(rules.permits_of(device.id, now_ms));
        let entries = former
            .permits_of(device.id, now_ms)
            .filter(|permit| !is_replaced(permit, &remaining, rules))
            .map(|permit| Cause::Entry {
                number: permit.number,
            });

        let gateways = former.gateways.difference(&rules.gateways);
        let gateways = gateways.map(|address| Cause::Network {
            network: IpNet::from(*address),
        });

        entries
            .chain(gateways)
            .map(|cause| device.loses(Some(rules), cause))
            .collect()
    }

    /// Returns a loss if the new firewall rules give a life-support device an outbound permission
    /// with a new expiry date. For example, "the ventilator may reach its server until Friday"
    /// would cut off the ventilator on Friday, without anybody acting then.
    ///
    /// This applies even while the device is not filtered, since filtering can begin before that
    /// date. `None` means that there is no such permission, or that the device is not known to be
    /// life support.
    fn by_expiry(&self, device: &Protected<'_>) -> Option<Loss> {
        if !device.is_life_support {
            return None;
        }

        for &address in &device.addresses {
            let Some(rules) = self.after.segment_of(address) else {
                continue;
            };

            // An entry that had the same expiry date before is not caused by this change.
            let former_rules = self.before.segment(&rules.name);
            let had_same_expiry = |permit: &Permit| {
                former_rules
                    .iter()
                    .flat_map(|former| &former.permits)
                    .any(|known| known.number == permit.number && known.until_ms == permit.until_ms)
            };

            for permit in rules.permits_of(device.id, self.sightings.now_ms) {
                let expires = permit.until_ms != 0;
                if expires && permit.direction == Direction::Out && !had_same_expiry(permit) {
                    return Some(device.loses(Some(rules), Cause::Expiry));
                }
            }
        }
        None
    }
}

pub(super) fn is_replaced(permit: &Permit, remaining: &[&Permit], rules: &Rules) -> bool {
    let is_gateway = |address: &IpAddr| permit.peer == IpNet::from(*address);

    remaining.iter().any(|other| other.includes(permit)) || rules.gateways.iter().any(is_gateway)
}

fn lost_routes(
    device: &Protected<'_>,
    address: IpAddr,
    former: Option<&Rules>,
    rules: &Rules,
) -> Vec<Cause> {
    let mut causes = Vec::new();

    for route in rules.unpermitted_routes_of(device.id, address) {
        let was_dropped = former.is_some_and(|former| {
            let mut dropped = former.unpermitted_routes_of(device.id, address);
            dropped.any(|known| known.service == route.service)
        });

        if device.may_use(&route.service) && !was_dropped {
            causes.push(Cause::Route {
                service: route.service.clone(),
                edge: route.edge.clone(),
            });
        }
    }
    causes
}
