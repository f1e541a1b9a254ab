//! The hosts around the box, and what happens to their cables, addresses and rules.

use std::thread;
use std::time::Duration;

use crate::network::namespaces::{Network, SWITCHES};
use crate::scenario::sequences::inline::{BOX, DEVICE, Firewall, HOST_NUMBERS, NEIGHBOUR, SERVER};

/// `eth3` is the bed's subnet, `eth4` the device's cable, and `eth5` that of the server.
pub(super) fn build(network: &mut Network) {
    network.cable(
        "eth3",
        &[
            (BOX, "10.23.0.9"),
            ("router", ROUTER),
            (NEIGHBOUR, "10.23.0.2"),
        ],
    );
    network.direct_cable("eth4", BOX, DEVICE);
    network.direct_cable("eth5", "center", SERVER);

    for (host, script) in SETTINGS {
        network.shell(host, script);
    }
    set_addresses(network, HOST_NUMBERS[0], HOST_NUMBERS[1]);
}

/// Does what systemd-networkd does with the files of `ward enroll --inline`.
pub(super) fn make_bridge(network: &Network) {
    network.shell(
        BOX,
        "ip link add ward0 address $(cat /sys/class/net/eth3/address) type bridge mcast_snooping 0
         ip address flush dev eth3
         ip link set eth3 master ward0
         ip address add 10.23.0.9/24 dev ward0
         ip link set ward0 up
         ip route add default via 10.23.0.1",
    );
}

pub(super) fn is_bridged(network: &Network) -> bool {
    lines(network, BOX, "ip -brief link show master ward0").len() == 2
}

pub(super) fn set_addresses(network: &Network, device: u8, neighbour: u8) {
    for (host, interface, number) in [(DEVICE, "eth4", device), (NEIGHBOUR, "eth3", neighbour)] {
        let script = format!(
            "ip address flush dev {interface} scope global
             ip address add 10.23.0.{number}/24 dev {interface}
             ip address add fd00:23::{number}/64 dev {interface} nodad
             {DEFAULT_ROUTES}"
        );
        network.shell(host, &script);
    }

    // The former owners would expire within a minute.
    for host in [BOX, "router"] {
        network.shell(
            host,
            "ip neigh flush to 10.23.0.64/30; ip neigh flush to fd00:23::60/124",
        );
    }
}

/// The box's own ports stay up, and lose their carrier.
pub(super) fn unplug(network: &Network, host: &str, duration: Duration) {
    let (far_end, interface) = if host == BOX {
        (SWITCHES, "eth3-0")
    } else {
        (host, "eth4")
    };

    network.shell(far_end, &format!("ip link set {interface} down"));
    thread::sleep(duration);
    network.shell(far_end, &format!("ip link set {interface} up"));

    if host == DEVICE {
        network.shell(DEVICE, DEFAULT_ROUTES);
    }
}

/// The command that deletes a table other than that of the host's own firewall, if there is one.
pub(super) fn table_deletion(network: &Network, host: &str, position: usize) -> Option<String> {
    let tables = lines(network, host, "nft list tables | sed '/ host$/d' | sort");
    let table = tables.iter().cycle().nth(position)?;

    Some(format!("nft delete {table}"))
}

/// The command that deletes a routing rule that a new host lacks, if there is one.
pub(super) fn rule_deletion(network: &Network, host: &str, position: usize) -> Option<String> {
    let mut commands = Vec::new();

    for family in ["-4", "-6"] {
        for line in lines(network, host, &format!("ip {family} rule")) {
            let (priority, rule) = line.split_once(":\t")?;

            if !["0", "32766", "32767"].contains(&priority) {
                commands.push(format!(
                    "ip {family} rule delete priority {priority} # {rule}"
                ));
            }
        }
    }
    commands.into_iter().cycle().nth(position)
}

/// The command that replaces the host's own firewall.
pub(super) fn firewall_command(firewall: Firewall) -> String {
    let (first, rule) = match firewall {
        Firewall::Flushing => ("flush ruleset", "accept"),
        Firewall::Tracking => (NO_FIREWALL, "ct state established accept"),
        Firewall::Strict => (NO_FIREWALL, "fib daddr type unicast drop"),
    };

    format!(
        "nft '{first}; add table inet host; \
         add chain inet host input {{ type filter hook input priority filter; }}; \
         add rule inet host input {rule}'"
    )
}

/// The command that loads the tables in `file`, and saves the current ones there for the next time.
pub(super) fn saved_tables_command(file: &str) -> String {
    format!(
        "nft '{NO_FIREWALL}'; touch '{file}'; saved=$(cat '{file}'); nft list ruleset > '{file}'; \
         printf 'flush ruleset\\n%s\\n' \"$saved\" | nft -f -"
    )
}

fn lines(network: &Network, host: &str, script: &str) -> Vec<String> {
    let printed = network.shell(host, script);

    String::from_utf8_lossy(&printed)
        .lines()
        .map(str::to_owned)
        .collect()
}

pub(super) const ROUTER: &str = "10.23.0.1";

/// Commands of nft that also succeed where the host has no firewall.
pub(super) const NO_FIREWALL: &str = "add table inet host; delete table inet host";

const DEFAULT_ROUTES: &str =
    "ip route replace default via 10.23.0.1; ip route replace default via fd00:23::1";

const SETTINGS: [(&str, &str); 5] = [
    (
        "router",
        "echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
         ip address add fd00:23::1/64 dev eth3 nodad
         ip address add fd00:30::1/64 dev eth1 nodad
         ip route add 10.31.0.0/24 via 10.30.0.5
         ip route add fd00:31::/64 via fd00:30::5",
    ),
    (
        "center",
        "echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding
         ip link set eth5 up
         ip address add 10.31.0.1/24 dev eth5
         ip address add fd00:31::1/64 dev eth5 nodad
         ip address add fd00:30::5/64 dev eth1 nodad
         ip route add 10.23.0.0/24 via 10.30.0.1
         ip route add fd00:23::/64 via fd00:30::1",
    ),
    (
        SERVER,
        "ip link set eth5 up
         ip address add 10.31.0.7/24 dev eth5
         ip address add fd00:31::7/64 dev eth5 nodad
         ip route add default via 10.31.0.1
         ip route add default via fd00:31::1",
    ),
    (
        DEVICE,
        "echo 1 > /proc/sys/net/ipv6/conf/eth4/keep_addr_on_down
         ip link set eth4 up",
    ),
    (BOX, "ip route add default via 10.23.0.1"),
];
