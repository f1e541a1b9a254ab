//! The files that make a host a box: for systemd-networkd, for the units, and in gateway.toml.

use gateway_proxy::config::Inline;
use serde::Serialize;

use super::box_ports::Uplink;
use super::firewall::GROUP_FORWARD_MASK;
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
            format!("[Match]\nName={bridge}\n{}", addressing(uplink)),
        ),
        (
            "etc/systemd/network/05-ward-uplink.network",
            format!("[Match]\nName={name}\n[Network]\nBridge={bridge}\n"),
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
                "# When nftables.service stops, as at a shutdown, it removes all rules.\n\
                 [Service]\nExecStop=-ip link set dev {port} nomaster down\n"
            ),
        ),
        (
            "etc/systemd/system/ward-gateway-rules-follow.service.d/box.conf",
            "# It binds a route's address to see that it is not the box's own.\n\
             [Service]\nRestrictAddressFamilies=AF_INET AF_INET6\n"
                .to_owned(),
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

fn addressing(uplink: &Uplink) -> String {
    let mut text = "[Network]\nConfigureWithoutCarrier=yes\n".to_owned();
    for address in &uplink.addresses {
        text += &format!("Address={address}\n");
    }
    if uplink.has_dhcp {
        text += "DHCP=ipv4\n[DHCPv4]\nClientIdentifier=mac\n";
    }
    for (destination, router) in &uplink.routes {
        text += &format!("[Route]\nGateway={router}\n");
        if let Some(destination) = destination {
            text += &format!("Destination={destination}\n");
        }
    }
    text
}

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
