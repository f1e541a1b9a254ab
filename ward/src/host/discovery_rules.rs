//! The nftables rules that make a host's kernel note who connects to whom: a shell script. It is
//! printed and never run here. The rules accept every packet, and read only its headers.

use ipnet::IpNet;

/// The script. It notes connections from `networks` that this host routes, and those that arrive
/// at the interfaces `mirrors`.
pub(crate) fn script(networks: &[IpNet], mirrors: &[String]) -> String {
    let networks = IpNet::aggregate(&networks.to_vec());
    let mut table = sets("routed", &networks);
    table += &hook("routed", "routed", "forward");
    if !mirrors.is_empty() {
        table += &sets("mirror", &networks);
    }
    let mut interfaces = String::new();
    for (at, mirror) in mirrors.iter().enumerate() {
        table += &hook(
            &format!("mirror_{at}"),
            "mirror",
            &format!("ingress device \"{mirror}\""),
        );
        interfaces += &format!("ip link set dev {mirror} up promisc on\n");
    }
    format!(
        "\
#!/bin/sh
# Makes the kernel note the connections that do not pass Ward. Run it as root at each start of the
# host. To send them to the collector, and to undo it:
#
#   nft -j list table inet {TABLE} | ward discovery import -
#   nft delete table inet {TABLE}
set -eu
{interfaces}
nft -f - <<'END'
table inet {TABLE}
delete table inet {TABLE}
table inet {TABLE} {{
{table}}}
END
"
    )
}

/// A set for each family of addresses, and the chains that fill them.
fn sets(source: &str, networks: &[IpNet]) -> String {
    let (mut sets, mut select, mut note) = (String::new(), String::new(), String::new());
    for (version, ip) in [(4, "ip"), (6, "ip6")] {
        let own = networks
            .iter()
            .filter(|it| it.addr().is_ipv4() == (version == 4));
        let own: Vec<_> = own.map(ToString::to_string).collect();
        if own.is_empty() {
            continue;
        }
        let (name, address) = (format!("{source}{version}"), format!("ipv{version}_addr"));
        // With the MAC address first, nft adds a test of the frame's type that a VLAN tag fails.
        let key = format!("{ip} saddr . {ip} daddr . meta l4proto . th dport . ether saddr");
        sets += &format!(
            "    set {name} {{
        type {address} . {address} . inet_proto . inet_service . ether_addr
        flags dynamic, timeout; timeout {TIMEOUT}; size {ELEMENTS_MAX}
    }}
    chain {name}_note {{
        meta protocol {ip} update @{name} {{ {key} }}
    }}
"
        );
        let own = own.join(", ");
        select +=
            &format!("        meta protocol {ip} {ip} saddr {{ {own} }} goto {name}_select\n");
        note += &format!(
            "    chain {name}_select {{
        tcp flags & (syn | ack) == syn goto {name}_note
        # A known connection that goes on.
        meta protocol {ip} {key} @{name} goto {name}_note
        # Where no first packet shows who the client is, the ports do.
        th sport >= 32768 th dport < 32768 goto {name}_note
        udp dport < 1024 goto {name}_note
    }}
"
        );
    }
    format!("{sets}{note}    chain {source}_networks {{\n{select}    }}\n")
}

/// Before the host's own filter, so that attempts which it drops are noted too.
fn hook(chain: &str, source: &str, hook: &str) -> String {
    format!(
        "    chain {chain} {{
        type filter hook {hook} priority -10; policy accept;
        meta l4proto {{ tcp, udp }} goto {source}_networks
    }}
"
    )
}

const TABLE: &str = "ward_discovery";
/// An element lasts this long after its last packet; imports must be more frequent.
const TIMEOUT: &str = "1d";
/// Of one set; a full one is printed as some 10 MB of JSON.
const ELEMENTS_MAX: u32 = 65_536;
