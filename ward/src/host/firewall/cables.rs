//! Finds that a box is plugged in the wrong way round: its bridge has learned a router, a core
//! gateway or a node at the device's port.

use std::collections::BTreeSet;
use std::net::IpAddr;

use gateway_proxy::config::Inline;

use super::kernel::shell;
use crate::error::{Failure, Reason};

pub(super) fn are_swapped(inline: &Inline, ward_hosts: &BTreeSet<IpAddr>) -> Result<bool, Failure> {
    let bridge = &inline.bridge;
    let port = &inline.device_port;
    let output = shell(&format!(
        "set -e\nip -4 route show default\nip -6 route show default || true\n\
         ip neigh show dev {bridge}\nbridge fdb show brport {port} dynamic\n"
    ))?;
    if !output.status.success() {
        let sentence = format!("cannot read which hosts are at {port}; see `bridge fdb show`");
        return Err(Failure::new(Reason::NOT_APPLIED, sentence));
    }
    let listed = String::from_utf8_lossy(&output.stdout);
    Ok(has_network_at_port(&listed, ward_hosts))
}

/// Reads routes (`default via IP`), neighbours (`IP lladdr MAC`) and the port's hosts (`MAC …`).
fn has_network_at_port(listed: &str, ward_hosts: &BTreeSet<IpAddr>) -> bool {
    let mut network = ward_hosts.clone();
    let mut neighbours = Vec::new();
    let mut at_port = Vec::new();
    for line in listed.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["default" | "nexthop", "via", router, ..]
            | ["default", "nhid", _, "via", router, ..] => {
                network.extend(router.parse::<IpAddr>().ok());
            }
            [ip, "lladdr", mac, ..] => neighbours.push((ip, mac)),
            [mac, ..] => at_port.push(mac),
            [] => {}
        }
    }
    let is_network = |ip: &str| ip.parse::<IpAddr>().is_ok_and(|ip| network.contains(&ip));
    let mut neighbours = neighbours.into_iter();
    neighbours.any(|(ip, mac)| is_network(ip) && at_port.contains(&mac))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_router_or_a_host_of_ward_at_the_port_counts() {
        let neighbours = "default via 10.1.0.1 dev br0\n10.1.0.1 lladdr 02:01 STALE\n\
            10.1.0.5 lladdr 02:05 REACHABLE\n10.1.0.64 lladdr 02:64 STALE\n10.1.0.9 FAILED\n";
        let core = BTreeSet::from([IpAddr::from([10, 1, 0, 5])]);
        for (mac, is_swapped) in [("02:64", false), ("02:01", true), ("02:05", true)] {
            let listed = format!("{neighbours}{mac} master br0\n");
            assert_eq!(has_network_at_port(&listed, &core), is_swapped, "{mac}");
        }
    }
}
