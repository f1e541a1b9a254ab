//! Finds that a box is plugged in the wrong way round: its bridge has learned a router, a core
//! gateway or a node at the device's port.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use gateway_proxy::config::Inline;

use super::netlink::routing::{Interface, Mac, default_routers, learned_at, neighbours};

/// Cheap enough for every second. Notifications would come with each host of a ward that sends.
pub(super) fn are_swapped(inline: &Inline, ward_hosts: &BTreeSet<IpAddr>) -> io::Result<bool> {
    let interfaces = Interface::all()?;
    let index = |name: &str| {
        let interface = interfaces.iter().find(|it| it.name == name);
        interface.map(|it| it.index).ok_or(io::ErrorKind::NotFound)
    };

    Ok(has_network_at_port(
        &learned_at(index(&inline.device_port)?)?,
        &neighbours(index(&inline.bridge)?)?,
        &default_routers()?,
        ward_hosts,
    ))
}

fn has_network_at_port(
    at_port: &[Mac],
    neighbours: &[(IpAddr, Mac)],
    routers: &[IpAddr],
    ward_hosts: &BTreeSet<IpAddr>,
) -> bool {
    let is_network = |ip: &IpAddr| routers.contains(ip) || ward_hosts.contains(ip);
    let mut neighbours = neighbours.iter();
    neighbours.any(|(ip, mac)| is_network(ip) && at_port.contains(mac))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_router_or_a_host_of_ward_at_the_port_counts() {
        let ip = |host: u8| IpAddr::from([10, 1, 0, host]);
        let neighbours = [1, 5, 64].map(|host| (ip(host), [host; 6]));
        let core = BTreeSet::from([ip(5)]);
        for (host, is_swapped) in [(64, false), (1, true), (5, true)] {
            let found = has_network_at_port(&[[host; 6]], &neighbours, &[ip(1)], &core);
            assert_eq!(found, is_swapped, "{host}");
        }
    }
}
