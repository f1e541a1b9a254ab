//! Finds the uplink of a host that is to become a box, and checks the port for its device.

use gateway_proxy::config::Inline;

use super::interfaces::{Address, Link, Route, SUBNET_ROUTE};
use crate::error::{Failure, Reason};

/// The port to the wall socket, and what the bridge takes over from it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Uplink {
    pub(crate) name: String,
    pub(crate) mac: String,
    pub(crate) mtu: u32,
    pub(crate) has_dhcp: bool,
    /// The static addresses, with their prefix lengths.
    pub(crate) addresses: Vec<String>,
    /// The static routes.
    pub(super) routes: Vec<Route>,
}

impl Uplink {
    /// Reads this host's interfaces, and changes nothing.
    pub(crate) fn find(inline: &Inline) -> Result<Self, Failure> {
        let routes = [Route::ipv4()?, Route::ipv6()].concat();
        Self::among(inline, &Link::all()?, &routes)
    }

    fn among(inline: &Inline, links: &[Link], routes: &[Route]) -> Result<Self, Failure> {
        let port = device_port(inline, links, routes)?;
        let with_address = links.iter().filter(|link| link.global().next().is_some());
        let mut candidates: Vec<_> = with_address.collect();
        if candidates.len() > 1 {
            candidates.retain(|link| link.has_default(routes));
        }
        let [current] = candidates[..] else {
            return Err(refusal(
                "cannot tell which port is the uplink: plug the wall socket's cable into the other \
                 port, and give only that one an address and a default route",
            ));
        };
        // On a host that is a box already, the bridge has the address.
        let uplink = links.iter().find(|link| {
            let is_member = current.ifname == inline.bridge && link.is_in(&inline.bridge);
            link.is_wired()
                && (link.ifname == current.ifname || is_member && link.ifname != port.ifname)
        });
        let Some(uplink) = uplink.filter(|_| port.address != current.address) else {
            return Err(refusal(format!(
                "this host's address is on {}, and no wired port other than {} is its uplink; a \
                 box needs two ports without bond, VLAN or another bridge",
                current.ifname, port.ifname
            )));
        };

        let has_dhcp = current.leased().next().is_some();
        let fixed = current.global().filter(|address| !address.dynamic);
        let routes = routes.iter().filter(|route| route.dev == current.ifname);
        Ok(Self {
            name: uplink.ifname.clone(),
            mac: current.address.clone(),
            mtu: current.mtu,
            has_dhcp,
            addresses: fixed.map(Address::with_prefix).collect(),
            routes: routes
                .filter(|it| is_static(it, has_dhcp))
                .cloned()
                .collect(),
        })
    }
}

fn is_static(route: &Route, has_dhcp: bool) -> bool {
    let is_ipv4_default = route.is_default() && route.gateway.is_some_and(|it| it.is_ipv4());
    match route.protocol.as_str() {
        "kernel" | "ra" => false,
        // A lease without an end is taken for a static address, which needs its routes.
        "dhcp" => !has_dhcp,
        // avahi-autoipd adds such a route while there is no lease.
        _ if route.is_default() && route.gateway.is_none() => false,
        "static" | SUBNET_ROUTE => true,
        // dhclient marks its routes no more than `ip route add` does.
        _ => !(has_dhcp && is_ipv4_default),
    }
}

fn device_port<'a>(
    inline: &Inline,
    links: &'a [Link],
    routes: &[Route],
) -> Result<&'a Link, Failure> {
    let name = &inline.device_port;
    let wired = links.iter().filter(|link| link.is_wired());
    let Some(port) = wired.clone().find(|link| link.ifname == *name) else {
        let names: Vec<_> = wired.map(|link| link.ifname.as_str()).collect();
        return Err(refusal(format!(
            "{name} is no wired port of this host; give --inline that of the device's cable, one \
             of: {}",
            names.join(", ")
        )));
    };
    if port.global().next().is_some() || port.has_default(routes) {
        return Err(refusal(format!(
            "{name} has this host's address or default route, so it leads to the network; give \
             --inline the other port, or swap the two cables"
        )));
    }
    match &port.master {
        Some(master) if *master != inline.bridge => Err(refusal(format!(
            "{name} is a port of {master}; remove it there first"
        ))),
        Some(_) | None => Ok(port),
    }
}

fn refusal(sentence: impl Into<String>) -> Failure {
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRESH: &str = r#"[{"ifname": "lo", "link_type": "loopback"},
        {"ifname": "eth1", "link_type": "ether", "address": "02:01"},
        {"ifname": "eth0", "link_type": "ether", "address": "02:00", "addr_info": [
            {"local": "10.1.0.9", "prefixlen": 24, "scope": "global", "dynamic": false}]}]"#;

    fn found(links: &str, port: &str) -> Result<Uplink, Failure> {
        let routes = r#"[{"dst": "default", "dev": "eth0", "gateway": "10.1.0.1"}]"#;
        let links: Vec<Link> = serde_json::from_str(links).unwrap();
        let routes: Vec<Route> = serde_json::from_str(routes).unwrap();
        Uplink::among(&Inline::new("ward0", port).unwrap(), &links, &routes)
    }

    #[test]
    fn the_bridge_takes_over_what_is_static_and_requests_the_rest() {
        let fixed = found(FRESH, "eth1").unwrap();
        assert_eq!((&*fixed.name, &*fixed.mac), ("eth0", "02:00"));
        assert_eq!(fixed.addresses, ["10.1.0.9/24"]);
        let routes = fixed.routes.iter().map(|it| (&*it.dst, it.gateway));
        assert_eq!(
            Vec::from_iter(routes),
            [("default", Some([10, 1, 0, 1].into()))]
        );
        let leased = found(&FRESH.replace("false", "true"), "eth1").unwrap();
        assert!(leased.has_dhcp && !fixed.has_dhcp);
        assert!(leased.addresses.is_empty() && leased.routes.is_empty());
    }

    #[test]
    fn a_host_with_dhcp_can_have_static_routes() {
        for (destination, router, protocol, expected) in [
            ("10.3.0.0/24", Some("10.1.0.2"), "", true),
            ("10.3.0.0/24", None, "static", true),
            ("default", Some("10.1.0.2"), "static", true),
            ("default", Some("fd00::1"), "", true),
            ("10.3.0.0/24", Some("10.1.0.2"), "dhcp", false),
            ("10.1.0.0/24", None, "kernel", false),
        ] {
            let listed =
                serde_json::json!({"dst": destination, "gateway": router, "protocol": protocol});
            let route = serde_json::from_value(listed).unwrap();
            assert_eq!(is_static(&route, true), expected, "{route:?}");
        }
    }

    #[test]
    fn a_wrong_port_is_refused() {
        let bonded = FRESH.replace(r#""02:01""#, r#""02:01", "master": "bond0""#);
        for (links, port, expected) in [
            (FRESH.to_owned(), "eth0", "swap the two cables"),
            (FRESH.to_owned(), "lo", "one of: eth1, eth0"),
            (FRESH.replace("global", "link"), "eth1", "which port"),
            (FRESH.replace("eth0", "wlan0"), "eth1", "is on wlan0"),
            (bonded, "eth1", "a port of bond0"),
        ] {
            let refused = found(&links, port).unwrap_err().to_string();
            assert!(refused.contains(expected), "{refused}");
        }
    }
}
