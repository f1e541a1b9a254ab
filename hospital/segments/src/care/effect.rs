//! What a person should know of a change that the guard accepts.

use std::collections::BTreeSet;
use std::net::IpAddr;

use common::text::first_of;
use ipnet::IpNet;

use super::loss::{Loss, NAMES_SHOWN};
use super::losses::{Protected, present_losses};
use super::sightings::Sightings;
use crate::entry::Permit;
use crate::plan::Plan;
use crate::rules::Rules;
use crate::sources::{network_name, overlap, single};

pub(super) struct Effect<'a> {
    pub(super) before: &'a Plan,
    pub(super) after: &'a Plan,
    pub(super) devices: Vec<Protected<'a>>,
    pub(super) sightings: &'a Sightings,
    /// The devices that the change names.
    pub(super) named: &'a BTreeSet<&'a str>,
}

impl Effect<'_> {
    pub(super) fn warnings(&self) -> Vec<String> {
        let lacking = self.lacking().into_iter();
        let mut warnings = Vec::from_iter(lacking.map(|loss| format!("{loss}. {}", loss.remedy())));

        for rules in self
            .after
            .segments
            .iter()
            .filter(|rules| rules.is_enforced())
        {
            warnings.extend(self.of_pools(rules));
        }
        warnings.extend(self.of_restrictions());

        for name in self.opened_segments() {
            warnings.push(format!(
                "a device that may be life support needs the new rules of the segment {name}. A \
                 firewall that follows the segments loads them within 10 s; for any other, export \
                 again"
            ));
        }
        warnings
    }

    /// What the named devices lack after the change, also if it is not the cause.
    pub(super) fn lacking(&self) -> Vec<Loss> {
        if self.named.is_empty() {
            return Vec::new();
        }

        let mut losses = present_losses(self.after, &self.devices, self.sightings);
        losses.retain(|loss| self.named.contains(loss.device.as_str()));
        losses
    }

    /// The segments whose former rules drop what a named critical device may now do.
    pub(super) fn opened_segments(&self) -> BTreeSet<String> {
        let named = self
            .devices
            .iter()
            .filter(|device| self.named.contains(device.id));
        let mut names = BTreeSet::new();

        for device in named {
            let sources = self
                .after
                .sources
                .all(device.id)
                .map(|source| source.addr());
            for address in sources.chain(device.addresses.iter().copied()) {
                let Some(former) = self.before.filtering(address) else {
                    continue;
                };

                let permits_more = |rules: &Rules| {
                    !rules.listeners.is_subset(&former.listeners)
                        || rules.route_permits != former.route_permits
                        || rules.permits != former.permits
                };
                if self.after.filtering(address).is_none_or(permits_more) {
                    names.insert(former.name.clone());
                }
            }
        }
        names
    }

    /// A firewall cannot follow a device within a pool of addresses.
    fn of_pools(&self, rules: &Rules) -> Vec<String> {
        let name = &rules.name;
        let former = self
            .before
            .segment(name)
            .filter(|former| former.is_enforced());
        let mut warnings = Vec::new();

        for (pool, id) in &rules.left_out_pools {
            if former.is_none_or(|former| !former.left_out_pools.contains_key(pool)) {
                warnings.push(format!(
                    "{id} is life support and may have any address of {pool}, so the segment \
                     {name} filters there only the addresses that other devices' routes name; a \
                     single --from for {id} ends that"
                ));
            }
        }

        let ids = self.devices.iter().map(|device| device.id);
        let concerned = ids.filter(|id| former.is_none() || self.named.contains(id));
        for id in concerned.filter(|id| !rules.included.contains(*id)) {
            let pool = self.after.sources.all(id).find(|source| {
                single(*source).is_none()
                    && rules.networks.iter().any(|own| overlap(own, source))
                    && !rules
                        .left_out_pools
                        .keys()
                        .any(|pool| pool.contains(source))
            });
            warnings.extend(pool.map(|pool| {
                format!(
                    "the segment {name} filters {id} if it gets a new address of {pool}; give it a \
                     single --from, or a network within {name} and --criticality life-support"
                )
            }));
        }
        warnings
    }

    /// What restricted addresses gain: a route that is left open, a gateway or a network.
    fn of_restrictions(&self) -> Vec<String> {
        let mut warnings = Vec::new();

        for former in &self.before.segments {
            for &address in former.restricted.keys() {
                let rules = self.after.segment_of(address);
                let rules = rules.filter(|rules| rules.is_restricted(address));
                let peers = rules.map(|rules| new_peers(former, rules, address));

                if let Some(peers) = peers.filter(|peers| !peers.is_empty()) {
                    let id = self.before.ordered_for(address).unwrap_or_default();
                    warnings.push(format!(
                        "{id} is restricted, and firewalls now pass its traffic with {}; isolate \
                         it to prevent that",
                        first_of(&peers, NAMES_SHOWN)
                    ));
                }
            }
        }
        warnings
    }
}

fn new_peers(former: &Rules, rules: &Rules, member: IpAddr) -> Vec<String> {
    let was_open = |network: &IpNet| former.open_networks().any(|open| open.contains(network));
    let networks = rules.open_networks().filter(|network| !was_open(network));
    let mut peers = Vec::from_iter(networks.map(network_name));

    let known = Vec::from_iter(former.route_permits.iter().filter(|it| it.is_for(member)));
    for permit in rules.route_permits.iter().filter(|it| it.is_for(member)) {
        for port in permit.ports.iter().cloned().flatten() {
            let single = Permit {
                ports: vec![port..=port],
                members: None,
                ..*permit
            };

            if !was_open(&permit.peer) && !known.iter().any(|it| it.includes(&single)) {
                peers.push(format!("{} on port {port}", network_name(permit.peer)));
            }
        }
    }
    peers
}
