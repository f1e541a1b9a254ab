//! Finds the floating addresses that no gateway has. Each gateway knows only its own host, so a
//! node compares the reports of a group.

use core::net::IpAddr;
use std::collections::BTreeMap;

use routes::ADDRESS_UNASSIGNED;

use super::gateways::{cluster_stable_ms, gateway_runs, has_lease};
use crate::v1::{FloatingAddress, GatewayFault, GatewayStatus, GetClusterStatusResponse};

/// For each running gateway, its floating addresses that no gateway of its group has, and for how
/// many milliseconds.
#[derive(Debug, Default)]
pub struct UnassignedAddresses(BTreeMap<String, BTreeMap<IpAddr, u64>>);

impl UnassignedAddresses {
    /// `members_of` returns the gateways of a gateway's group, with that one.
    pub fn find(
        status: &GetClusterStatusResponse,
        members_of: impl Fn(&str) -> Vec<String>,
    ) -> Self {
        let stable_ms = cluster_stable_ms(status);
        let gateways = status.gateways.iter();
        let by_id: BTreeMap<_, _> = gateways.map(|it| (&it.gateway_id, it)).collect();

        let mut found = Self::default();
        for (&id, gateway) in &by_id {
            let Some(health) = gateway.health.as_ref().filter(|it| gateway_runs(it)) else {
                continue;
            };
            // Until then a member may have a lease of a node that has just failed.
            let are_leases_known = stable_ms >= health.lease_ms;

            for (address, _) in reported(gateway) {
                let ids = members_of(id);
                let members = ids.iter().filter_map(|id| by_id.get(id).copied());
                let members = members.filter(|it| is_in_contact(it) || !are_leases_known);

                // `None` is the least: one member that may have the address is enough.
                let shortest_ms = members.map(|it| absent_ms(it, address)).min().flatten();
                if let Some(lasts_ms) = shortest_ms {
                    let addresses = found.0.entry(id.clone()).or_default();
                    addresses.insert(address, lasts_ms);
                }
            }
        }
        found
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    #[must_use]
    pub fn contains(&self, gateway_id: &str, address: IpAddr) -> bool {
        let addresses = self.0.get(gateway_id);
        addresses.is_some_and(|addresses| addresses.contains_key(&address))
    }

    /// Adds a fault to each gateway concerned, which tools of all versions show.
    pub fn add_faults(&self, gateways: &mut [GatewayStatus]) {
        for gateway in gateways {
            let Some(addresses) = self.0.get(&gateway.gateway_id) else {
                continue;
            };
            let Some(condition) = gateway.health.as_mut().and_then(|it| it.condition.as_mut())
            else {
                continue;
            };

            let has_others = addresses.len() < condition.floating.len();
            let effect = if has_others {
                "partly_served"
            } else {
                "not_served"
            };
            condition.faults.push(GatewayFault {
                reason: ADDRESS_UNASSIGNED.to_owned(),
                effect: effect.to_owned(),
                devices: condition.devices,
                for_ms: addresses.values().copied().max().unwrap_or(0),
            });
        }
    }
}

/// The gateways that have a lease, and have reported with it that their host has this address.
#[must_use]
pub fn holders(status: &GetClusterStatusResponse, address: IpAddr) -> Vec<String> {
    let has_address = |gateway: &&GatewayStatus| {
        reported(gateway).any(|(ip, report)| ip == address && report.absent_ms.is_none())
    };

    let holders = status.gateways.iter().filter(has_address);
    holders.map(|gateway| gateway.gateway_id.clone()).collect()
}

/// `None` also if the gateway does not report the address: its program may be older, or its host
/// may have the address permanently.
fn absent_ms(gateway: &GatewayStatus, address: IpAddr) -> Option<u64> {
    let (_, report) = reported(gateway).find(|(ip, _)| *ip == address)?;
    report.absent_ms
}

fn is_in_contact(gateway: &GatewayStatus) -> bool {
    gateway.health.as_ref().is_some_and(has_lease)
}

/// A report counts for as long as its lease.
fn reported(gateway: &GatewayStatus) -> impl Iterator<Item = (IpAddr, &FloatingAddress)> {
    let health = gateway.health.iter().filter(|health| has_lease(health));
    let conditions = health.filter_map(|health| health.condition.as_ref());

    let reports = conditions.flat_map(|condition| &condition.floating);
    reports.filter_map(|report| Some((report.address.parse().ok()?, report)))
}
