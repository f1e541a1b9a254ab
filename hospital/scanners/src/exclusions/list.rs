//! Finds every address that an excluded device has, or may get.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;

use collector_api::limits::FORMER_ADDRESSES_MAX;
use common::networks::{parse_network, single_address};
use common::time::DAY_MS;
use inventory::{Row, Snapshot, State};
use ipnet::IpNet;

/// Devices are named by their ids.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Exclusions {
    /// Single addresses, and pools.
    pub networks: BTreeSet<IpNet>,
    /// The devices with an address in `networks`.
    pub devices: usize,
    /// Those that have no declared address, and were lately seen at none, or at too many.
    pub without_address: Vec<String>,
    /// Those whose address was only observed, so that DHCP may give them another.
    pub only_observed: Vec<String>,
    /// Those that have no address of IPv4.
    pub only_ipv6: Vec<String>,
}

impl Exclusions {
    #[must_use]
    pub fn of(snapshot: &Snapshot) -> Self {
        let all_declared = snapshot.rows.iter().flat_map(declared);
        let pools = BTreeSet::from_iter(all_declared.filter(|it| !is_single(it)));
        let unknown_hosts = unknown_hosts(snapshot);

        let mut list = Self::default();
        // A revoked device may still be connected, and in use.
        let rows = snapshot.rows.iter();
        let rows = rows.filter(|row| row.is_enrolled() && row.state != State::Retired);
        for row in rows.filter(|row| row.is_excluded_from_scans()) {
            let own = Vec::from_iter(declared(row));
            let seen = observed(row, &unknown_hosts);

            // The routes of its neighbours may name the pool that its own routes do not.
            let is_undeclared = |address: &&IpAddr| !own.iter().any(|it| it.contains(*address));
            let undeclared = seen
                .iter()
                .map(|(address, _)| address)
                .filter(is_undeclared);
            let other = undeclared.map(|address| {
                let holders = pools.iter().filter(|pool| pool.contains(address));
                let smallest = holders.max_by_key(|pool| pool.prefix_len());
                smallest.copied().unwrap_or(IpNet::from(*address))
            });
            let networks = Vec::from_iter(own.iter().copied().chain(other));

            let is_recent = |seen_ms: u64| snapshot.now_ms.saturating_sub(seen_ms) < CURRENT_MS;
            let mut former = row.observed.iter().map(|it| it.former_addresses.len());
            let may_be_displaced = former.any(|count| count >= FORMER_ADDRESSES_MAX);
            let is_located =
                !own.is_empty() || (seen.iter().any(|(_, ms)| is_recent(*ms)) && !may_be_displaced);
            if row.is_in_service() && !is_located {
                list.without_address.push(row.id.clone());
            } else if row.is_in_service() && own.is_empty() && networks.iter().any(is_single) {
                list.only_observed.push(row.id.clone());
            }
            if is_located && networks.iter().all(|it| it.addr().is_ipv6()) {
                list.only_ipv6.push(row.id.clone());
            }

            list.devices += usize::from(!networks.is_empty());
            list.networks.extend(networks);
        }
        list
    }
}

/// What its routes name. A route from everywhere says nothing about the device.
fn declared(row: &Row) -> impl Iterator<Item = IpNet> {
    let sources = row.routes.iter().flat_map(|route| &route.from);
    let sources = sources.filter_map(|from| parse_network(from).ok());
    let targets = row.reverse_routes.iter();
    let targets = targets.map(|it| IpNet::from(it.route.target.ip().to_canonical()));

    sources.chain(targets).filter(|it| it.prefix_len() > 0)
}

/// Where a gateway or another tool has seen it or one of its MAC addresses, and when.
fn observed(row: &Row, unknown_hosts: &HashMap<&str, Vec<&Row>>) -> Vec<(IpAddr, u64)> {
    let alike = unknown_hosts.get(&*row.id).into_iter().flatten().copied();
    let hosts = alike.chain([row]).flat_map(|row| &row.hosts);
    let hosts = hosts.map(|host| (&host.address, host.last_seen_ms));

    // With a route from anywhere, any connection to its port gives it another address.
    let at_gateway = row.observed.iter().flat_map(|seen| {
        let addresses = seen.former_addresses.iter().chain([&seen.address]);
        addresses.map(|address| (address, seen.last_seen_ms))
    });

    let all = at_gateway.chain(hosts);
    all.filter_map(|(address, seen_ms)| Some((single_address(address)?, seen_ms)))
        .collect()
}

/// By device: the hosts that may be that device.
fn unknown_hosts(snapshot: &Snapshot) -> HashMap<&str, Vec<&Row>> {
    let mut by_device = HashMap::<_, Vec<_>>::new();
    for row in snapshot.rows.iter().filter(|row| !row.is_enrolled()) {
        for host in &row.hosts {
            by_device.entry(&*host.device_id).or_default().push(row);
        }
    }
    by_device
}

pub(super) fn is_single(network: &IpNet) -> bool {
    network.prefix_len() == network.max_prefix_len()
}

/// For so long after a device was seen at an address, that counts as its known address.
const CURRENT_MS: u64 = 30 * DAY_MS;
