//! The addresses that a device has now.

use std::collections::BTreeSet;
use std::net::IpAddr;

use collector_api::v1::Host;
use common::networks::single_address;

use crate::limits::PEER_CURRENT_MS;
use crate::row::Row;

/// The single addresses of a device's routes, and the routable ones that it has lately used.
#[must_use]
pub fn current_addresses(row: &Row, now_ms: u64) -> Vec<IpAddr> {
    let hosts = row.hosts.iter();
    let hosts = hosts.filter(|it| now_ms.saturating_sub(it.last_seen_ms) < PEER_CURRENT_MS);
    let routed = row.routes.iter().flat_map(|route| &route.from);
    let all = hosts
        .map(|host| &host.address)
        .chain([&row.address])
        .chain(routed);
    let all = all
        .filter_map(|it| single_address(it))
        .filter(|it| !is_never_routed(*it));
    all.collect::<BTreeSet<_>>().into_iter().collect()
}

/// A device's hosts, and the others at its addresses: a compromised device can forge the MAC
/// address by which a host counts as another device.
pub fn possible_hosts<'a>(
    rows: &'a [Row],
    row: &'a Row,
    now_ms: u64,
) -> impl Iterator<Item = &'a Host> {
    let addresses = current_addresses(row, now_ms);
    let is_at_its_address = move |host: &&Host| {
        host.address
            .parse()
            .is_ok_and(|address| addresses.contains(&address))
    };

    let others = rows.iter().filter(|other| other.id != row.id);
    let others = others.flat_map(|other| &other.hosts);
    row.hosts.iter().chain(others.filter(is_at_its_address))
}

#[must_use]
pub fn is_never_routed(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(it) => {
            it.is_broadcast()
                || it.is_unspecified()
                || it.is_link_local()
                || it.octets().starts_with(&[224, 0, 0])
        }
        IpAddr::V6(it) => {
            it.is_unspecified() || it.is_unicast_link_local() || it.segments()[0] == 0xff02
        }
    }
}
