//! The files that make a host a box: for systemd-networkd, for the units, and in gateway.toml.

use gateway_proxy::config::Inline;
use serde::Serialize;

use super::box_ports::Uplink;
use super::firewall::GROUP_FORWARD_MASK;
use super::interfaces::{Route, SUBNET_ROUTE};
use super::quoted;

#[derive(Serialize)]
pub(crate) struct SystemFile {
    /// From the root folder.
    pub(crate) path: &'static str,
    pub(crate) text: String,
}

/// The network files sort before those of installers, since the first match applies.
pub(crate) fn system_files(inline: &Inline, uplink: &Uplink) -> Vec<SystemFile> {
    let bridge = &inline.bridge;
    let port = &inline.device_port;
    let name = &uplink.name;
    let mac = &uplink.mac;
    let files = [
        (
            "etc/systemd/network/05-ward-bridge.netdev",
            format!(
                "[NetDev]\nName={bridge}\nKind=bridge\n\
                 # That of {name}, by which the switch and the DHCP server know this host.\n\
                 MACAddress={mac}\n[Bridge]\nSTP=no\nMulticastSnooping=no\n\
                 # 802.1X and LLDP pass.\nGroupForwardMask={GROUP_FORWARD_MASK}\n"
            ),
        ),
        (
            "etc/systemd/network/05-ward-bridge.network",
            bridge_network(bridge, uplink),
        ),
        (
            "etc/systemd/network/05-ward-uplink.network",
            uplink_network(bridge, uplink),
        ),
        (
            "etc/systemd/network/05-ward-device.network",
            format!(
                "# ward-gateway-rules-follow adds this port to the bridge, after the rules.\n\
                 [Match]\nName={port}\n[Link]\nUnmanaged=yes\n"
            ),
        ),
        (
            "etc/systemd/system/ward-gateway.service.d/box.conf",
            "# The gateway listens at the servers' addresses.\n[Service]\n\
             AmbientCapabilities=CAP_NET_ADMIN\nCapabilityBoundingSet=CAP_NET_ADMIN\n"
                .to_owned(),
        ),
        (
            "etc/systemd/system/ward-gateway-rules.service.d/box.conf",
            format!(
                "# When nftables.service restarts, its file may remove all rules. Without the\n\
                 # filters of tc, the device would then pass.\n[Service]\n\
                 ExecStop=-/bin/sh -c 'tc filter show dev {port} egress | \
                 grep -q \"pref 1 bpf .*handle 0x57\" || ip link set dev {port} nomaster down'\n"
            ),
        ),
        (
            "etc/systemd/system/ward-gateway-rules-follow.service.d/box.conf",
            "# It uses sockets to check which addresses are the box's, and that they are valid.\n\
             [Service]\nRestrictAddressFamilies=AF_INET AF_INET6\n"
                .to_owned(),
        ),
        (
            "etc/systemd/system/nftables.service.d/ward.conf",
            include_str!("../../../deploy/systemd/nftables.service.d/ward.conf").to_owned(),
        ),
        (
            "etc/udev/rules.d/90-ward-uplink.rules",
            include_str!("../../../deploy/udev/90-ward-uplink.rules").to_owned(),
        ),
        (
            "etc/ward-gateway-rules.sh",
            "# ward-gateway-rules-follow saves the rules here.\n".to_owned(),
        ),
    ];
    files.map(|(path, text)| SystemFile { path, text }).into()
}

/// The settings `text` for a box with these interfaces. Its bounds and cores stay, if it has any.
pub(crate) fn settings(text: &str, inline: &Inline, cores: &[(String, String)]) -> String {
    let present: toml::Table = text.parse().unwrap_or_default();
    let bridge = quoted(&inline.bridge);
    let port = quoted(&inline.device_port);
    let line = |line: &str| match line.split_once('=').map(|(key, _)| key.trim()) {
        Some("bridge") => format!("bridge = {bridge}\n"),
        Some("device_port") => format!("device_port = {port}\n"),
        Some(_) | None => format!("{line}\n"),
    };
    let mut text: String = text.lines().map(line).collect();
    if !present.contains_key("inline") {
        text += &format!("\n[inline]\nbridge = {bridge}\ndevice_port = {port}\n");
    }
    if !present.contains_key("bounds") {
        text += "\n# The servers whose traffic with the device this box may take.\n[bounds]\n\
                 listen = [\"0.0.0.0/0\", \"::/0\"]\nports = [\"1-65535\"]\n";
    }
    for (id, address) in cores.iter().filter(|_| !present.contains_key("core")) {
        let id = quoted(id);
        let address = quoted(address);
        text += &format!("\n[[core]]\nid = {id}\naddress = {address}\n");
    }
    text
}

fn bridge_network(bridge: &str, uplink: &Uplink) -> String {
    let mtu = uplink.mtu;
    let mut text = format!(
        "[Match]\nName={bridge}\n[Link]\nMTUBytes={mtu}\n[Network]\nConfigureWithoutCarrier=yes\n"
    );
    if uplink.has_dhcp || uplink.addresses.is_empty() {
        text += "# The next wall socket may be in another subnet.\nIgnoreCarrierLoss=no\n";
    }

    for address in &uplink.addresses {
        text += &format!("Address={address}\n");
    }
    if uplink.has_dhcp {
        text += "DHCP=ipv4\n[DHCPv4]\nClientIdentifier=mac\n";
    }

    for route in &uplink.routes {
        text += &route_section(route, uplink.has_dhcp);
    }
    text
}

fn route_section(route: &Route, has_dhcp: bool) -> String {
    let mut text = "[Route]\n".to_owned();
    if let Some(router) = route.gateway {
        text += &format!("Gateway={router}\n");

        // systemd-networkd adds the route again while it removes a lease. If the kernel refused the
        // router then, the bridge would get no further lease.
        if has_dhcp || route.is_on_link() {
            text += "GatewayOnLink=yes\n";
        }
        if has_dhcp && !route.is_on_link() {
            text += &format!(
                "# Ward removes such a route outside its router's subnet.\n\
                 Protocol={SUBNET_ROUTE}\n"
            );
        }
    }
    if !route.is_default() {
        text += &format!("Destination={}\n", route.dst);
    }
    if let Some(metric) = route.metric {
        text += &format!("Metric={metric}\n");
    }
    text
}

fn uplink_network(bridge: &str, uplink: &Uplink) -> String {
    let name = &uplink.name;
    // A smaller MTU of this host must not drop the device's frames.
    let mtu = uplink.mtu.max(ETHERNET_MTU);
    format!("[Match]\nName={name}\n[Link]\nMTUBytes={mtu}\n[Network]\nBridge={bridge}\n")
}

const ETHERNET_MTU: u32 = 1_500;

#[cfg(test)]
mod tests {
    use gateway_proxy::config::Config;

    use super::*;

    #[test]
    fn the_settings_of_a_former_box_get_the_port_of_this_one() {
        let edge = "id = 'b'\nrole = 'edge'\nidentity_dir = 'i'\nstate_dir = 's'\n\
                    [ops]\nlisten = '127.0.0.1:7203'";
        let cores = [("core-1".to_owned(), "10.20.0.5:7200".to_owned())];
        let [former, new] = ["eth1", "enp2s0"].map(|port| Inline::new("ward0", port).unwrap());
        let first = settings(edge, &former, &cores);
        let second = settings(&first, &new, &cores);
        assert_eq!(second, first.replace("eth1", "enp2s0"));
        let config = Config::check(toml::from_str(&second).unwrap()).unwrap();
        assert_eq!(config.inline, Some(new));
        assert!(config.cluster.bounds.is_some());
    }
}
