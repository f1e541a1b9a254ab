//! Lets a box use its last lease until it has a new one, as RFC 2131 §3.7 permits.
//!
//! systemd-networkd drops the lease with the carrier. A device with a static address would then
//! depend on a DHCP server that it does not need without a box.

use std::time::Duration;

use crate::host::interfaces::{Address, Link, Route, SUBNET_ROUTE};

/// Times are since the boot.
#[derive(Default)]
pub(super) struct LastLease {
    lease: Option<Lease>,
    /// A lease that is lost later was ended by its server, and not by the carrier.
    restorable_until: Duration,
}

struct Lease {
    address: Address,
    routes: Vec<Route>,
    ends: Duration,
}

impl LastLease {
    /// The bridge may have lost its carrier.
    pub(super) fn expect_loss(&mut self, now: Duration) {
        self.restorable_until = now + RESTORE_TIME;
    }

    /// Notes the bridge's lease. Returns the commands that restore a lost one, or that remove what
    /// is left of a former one.
    pub(super) fn commands(
        &mut self,
        bridge: &Link,
        routes: &[Route],
        now: Duration,
    ) -> Vec<String> {
        let restored = bridge
            .leased()
            .find(|it| it.metric == Some(RESTORED_METRIC));
        let granted = bridge
            .leased()
            .find(|it| it.metric != Some(RESTORED_METRIC));
        let Some(granted) = granted else {
            let is_lost = restored.is_none() && now < self.restorable_until;
            let lost = self.lease.as_ref().filter(|_| is_lost);
            return lost.map_or_else(Vec::new, |lease| lease.restore(&bridge.ifname, now));
        };

        let is_granted = |it: &&Route| it.protocol == "dhcp" && it.metric != Some(RESTORED_METRIC);
        let former = self.lease.replace(Lease {
            address: granted.clone(),
            routes: routes.iter().filter(is_granted).cloned().collect(),
            ends: now + Duration::from_secs(granted.valid_s),
        });

        let mut commands = remove_unusable_routes(bridge, routes);
        if let Some(address) = restored.map(Address::with_prefix) {
            commands.push(format!("ip address delete {address} dev {}", bridge.ifname));
        }
        if let Some(former) = former.filter(|it| it.address.local != granted.local) {
            // The gateway would find out only by timeouts that these connections are dead.
            commands.push(format!("ss --kill --tcp src {}", former.address.local));
        }
        commands
    }
}

impl Lease {
    fn restore(&self, bridge: &str, now: Duration) -> Vec<String> {
        let left_s = self.ends.saturating_sub(now).as_secs();
        if left_s == 0 {
            return Vec::new();
        }

        // The kernel removes the address when the lease ends, and with it the routes that name it.
        let address = self.address.with_prefix();
        let on_bridge = format!("dev {bridge} metric {RESTORED_METRIC}");
        let mut commands = vec![format!(
            "ip address add {address} {on_bridge} valid_lft {left_s} preferred_lft {left_s}"
        )];
        for route in &self.routes {
            let via = route.gateway.map(|router| format!(" via {router} onlink"));
            commands.push(format!(
                "ip route replace {} {on_bridge} proto dhcp src {}{}",
                route.dst,
                self.address.local,
                via.unwrap_or_default()
            ));
        }
        commands
    }
}

/// Their traffic then takes the default route. systemd-networkd adds them again with the carrier.
fn remove_unusable_routes(bridge: &Link, routes: &[Route]) -> Vec<String> {
    let is_neighbour = |router| {
        let mut addresses = bridge.global();
        addresses.any(|it| it.metric != Some(RESTORED_METRIC) && it.is_neighbour_of(router))
    };

    let marked = routes.iter().filter(|it| it.protocol == SUBNET_ROUTE);
    let commands = marked.filter_map(|route| {
        let router = route.gateway.filter(|router| !is_neighbour(*router))?;
        Some(format!("ip route delete {} via {router}", route.dst))
    });
    commands.collect()
}

/// Marks what was restored. It is above the 1024 of systemd-networkd, whose new routes so apply at
/// once.
const RESTORED_METRIC: u32 = 4_157;
const RESTORE_TIME: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The commands for a bridge that has these addresses, each with its metric, for 100 s more.
    fn commands(last: &mut LastLease, second: u64, addresses: &[(&str, u32)]) -> String {
        let addresses = addresses.iter().map(|(address, metric)| {
            json!({"local": address, "prefixlen": 24, "scope": "global", "dynamic": true,
                "metric": metric, "valid_life_time": 100})
        });
        let bridge = json!({"ifname": "br0", "addr_info": Vec::from_iter(addresses)});
        let bridge = serde_json::from_value(bridge).unwrap();
        let route = json!({"dst": "10.3.0.0/24", "gateway": "10.1.0.2", "protocol": SUBNET_ROUTE});
        let routes = [serde_json::from_value(route).unwrap()];
        last.commands(&bridge, &routes, Duration::from_secs(second))
            .join("\n")
    }

    #[test]
    fn a_lease_is_restored_only_after_a_lost_carrier_and_until_it_ends() {
        let mut last = LastLease::default();
        assert_eq!(commands(&mut last, 0, &[("10.1.0.9", 1024)]), "");
        assert_eq!(commands(&mut last, 20, &[]), "");

        last.expect_loss(Duration::from_secs(95));
        assert!(commands(&mut last, 96, &[]).contains("valid_lft 4 "));
        assert_eq!(
            commands(&mut last, 97, &[("10.1.0.9", RESTORED_METRIC)]),
            ""
        );
        assert_eq!(commands(&mut last, 100, &[]), "");
    }

    #[test]
    fn a_new_lease_removes_the_routes_of_another_subnet_only() {
        for (new, is_removed) in [("10.1.0.8", false), ("10.2.0.8", true)] {
            let both = [("10.1.0.9", RESTORED_METRIC), (new, 1024)];
            let commands = commands(&mut LastLease::default(), 0, &both);
            assert!(commands.contains("delete 10.1.0.9/24"));
            assert_eq!(commands.contains("route delete"), is_removed);
        }
    }
}
